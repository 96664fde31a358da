"""The lines of a preview, which every interface prints in the same words and order."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.command_outcomes.service_states import DownResource
from manage.state.simulation.transition_steps import PlannedStep, format_step

NO_ACTION = "the cluster would take no action"


class PreviewLine(Struct, frozen=True):
    """One predicted effect. `text` is for display only."""

    kind: Literal["down", "interruption", "step", "cancelled", "nothing"]
    text: str
    step: PlannedStep | None = None


def preview_lines(effects: PredictedEffects) -> list[PreviewLine]:
    """Return what stays down, then the steps in the order of the plan, then the cancelled steps. Raises CibError."""
    interruptions = set(effects.interruptions)
    lines = [PreviewLine("down", _outage_text(each)) for each in effects.stays_down]
    lines += (
        PreviewLine("interruption" if step in interruptions else "step", format_step(step), step)
        for step in effects.steps
    )
    lines += (PreviewLine("cancelled", f"no longer: {step.text}", step) for step in effects.cancelled)
    return lines or [PreviewLine("nothing", NO_ACTION)]


def _outage_text(outage: DownResource) -> str:
    """A simulation cannot know the promotion score that an agent will set, so a missing promotion is not certain."""
    return f"{outage.resource} {'may' if outage.pending else 'will'} stay down: {outage.reason}"
