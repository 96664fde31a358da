"""Predict which node failures a cluster would no longer survive after a configuration change."""

from __future__ import annotations

from functools import cache

from msgspec import Struct

from manage.drill.failover_forecast import Forecaster
from manage.drill.forecast_inputs import Evidence
from manage.drill.forecast_regressions import answer_of, describe_regression
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.simulation.cluster_plan import ClusterPlan


class NewRisk(Struct, frozen=True):
    """A risk that a configuration change introduces: the failure of a node would now leave additional services down."""

    node: str
    services: list[str]
    text: str


def new_risks(effects: PredictedEffects, evidence: Evidence) -> list[NewRisk]:
    """Return the node failures that would leave a service down with a change, but not without it. Raises Failure.

    This simulates the loss of every node. To save that time, check `failover_inputs.can_affect_failover` first.
    """

    @cache
    def forecaster(plan: ClusterPlan) -> Forecaster:
        return Forecaster(plan.document, evidence, plan.at, plan.final_state)

    new = forecaster(effects.changed)
    found = []
    for node in new.nodes:
        loss = new.predict_node_loss(node)
        if not loss.down:
            continue
        old = forecaster(effects.unchanged)
        earlier = answer_of(old.predict_node_loss(node)) if node in old.nodes else None
        known = frozenset(earlier.down if earlier is not None else ())
        if services := [each for each in loss.down if each not in known]:
            found.append(NewRisk(node, services, f"the loss of {node} {describe_regression(loss, earlier)}"))
    return found
