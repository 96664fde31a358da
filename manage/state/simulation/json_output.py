"""The scheduler's actions and scores as JSON documents."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import UNSET, Struct, UnsetType

from manage.state.simulation.transition_steps import PlannedStep
from pengine.working_set.cluster_model import Cluster
from pengine.working_set.score_snapshots import lines_of
from pengine.working_set.simulation_output import CapacityUse, FreeCapacity


class PlannedAction(Struct, frozen=True):
    """An action that the cluster plans for a resource or node."""

    action: str
    """For example `start`, `stop`, `restart`, `recover`, `move`, `migrate`, `promote`, `demote` or `fence`."""
    subject: str
    """The resource or node."""
    origin: str | None
    """The resource's node before the action."""
    destination: str | None
    """The resource's node after the action."""
    interrupts: bool
    """Whether the action interrupts a running resource."""
    blocked: bool
    """Whether the action is required but cannot run."""
    text: str


class PlannedOperation(Struct, frozen=True):
    """An operation of a transition, such as a start or a monitor."""

    task: str
    resource: str | None
    node: str | None


class Score(Struct, frozen=True):
    """A resource's score on a node."""

    function: str
    """The scheduling stage as `crm_simulate` names it, or `promotion`."""
    resource: str
    node: str | None
    score: int
    """1000000 is INFINITY."""


class Prediction(Struct):
    """The result of a scheduler run. The command's arguments select the optional keys."""

    actions: list[PlannedAction]
    notes: list[str]
    """The scheduler's warnings."""
    operations: list[PlannedOperation] | UnsetType = UNSET
    scores: list[Score] | UnsetType = UNSET
    capacity: list[FreeCapacity] | UnsetType = UNSET
    utilization: list[CapacityUse] | UnsetType = UNSET


def planned_actions(steps: Iterable[PlannedStep]) -> list[PlannedAction]:
    """Convert the steps of a transition."""
    return [
        PlannedAction(
            step.action, step.subject, step.origin, step.destination, step.interrupts, step.blocked, step.text
        )
        for step in steps
    ]


def prediction(cluster: Cluster, steps: Iterable[PlannedStep], *, scores: bool, utilization: bool) -> Prediction:
    """Return the document for a cluster that has been scheduled."""
    found = Prediction(planned_actions(steps), list(cluster.notes))
    if scores:
        found.scores = [Score(*line) for line in lines_of(cluster.score_rows, cluster.nodes)]
    if utilization:
        found.capacity = [entry for _, entry in cluster.printed_texts if isinstance(entry, FreeCapacity)]
        found.utilization = [entry for _, entry in cluster.printed_texts if isinstance(entry, CapacityUse)]
    return found
