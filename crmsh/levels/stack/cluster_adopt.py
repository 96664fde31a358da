"""`crm cluster adopt`: migrate one node at a time from Pacemaker or Heartbeat, or roll the migration back."""

from __future__ import annotations

from functools import partial

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.confirmations import require_live_cib, with_confirmation_flags
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.importers.pacemaker_and_heartbeat import (
    from_heartbeat,
    heartbeat_control,
    heartbeat_procedure,
    pacemaker_procedure,
)
from manage.importers.pacemaker_and_heartbeat.migration_summary import MigrationSummary
from manage.importers.pacemaker_and_heartbeat.preflight import KEEP


@with_confirmation_flags
def adopt(session: ShellSession, arguments: list[str]) -> None:
    """Migrate this node to Pacekeeper without stopping its resources, or roll back with `--back`."""
    require_live_cib(session)
    given = parse_options(f"adopt [{KEEP}] [--back] [-y]", arguments)
    if given.has("--back"):
        _roll_back(session)
    elif not heartbeat_control.is_running():
        pacemaker_procedure.migrate(session, partial(_print_summary, session), keeps_corosync=given.has(KEEP))
    elif given.has(KEEP):
        raise CommandError(
            f"adopt: {KEEP} does not apply to a Heartbeat cluster; to switch to Corosync after the "
            "migration, run 'crm cluster engine corosync'"
        )
    else:
        heartbeat_procedure.migrate(session, partial(_print_summary, session))


def _print_summary(session: ShellSession, summary: MigrationSummary) -> None:
    for line in summary.migrated:
        session.out(line)
    for text in summary.warnings:
        session.warning(text)
    if summary.differences:
        session.out("differences after the migration:")
    for line in summary.differences:
        session.out(f"  {line}")


def _roll_back(session: ShellSession) -> None:
    if from_heartbeat.is_adopted(NodeDirectories.from_environment()):
        heartbeat_procedure.roll_back(session)
        target = "Heartbeat and its original files"
    else:
        target = pacemaker_procedure.roll_back(session)
    if session.dry_run:
        session.out(f"{local_node_name()} would be rolled back to {target} without stopping its resources")
