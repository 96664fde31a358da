"""Decides whether a command succeeded, by comparing whole services before and after it. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct

from cib.values.attribute_names import base_name
from manage.state.command_outcomes.goals import Goal, Wanted
from manage.state.command_outcomes.service_states import DownResource, ServiceStates
from manage.state.status.model import FailureView
from manage.state.status.service_text import headline

SERVICES_MAX = 20
"""The maximum number of healthy services to list. The rest are only counted."""
_NEEDS_ALL_INSTANCES = {Wanted.AVAILABLE, Wanted.STARTED}
_STOPS_DEPENDENTS = {Wanted.STOPPED, Wanted.DEMOTED, Wanted.CONFIRMED}
_WITHDRAWS_NODE = {Wanted.BANNED, Wanted.EVACUATED}


class Verdict(Struct, frozen=True):
    """The result of a command. The texts are for display only."""

    after: ServiceStates
    unmet: list[str]
    """How the resources and nodes differ from the requested state."""
    down: list[DownResource]
    """The outages that count against the command."""
    mishaps: list[str]
    """The operations that failed and the nodes that were fenced, even if the cluster has recovered."""
    failed_monitors: list[str]
    is_pending: bool
    """Whether a resource may still come up without an administrator."""
    is_changing: bool
    """Whether actions for an affected service remain. An idle DC may be withholding them."""
    unserved: list[str]
    """The states of the affected services that are down or waiting, for any reason."""
    others: list[str]
    """The states of the other affected services."""

    @property
    def is_reached(self) -> bool:
        """Whether the requested state was reached, and no service was lost that the request did not give up."""
        return not (self.unmet or self.down)

    @property
    def problems(self) -> tuple[str, ...]:
        """The reasons why `is_reached` is false."""
        return tuple(dict.fromkeys((*self.unmet, *(each.text for each in self.down))))


def judge(before: ServiceStates, after: ServiceStates, goals: Sequence[Goal]) -> Verdict:
    """Return the verdict on a command with the given goals. Raises CibError."""
    failures, down = _new_failures(before, after), after.down(before)
    failed = {base_name(each.resource) for each in failures}
    earlier = {each.name: (each.state, each.text) for each in before.status.services}
    changed = [
        each
        for each in after.status.services
        if earlier.get(each.name) != (each.state, each.text) or not failed.isdisjoint(part.name for part in each.parts)
    ]
    others = [headline(each, after.at) for each in changed if not each.is_stalled]
    if len(others) > SERVICES_MAX:
        others[SERVICES_MAX:] = [f"{len(others) - SERVICES_MAX} more services have changed; see 'crm status services'"]
    mishaps = [*(_describe(each) for each in failures if not each.interval_ms), *_new_fencing(before, after)]
    return Verdict(
        after,
        unmet=[text for goal in goals for text in _unmet(goal, before, after, down)],
        down=[each for each in down if _counts(each, before, after, goals, has_failed=each.resource in failed)],
        mishaps=list(dict.fromkeys(mishaps)),
        failed_monitors=[_describe(each) for each in failures if each.interval_ms],
        is_pending=any(each.pending for each in down) or any(awaits_score(before, after, goal) for goal in goals),
        is_changing=any(each.state == "changing" for each in changed),
        unserved=[headline(each, after.at) for each in changed if each.is_stalled],
        others=others,
    )


def awaits_score(before: ServiceStates, after: ServiceStates, goal: Goal) -> bool:
    """Return whether a move has started a promotable instance on a new node, where its agent has yet to set a score."""
    if goal.wanted not in (Wanted.MOVED_TO, Wanted.MOVED_FROM):
        return False
    parts = [part for part in after.parts_of(goal.resource) if after.needs_promotion(part)]
    new = [set(after.running_on(part)) - set(before.running_on(part)) for part in parts]
    return bool(parts) and all(goal.node in nodes if goal.wanted is Wanted.MOVED_TO else nodes for nodes in new)


def crashes_on_target(before: ServiceStates, after: ServiceStates, goal: Goal) -> list[str]:
    """Describe the monitors of a moved service that have failed on its new node, even if the cluster has recovered."""
    name = goal.resource
    if goal.wanted is Wanted.MOVED_TO:
        targets = [goal.node]
    else:
        is_promotable = any(map(after.needs_promotion, after.parts_of(name)))
        targets = after.promoted_on(name) if is_promotable else after.active_on(name)
    arrivals = {
        (part, node)
        for part in after.service_parts(name)
        for node in targets
        if node not in before.serving.get(part, ()) and not after.ignores_failure(part)
    }
    monitors = (each for each in _new_failures(before, after) if each.interval_ms)
    return [_describe(each) for each in monitors if (base_name(each.resource), after.host_of(each.node)) in arrivals]


def _counts(
    outage: DownResource, before: ServiceStates, after: ServiceStates, goals: Sequence[Goal], *, has_failed: bool
) -> bool:
    """Return whether an outage counts against a command."""
    name, kinds = outage.resource, {goal.wanted for goal in goals}
    demanding = _NEEDS_ALL_INSTANCES if outage.nodes else {*_NEEDS_ALL_INSTANCES, Wanted.SERVED}
    required = (goal.resource for goal in goals if goal.wanted in demanding)
    if has_failed or any(not each or name in after.names_in(each) for each in required):
        return True
    if outage.nodes or kinds & _STOPS_DEPENDENTS:
        return False
    if not before.serving.get(name):
        return outage.failed and name not in before.serving
    # A resource that the configuration allows on no other node must stop with its node.
    return not kinds & _WITHDRAWS_NODE or outage.failed or after.is_unpromoted(name)


def _unmet(goal: Goal, before: ServiceStates, after: ServiceStates, down: list[DownResource]) -> Iterator[str]:
    name, node = base_name(goal.resource), goal.node
    if name and not after.is_visible(name):
        return
    match goal.wanted:
        case Wanted.EVACUATED:
            views = (each for each in after.status.nodes if each.name.lower() == node.lower())
            if names := [each.id for view in views for each in view.running if not each.internal]:
                yield f"{', '.join(names)} still {'runs' if len(names) == 1 else 'run'} on {node}"
        case Wanted.STOPPED if nodes := after.active_on(name):
            yield f"{name} still runs on {', '.join(nodes)}"
        case Wanted.DEMOTED if nodes := after.promoted_on(name):
            yield f"{name} is still promoted on {', '.join(nodes)}"
        case Wanted.BANNED | Wanted.MOVED_FROM if node in after.active_on(name):
            yield f"{name} still runs on {node}"
        case Wanted.STARTED | Wanted.PROMOTED | Wanted.RESTARTED | Wanted.MOVED_TO | Wanted.MOVED_FROM:
            if not (parts := after.parts_of(name)):
                yield _is_down(name, after)
            is_up = any(map(after.serving.get, parts)) if goal.wanted is Wanted.MOVED_TO else after.running_on(name)
            for part in parts:
                is_excused = bool(is_up) and all(each.resource != part for each in down)
                yield from _unmet_by_part(goal, part, before, after, is_excused=is_excused)


def _unmet_by_part(
    goal: Goal, part: str, before: ServiceStates, after: ServiceStates, *, is_excused: bool
) -> Iterator[str]:
    """Check one primitive of a resource. `is_excused` is whether operator state would explain its outage."""
    nodes, earlier = after.serving[part], before.serving.get(part, [])
    if not nodes:
        # A ticket may withhold the promotion, and a stopped group member keeps the later members stopped.
        is_optional = after.is_unpromoted(part) if goal.wanted is Wanted.STARTED else not earlier
        if goal.wanted is Wanted.PROMOTED or not (is_excused and is_optional):
            yield _is_down(part, after)
    elif goal.wanted is Wanted.MOVED_TO and goal.node not in nodes:
        yield f"{part} is not {'promoted' if after.needs_promotion(part) else 'running'} on {goal.node}"
    elif goal.wanted not in (Wanted.STARTED, Wanted.PROMOTED):
        if after.instances(part) < before.instances(part):
            yield f"only {after.instances(part)} of the {before.instances(part)} instances of {part} are running"
        elif after.needs_promotion(part) and len(nodes) < len(earlier):
            yield f"{part} is promoted on only {len(nodes)} of {len(earlier)} nodes"


def _is_down(name: str, after: ServiceStates) -> str:
    for service in after.status.services:
        if service.state == "unknown" and after.active_on(name) and any(part.name == name for part in service.parts):
            return f"the state of {name} is unknown: {service.cause}"
    return DownResource(name, after.reason(name) or "it is not running", pending=False).text


def _new_failures(before: ServiceStates, after: ServiceStates) -> list[FailureView]:
    known = {(each.node, each.key, each.call) for each in before.status.failures}
    return [each for each in after.status.failures if (each.node, each.key, each.call) not in known]


def _new_fencing(before: ServiceStates, after: ServiceStates) -> list[str]:
    lost = {each.name for each in before.status.nodes if each.unclean}
    return [
        f"{each.target} {each.state.verb} fenced: {each.why}"
        for each in reversed(after.status.fencing)
        if each.why and not each.cancelled and each.asked >= before.at and each.target not in lost
    ]


def _describe(failure: FailureView) -> str:
    task = "probe" if (failure.task, failure.interval_ms) == ("monitor", 0) else failure.task
    return f"{task} of {failure.resource} failed on {failure.node}: {failure.cause}"
