"""What is the matter with resources: they do not run, fail, or are left alone."""

from __future__ import annotations

from collections.abc import Iterator

from manage.ground.remedy import remedy
from manage.status.change_words import switched_on
from manage.status.finding import RISK, WRONG, Finding
from manage.status.idle_resources import Idle, ended, newest_failure
from manage.status.model import ClusterStatus, FailureView, ResourceView

_INFINITELY_OFTEN = 1_000_000
_OFTEN, _JUST_NOW_S = 3, 120
"""So many failures, the last of them so short ago, are more than a risk."""


def about_resources(status: ClusterStatus, idle: list[Idle]) -> Iterator[Finding]:
    if status.summary.maintenance_mode:
        text, deed = "the cluster is in maintenance: nothing is watched", switched_on("maintenance-mode")
        yield Finding(RISK, text, remedy("crm maintenance off"), deed=deed)
    if status.summary.stop_all:
        way = remedy("crm configure property", "stop-all-resources=false")
        yield Finding(RISK, "all resources are stopped on request (stop-all-resources)", way)
    for each in idle:
        if not each.for_quorum:
            yield Finding(WRONG, each.text, each.remedy, each.last, each.names)
    told = {name for each in idle for name in each.names}
    yield from _without_another_node(status, told)
    alone: dict[str, Finding] = {}
    """By what was told to be so: a group as a whole, or one resource."""
    for resource in status.resources:
        if resource.disabled or resource.kind in ("clone", "bundle"):
            continue
        for primitive in resource.primitives():
            name, there = primitive.id, [node for node in primitive.nodes if node.online]
            if primitive.disabled or primitive.not_run or name in told:
                continue
            if len(there) > 1 and not primitive.agent.startswith("stonith:"):
                yield Finding(WRONG, f"{name} runs on {', '.join(node.name for node in there)}: once is meant")
            elif there and not primitive.managed and not _is_in_maintenance(primitive, status):
                whole = resource.maintenance if primitive.maintenance else not resource.managed
                alone[resource.id if whole else name] = _left_alone(resource if whole else primitive)
    yield from alone.values()


def about_failures(status: ClusterStatus, idle: list[Idle]) -> Iterator[Finding]:
    told = {name for each in idle for name in each.names}
    places: dict[str, list[tuple[int, str, int]]] = {}
    for node, histories in status.history:
        for history in histories:
            if history.fail_count > 0 and history.resource not in told:
                found = (history.last_failure, node.name, history.fail_count)
                places.setdefault(history.resource, []).append(found)
    for resource, failures in places.items():
        nodes = ", ".join(node for _, node, _ in failures)
        last, where, count = max(failures)
        failure = newest_failure(status, resource, where)
        said = f" ({_with_task(failure)})" if failure is not None else ""
        often = f" {count} times" if 1 < count < _INFINITELY_OFTEN else ""
        way = remedy("crm resource failures", resource)
        if _OFTEN <= count < _INFINITELY_OFTEN and status.summary.updated - last < _JUST_NOW_S:
            # What is down every few seconds is of no use to anybody, even if it runs at this moment.
            yield Finding(WRONG, f"{resource} fails again and again,{often} on {where}{said}", way, last, (resource,))
        else:
            yield Finding(RISK, f"{resource} has failed{often} on {nodes}{said}", way, last, (resource,))


def _without_another_node(status: ClusterStatus, told: set[str]) -> Iterator[Finding]:
    """What runs, and could not run on any other node for want of its agent or software.

    Where constraints let it run is what somebody wanted, and no risk.
    """
    if not status.summary.symmetric:
        return
    for resource in status.resources:
        for primitive in resource.primitives() if resource.kind in ("primitive", "group") else ():
            banned = {ban.node for ban in status.bans if ban.resource in (resource.id, primitive.id)}
            online = [node.name for node in status.nodes if node.online and node.name not in banned]
            others = [name for name in online if name not in {node.name for node in primitive.nodes}]
            if not primitive.nodes or not others or primitive.id in told:
                continue
            if all(name in primitive.probe_failures for name in others):
                why = "; ".join(dict.fromkeys(primitive.probe_failures[name] for name in others))
                text = f"{primitive.id} can run on {primitive.nodes[0].name} alone; {', '.join(others)}: {why}"
                way = remedy("crm explain", primitive.id, text="{} says what is missing there")
                yield Finding(RISK, text, way, resources=(primitive.id,))


def _left_alone(primitive: ResourceView) -> Finding:
    name = primitive.id
    if primitive.maintenance:
        way, deed = remedy("crm maintenance off", name), switched_on("maintenance", name)
        return Finding(RISK, f"{name} is in maintenance: it is not watched", way, resources=(name,), deed=deed)
    return Finding(
        RISK, f"{name} is unmanaged: it is not recovered", remedy("crm resource manage", name), resources=(name,)
    )


def _is_in_maintenance(primitive: ResourceView, status: ClusterStatus) -> bool:
    """Whether that is why it is left alone: it is told of the cluster, or of its node."""
    return status.summary.maintenance_mode or any(node.maintenance for node in primitive.nodes)


def _with_task(failure: FailureView) -> str:
    said = ended(failure)
    return said if said.startswith(f"{failure.task} ") else f"{failure.task}: {said}"
