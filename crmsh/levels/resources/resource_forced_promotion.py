"""`crm resource force-promote`."""

from __future__ import annotations

from crmsh.levels.framework.autocommit import edit_and_report
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from ipc import exit_codes
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.replication.forced_promotion import force_promotion, plan_forced_promotion, set_promotion_score
from manage.state.command_outcomes.goals import Goal, Wanted


def force_promote(session: ShellSession, arguments: list[str]) -> None:
    """State the risks of promoting an outdated PostgreSQL instance, and allow its promotion if the user agrees."""
    resource, node = arguments
    plan = plan_forced_promotion(read_copy(session.backend), resource, node)
    for risk in plan.risks:
        session.warning(risk)
    if not session.dry_run and not session.approves(f"Promote '{resource}' on {node} and accept the loss?"):
        text = f"nothing was changed. To accept the loss, run 'crm -F resource force-promote {resource} {node}'"
        raise CommandError(text, rc=exit_codes.UNSAFE)

    def change(copy: WorkingCopy) -> list[str]:
        force_promotion(copy, plan)
        return [f"the data on {node} now counts as current, so '{resource}' can be promoted there"]

    edit_and_report(session, change)
    if session.backend.live and not session.dry_run:
        set_promotion_score(session.backend, plan)
        session.goals = [Goal(Wanted.PROMOTED, resource)]
