"""Dry runs: run a command on a copy of the CIB, and reject commands that cannot be simulated.

With --dry-run, a shadow CIB or a CIB file, the running cluster must not change. The session's backend guarantees this
for CIB writes. This module lists the commands that bypass the backend.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from crmsh.invocation.cib_selection import reject_on_trial_copy
from crmsh.levels.framework.command_framework import Command, CommandError, ShellSession
from ipc import exit_codes
from ipc.lazy_import import on_demand
from manage.cib_backend import Backend

if TYPE_CHECKING:
    from crmsh.shell import dry_run_report
    from manage.frontend.actions import dry_run as trials
else:
    dry_run_report = on_demand("crmsh.shell.dry_run_report")
    trials = on_demand("manage.frontend.actions.dry_run")

_ON_MACHINES = {
    "": "console",
    "alert": "test",
    "cib": "discard-edit",
    "cluster": "add address adopt copy disable enable engine geo_init geo_init_arbitrator geo_join leave remove "
    "restart run start stop",
    "configure": "rsctest",
    "maintenance": "action",
    "ra": "test",
    "remote": "certificate copy delete enable password trust",
    "resource": "accept-differences copy-files reload",
    "sbd": "configure device purge",
}
"""The commands of each level that change files, control services or run agents."""
_WRITING = {"configure": "upgrade", "remote": "disable", "resource": "failcount restart", "script": "json"}
"""Commands that may write to the CIB although `Command.changes` is not set."""
_WITHOUT_DRY_RUN = {"cluster": "fence-test", "node": "clearstate fence", "resource": "cleanup refresh restart"}
"""Commands whose requests to the controller cannot be simulated on a copy of the CIB."""


def lacks_dry_run(level: str, command: Command) -> bool:
    """Return whether a command rejects --dry-run because it acts directly on the cluster."""
    return command.name in _WITHOUT_DRY_RUN.get(level, "").split()


def has_side_effects(level: str, command: Command) -> bool:
    """Return whether a command changes files, controls services, runs agents or writes the CIB, according to this
    module's tables.

    Such a command always accepts --dry-run, regardless of its `Command.changes` flag.
    """
    return any(command.name in table.get(level, "").split() for table in (_ON_MACHINES, _WRITING))


def runs_on_copy(level: str, command: Command, arguments: list[str]) -> bool:
    """Whether --dry-run runs a command on a copy of the CIB."""
    if (level, command.name) == ("script", "json"):
        return '"run"' in arguments[0]
    if level == "resource" and command.name in (
        "copy-files",
        "accept-differences",
    ):  # The preview is about files, not the CIB.
        return False
    return command.changes or (command.name in _WRITING.get(level, "").split() and arguments[1:2] != ["show"])


def refuse_in_trial(session: ShellSession, level: str, command: Command, arguments: list[str]) -> None:
    """Raise Failure if a command would change real machines during a dry run or with a copy of the CIB."""
    if session.dry_run and lacks_dry_run(level, command):
        raise trials.unsupported()
    if command.name not in _ON_MACHINES.get(level, "").split() or _is_read_only(level, command.name, arguments):
        return
    what = f"'{f'{level} {command.name}'.strip()}'"
    if not session.dry_run:
        reject_on_trial_copy(session.backend, what)
    elif not command.changes:  # commands with `changes` implement their own dry run
        text = f"--dry-run shows configuration changes only; {what} acts on machines, so it was not run"
        raise CommandError(text, rc=exit_codes.UNIMPLEMENTED)


def _is_read_only(level: str, name: str, arguments: list[str]) -> bool:
    if name == "console":
        return arguments[0] not in ("enable", "disable", "open", "token", "certificate")
    return (level, name, *arguments[:1]) == ("sbd", "configure", "show")


def run_dry(session: ShellSession, run: Callable[[], None], *, cumulative: bool, reports: bool = True) -> None:
    """Run a command as a dry run, and print what it would change. Raises what the command raises.

    If `cumulative` is set, the whole session is a dry run, and later commands see the changes of this one.
    """
    backend, copy = session.backend, session.copy if session.has_copy else None
    session.backend = trial = dry_run_backend_for(session, backend) if cumulative else trials.MemoryBackend(backend)
    try:
        run()
    finally:
        known, session.prediction = session.prediction, None
        if not cumulative:
            session.backend = backend
            session.restore_copy(copy)
    document, text = dry_run_report.take_report(trial, known)
    session.report(document, text if reports else "")


def dry_run_backend_for(session: ShellSession, backend: Backend) -> trials.MemoryBackend:
    """Return the session's dry-run wrapper for a CIB backend, which accumulates the simulated changes."""
    return session.dry_runs.setdefault(backend.name, trials.MemoryBackend(backend))
