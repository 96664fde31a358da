"""Predict which node failures a cluster would no longer survive after a configuration change."""

from __future__ import annotations

from msgspec import Struct

from cib.document import Document
from cib.tree.xml import Element
from manage.drill.failover_forecast import Forecaster
from manage.drill.forecast_inputs import Evidence
from manage.drill.forecast_regressions import answer_of, describe_regression
from manage.effects.prediction import PredictedEffects


class NewRisk(Struct, frozen=True):
    """A risk that a configuration change introduces: the failure of a node would now leave additional services down."""

    node: str
    services: list[str]
    text: str


def risks_added_by(effects: PredictedEffects, evidence: Evidence) -> list[NewRisk]:
    """Return the node failures that would leave a service down with a change, but not without it. Raises Failure."""
    return new_risks(effects.before, effects.after, evidence, effects.at)


def new_risks(before: Element, after: Element, evidence: Evidence, now: int) -> list[NewRisk]:
    """Return the node failures that would leave a service down with the CIB `after`, but not with the CIB `before`.

    Pass CIBs that have no pending actions, as returned by `settled`. Raises Failure.
    """
    old, new = (Forecaster(Document(each), evidence, now) for each in (before, after))
    found = []
    for node in new.nodes:
        loss = new.predict_node_loss(node)
        earlier = answer_of(old.predict_node_loss(node)) if loss.down and node in old.nodes else None
        known = frozenset(earlier.down if earlier is not None else ())
        if services := [each for each in loss.down if each not in known]:
            found.append(NewRisk(node, services, f"the loss of {node} {describe_regression(loss, earlier)}"))
    return found
