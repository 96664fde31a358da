"""The words in which all text gives a state. JSON, metrics and alerts have their own keywords."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from manage.status.health_finding import RISK, WELL, WRONG, Finding
from pengine.explain.availability_types import ActualState, Condition, Service

OFF, BUSY = "off", "busy"
"""Additional display levels: OFF for stopped on request or unknown, and BUSY for changing."""
LEVELS: dict[Condition, str] = {
    "running": WELL, "degraded": RISK, "stopped": OFF, "unknown": RISK,
    "starting": BUSY, "stopping": BUSY, "promoting": BUSY, "demoting": BUSY, "migrating": BUSY,
    "partial": WRONG, "unpromoted": WRONG, "duplicate": WRONG, "failed": WRONG, "blocked": WRONG, "down": WRONG,
}  # fmt: skip


class ShownState(NamedTuple):
    """A state as it appears in a table."""

    condition: Condition
    label: str
    """The condition, followed by a count such as 2/4 if only some members or instances are active."""
    level: str
    nodes: tuple[str, ...]
    location: str
    """The current or last known nodes, and the number of replicas. Empty if nothing is active."""


def shown_state(actual: ActualState, *, has_failed: bool = False) -> ShownState:
    """Return the display of a resource's state. `has_failed` indicates an earlier failure."""
    condition = "degraded" if has_failed and actual.condition == "running" else actual.condition
    is_counted = condition in ("running", "degraded", "partial") and 0 < actual.active < actual.total
    label = f"{condition} {actual.active}/{actual.total}" if is_counted else condition
    level = WRONG if actual.is_lost and condition == "unknown" else LEVELS[condition]
    return ShownState(condition, label, level, actual.nodes, _location(actual))


def shown_service(service: Service, *, has_failed: bool = False) -> ShownState:
    """Return the display of a service's state. A state that the cluster is about to change is not critical."""
    shown = shown_state(service.actual, has_failed=has_failed or service.state == "troubled")
    if service.state == "changing" and shown.level != OFF:
        return shown._replace(level=BUSY)
    if service.state in ("down", "waits") and shown.condition == "unknown":
        return shown._replace(level=WRONG)
    if service.state == "off" and shown.condition in ("running", "degraded", "partial"):
        return shown._replace(level=RISK)
    return shown


def finding_lines(findings: Sequence[Finding], now: int) -> str:
    """Return one line for each finding."""
    return "\n".join(each.line(now) for each in findings)


def node_names(nodes: Sequence[str], most: int = 2) -> str:
    """List a few nodes, or count many."""
    return ", ".join(nodes) if len(nodes) <= most else f"{len(nodes)} nodes"


def _location(actual: ActualState) -> str:
    if actual.condition == "unknown" and actual.nodes:
        return f"last on {node_names(actual.promoted or actual.nodes)}"
    if actual.promoted and actual.replicas is not None and actual.condition in ("running", "degraded"):
        return f"{node_names(actual.promoted)} + {actual.replicas} replica{'s' * (actual.replicas != 1)}"
    return node_names(actual.nodes)
