"""The failover readiness of a service, as the health check computes it and every interface shows it."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Literal

from msgspec import Struct

from ipc.text.formatting import abbreviated
from manage.common.suggested_fix import Remedy, advise

FailoverState = Literal["ready", "not-checked", "blocked", "pinned"]
FAILOVER_STATES: tuple[FailoverState, ...] = ("ready", "not-checked", "blocked", "pinned")
Effect = Literal["blocks", "warns", "not-checked"]
DIFFERENCE = "difference"
"""The kind of reason for a file or package that differs from the active node's. The service may work despite it."""
LOCAL_DATA = "data"
"""The kind of reason for data that a failover would leave behind."""
UNREADY_ACTIVE = "unready-active"
"""The kind of reason for an active node that lacks something which the service had on its earlier node."""
DataPlace = Literal["shared", "replicated", "disposable", "empty", "local"]
"""Where a service's data is. `empty` and `local` are undeclared, and only `local` has anything to lose."""
FOUND_ON_NODES = frozenset(
    {"agent", "program", "unit", "device", "interface", "file", "configuration", "certificate", "permission", "user"}
    | {"port", "secret", "credential", DIFFERENCE, LOCAL_DATA}
)
CERTAIN = FOUND_ON_NODES - {DIFFERENCE}
"""The kinds of reason for which a planned move is refused. Differences are normal during an update."""
NOT_COMPARED = "files"
_RISKS = FOUND_ON_NODES | {NOT_COMPARED}
_REASONS_MAX = 4


class FailoverReason(Struct, frozen=True):
    """A problem that affects a takeover by some nodes, or a requirement that could not be checked there."""

    effect: Effect
    """With `warns`, the nodes could take over now, but they or their instances could not start again."""
    kind: str
    """A stable identifier of the requirement, such as `program`, `certificate` or `fencing`."""
    text: str
    resource: str = ""
    """The primitive that has the requirement. Empty if the reason applies to the whole service."""
    remedy: Remedy | None = None
    nodes: tuple[str, ...] = ()


class ServiceFailover(Struct, frozen=True):
    """The nodes that could take over a running service, and why the others could not.

    Nodes that the configuration excludes deliberately are not listed. A bundle's nodes are the hosts of its containers.
    """

    service: str
    state: FailoverState
    """The best result of any other node, or `pinned` if the configuration allows no other node."""
    active: tuple[str, ...]
    """The nodes that provide the service now."""
    ready: tuple[str, ...] = ()
    """The nodes that passed every check, or that already provide the service as well."""
    not_checked: tuple[str, ...] = ()
    """The nodes without a known obstacle on which some requirement could not be checked."""
    blocked: tuple[str, ...] = ()
    """The nodes that could not take over."""
    reasons: tuple[FailoverReason, ...] = ()
    omitted_reasons: int = 0
    """The number of further reasons that did not fit into the DC's background report.

    `crm cluster health` omits none if root runs it on a member.
    """


def start_risks(
    services: Iterable[ServiceFailover], starts: Iterable[tuple[str, str]], kinds: Collection[str] = _RISKS
) -> Iterator[tuple[str, Remedy]]:
    """Yield a warning and advice for each service that would start on a node that is not ready for it.

    `starts` are pairs of a primitive and a node. The obstacles that the scheduler itself knows are omitted.
    """
    planned = set(starts)
    for service in services:
        by_node: dict[str, list[FailoverReason]] = {}
        for reason in service.reasons:
            if reason.kind in kinds and (reason.effect == "blocks" or reason.kind == NOT_COMPARED):
                for node in (each for each in reason.nodes if (reason.resource, each) in planned):
                    by_node.setdefault(node, []).append(reason)
        for node, reasons in by_node.items():
            planned -= {(each.resource, node) for each in reasons}  # Colocated services have the same reasons.
            if lost := [each for each in reasons if each.kind == LOCAL_DATA]:
                yield _risk(f"{service.service} would start on {node} without its data", lost)
            if others := [each for each in reasons if each.kind != LOCAL_DATA]:
                verb = (
                    "may fail"
                    if all(each.kind in (DIFFERENCE, NOT_COMPARED) for each in others)
                    else "is expected to fail"
                )
                yield _risk(f"{service.service} {verb} on {node}", others)


def _risk(summary: str, reasons: Sequence[FailoverReason]) -> tuple[str, Remedy]:
    texts = list(dict.fromkeys(each.text for each in reasons))
    commands = (each.remedy for each in reasons if each.remedy and each.remedy.action)
    remedy = next(commands, None) or reasons[0].remedy or advise("Show the details", "crm cluster health")
    return f"{summary}: {'; '.join(abbreviated(texts, _REASONS_MAX, 'more reasons'))}", remedy
