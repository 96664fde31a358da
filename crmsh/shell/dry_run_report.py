"""Describes what a dry run would change, and how the cluster would react."""

from __future__ import annotations

from msgspec import Struct

from cib.document import Document
from cib.tree.xml import Element, serialise
from manage.cib_backend import Backend, BackendError
from manage.configuration.change.instance_layout import may_remove_instances
from manage.configuration.change.review import Review
from manage.configuration.editing.text_diff import configuration_differences
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.actions.dry_run import MemoryBackend
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.command_outcomes.preview_lines import preview_lines
from manage.state.command_outcomes.service_states import DownResource
from manage.state.simulation.json_output import PlannedAction, planned_actions

CONTEXT = 1
"""The number of context lines in the diff."""


class PredictedChange(Struct, frozen=True):
    """The effect that a command would have on the CIB, and the cluster's reaction."""

    changes_cib: bool
    """Whether the CIB would change. Changes to a node's files are described in `messages`."""
    diff: str = ""
    """The changes to the configuration, with secrets masked."""
    actions: list[PlannedAction] = []
    """The actions that the change adds to the cluster's plan."""
    cancelled_actions: list[PlannedAction] = []
    """The actions that the change removes from the cluster's plan."""
    stays_down: list[DownResource] = []
    """The resources that the change would leave down, although it does not stop them on purpose."""


class DryRun(Struct, frozen=True):
    """The result of a command that ran with `--dry-run`."""

    dry_run: PredictedChange


def take_report(trial: MemoryBackend, known: PredictedEffects | None = None) -> tuple[DryRun, str]:
    """Describe the changes since the last call and the cluster's reaction to them, as a document and as text.

    `known` is a prediction that the command has made. It is reused if it concerns the same change.
    """
    before, trial.before = trial.before, None
    if before is None or _is_same(before, trial.parsed()):
        text = "nothing would change" if _has_cib(trial) else "nothing was changed"
        return DryRun(PredictedChange(changes_cib=False)), text
    old, new = before.root, trial.parsed().root
    diff = configuration_differences(old, new, ("now", "then"), CONTEXT)
    effects = _predict(trial, old, new, known)
    actions, cancelled = planned_actions(effects.steps), planned_actions(effects.cancelled)
    change = PredictedChange(True, "\n".join(diff), actions, cancelled, effects.stays_down)
    return DryRun(change), "\n".join([*diff, *(line.text for line in preview_lines(effects))])


def _predict(trial: MemoryBackend, old: Element, new: Element, known: PredictedEffects | None) -> PredictedEffects:
    if may_remove_instances(old, new):
        review = Review(WorkingCopy.between(old, new), trial)
        if review.to_stop and review.effects is not None:
            return review.effects
    with_status = _section(old, "status") != _section(new, "status")
    if known is not None and not with_status and _is_about(known, old, new):
        return known
    return PredictedEffects(old, new, with_status=with_status)


def _is_same(before: Document, after: Document) -> bool:
    return before.version == after.version and before.to_compact_bytes() == after.to_compact_bytes()


def _is_about(effects: PredictedEffects, old: Element, new: Element) -> bool:
    is_same_result = _section(effects.changed.cib, "configuration") == _section(new, "configuration")
    return effects.unchanged.cib is old and is_same_result


def _section(cib: Element, tag: str) -> list[bytes]:
    return [serialise(each) for each in cib.iterchildren(tag)]


def _has_cib(backend: Backend) -> bool:
    try:
        return bool(backend.read())
    except BackendError:
        return False
