"""The tables that give each state of a service or resource its label, display level and REST keyword.

The state itself is recorded in `pengine.explain.availability_types.Service`. Metrics and alerts use its values as they
are.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ipc.text.control_characters import join_lines
from manage.health.findings.health_finding import RISK, WELL, WRONG, Finding
from pengine.explain.availability_types import ActualState, Condition, Service, State

OFF, BUSY = "off", "busy"
"""Additional display levels: OFF for stopped on request or unknown, and BUSY for changing."""
URGENCY = {WRONG: 0, BUSY: 0, RISK: 1, OFF: 2, WELL: 2}
"""A sort key for each display level that puts problems first."""


class ConditionWords(NamedTuple):
    """The presentation of a `Condition`. Screens use the condition itself as the label."""

    level: str
    keyword: str
    """The template for a resource's `Row.state` in the REST API."""


CONDITION_WORDS: dict[Condition, ConditionWords] = {
    "running": ConditionWords(WELL, "{role}"),
    "degraded": ConditionWords(RISK, "{role}"),
    "starting": ConditionWords(BUSY, "Starting"),
    "stopping": ConditionWords(BUSY, "Stopping"),
    "promoting": ConditionWords(BUSY, "Promoting"),
    "demoting": ConditionWords(BUSY, "Demoting"),
    "migrating": ConditionWords(BUSY, "Migrating"),
    "partial": ConditionWords(WRONG, "Started in part"),
    "unpromoted": ConditionWords(WRONG, "{role}"),
    "duplicate": ConditionWords(WRONG, "{role} {count} times"),
    "failed": ConditionWords(WRONG, "{role}, failed"),
    "blocked": ConditionWords(WRONG, "Blocked"),
    "down": ConditionWords(WRONG, "Stopped"),
    "stopped": ConditionWords(OFF, "Stopped on request"),
    "unknown": ConditionWords(RISK, "{role} (UNCLEAN)"),
}


class StateWords(NamedTuple):
    """The presentation of a service's `State`."""

    keyword: str
    """A service's `Row.state` in the REST API."""
    levels: dict[Condition, str]
    """The conditions that have another level than usual while the service is in this state."""


STATE_WORDS: dict[State, StateWords] = {
    "runs": StateWords("Running", {}),
    "troubled": StateWords("Degraded", {}),
    # A condition that the cluster is about to change is not critical.
    "changing": StateWords("Changing", {each: BUSY for each in CONDITION_WORDS if each != "stopped"}),
    # The service counts as down while its resources are unknown, for example on a lost node.
    "waits": StateWords("Waiting", {"unknown": WRONG}),
    "down": StateWords("Down", {"unknown": WRONG}),
    "unknown": StateWords("Unknown", {}),
    # The requested stop has not happened yet.
    "off": StateWords("Stopped", {"running": RISK, "degraded": RISK, "partial": RISK}),
}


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
    level = WRONG if actual.is_lost and condition == "unknown" else CONDITION_WORDS[condition].level
    return ShownState(condition, label, level, actual.nodes, _location(actual))


def shown_service(service: Service, *, has_failed: bool = False) -> ShownState:
    """Return the display of a service's state."""
    shown = shown_state(service.actual, has_failed=has_failed or service.state == "troubled")
    return shown._replace(level=STATE_WORDS[service.state].levels.get(shown.condition, shown.level))


def finding_lines(findings: Sequence[Finding], now: int) -> str:
    """Return one line for each finding."""
    return join_lines(each.line(now) for each in findings)


def node_names(nodes: Sequence[str], most: int = 2) -> str:
    """List a few nodes, or count many."""
    return ", ".join(nodes) if len(nodes) <= most else f"{len(nodes)} nodes"


def _location(actual: ActualState) -> str:
    if actual.condition == "unknown" and actual.nodes:
        return f"last on {node_names(actual.promoted or actual.nodes)}"
    if actual.promoted and actual.replicas is not None and actual.condition in ("running", "degraded"):
        return f"{node_names(actual.promoted)} + {actual.replicas} replica{'s' * (actual.replicas != 1)}"
    return node_names(actual.nodes)
