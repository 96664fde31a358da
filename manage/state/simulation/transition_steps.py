"""Describe the steps of a transition in short phrases, such as `move db from n1 to n2`."""

from __future__ import annotations

from typing import NamedTuple

from manage.state.simulation.transition_summary import ResourceChange, TransitionSummary

INTERRUPTING = ("stop", "demote", "move", "restart", "recover", "re-promote", "migrate", "fence", "shut down")
"""The step types that interrupt a running resource."""
BLOCKED = " (blocked)"
"""The suffix for a step that cannot currently be executed."""


class PlannedStep(NamedTuple):
    """One step of a transition, such as moving a resource.

    `text` and `impact` are for display and must not be parsed.
    """

    action: str
    """`fence`, or the scheduler's name for a change in lower case, such as `move`."""
    subject: str
    """The node or resource."""
    text: str
    impact: str
    """The effect on clients, if the step interrupts a service."""
    blocked: bool = False
    origin: str | None = None
    destination: str | None = None

    @property
    def interrupts(self) -> bool:
        """Return whether the step interrupts a running resource."""
        return self.action in INTERRUPTING and not self.blocked

    @property
    def is_in_place(self) -> bool:
        """Return whether a healthy resource is restarted or reloaded, and keeps its node and role."""
        is_restart = self.action in ("restart", "reload", "re-promote")
        return is_restart and not self.blocked and self.origin in (None, self.destination)

    @property
    def brings_up(self) -> bool:
        """Return whether the resource is expected to run after the step."""
        return self.action not in ("stop", "demote", "fence") and not self.blocked


def format_step(step: PlannedStep) -> str:
    """Return a step as a line of a plan, such as `will move db from n1 to n2`."""
    return f"will {step.text}"


def planned_steps(summary: TransitionSummary) -> list[PlannedStep]:
    """Return all steps of a transition, fencing first."""
    steps = []
    for node in summary.nodes:
        text = f"fence {node.name}" + (f" ({node.reason})" if node.reason else "")
        impact = f"Node {node.name} is fenced: it is powered off or reset immediately"
        steps.append(PlannedStep("fence", node.name, text, impact))
    return steps + [
        PlannedStep(
            change.change.lower(),
            change.resource,
            plan(change),
            _interruption(change),
            change.blocked,
            change.origin,
            change.destination,
        )
        for change in summary.resources
    ]


def plan(change: ResourceChange) -> str:
    """Describe a resource change, such as `move db from n1 to n2`."""
    verb, name, origin, destination = change.change.lower(), change.resource, change.origin, change.destination
    if origin is not None and destination is not None and origin != destination:
        text = f"{verb} {name} from {origin} to {destination}"
    else:
        text = f"{verb} {name} on {destination or origin}"
    return text + (BLOCKED if change.blocked else "")


def _interruption(change: ResourceChange) -> str:
    name, origin, destination = change.resource, change.origin, change.destination
    match change.change:
        case "Stop":
            return f"{name} is stopped on {origin}"
        case "Move" | "Recover" if destination is not None and destination != origin:
            return f"{name} is down while it moves from {origin} to {destination}"
        case "Migrate":
            return f"{name} is live-migrated from {origin} to {destination}"
        case "Demote":
            return f"{name} is no longer promoted on {origin}"
        case _:
            return f"{name} is down while it restarts on {origin}"
