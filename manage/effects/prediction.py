"""Predicts the effects of a configuration change, assuming that every action succeeds."""

from __future__ import annotations

import time
from collections.abc import Sequence

from cib.configuration import fencing_devices
from cib.document import Document
from cib.tree.xml import Element
from cib.values.attribute_names import base_name
from manage.configuration.working_copy import WorkingCopy
from manage.effects.goals import Goal
from manage.effects.service_states import ServiceStates
from manage.effects.verdict import Verdict, judge
from manage.simulation.settled_cib import settled_with_steps
from manage.simulation.transition_steps import PlannedStep


class PredictedEffects:
    """The difference that a change makes once the cluster is idle.

    `base` is the current CIB. The configurations in `stages` are committed in turn. Raises CibError.
    """

    def __init__(self, base: Element, *stages: Element) -> None:
        self.at = int(time.time())
        self.before, planned = settled_with_steps(base, self.at)
        self.after, known = base, set(planned)
        self.steps: list[PlannedStep] = []
        """The steps that the cluster would not take without the change."""
        for stage in stages:
            self.after, steps = settled_with_steps(WorkingCopy.between(self.after, stage).cib, self.at)
            self.steps += [step for step in steps if step not in known]
        self.states_before = ServiceStates(Document(self.before), self.at)

    @property
    def interruptions(self) -> list[PlannedStep]:
        """The steps that fence a node or interrupt a service. Stopping a fence device interrupts nothing."""
        devices = {device.id for device in fencing_devices(Document(self.before))}
        return [step for step in self.steps if step.interrupts and base_name(step.subject) not in devices]

    def verdict(self, goals: Sequence[Goal]) -> Verdict:
        return judge(self.states_before, ServiceStates(Document(self.after), self.at), goals)
