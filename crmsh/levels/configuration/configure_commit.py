"""`crm configure verify` and `commit`: check the working copy and write it to the CIB."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from cib.checking.ineffective_settings import check_ineffective_settings
from cib.values.validation_reports import Report
from crmsh.levels.framework.command_framework import Cancelled, CommandError, ShellSession
from crmsh.levels.framework.command_progress import name_interruptions, reporting_outcome
from crmsh.levels.framework.confirmations import is_attended
from crmsh.levels.framework.dry_run import run_dry
from crmsh.levels.framework.maintenance_prompt import confirm_maintenance_end
from crmsh.levels.framework.stray_arguments import reject_stray, without_comment
from ipc import exit_codes
from ipc.lazy_import import on_demand
from manage.cib_backend import BackendError
from manage.configuration.agents_check import check_agent
from manage.configuration.commit import Conflict, short_list, touched_names
from manage.configuration.commit import commit as write
from manage.configuration.default_hints import default_hints
from manage.configuration.precommit_checks import CheckPolicy, find_problems, stopped_by
from manage.configuration.predicted_actions import format_step
from manage.configuration.running_resource_removal import predict_removal, removed_running_primitives
from manage.configuration.secrets_check import NOT_STORED
from manage.configuration.values_check import check_primitive
from manage.configuration.working_copy import WorkingCopy
from manage.language.word_splitting import split_words

if TYPE_CHECKING:
    from crmsh.levels.configuration import change_review, configure_load_save
    from manage.effects import affected_services
else:
    affected_services = on_demand("manage.effects.affected_services")
    change_review = on_demand("crmsh.levels.configuration.change_review")
    configure_load_save = on_demand("crmsh.levels.configuration.configure_load_save")

_FORCE = ("force", "-f", "-F", "--force")


class Problems(Struct, frozen=True):
    """The errors and warnings of a configuration."""

    problems: list[Report]


def warn_about_parameters(session: ShellSession, line: str) -> None:
    """Warn immediately about the parameters and settings of an object that was entered at the prompt."""
    # Check only this object, because the user may paste hundreds of lines.
    element = session.copy.find(next((word.text.removeprefix("id=") for word in split_words(line)[1:2]), ""))
    for report in () if element is None else check_ineffective_settings(element):
        session.warning(report.text)
    if element is not None and element.tag == "primitive":
        executor = session.backend.client() if session.backend.live else None
        for report in (*check_agent(session.copy, element, executor), *check_primitive(session.copy.cib, element)):
            session.warning(report.sentence())


def verify(session: ShellSession, arguments: list[str]) -> None:
    """Check the configuration being edited for errors and warnings."""
    if report_problems(session):
        raise CommandError("the configuration has errors")


def report_problems(
    session: ShellSession, since_base: bool = False, copy: WorkingCopy | None = None, *, stores_secrets: bool = False
) -> bool:
    """Print the errors and warnings in the configuration being edited, and return whether there are errors.

    With `since_base`, problems that existed before the pending changes are downgraded: errors are printed as warnings,
    and warnings are omitted. With `stores_secrets`, the caller stores the missing secrets before it commits.
    """
    asks_agents = not since_base or session.backend.live or session.interactive
    policy = check_policy(session, asks_agents=asks_agents)
    found = find_problems(copy or session.copy, session.backend, policy, since_base=since_base)
    found = [each for each in found if not (stores_secrets and each.code == NOT_STORED)]
    if session.interactive or since_base:
        is_strict = session.interactive or session.atomic
        found = [replace(each, severity="error") if _is_rejected_loop(each, is_strict) else each for each in found]
    if not since_base:
        session.report(Problems(found))
    for report in found:
        if report.severity == "error":
            session.error(report.sentence())
        else:
            session.warning(report.sentence())
    return any(report.severity == "error" for report in found)


def _is_rejected_loop(report: Report, is_strict: bool) -> bool:
    """Colocation loops are rejected only if `is_strict`, because they work in Pacemaker and occur in its scripts."""
    return report.code == "constraint.loop" and (is_strict or report.element != "rsc_colocation")


def check_policy(session: ShellSession, *, asks_agents: bool = True) -> CheckPolicy:
    """Return the checks that the session's preferences select."""
    return CheckPolicy(
        agents=asks_agents and session.preference("check-frequency") != "never",
        relaxed=session.preference("check-mode") == "relaxed",
        # Scripts often add the monitor with a second command, and some treat any output as a failure.
        monitors=session.interactive or session.err_stream.isatty(),
        strict_values=session.interactive,
    )


def commit(session: ShellSession, arguments: list[str]) -> None:
    """Commit all pending configuration changes to the CIB in one atomic write."""
    reject_stray(session, arguments, _FORCE, ignored=("replace",))
    is_preview = session.backend.is_dry_run and session.backend not in session.dry_runs.values()
    if is_preview and session.has_changes and not session.interactive:
        session.copy.note_refusal()  # The end of the script must not commit the changes either.
        session.info("this is only a preview: nothing is committed unless another 'commit' follows")
    _commit(session, session.force or any(word in _FORCE for word in without_comment(arguments)))


def commit_prepared(session: ShellSession, copy: WorkingCopy, question: str) -> bool:
    """Merge the changes of `copy` into the current CIB, show them, ask `question` on a terminal, and commit.

    Return False if there is nothing to change. Raises CommandError if the commit is declined or rejected.
    """
    session.require_no_changes()
    is_attended(session)  # enables the prompts of a single command
    by_line, session.by_line = session.by_line, True
    session.restore_copy(copy)
    try:
        return _commit(session, session.force, question)
    finally:
        session.by_line = by_line
        session.drop_copy()


def commit_implicitly(session: ShellSession, question: str = "") -> None:
    """Commit without a `commit` command, honouring --dry-run and -w. With a `question`, review the change first."""

    def run() -> None:
        _commit(session, session.force, question)

    try:
        if session.dry_run:
            run_dry(session, run, cumulative=True)
        else:
            with reporting_outcome(session, "configure"):
                run()
    except (CommandError, KeyboardInterrupt, SystemExit):
        if session.by_line and session.interactive and session.has_changes and not question:
            configure_load_save.save_rejected_changes(session, [])
        raise
    finally:
        if session.by_line:
            session.drop_copy()  # a rejected one-line command must not leave pending changes


def _commit(session: ShellSession, force: bool, question: str = "") -> bool:
    """Merge, check, confirm and write the pending changes. Return False if there are none."""
    change, had_failed = session.copy, session.failed
    if change.changed and (session.interactive or question):
        if (merged := change_review.resolve_conflicts(session)) is None:
            text = "not committed: the changes conflict with another commit. To choose, commit on a terminal"
            raise CommandError(f"{text}, without -y, -n or -F", change_review.conflict_details(session))
        change = merged
    if not change.changed:
        session.info("nothing changed, nothing to commit")
        if session.has_changes:  # another commit has made the same changes
            session.drop_copy()
        return False
    _check(session, change, force)
    _confirm(session, change, force, question)
    try:
        _write(session, change, force)
    except Conflict as error:
        if change_review.can_resolve(session):
            return _commit(session, force, question)
        raise _conflict_error(session, error) from None
    if not (session.interactive or question):
        name_interruptions(session, change)
    if session.interactive and not session.dry_run:
        session.info(f"committed the changes to {changed_names(change)}")
    elif had_failed and not session.interactive:
        session.warning("a failed line does not prevent the commit: 'crm --atomic' commits all lines or none")
    return True


def changed_names(change: WorkingCopy) -> str:
    """Return a short list of the objects that a change adds, modifies or removes."""
    return short_list(touched_names(change))


def _check(session: ShellSession, change: WorkingCopy, force: bool) -> None:
    """Print the problems of a change. Raises CommandError for errors, unless the user overrides them."""
    failed = session.failed
    errors = report_problems(session, since_base=True, copy=change)
    if errors and not force and not session.confirm("Do you still want to commit?"):
        raise _refusal(session, "fix the errors")
    if errors and force:
        session.info("commit forced")
        session.failed = failed
    if (session.backend.live or session.interactive) and session.preference("check-frequency") != "never":
        for hint in default_hints(change, verbose=session.interactive or session.err_stream.isatty()):
            session.info(hint)


def _refusal(session: ShellSession, advice: str) -> CommandError:
    session.copy.note_refusal()
    return CommandError(f"not committed: {advice}, or use '{'crm -F' if session.by_line else 'commit force'}'")


def _confirm(session: ShellSession, change: WorkingCopy, force: bool, question: str) -> None:
    """Show the effect of a change, and ask at most one question. Raises CommandError if the answer is no."""
    removed = stopped_by(change, session.backend)
    is_forced_removal = session.backend.live and change.confirmed_removals
    gone = removed_running_primitives(change.base, change.root) if is_forced_removal else removed
    fate = predict_removal(gone, change.document) if gone else None
    is_shown = (session.interactive or bool(question)) and not session.dry_run
    question = _show_effect(session, change, question, removes=bool(removed)) if is_shown else ""
    if fate and removed and not force:
        if not session.confirm(f"{fate.of_all}. Commit?"):
            raise _refusal(session, f"{fate.of_all}; stop resources before you remove them")
    elif question and not session.confirm(question, default=True):
        state = "nothing was changed" if session.by_line else "the changes are still pending ('refresh' discards them)"
        raise CommandError(f"not committed: {state}")
    if fate and fate.of_those_left:
        session.warning(fate.of_those_left)
    if not is_shown:
        confirm_maintenance_end(session, change)


def _show_effect(session: ShellSession, change: WorkingCopy, question: str, *, removes: bool) -> str:
    """Print the review of a change and return the question to ask. For a harmless change, only print the plan.

    The caller has its own question for a change that `removes` running resources.
    """
    services = affected_services.affected_services(change)
    if session.omissions:
        question = "Commit without that input?"
    elif session.needs_review:
        question = question or "Commit these changes?"
    if any(each.is_interrupted for each in services or ()) and (question or not removes):
        question = f"This change interrupts running resources. {question or 'Commit?'}"
    if question or removes:
        change_review.print_review(session, change, services)
        for omission in session.omissions:
            session.print_message("WARNING", omission)
    else:
        for step in (step for service in services or () for step in service.steps):
            session.info(format_step(step))
    return question


def write_copy(session: ShellSession, force: bool) -> None:
    """Write the verified working copy atomically. Raise CommandError if the write is rejected."""
    change = session.copy
    try:
        _write(session, change, force)
    except Conflict as error:
        raise _conflict_error(session, error) from None
    name_interruptions(session, change)


def _write(session: ShellSession, change: WorkingCopy, force: bool) -> None:
    try:
        write(change, session.backend, force)
    except BackendError as error:
        session.copy.note_refusal()
        outcome = "the commit was not confirmed" if error.rc == exit_codes.TIMEOUT else "not committed"
        raise CommandError(f"{outcome}: {error.text}", error.details, error.rc) from error
    session.drop_copy()


def _conflict_error(session: ShellSession, error: Conflict) -> CommandError:
    session.copy.note_refusal()
    if not session.interactive:
        configure_load_save.save_rejected_changes(session, [])
    return CommandError(str(error), change_review.conflict_details(session))


def on_leaving(session: ShellSession) -> None:
    """Commit the pending changes on leaving the level. At the prompt, ask first, and raise Cancelled to stay."""
    if session.interactive and not session.by_line and not (session.force or session.agree):
        names = changed_names(session.copy)
        session.info(f"there are changes pending to {names}")
        question = "Commit them? 'n' discards them, and Enter keeps editing."
        answer = "no" if session.decline else session.choose(question, ("yes", "no"), "keep editing")
        if not answer:
            raise Cancelled("the changes are still pending")
        if answer == "no":
            session.drop_copy()
            session.info(f"discarded the changes to {names}")
            return
    commit_implicitly(session)
