"""Predicts whether services survive when nodes are put in standby for their removal."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cib import operations
from cib.configuration import node_id
from cib.document import Document
from cib.status import set_transient_attribute
from manage.drill.failover_forecast import Forecaster, promotion_risk
from manage.drill.forecast_inputs import Evidence


def evacuation_risks(document: Document, evidence: Evidence, nodes: Sequence[str], now: int) -> Iterator[str]:
    """Describe the services that would stay down, and the promotions of instances that may lack data."""
    supposed = document.copy()
    standby = [set_transient_attribute(node_id(document, name), "standby", "on") for name in nodes]
    operations.perform(supposed, standby, validator=None)
    for fate in Forecaster(supposed, evidence, now).predict_node_loss().fates:
        if not fate.after:
            yield f"{fate.service} would stay down{fate.why and ': '}{fate.why}"
        yield from (promotion_risk(fate, each)[0] for each in fate.arrivals if not each.is_in_step)
