"""The steps that a cluster takes from one CIB until it is idle, assuming that every action succeeds."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from functools import cached_property

from msgspec import Struct

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.tree.xml import Element, clone, shell_of, without_status
from cib.values.attribute_names import base_name
from manage.state.simulation.cleared_failures import clear_failures
from manage.state.simulation.status_updates import drop_restart_digests, write_changes
from manage.state.simulation.transition_loop import Transition, all_succeed, transitions
from manage.state.simulation.transition_steps import PlannedStep, planned_steps
from manage.state.simulation.transition_summary import summarize
from pengine.document.cluster_state import ClusterState
from pengine.gc_pause import paused_gc
from pengine.graph import CRM_EVENT
from pengine.local_timezone import process_zone
from pengine.scheduler import Outcome, schedule
from pengine.simulation.events import Change
from pengine.transition.removed_resource_orderings import is_due
from pengine.unpack import unpack_once
from pengine.working_set.action_creation import newest_action
from pengine.working_set.cluster_model import Cluster


class Decision(Struct, frozen=True):
    """The results of one scheduler run. The scheduler's working data would take too much memory."""

    steps: list[PlannedStep]
    probed: frozenset[str]
    """The resources whose state the transition has yet to determine."""
    notes: list[str]
    is_last: bool
    """Whether the cluster is known to be idle after the transition, without another scheduler run."""


class ClusterPlan:
    """The transitions that follow from a CIB. Each is computed on first use, which may raise CibError.

    Do not modify the CIB while the plan is in use. Set `sanitized` if its secrets are masked. A caller that already
    has the unpacked CIB or the scheduler's result for the time `at` provides them through `state` and `outcome`.
    """

    def __init__(
        self,
        cib: Element,
        at: int | None = None,
        *,
        sanitized: bool = False,
        state: Callable[[], ClusterState] | None = None,
        outcome: Callable[[], Outcome] | None = None,
    ) -> None:
        self.cib = cib
        self.at = int(time.time()) if at is None else at
        self.sanitized = sanitized
        self._given_state = state
        self._given_outcome = outcome
        self._earlier: ClusterPlan | None = None
        """The plan whose status replaces the status of `cib`."""
        self._is_after_idle = False
        """Whether that is the final status of `_earlier`."""
        self._decisions: list[Decision] = []
        self._transitions: list[Transition] = []
        self._pending: Iterator[Transition] | None = None

    def with_configuration(self, cib: Element, *, once_idle: bool = False) -> ClusterPlan:
        """Return the plan that follows if the configuration of `cib` is committed now, or after this plan."""
        plan = ClusterPlan(cib, self.at, sanitized=self.sanitized)
        plan._earlier = self
        plan._is_after_idle = once_idle
        return plan

    @cached_property
    def state(self) -> ClusterState:
        """The scheduler's input before the first transition."""
        if self._given_state is not None:
            return self._given_state()
        earlier = self._earlier
        status_of = None if earlier is None else earlier.final_state if self._is_after_idle else earlier.state
        with paused_gc():
            return unpack_once(self.cib, process_zone(), as_run=is_of_pacekeeper(self.cib), status_of=status_of)

    def decisions(self) -> Iterator[Decision]:
        """Yield the result of each scheduler run in order. The scheduler runs only when the next result is read."""
        number = 0
        while number < len(self._decisions) or self._advance():
            yield self._decisions[number]
            number += 1

    def _advance(self) -> bool:
        """Simulate the next transition, and return whether there was one."""
        if self._pending is not None and self._decisions[-1].is_last:
            return False
        pending, self._pending = self._pending, None
        if pending is None:  # An exception also ends the generator, so start again.
            self._decisions, self._transitions = [], []
            pending = transitions(self.state, self._decide, self._execute)
        with paused_gc():
            found = next(pending, None)
        self._pending = pending
        if found is not None:
            self._transitions.append(found)
        return found is not None

    def _decide(self, state: ClusterState) -> Outcome:
        if self._given_outcome is not None and not self._decisions:
            return self._given_outcome()
        return schedule(state, self.at, sanitized=self.sanitized)

    def _execute(self, outcome: Outcome) -> list[Change]:
        self._decisions.append(_decision_of(outcome))
        return all_succeed(outcome.cluster, outcome.graph)

    @property
    def _all_transitions(self) -> list[Transition]:
        while self._advance():
            pass
        return self._transitions

    @cached_property
    def steps(self) -> list[PlannedStep]:
        """The steps of all transitions."""
        return _combined(list(self.decisions()))

    @cached_property
    def next_steps(self) -> list[PlannedStep]:
        """The steps of `next_decisions`."""
        return _combined(self.next_decisions)

    @property
    def next_decisions(self) -> list[Decision]:
        """The first scheduler run. If it clears failures, the run that this makes possible is included."""
        found = []
        for number, decision in enumerate(self.decisions()):
            found.append(decision)
            if not self._transitions[number].cleared:
                break
        return found

    @property
    def final_state(self) -> ClusterState:
        """The scheduler's input once the cluster is idle."""
        return self._all_transitions[-1].state

    @cached_property
    def document(self) -> Document:
        """The CIB for reading anything but the node states, which `state` and `final_state` provide."""
        if self._earlier is None:
            return Document(self.cib)
        root = without_status(self.cib)
        for status in self._earlier.document.root.iterchildren("status"):
            root.append(shell := shell_of(status))
            shell.extend(clone(each) for each in status.iterchildren("*") if each.tag != "node_state")
        return Document(root)

    @cached_property
    def final_cib(self) -> Element:
        """The CIB once the cluster is idle. Do not modify it: if no action is pending, it is the original."""
        if self._earlier is None and self.final_state is self.state:
            return self.cib
        return self._copy_of_cib(once_idle=True)

    def _copy_of_cib(self, *, once_idle: bool) -> Element:
        if self._earlier is None:
            root = clone(self.cib)
        else:
            root = self._earlier._copy_of_cib(once_idle=self._is_after_idle)  # noqa: SLF001
            root.attrib.update(self.cib.attrib)
            for old, new in zip(root.findall("configuration"), without_status(self.cib), strict=False):
                root.replace(old, new)
        for transition in self._all_transitions if once_idle else ():
            write_changes(root, transition.changes)
            drop_restart_digests(root, transition.changes)
            clear_failures(root, transition.cleared)
        return root


def _decision_of(outcome: Outcome) -> Decision:
    actions = [action for synapse in outcome.graph.synapses for action in synapse.actions]
    leaving = (action.node_name or "?" for action in actions if action.task == "do_shutdown")
    steps = [PlannedStep("shut down", node, f"shut down {node}", "") for node in leaving]
    for step in planned_steps(summarize(outcome.cluster)):
        steps += [*_other_stops(step, outcome.cluster), step]
    probes = (each for each in actions if each.task_key.endswith("_monitor_0"))
    probed = frozenset(base_name(each.resource.id) for each in probes if each.resource)
    return Decision(steps, probed, outcome.notes, not probed and _only_restarts(outcome, steps))


def _only_restarts(outcome: Outcome, steps: list[PlannedStep]) -> bool:
    """Return whether a transition ends in the placement that the scheduler has just chosen to keep.

    Failures, remote nodes and actions of the controller could change more of the status than that.
    """
    cluster = outcome.cluster
    if cluster.failed_operations or any(node.is_remote_kind for node in cluster.nodes):
        return False
    actions = (action for synapse in outcome.graph.synapses for action in synapse.actions)
    is_plain = all(action.kind != CRM_EVENT and action.task != "delete" for action in actions)
    return is_plain and bool(steps) and all(step.is_in_place for step in steps)


def _other_stops(step: PlannedStep, cluster: Cluster) -> Iterator[PlannedStep]:
    """Yield the stops of a resource that is active on several nodes. The step for its recovery names only one."""
    resource = cluster.by_id.get(step.subject)
    if resource is None or step.action not in ("restart", "move", "recover"):
        return
    for node in resource.found.running_on:
        stop = newest_action(resource, "stop", node)
        if node.name != step.origin and stop is not None and is_due(stop):
            text = f"stop {step.subject} on {node.name}"
            yield PlannedStep("stop", step.subject, text, f"{step.subject} is stopped on {node.name}", origin=node.name)


def _combined(found: list[Decision]) -> list[PlannedStep]:
    """Return the steps of successive transitions.

    A blocked step is omitted if another transition acts on the resource: either the step was only delayed, or it is
    the start of a resource that the plan stops.
    """
    steps = []
    acting = [{step.subject for step in each.steps if not step.blocked} for each in found]
    for number, decision in enumerate(found):
        elsewhere = set[str]().union(*acting[:number], *acting[number + 1 :])
        steps += [step for step in decision.steps if not (step.blocked and step.subject in elsewhere)]
    return list(dict.fromkeys(steps))
