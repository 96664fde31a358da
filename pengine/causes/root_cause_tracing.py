"""Find the cause of an interruption by rerunning the scheduler on recorded inputs.

The search finds the first input for which the scheduler planned the interruption. It then undoes the changes that led
to that input, newest first. The cause is the change without which the resource keeps running.

The generators yield after each scheduler run, so that the worker can serve real requests in between.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from itertools import pairwise

from msgspec import Struct
from msgspec.structs import replace

from cib.values.version import CibVersion
from pengine.causes.incident_events import Cause, Code, Interruption, Occurrence, StopReason
from pengine.causes.scheduler_input_diff import Change, changes
from pengine.causes.scheduler_input_history import Input
from pengine.constants import OPTIONAL, PRIMITIVE
from pengine.document.cluster_state import NodeStatus
from pengine.explain.action_reasons import why_action
from pengine.scheduler import finish
from pengine.status.cluster import read_cluster
from pengine.status.resource_state import is_multiply_active
from pengine.working_set.cluster_model import Node

UNDONE_MAX = 40
"""The cause is reported as unknown after this many changes have been tried."""

_Place = tuple[str, str]
"""A (primitive, node) pair. An empty primitive name denotes the node itself."""


class _Plan(Struct, frozen=True):
    """The results of a scheduler run that cause tracing needs."""

    interrupted: dict[_Place, StopReason | None]
    active: set[_Place]
    multiply_active: set[str]
    guests: set[str]
    is_empty: bool
    recheck_at: int | None

    def expires_by(self, at: int) -> bool:
        return bool(self.recheck_at and self.recheck_at <= at // 1000)


class Tracer:
    """Determines why resources were stopped or demoted, or nodes fenced, by rerunning the scheduler on recorded inputs.

    The inputs do not change, so the result of each scheduler run is cached and reused for all these events.
    """

    def __init__(self, inputs: Sequence[Input], wanted: Sequence[Interruption]) -> None:
        self._wanted = wanted
        self.found: list[Cause | None] = []
        """The causes that have been determined so far, for the first interruptions."""
        self._places = {(each.resource, each.node) for each in wanted}
        self._inputs = inputs
        self._plans: dict[Input, _Plan] = {}
        self._changes: dict[Input, list[Change]] = {}
        self._undone: dict[tuple[Input, Change], Input] = {}
        self._retimed: dict[tuple[Input, int], Input] = {}

    def causes(self) -> Generator[None, None, list[Cause | None]]:
        """Return the cause of each stop, demotion or fencing, or None where the recorded scheduler inputs do not show
        it.
        """
        found = self.found
        for each in self._wanted:
            inputs = yield from self._until_first_planned(each)
            found.append((yield from self._decisive_change((each.resource, each.node), inputs)) if inputs else None)
        return found

    def _until_first_planned(self, wanted: Interruption) -> Generator[None, None, list[Input]]:
        """Return the recorded scheduler inputs, up to the one from which a stop, demotion or fencing was first planned.

        If the action was planned on several separate occasions, the most recent occasion is used.
        """
        place = wanted.resource, wanted.node
        inputs = [each for each in self._inputs if each.at <= wanted.until]
        if inputs and (last := (yield from self._plan(inputs[-1]))).expires_by(wanted.until):
            inputs.append(self._at_time(inputs[-1], max(inputs[-1].at, (last.recheck_at or 0) * 1000)))
        while inputs and place not in (yield from self._plan(inputs[-1])).interrupted:
            if inputs.pop().at < wanted.since:
                return []
        while len(inputs) > 1 and place in (yield from self._plan(inputs[-2])).interrupted:
            inputs.pop()
        return inputs

    def _decisive_change(self, place: _Place, inputs: list[Input]) -> Generator[None, None, Cause | None]:
        trial, tries = inputs[-1], 0
        actual = yield from self._plan(trial)
        for after, before in pairwise(reversed(inputs)):
            earlier = yield from self._plan(before)
            if after not in self._changes:
                self._changes[after] = list(changes(before.state, after.state, actual.guests | earlier.guests))
            for change in self._changes[after]:
                if change.event.code == Code.MULTIPLY_ACTIVE and change.event.resource not in actual.multiply_active:
                    continue
                if (tries := tries + 1) > UNDONE_MAX:
                    return None
                without = self._without(trial, change)
                plan = yield from self._plan(without)
                if place in plan.interrupted:
                    trial = without
                elif place in plan.active:  # otherwise the undone change merely made the resource known
                    old, new = (CibVersion.of(each.state.attributes).configuration for each in (before, after))
                    return Cause(after.at, change.event, actual.interrupted[place], change.by_drill, (old, new))
            if earlier.expires_by(after.at):
                trial = self._at_time(trial, before.at)
                if place not in (yield from self._plan(trial)).interrupted:
                    return Cause(after.at, Occurrence(Code.TIME), actual.interrupted[place])
            if earlier.is_empty:  # all older changes had already taken effect
                break
        return None

    def _without(self, given: Input, change: Change) -> Input:
        if (given, change) not in self._undone:
            self._undone[given, change] = Input(given.at, change.undo(given.state))
        return self._undone[given, change]

    def _at_time(self, given: Input, at: int) -> Input:
        return self._retimed.setdefault((given, at), Input(at, given.state))

    def _plan(self, given: Input) -> Generator[None, None, _Plan]:
        if given not in self._plans:
            self._plans[given] = _decide(given, self._places)
            yield
        return self._plans[given]


def _decide(given: Input, places: set[_Place]) -> _Plan:
    state = replace(given.state, node_status=tuple(map(_without_hold, given.state.node_status)))
    cluster = read_cluster(state, given.at // 1000)
    graph = finish(cluster).graph
    interrupted: dict[_Place, StopReason | None] = {("", node.name): None for node in cluster.nodes if _is_lost(node)}
    for action in cluster.actions:
        resource, node = action.resource, action.node
        if action.task not in ("stop", "demote") or action.flags & OPTIONAL or resource is None or node is None:
            continue
        if resource.kind == PRIMITIVE and (place := (resource.base_id, node.name)) in places:
            why = why_action(cluster, action)
            interrupted[place] = StopReason(*place, why.kind, why.subject, why.constraint)
    running = [(each, node) for node in cluster.nodes for each in node.running if each.kind == PRIMITIVE]
    active = {(each.base_id, node.name) for each, node in running} | {("", node.name) for node in cluster.nodes}
    return _Plan(
        interrupted,
        active & places,
        {each.base_id for each, _ in running if is_multiply_active(each)},
        {node.name for node in cluster.nodes if node.is_guest},
        not graph.synapses,
        graph.recheck_at,
    )


def _without_hold(status: NodeStatus) -> NodeStatus:
    """Return a node's status with its join state changed from `pending` to `member`, if it is expected to be a member.

    Such a node is kept pending while a manual fencing is awaited. Without this change, a replay of the scheduler would
    plan stops on the node that the DC never executed.
    """
    if (status.attributes.get("join"), status.attributes.get("expected")) != ("pending", "member"):
        return status
    return replace(status, attributes={**status.attributes, "join": "member"})


def _is_lost(node: Node) -> bool:
    launcher = node.connection.launcher if node.connection is not None else None
    if launcher is None:
        return node.unclean
    hosts = launcher.found.running_on
    return node.may_run_something and (launcher.found.failed or not hosts or any(host.unclean for host in hosts))
