"""Predicts the effects of a configuration change, assuming that every action succeeds."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from msgspec.structs import replace

from cib.configuration import fencing_devices
from cib.document import Document
from cib.tree.xml import Element
from cib.values.attribute_names import base_name
from manage.state.command_outcomes.goals import Goal
from manage.state.command_outcomes.service_states import DownResource, ServiceStates, SimulatedStates
from manage.state.command_outcomes.service_steps import AffectedService, group_by_service
from manage.state.command_outcomes.verdict import Verdict, judge
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.simulation.transition_steps import PlannedStep


class PredictedEffects:
    """The difference that a change makes once the cluster is idle.

    `base` is the current CIB, or its plan if the caller has one. The configurations of the CIBs in `stages` are
    committed in turn, each when the cluster is idle after the previous one. With `with_status`, the first stage also
    replaces the status, for a change such as a transient node attribute.

    Each attribute is computed once, on first use, which may raise CibError. Do not modify the CIBs before that.
    """

    def __init__(self, base: Element | ClusterPlan, *stages: Element, with_status: bool = False) -> None:
        self.unchanged = base if isinstance(base, ClusterPlan) else ClusterPlan(base)
        """The plan without the change."""
        self.at = self.unchanged.at
        first, *later = stages
        if with_status:
            self._plans = [ClusterPlan(first, self.at, sanitized=self.unchanged.sanitized)]
        else:
            self._plans = [self.unchanged.with_configuration(first)]
        for stage in later:
            self._plans.append(self._plans[-1].with_configuration(stage, once_idle=True))
        self.changed = self._plans[-1]
        """The plan of the last stage."""

    @property
    def before(self) -> Element:
        """The CIB once the cluster is idle without the change. Do not modify it."""
        return self.unchanged.final_cib

    @property
    def after(self) -> Element:
        """The CIB once the cluster is idle with the change. Do not modify it."""
        return self.changed.final_cib

    @cached_property
    def states_before(self) -> ServiceStates:
        return SimulatedStates(self.unchanged)

    @cached_property
    def states_after(self) -> ServiceStates:
        return SimulatedStates(self.changed)

    @cached_property
    def _planned(self) -> list[PlannedStep]:
        return [step for plan in self._plans for step in plan.steps]

    @cached_property
    def steps(self) -> list[PlannedStep]:
        """The steps that the cluster would not take without the change."""
        known = set(self.unchanged.steps if self._planned else ())
        return [step for step in self._planned if step not in known]

    @cached_property
    def cancelled(self) -> list[PlannedStep]:
        """The steps that are planned now, and that the cluster would not take with the change."""
        planned = set(self._planned)
        return [step for step in self.unchanged.steps if step not in planned and not step.blocked]

    @cached_property
    def interruptions(self) -> list[PlannedStep]:
        """The steps that fence a node or interrupt a service. Stopping a fence device interrupts nothing."""
        if not any(step.interrupts for step in self._planned):
            return []
        return [step for step in self.steps if step.interrupts and base_name(step.subject) not in self._fence_devices]

    @cached_property
    def _fence_devices(self) -> set[str]:
        return {device.id for device in fencing_devices(Document(self.unchanged.cib))}

    @cached_property
    def stays_down(self) -> list[DownResource]:
        """The resources that would provide their service without the change, and do not provide it afterwards.

        Resources that the change itself stops or removes are omitted, but the resources that depend on them are not.
        """
        is_lost = any(not step.brings_up for step in self.steps) or any(step.brings_up for step in self.cancelled)
        if not is_lost:
            return []
        lost = self.states_after.lost_since(self.states_before)
        # An agent sets its promotion score only after the start, so whatever needs that promotion may still come up.
        started = {base_name(step.subject) for step in self.steps if step.action == "start" and not step.blocked}
        if lost and any(map(self.states_after.is_unpromoted, started)):
            lost = [replace(each, pending=True) for each in lost]
        return [each for each in lost if each.resource not in self._fence_devices]

    @cached_property
    def services(self) -> list[AffectedService]:
        """The affected services: first those that stay down, then the interrupted ones, then the others."""
        roots = (self.unchanged.cib, self.changed.cib)
        return group_by_service(roots, self.steps, self.interruptions, self.stays_down)

    @cached_property
    def warnings(self) -> list[str]:
        """A sentence for each interrupted service, for a commit without a preview.

        A change whose first transition interrupts nothing costs one scheduler run, which matters to a long script.
        """
        if not any(step.interrupts for plan in self._plans for step in plan.next_steps):
            return []
        return [f"this change interrupts {each.name}: {each.summary}" for each in self.services if each.is_interrupted]

    def verdict(self, goals: Sequence[Goal]) -> Verdict:
        return judge(self.states_before, self.states_after, goals)
