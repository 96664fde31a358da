"""Records slow operations as pending in the CIB (`record-pending`), in the entry that their result will replace.

The check runs once a second, so quick operations cause no extra write. It only compares the operations in flight with
the CIB, so no state has to be handed over to a new DC.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from cib.requests import Request
from cib.values.scalars import is_true
from crmd.recorded import shutdown_locks
from crmd.recorded.cib_view import CibView
from ipc.time_units import Milliseconds
from lrmd.messages import Operation

LONG_MS = 1000
_RECORDED = ("start", "stop", "monitor", "promote", "demote", "migrate_to", "migrate_from")
"""The actions recorded as pending. A reload would overwrite the start entry that shows the resource as active."""


class InFlightOperation(NamedTuple):
    """An operation in flight, with its node and start time."""

    node: str
    operation: Operation
    since: Milliseconds


def pending_updates(cib: CibView, under_way: Iterable[InFlightOperation], now: Milliseconds) -> list[Request]:
    """Return the CIB updates that record slow operations as pending."""
    requests: list[Request] = []
    for node, operation, since in under_way:
        by_dc = bool(operation.transition_key)
        wanted = (
            by_dc and operation.action in _RECORDED and is_true(operation.meta.get("CRM_meta_record_pending", "true"))
        )
        if (
            wanted
            and now - since >= LONG_MS
            and cib.pending_entry(node, operation.resource, operation.transition_key) is None
        ):
            requests += cib.record_pending(node, operation, cib.wall - (now - since) // 1000)
            requests += shutdown_locks.while_pending(cib, node, operation)
    return requests


def under_way_since(cib: CibView, node: str, operation: Operation, now: Milliseconds) -> Milliseconds:
    """Return when an operation that an earlier DC requested began, according to its "pending" entry in the CIB.

    Return `now` if there is no such entry.
    """
    entry = cib.pending_entry(node, operation.resource, operation.transition_key)
    return now if entry is None else Milliseconds(now - max(0, cib.wall - entry.last_rc_change) * 1000)
