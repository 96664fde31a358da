"""`crm --atomic`: run a script as one commit, which happens only if every line succeeds."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from crmsh.levels.configuration.configure_commit import FORCE, review_pending
from crmsh.levels.framework.command_framework import DRY_RUN_OPTIONS, Quit, ShellSession
from crmsh.levels.framework.command_lookup import FoundCommand, find
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.framework.dry_run import has_side_effects
from crmsh.levels.framework.stray_arguments import without_comment
from ipc.tool_error import Failure
from manage.configuration.language.word_splitting import quote, split_words

_LEVELS = ("", "configure", "assist", "template", "options", "ra")
"""The levels that have no immediate effect on the cluster, except for the commands that are marked so."""
_EXCLUDED = ("apply", "recover", "redo", "refresh", "undo")
"""The `configure` commands that commit, or whose meaning depends on an earlier `commit` having happened."""


def run_atomically(session: ShellSession, lines: Iterable[str]) -> None:
    """Run the lines up to the first failure. If none fails, commit with the arguments of their `commit` commands.

    A `commit --dry-run` runs where it stands. A script with such a line commits only if it also has a real `commit`.
    A `commit force` overrides only the objections to the changes before it.
    """
    arguments: list[str] = []
    forced: str | None = None
    has_commit = has_preview = False
    with suppress(Quit):
        for line in lines:
            words = [word.text for word in split_words(line, partial=True)]
            found = find(session.path[-1], words)
            name = found.command.name if found.command else ""
            if (found.level.name, name) == ("configure", "commit") and words[found.place] == name:
                own = without_comment(words[found.place + 1 :])
                if any(word in (*DRY_RUN_OPTIONS, "-h", "--help") for word in own):
                    has_preview = True
                    run_line(session, line)
                else:
                    has_commit = True
                    arguments += [word for word in own if word not in FORCE]
                    if any(word in FORCE for word in own):
                        forced = session.copy.text
                        _override_objections(session)
            elif _is_allowed(found):
                run_line(session, line)
            else:
                command = f"{found.level.name} {name}".strip()
                session.error(f"'{command}' cannot be part of one commit: run it separately, without --atomic")
            if session.failed:
                session.error("the script was stopped at this line, and nothing was committed")
                return
    del session.path[1:]
    if has_preview and not has_commit:
        return
    if forced is not None and forced == session.copy.text:  # Every change is forced, so the write needs no quorum.
        session.overridden_errors = ()
        arguments.append("force")
    run_line(session, " ".join(["configure", "commit", *map(quote, arguments)]))


def _override_objections(session: ShellSession) -> None:
    """Accept the errors and removals of the pending changes, so that the final commit does not object to them."""
    try:
        review = review_pending(session)
    except Failure as error:
        session.error(error.text, error.details)
        return
    if review.can_be_forced:
        for error_report in review.errors:
            session.warning(error_report.sentence())
        session.overridden_errors += tuple(review.errors)
    session.copy.confirmed_removals.update(review.unconfirmed_removals)


def _is_allowed(found: FoundCommand) -> bool:
    level, command = found.level.name, found.command
    if command is None:
        return True
    is_excluded = level not in _LEVELS or (level == "configure" and command.name in _EXCLUDED)
    return not (is_excluded or command.changes or has_side_effects(level, command))
