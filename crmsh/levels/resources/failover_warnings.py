"""Presents the risks of a planned failover: nodes that are not ready, and the side effects on databases."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from cib.document import Document
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from ipc.lazy_import import on_demand
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.editing.working_copy import WorkingCopy

if TYPE_CHECKING:
    from manage.health.failover_readiness import planned
    from manage.resources.replication import state_collection
    from manage.state.command_outcomes import prediction
else:
    planned = on_demand("manage.health.failover_readiness.planned")
    prediction = on_demand("manage.state.command_outcomes.prediction")
    state_collection = on_demand("manage.resources.replication.state_collection")


def warn_about_switchover(
    session: ShellSession, copy: WorkingCopy, resource: str, is_left: Callable[[str], bool]
) -> None:
    """Warn for each PostgreSQL primary on a node that `is_left` accepts. An empty `resource` selects all databases."""
    scope = copy.find(resource) if resource else copy.root
    if scope is None or not (session.backend.live or session.dry_run):
        return
    if names := {each.get("id", "") for each in scope.iter("primitive") if each.get("type") == "postgresql"}:
        for text in state_collection.check_switchover(Document(copy.base), names, is_left):
            session.warning(text)


def check_destinations(session: ShellSession, change: Callable[[WorkingCopy], object]) -> None:
    """Try `change` on a copy of the live CIB, and call `check_handover`. -F skips this, as it queries the nodes."""
    if session.backend.live and not session.force:
        change(copy := read_copy(session.backend))
        check_handover(session, prediction.PredictedEffects(copy.base, copy.cib))


def check_handover(session: ShellSession, effects: prediction.PredictedEffects) -> None:
    """Raise CommandError if a change hands a service over to a node that is known not to be ready.

    A node that only differs causes a warning, and a question at the shell's prompt.
    """
    if session.dry_run:
        session.prediction = effects
    risks = planned.risks_of_change(session.backend, effects)
    if risks.refusals:
        raise CommandError(f"nothing was changed ('crm -F' proceeds anyway): {'. '.join(risks.refusals)}")
    for text in risks.warnings:
        session.warning(text)
    is_at_prompt = session.interactive and not (session.is_single or session.dry_run)
    if risks.warnings and is_at_prompt and not session.confirm("Continue anyway?", default=True):
        raise CommandError("nothing was changed")
