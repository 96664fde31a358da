"""`crm configure verify` and `commit`: check the working copy and write it to the CIB."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec import Struct

from cib.values.validation_reports import Report
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import reporting_outcome
from crmsh.levels.framework.dry_run import run_dry
from crmsh.levels.framework.maintenance_prompt import confirm_maintenance_end
from ipc.lazy_import import on_demand
from manage.cib_backend import BackendError
from manage.configuration.agents_check import check_agent
from manage.configuration.commit import Conflict
from manage.configuration.commit import commit as write
from manage.configuration.default_hints import default_hints
from manage.configuration.precommit_checks import CheckPolicy, consequences, find_problems, stopped_by
from manage.configuration.running_resource_removal import predict_removal, removed_running_primitives
from manage.configuration.working_copy import WorkingCopy
from manage.language.word_splitting import split_words

if TYPE_CHECKING:
    from crmsh.levels.configuration import configure_load_save
else:
    configure_load_save = on_demand("crmsh.levels.configuration.configure_load_save")


class Problems(Struct, frozen=True):
    """The errors and warnings of a configuration."""

    problems: list[Report]


def warn_about_parameters(session: ShellSession, line: str) -> None:
    """Warn immediately about parameter problems in a primitive that was entered at the prompt."""
    # Check only this primitive, because the user may paste hundreds of lines.
    element = session.copy.find(next((word.text.removeprefix("id=") for word in split_words(line)[1:2]), ""))
    if element is not None and element.tag == "primitive":
        for report in check_agent(session.copy, element, session.backend.client() if session.backend.live else None):
            session.warning(report.sentence())


def verify(session: ShellSession, arguments: list[str]) -> None:
    """Check the configuration being edited for errors and warnings."""
    if report_problems(session):
        raise CommandError("the configuration has errors")


def report_problems(session: ShellSession, since_base: bool = False, copy: WorkingCopy | None = None) -> bool:
    """Print the errors and warnings in the configuration being edited, and return whether there are errors.

    With `since_base`, problems that existed before the pending changes are downgraded: errors are printed as warnings,
    and warnings are omitted.
    """
    asks_agents = not since_base or session.backend.live or session.interactive
    policy = check_policy(session, asks_agents=asks_agents)
    found = find_problems(copy or session.copy, session.backend, policy, since_base=since_base)
    if not since_base:
        session.report(Problems(found))
    for report in found:
        if report.severity == "error":
            session.error(report.sentence())
        else:
            session.warning(report.sentence())
    return any(report.severity == "error" for report in found)


def check_policy(session: ShellSession, *, asks_agents: bool = True) -> CheckPolicy:
    """Return the checks that the session's preferences select."""
    return CheckPolicy(
        agents=asks_agents and session.preference("check-frequency") != "never",
        relaxed=session.preference("check-mode") == "relaxed",
        # Scripts often add the monitor with a second command, and some treat any output as a failure.
        monitors=session.interactive or session.err_stream.isatty(),
    )


_PENDING = ": the changes are still pending ('refresh' discards them)"


def commit(session: ShellSession, arguments: list[str]) -> None:
    """Commit all pending configuration changes to the CIB in one atomic write."""
    force = session.force or "force" in arguments
    if not session.copy.changed:
        session.info("nothing changed, nothing to commit")
        return
    failed = session.failed
    errors = report_problems(session, since_base=True)
    if errors and not force and not session.confirm("Do you still want to commit?"):
        session.copy.note_refusal()
        way = "'crm -F'" if session.by_line else "'commit force'"
        raise CommandError(f"not committed: fix the errors, or use {way}")
    if errors and force:
        session.info("commit forced")
        session.failed = failed
    if (session.backend.live or session.interactive) and session.preference("check-frequency") != "never":
        for hint in default_hints(session.copy, verbose=session.interactive or session.err_stream.isatty()):
            session.info(hint)
    agreed = _confirm_removed_resources(session, force)
    if not session.interactive:
        confirm_maintenance_end(session, session.copy)
    elif not _accepts_plan(session, agreed):
        raise CommandError(f"not committed{'' if session.by_line else _PENDING}")
    write_copy(session, force)


def write_copy(session: ShellSession, force: bool) -> None:
    """Write the verified working copy atomically. Raise CommandError if the write is rejected."""
    try:
        write(session.copy, session.backend, force)
    except Conflict as error:
        session.copy.note_refusal()
        if session.by_line or not session.interactive:
            configure_load_save.save_rejected_changes(session, [])
        raise CommandError(str(error)) from None
    except BackendError as error:
        session.copy.note_refusal()
        raise CommandError(f"not committed: {error.text}", error.details, error.rc) from error
    session.drop_copy()


def _confirm_removed_resources(session: ShellSession, force: bool) -> bool:
    """Ask for confirmation if the commit removes running resources.

    Return True if the user confirmed, or False if no confirmation was needed. Raise CommandError if the user declines.
    """
    copy = session.copy
    names = stopped_by(copy, session.backend)
    gone = (
        removed_running_primitives(copy.base, copy.root) if session.backend.live and copy.confirmed_removals else names
    )
    if not gone:
        return False
    fate = predict_removal(gone, copy.document)
    if names and not force and not session.confirm(f"{fate.of_all}. Commit?"):
        copy.note_refusal()
        way = "'crm -F'" if session.by_line else "'commit force'"
        raise CommandError(f"not committed: {fate.of_all}; stop resources before you remove them, or use {way}")
    if fate.of_those_left:
        session.warning(fate.of_those_left)
    return bool(names)


def _accepts_plan(session: ShellSession, agreed: bool) -> bool:
    """Print the planned actions and return whether to commit.

    Ask first if running resources would be interrupted, unless the user has already `agreed`.
    """
    found = consequences(session.copy)
    for line in found.plan:
        session.info(line)
    return agreed or not found.interruptions or session.confirm("This change interrupts running resources. Commit?")


def on_leaving(session: ShellSession) -> None:
    """Commit the pending changes on leaving the level. In an interactive session, ask first."""
    asked = session.interactive and not session.by_line
    if asked and not session.confirm("There are changes pending. Do you want to commit them?"):
        session.drop_copy()
        return
    try:
        if session.dry_run:
            run_dry(session, lambda: commit(session, []), cumulative=True)
        else:
            with reporting_outcome(session, "configure"):
                commit(session, [])
    finally:
        if session.by_line:
            session.drop_copy()  # a rejected one-line command must not leave pending changes
