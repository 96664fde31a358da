"""`crm configure verify` and `commit`: check the working copy and write it to the CIB."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from cib.checking.ineffective_settings import check_ineffective_settings
from cib.values.validation_reports import Report
from crmsh.levels.configuration.commit_dialogue import CommitDialogue, ShellDialogue, check_policy, print_problems
from crmsh.levels.framework.command_framework import Cancelled, CommandError, ShellSession
from crmsh.levels.framework.command_progress import name_interruptions, reporting_outcome
from crmsh.levels.framework.confirmations import is_attended
from crmsh.levels.framework.dry_run import run_dry
from crmsh.levels.framework.stray_arguments import reject_stray, without_comment
from ipc import exit_codes
from ipc.lazy_import import on_demand
from manage.cib_backend import Backend, BackendError
from manage.configuration.change.operation import ChangeRejected, Dialogue, make_change, review_change
from manage.configuration.change.review import Review
from manage.configuration.checks.agents_check import check_agent
from manage.configuration.checks.precommit_checks import CheckPolicy, check_configuration
from manage.configuration.checks.values_check import check_primitive
from manage.configuration.editing.changed_objects import short_list, touched_names
from manage.configuration.editing.merge_documents import Conflict
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.word_splitting import split_words

if TYPE_CHECKING:
    from crmsh.levels.configuration import change_review, configure_load_save
else:
    change_review = on_demand("crmsh.levels.configuration.change_review")
    configure_load_save = on_demand("crmsh.levels.configuration.configure_load_save")

FORCE = ("force", "-f", "-F", "--force")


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
    verify_copy(session, session.copy)


def verify_copy(session: ShellSession, copy: WorkingCopy) -> None:
    """Print the errors and warnings of a configuration. Raises CommandError if there are errors."""
    policy = replace(check_policy(session), strict_loops=session.interactive)
    found = check_configuration(copy, session.backend, policy, lambda: Review(copy, session.backend).interrupts_service)
    session.report(Problems(found))
    print_problems(session, found)
    if any(each.severity == "error" for each in found):
        raise CommandError("the configuration has errors")


def review_pending(session: ShellSession, *, stores_secrets: bool = False) -> Review:
    """Return the review of the pending changes, without committing them. Raises CommandError for a conflict."""
    try:
        return review_change(session.backend, session.copy, _commit_policy(session, stores_secrets=stores_secrets))
    except Conflict as error:
        raise _conflict_error(session, error) from None


def _commit_policy(session: ShellSession, *, stores_secrets: bool = False) -> CheckPolicy:
    policy = check_policy(session, asks_agents=session.backend.live or session.interactive)
    return replace(policy, stores_secrets=stores_secrets)


def commit(session: ShellSession, arguments: list[str]) -> None:
    """Commit all pending configuration changes to the CIB in one atomic write."""
    reject_stray(session, arguments, FORCE, ignored=("replace",))
    is_preview = session.backend.is_dry_run and session.backend not in session.dry_runs.values()
    if is_preview and session.has_changes and not session.interactive:
        session.copy.note_refusal()  # The end of the script must not commit the changes either.
        session.info("this is only a preview: nothing is committed unless another 'commit' follows")
    _commit(session, session.force or any(word in FORCE for word in without_comment(arguments)))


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
    except CommandError, KeyboardInterrupt, SystemExit:
        if session.by_line and session.interactive and session.has_changes and not question:
            configure_load_save.save_rejected_changes(session, [])
        raise
    finally:
        if session.by_line:
            session.drop_copy()  # a rejected one-line command must not leave pending changes


def _commit(session: ShellSession, force: bool, question: str = "") -> bool:
    """Commit the pending changes after their dialogue. Return False if there are none."""
    if session.failed_edit and session.has_changes and not force:
        session.copy.note_refusal()
        raise CommandError(
            f"not committed: the changes are incomplete, because line {session.failed_edit} failed. "
            "Correct that line, or use 'commit force'"
        )
    try:
        review = _make_change(session, force, CommitDialogue(session, question), _commit_policy(session))
    except Conflict as error:
        if not (session.interactive or question):
            raise _conflict_error(session, error) from None
        change_review.resolve_conflicts(session)
        return _commit(session, force, question)
    except ChangeRejected as error:
        raise _refusal(session, error) from None
    if review is None:
        session.failed_edit = 0
        session.info("nothing changed, nothing to commit")
        return False
    if not (session.interactive or question):
        name_interruptions(session, review)
    if session.interactive and not session.dry_run:
        session.info(f"committed the changes to {changed_names(review.change)}")
    return True


def commit_generated(
    session: ShellSession, dialogue: ShellDialogue, *, force: bool, refusal: str, stores_secrets: bool = False
) -> None:
    """Commit the pending changes of a wizard or an import. `refusal` is the message if they have errors."""
    policy = _commit_policy(session, stores_secrets=stores_secrets)
    try:
        review = _make_change(session, force, dialogue, policy)
    except Conflict as error:
        raise _conflict_error(session, error) from None
    except ChangeRejected as error:
        raise (CommandError(refusal) if error.cause == "errors" else _refusal(session, error)) from None
    if review is not None:
        name_interruptions(session, review)


def commit_shadow(session: ShellSession, target: Backend, replacement: WorkingCopy, name: str) -> Review | None:
    """Commit the edit that gives `target` the configuration of the shadow CIB `name`.

    At the prompt, it is always reviewed, because it reverts the commits since the shadow CIB was created. A script
    that has prepared a shadow CIB intends its removals.
    """
    question = "Replace the cluster's configuration?" if session.interactive else ""
    dialogue = CommitDialogue(session, question, may_remove=True)
    policy = check_policy(session, asks_agents=target.live)
    try:
        return make_change(target, replacement, policy, dialogue, force=session.force)
    except Conflict as error:
        raise CommandError(f"'{name}' was not written: another commit changed {short_list(error.objects)}") from None
    except ChangeRejected as error:
        advice = "fix the errors" if error.cause == "errors" else error.text
        raise CommandError(f"'{name}' was not written: {advice}") from None
    except BackendError as error:
        raise CommandError(f"'{name}' was not written: {error.text}", error.details, error.rc) from error


def changed_names(change: WorkingCopy) -> str:
    """Return a short list of the objects that a change adds, modifies or removes."""
    return short_list(touched_names(change))


def _make_change(session: ShellSession, force: bool, dialogue: Dialogue, policy: CheckPolicy) -> Review | None:
    if not session.copy.changed:
        return None
    try:
        review = make_change(session.backend, session.copy, policy, dialogue, force=force)
    except BackendError as error:
        session.copy.note_refusal()
        outcome = "the commit was not confirmed" if error.rc == exit_codes.TIMEOUT else "not committed"
        raise CommandError(f"{outcome}: {error.text}", error.details, error.rc) from error
    session.drop_copy()
    return review


def _refusal(session: ShellSession, error: ChangeRejected) -> CommandError:
    session.copy.note_refusal()
    advice = "fix the errors" if error.cause == "errors" else error.text
    override = f", or use '{'crm -F' if session.by_line else 'commit force'}'" if error.review.can_be_forced else ""
    return CommandError(f"not committed: {advice}{override}")


def _conflict_error(session: ShellSession, error: Conflict) -> CommandError:
    session.copy.note_refusal()
    if not session.interactive:
        configure_load_save.save_rejected_changes(session, [])
    text = f"{error.text}. To discard your changes and reload the configuration, run 'refresh'"
    return CommandError(text, change_review.conflict_details(session))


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
