"""How the shell presents a change: its problems, its review, and the questions before the commit."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from cib.values.validation_reports import Report
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.maintenance_prompt import confirm_maintenance_end
from ipc.lazy_import import on_demand
from manage.configuration.change.operation import Dialogue
from manage.configuration.change.review import Review
from manage.configuration.checks.default_hints import default_hints
from manage.configuration.checks.precommit_checks import CheckPolicy, deserves_question

if TYPE_CHECKING:
    from crmsh.levels.configuration import change_review
else:
    change_review = on_demand("crmsh.levels.configuration.change_review")


def check_policy(session: ShellSession, *, asks_agents: bool = True) -> CheckPolicy:
    """Return the checks that the session's preferences select."""
    return CheckPolicy(
        agents=asks_agents and session.preference("check-frequency") != "never",
        relaxed=session.preference("check-mode") == "relaxed",
        strict_loops=session.atomic,
        overridden=session.overridden_errors,
    )


def print_problems(session: ShellSession, problems: Iterable[Report]) -> None:
    for each in problems:
        if each.severity == "error":
            session.error(each.sentence())
        else:
            session.warning(each.sentence())


def _is_watched(session: ShellSession) -> bool:
    return session.interactive or session.err_stream.isatty()


class ShellDialogue(Dialogue):
    """Prints the problems of a change. `confirm` is a command's own question and its last steps before the commit."""

    def __init__(self, session: ShellSession, confirm: Callable[[Review], None] = lambda review: None) -> None:
        self._session = session
        self._confirm = confirm
        self._had_failed = session.failed
        self._printed: list[Report] = []

    def report(self, review: Review) -> None:
        print_problems(self._session, [each for each in review.problems if each not in self._printed])
        self._printed += review.problems

    def confirm(self, review: Review) -> None:
        self._session.failed = self._had_failed  # Any errors have been overridden.
        self._confirm(review)
        if review.left_running_warning:
            self._session.warning(review.left_running_warning)

    def show_progress(self, text: str) -> None:
        if _is_watched(self._session):
            self._session.info(text)


class CommitDialogue(ShellDialogue):
    """The dialogue of `configure commit`, which shows the effect of a change and asks at most one question about it.

    With a `question`, the review is shown and the question is asked even if the change is harmless.
    """

    def __init__(self, session: ShellSession, question: str = "", *, may_remove: bool = False) -> None:
        super().__init__(session, self._ask_to_commit)
        self._question = question
        self._may_remove = may_remove
        """The answer of a script to the question about removals."""
        self._is_shown = (session.interactive or bool(question)) and not session.dry_run
        self._accepted: Review | None = None

    def overrides_errors(self, review: Review) -> bool:
        return self._session.confirm("Do you still want to commit?")

    def accepts_removal(self, review: Review) -> bool:
        self._print_hints(review)
        if self._is_shown:
            self._print_review(review)
        self._accepted = review
        return self._session.confirm(f"{review.removal_summary}. Commit?", default=self._may_remove)

    def _ask_to_commit(self, review: Review) -> None:
        session = self._session
        if review is not self._accepted:
            self._print_hints(review)
            question = self._show_effect(review) if self._is_shown else ""
            if question and not session.confirm(question, default=True):
                state = "the changes are still pending ('refresh' discards them)"
                raise CommandError(f"not committed: {'nothing was changed' if session.by_line else state}")
        if not self._is_shown:
            confirm_maintenance_end(session, review)

    def _print_hints(self, review: Review) -> None:
        session = self._session
        if review.errors:
            session.info("commit forced")
        if (session.backend.live or session.interactive) and session.preference("check-frequency") != "never":
            for hint in default_hints(review.change, verbose=_is_watched(session)):
                session.info(hint)

    def _show_effect(self, review: Review) -> str:
        """Print the review of a change and return the question to ask. For a harmless change, only print the plan."""
        session, question = self._session, self._question
        if session.omissions:
            question = "Commit without that input?"
        elif any(map(deserves_question, review.problems)):
            question = "Commit despite the warnings?"
        elif session.needs_review:
            question = question or "Commit these changes?"
        if review.interrupts_service:
            question = f"This change interrupts running resources. {question or 'Commit?'}"
        if question:
            self._print_review(review)
        else:
            change_review.print_plan(session, review)
        return question

    def _print_review(self, review: Review) -> None:
        change_review.print_review(self._session, review)
        for omission in self._session.omissions:
            self._session.print_message("WARNING", omission)
