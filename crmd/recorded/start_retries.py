"""Builds the CIB requests that keep the state of start retries in transient node attributes.

An immediate monitor begins a recovery up to one interval before the scheduled monitor would. The cause of the crash may
still be present then. A failure of such an *early recovery* is therefore granted a retry, even without
`start-retry-delay`. See docs/design/scheduler.md.
"""

from __future__ import annotations

from collections.abc import Iterator

from cib.requests import Request
from cib.status import delete_history_entry
from cib.values.attribute_names import (
    STABLE_S,
    FailureName,
    early_recovery_name,
    failures_of,
    granted_retry_name,
    start_retries_name,
)
from cib.values.scalars import leading_integer
from crmd.recorded.cib_view import CibView
from lrmd.messages import Finished, OcfExit

_CLOCK_SKEW_S = 2
_ACTIVE = (OcfExit.OK, OcfExit.RUNNING_PROMOTED)


def allow_start_retry(cib: CibView, node: str, resource: str) -> list[Request]:
    """Return the CIB requests that clear a stopped resource's failures on a node, and count the retry.

    The entries of recurring monitors are deleted too, because the executor cancels them when it forgets the failure.
    """
    counter = start_retries_name(resource)
    counts = [name for name in failures_of(cib.transient(node), resource) if name != counter and not _period_s(name)]
    outdated = [
        each for each in cib.history(node, resource) if each.interval_ms or each.entry.endswith("_last_failure_0")
    ]
    return [
        *cib.delete_transient(node, counts),
        *cib.set_transient(node, counter, "value++"),
        *(delete_history_entry(cib.id_of(node), resource, each.entry) for each in outdated),
    ]


def update_start_retries(cib: CibView, node: str, result: Finished) -> list[Request]:
    """Return the CIB requests that reset the backoff, begin an early recovery or grant a retry after a failure."""
    operation = result.operation
    requests = []
    active_since = _active_since(cib, node, result)
    counter = start_retries_name(operation.resource)
    if result.changed_at - active_since >= STABLE_S and counter in cib.transient(node):
        requests += cib.delete_transient(node, (counter,))
    if _is_part_of_early_recovery(cib, result, active_since):
        requests += cib.set_transient(node, granted_retry_name(operation.resource), "1")
    if result.is_early:
        name = early_recovery_name(operation.resource, operation.interval_ms)
        requests += cib.set_transient(node, name, str(result.changed_at))
    return requests


def _active_since(cib: CibView, node: str, result: Finished) -> int:
    """Return when the resource last began to run on the node, or the time of the result if that is not recorded.

    After a stop, only the entry of a monitor shows this. A retry deletes such entries.
    """
    history = cib.history(node, result.operation.resource)
    times = (each.last_rc_change for each in history if each.operation != "stop" and each.rc in _ACTIVE)
    return max(times, default=result.changed_at)


def _is_part_of_early_recovery(cib: CibView, failure: Finished, active_since: int) -> bool:
    """Return whether the failed resource was started during an early recovery, and failed soon afterwards.

    The recovery can be that of another resource, because it also restarts or moves the rest of a service.
    """
    interval_s = failure.operation.interval_ms // 1000
    started_at = active_since if interval_s else failure.changed_at
    return any(
        begin <= started_at <= end and failure.changed_at <= end + 2 * interval_s
        for begin, end in _early_recoveries(cib)
    )


def _early_recoveries(cib: CibView) -> Iterator[tuple[int, int]]:
    """Yield the first and last Unix time of each recorded early recovery."""
    for node in dict.fromkeys((*cib.node_names(), *cib.remote_nodes())):
        for name, value in cib.transient(node).items():
            if (period_s := _period_s(name)) and (begin := leading_integer(value)):
                yield begin - _CLOCK_SKEW_S, begin + period_s


def _period_s(name: str) -> int:
    """Return the duration of the early recovery that an attribute records, or 0 for any other attribute."""
    parsed = FailureName.parse(name)
    if parsed is None or name != early_recovery_name(parsed.resource, parsed.interval_ms):
        return 0
    return parsed.interval_ms // 1000 + _CLOCK_SKEW_S
