"""Simulates transitions until the cluster is idle, assuming that every action succeeds."""

from __future__ import annotations

from cib.tree.xml import Element
from manage.simulation.cluster_plan import ClusterPlan
from manage.simulation.transition_steps import PlannedStep


def settled_with_steps(cib: Element, now: int) -> tuple[Element, list[PlannedStep]]:
    """Return the CIB once the cluster is idle, and the steps of all transitions that lead to it."""
    plan = ClusterPlan(cib, now)
    return plan.final_cib, plan.steps
