"""What a change of the cluster tells people at once, before anybody has read the whole status again."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from cib.document import Document
from cib.patches.patch import Modify, Patch
from cib.typed.changes import NodeStateChanged, OperationRecorded, classify
from cib.values.scalars import is_true
from ipc.digits import is_number
from manage.status.change_words import deeds
from manage.status.finding import RISK, WELL, WRONG
from manage.status.result_words import rc_text, status_text

_BY_ITSELF = frozenset({"", "crmd", "attrd"})
"""Clients that nobody has called."""
_DONE = 0
_SHOWN_MAX = 3


class News(Struct, frozen=True):
    """One sentence. `at` in seconds since the epoch."""

    at: int
    text: str
    level: str
    """wrong, risk (somebody has changed something, or a node has left) or well."""
    user: str = ""
    """Who did it; empty: nobody."""
    resource: str = ""
    node: str = ""


def news(patch: Patch, nodes: Document, at: int) -> list[News]:
    """What a patch has to tell. `nodes`: a document that has the names of the nodes, if nothing else."""
    found = dict.fromkeys(_of_people(patch, nodes, at))
    for change in classify(patch, nodes):
        if isinstance(change, OperationRecorded) and change.has_failed and not change.is_probe:
            found[_failure(change, at)] = None  # it is recorded twice, and told once
        elif isinstance(change, NodeStateChanged):
            found.update(dict.fromkeys(_of_node(change, at)))
    return list(found)


def _failure(change: OperationRecorded, at: int) -> News:
    why = change.exit_reason or (rc_text(change.rc) if change.status == _DONE else status_text(change.status))
    text = f"{change.operation} of {change.resource} failed on {change.node}: {why}"
    return News(at, text, WRONG, resource=change.resource.partition(":")[0], node=change.node)


def _of_node(change: NodeStateChanged, at: int) -> Iterator[News]:
    changed, now = dict(change.changed), dict(change.attributes)
    if "in_ccm" in changed and not _is_there(changed["in_ccm"]):
        if now.get("expected") == "down":
            yield News(at, f"{change.node} has left", RISK, node=change.node)
        else:
            yield News(at, f"{change.node} is lost", WRONG, node=change.node)
    elif changed.get("join") == "member":
        yield News(at, f"{change.node} has joined", WELL, node=change.node)


def _is_there(value: str) -> bool:
    """A flag, or since when, in seconds since the epoch."""
    return int(value) > 0 if is_number(value) else is_true(value)


def _of_people(patch: Patch, nodes: Document, at: int) -> Iterator[News]:
    """What somebody has changed in the configuration."""
    attributes = [each.result for each in patch.changes if isinstance(each, Modify) and each.path == "/cib"]
    of_root = dict(attributes[-1]) if attributes else {}
    user = of_root.get("update-user", "")
    if not user or of_root.get("update-client", "") in _BY_ITSELF:
        return
    if done := deeds(patch, nodes):
        more = f" and {len(done) - _SHOWN_MAX} more" if len(done) > _SHOWN_MAX else ""
        yield News(at, f"{', '.join(done[:_SHOWN_MAX])}{more}", RISK, user=user)
