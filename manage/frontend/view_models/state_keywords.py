"""Selects a resource's `Row.state` in the REST API.

Unlike a screen's label, this keyword gives the last recorded state during maintenance, and calls a clone started if it
runs on every eligible node.
"""

from __future__ import annotations

from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.state.status.display_words import BUSY, CONDITION_WORDS, OFF
from manage.state.status.model import ResourceView
from pengine.explain.actual_state import PENDING_CONDITIONS
from pengine.explain.availability_types import Condition

_URGENCY = (WRONG, BUSY, RISK, WELL, OFF)


def resource_state(view: ResourceView) -> str:
    """Return a value such as `Started` or `Stopped on request`."""
    if view.not_run:
        return "Not run"
    if view.kind != "group" and view.primitives() and all(each.is_hidden for each in view.primitives()):
        return "Hidden from you"
    condition, part = _decisive(view)
    role = "Started" if view.children and condition == "running" else part.role
    return CONDITION_WORDS[condition].keyword.format(role=role, count=len(part.nodes))


def _decisive(view: ResourceView) -> tuple[Condition, ResourceView]:
    """Return the condition that selects a resource's keyword, and the primitive that is in this condition."""
    if not view.running_on() and (view.disabled or not view.pending):
        return "stopped" if view.disabled else "down", view
    if view.kind == "primitive":
        return _last_known(view), view
    if view.kind in ("clone", "bundle"):
        active = [each for each in view.children if any(node.online for node in each.running_on())]
        needed = _placeable_instances(view)
    else:
        active = [each for each in view.children if each.is_active(everything=True)]
        needed = len(view.children)
    if not active or len(active) < needed:
        return "partial" if active else "down", view
    return min(map(_decisive, active), key=lambda found: _urgency(found[0]))


def _urgency(condition: Condition) -> int:
    # Here a resource is unknown only if its node is lost, which is critical.
    return _URGENCY.index(WRONG if condition == "unknown" else CONDITION_WORDS[condition].level)


def _last_known(view: ResourceView) -> Condition:
    """Return a primitive's condition. Where that is unknown, as in maintenance, return the last recorded one."""
    condition = view.observed.condition if view.observed is not None else "unknown"
    if condition == "blocked":
        return condition
    if view.pending:
        return PENDING_CONDITIONS[view.pending_task]
    if not any(node.online for node in view.nodes):
        return "unknown"
    if condition not in ("unknown", "failed"):
        return condition
    if view.nodes[1:]:
        return "duplicate"
    return "failed" if view.failed else "running" if view.managed else "degraded"


def _placeable_instances(view: ResourceView) -> int:
    """Return how many instances of a clone or bundle the eligible nodes can run."""
    configured = sum(bool(each.running_on()) or not each.orphaned for each in view.children)
    usable = sum(
        node.online and not (node.standby or node.standby_on_fail or node.pending or node.shutdown)
        for node in view.possible_nodes
        if node.name not in view.banned_nodes
    )
    return min(configured, usable) if view.possible_nodes else configured
