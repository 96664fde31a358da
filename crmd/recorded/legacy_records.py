"""The records from which releases without a claim ledger decide what may be active, and their conversion to claims.

A member that leaves resources running lists them in a *mark*, the permanent node attribute `left-running`. The mark is
acknowledged before the node announces its leave. It is removed when the node is fenced, or has rejoined and been
probed. Administrators can also set it by hand.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import msgspec

from cib.configuration import ConfiguredNode, resources
from cib.document import Document
from cib.typed_views.claims import Claim
from cib.typed_views.status_view import HistoryEntryView, resource_history
from cib.values.attribute_names import LEFT_RUNNING, base_name
from crmd.recorded.operation_history import may_run
from lrmd.action_types import PROMOTED_EXITS, may_be_active
from lrmd.messages import OperationStatus

_PROMOTED = "promoted"


class LeftResource(msgspec.Struct, frozen=True):
    """A resource that keeps running while its node's cluster software is stopped."""

    id: str
    """The resource's name as used in operations."""
    promoted: bool = False
    score: str = ""
    """The resource's promotion score on the node, if any. It would otherwise be lost when the node leaves."""


class LeftRunningMark(msgspec.Struct, frozen=True):
    """The CIB record of the resources that a node left running when its cluster software stopped."""

    node: str
    resources: tuple[LeftResource, ...]


def to_text(listed: Iterable[LeftResource]) -> str:
    """Format resources as the value of the left-running attribute, such as `vip,fs,db=promoted/100`."""
    return ",".join(
        each.id + (f"={_PROMOTED if each.promoted else ''}/{each.score}" if each.promoted or each.score else "")
        for each in listed
    )


def from_text(text: str) -> tuple[LeftResource, ...]:
    """Parse the node attribute that lists the resources left running on a stopped node, such as `vip,db=promoted/100`.

    Parsing is lenient, because administrators can set the attribute by hand. A malformed entry still counts as a
    running resource.
    """
    found = []
    for word in text.replace(",", " ").split():
        name, _, rest = word.partition("=")
        role, _, score = rest.partition("/")
        if name:
            found.append(LeftResource(name, role.lower() == _PROMOTED, score))
    return tuple(found)


def marks(nodes: Iterable[ConfiguredNode]) -> tuple[LeftRunningMark, ...]:
    """Return the CIB's record, for each configured node, of the resources that it left running when it shut down."""
    read = (LeftRunningMark(node.uname, from_text(node.attributes.get(LEFT_RUNNING, ""))) for node in nodes)
    return tuple(mark for mark in read if mark.resources)


def claims_in_mark(document: Document, mark: LeftRunningMark) -> list[Claim]:
    """Return the claims for the resources in a mark. The agents are taken from the configuration."""
    agents = {each.id: (each.standard, each.provider, each.type) for each in resources(document)}
    return [
        Claim(mark.node, each.id, *agents.get(base_name(each.id), ("", "", "")), promoted=each.promoted)
        for each in mark.resources
    ]


def claims_in_histories(document: Document) -> Iterator[Claim]:
    """Yield a claim for each operation history that does not prove its resource to be stopped."""
    for state in document.root.iterfind("status/node_state[@uname]"):
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            name = history.get("id", "")
            entries = resource_history(document, state.get("id", ""), name)
            if role := _role(entries, history.get("last-role", "")):
                agent = (history.get("class", ""), history.get("provider", ""), history.get("type", ""))
                yield Claim(state.get("uname", ""), name, *agent, promoted=role == "Promoted")


def _role(entries: tuple[HistoryEntryView, ...], last_role: str) -> str:
    singles = [each for each in entries if not each.interval_ms]
    for entry in singles:
        if entry.status == OperationStatus.PENDING and entry.operation != "monitor":
            return "Promoted" if entry.operation in ("promote", "demote") else "Started"
    results = tuple(each for each in singles if each.status != OperationStatus.PENDING)
    if not results:
        return last_role
    last = max(results, key=lambda each: each.call_id)
    if not may_run(results) or (last.operation == "monitor" and not may_be_active(last.rc, OperationStatus.DONE)):
        return ""
    return "Promoted" if last.rc in PROMOTED_EXITS or last.operation == "promote" else "Started"
