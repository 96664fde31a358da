"""Extracts events from a CIB patch, so that they can be shown before the full status has been recomputed."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from cib.document import Document
from cib.patches.patch import Modify, Patch
from cib.typed_views.change_events import NodeStateChanged, OperationRecorded, classify
from cib.values.scalars import is_true
from ipc.text.integer_parsing import is_number
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.state.status.config_change_summary import change_phrases
from manage.state.status.result_codes import rc_text, status_text

_INTERNAL_CLIENTS = frozenset({"", "crmd", "attrd"})
"""The client names under which the cluster itself changes the CIB."""
_DONE = 0
_SHOWN_MAX = 3


class News(Struct, frozen=True):
    """A one-line description of a cluster event. `at` is in seconds since the epoch."""

    at: int
    text: str
    level: str
    """The severity: `wrong`, `risk` (a configuration change, or a node that left) or `well`."""
    user: str = ""
    """The user who made the change, if any. `text` then continues a sentence that begins with this name."""
    resource: str = ""
    node: str = ""


def events_in_patch(patch: Patch, nodes: Document, at: int) -> list[News]:
    """Return the cluster events that a CIB patch describes. `nodes` is used only to look up node names."""
    found = dict.fromkeys(_user_changes(patch, nodes, at))
    for change in classify(patch, nodes):
        if isinstance(change, OperationRecorded) and change.has_failed and not change.is_probe:
            found[_failure(change, at)] = None  # The CIB records a failure twice; report it once.
        elif isinstance(change, NodeStateChanged):
            found.update(dict.fromkeys(_node_events(change, at)))
    return list(found)


def _failure(change: OperationRecorded, at: int) -> News:
    why = change.exit_reason or (rc_text(change.rc) if change.status == _DONE else status_text(change.status))
    text = f"{change.operation} of {change.resource} failed on {change.node}: {why}"
    return News(at, text, WRONG, resource=change.resource.partition(":")[0], node=change.node)


def _node_events(change: NodeStateChanged, at: int) -> Iterator[News]:
    changed, now = dict(change.changed), dict(change.attributes)
    if "in_ccm" in changed and not _is_member(changed["in_ccm"]):
        if now.get("expected") == "down":
            yield News(at, f"{change.node} has left", RISK, node=change.node)
        else:
            yield News(at, f"{change.node} is lost", WRONG, node=change.node)
    elif changed.get("join") == "member":
        yield News(at, f"{change.node} has joined", WELL, node=change.node)


def _is_member(value: str) -> bool:
    """Return whether a node's `in_ccm` value shows it as a cluster member.

    The value is a boolean or the time of joining.
    """
    return int(value) > 0 if is_number(value) else is_true(value)


def _user_changes(patch: Patch, nodes: Document, at: int) -> Iterator[News]:
    """Yield an event if the patch contains configuration changes that a user made."""
    attributes = [each.result for each in patch.changes if isinstance(each, Modify) and each.path == "/cib"]
    of_root = dict(attributes[-1]) if attributes else {}
    user = of_root.get("update-user", "")
    if not user or of_root.get("update-client", "") in _INTERNAL_CLIENTS:
        return
    if done := change_phrases(patch, nodes):
        more = f" and {len(done) - _SHOWN_MAX} more" if len(done) > _SHOWN_MAX else ""
        yield News(at, f"{', '.join(done[:_SHOWN_MAX])}{more}", RISK, user=user)
