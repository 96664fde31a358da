"""Resolve a line to a command and run it. Also implements the commands that are available at every level."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from typing import TYPE_CHECKING

from crmsh.levels.framework.command_framework import (
    CHANGE_OPTIONS,
    DRY_RUN_OPTIONS,
    Cancelled,
    Command,
    CommandError,
    Level,
    Quit,
    ShellSession,
    level_below,
)
from crmsh.levels.framework.command_lookup import EVERYWHERE, REPORTS, expand_keyword, find, find_report, resolve_name
from crmsh.levels.framework.dry_run import has_side_effects, refuse_in_trial, run_dry, runs_on_copy
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.levels.root import LEVEL as ROOT
from ipc.change_intent import intending
from ipc.lazy_import import on_demand
from ipc.tool_error import INVALID_CHARACTER_MESSAGE, Failure, format_os_error, is_invalid_character_error
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.common.ssh_policy import ssh_policy
from manage.configuration.language.keywords import OBJECT_WORDS
from manage.configuration.language.paste_errors import line_start_hint
from manage.configuration.language.word_splitting import UnbalancedQuote, Word, split_words

if TYPE_CHECKING:
    from crmsh.levels.framework import command_progress, internal_errors
    from crmsh.levels.framework import help as help_pages
else:
    help_pages = on_demand("crmsh.levels.framework.help")
    command_progress = on_demand("crmsh.levels.framework.command_progress")
    internal_errors = on_demand("crmsh.levels.framework.internal_errors")

_QUIT = ("quit", "exit", "bye")


def run_line(session: ShellSession, line: str) -> bool:
    """Run one line at the current level, report any error, and return whether the line succeeded."""
    return _guarded(session, line, lambda: _run(session, line))


def _guarded(session: ShellSession, line: str, run: Callable[[], None]) -> bool:
    """Call `run`, report any error without ending the session, and return whether it succeeded."""
    try:
        with ssh_policy(forbidden=session.preference("no-ssh") == "yes"):
            run()
    except Quit, BrokenPipeError:
        raise
    except Cancelled as cancelled:
        session.info(str(cancelled))
    except UnbalancedQuote as error:
        session.error(str(error), LanguageError("", "", line, error.column, error.column + 1).details)
    except Failure as error:
        session.error(error.text, error.details)
    except OSError as error:
        session.error(format_os_error(error))
    except Exception as error:
        if is_invalid_character_error(error):
            session.error(f"invalid input: {INVALID_CHARACTER_MESSAGE}")
        else:
            internal_errors.report_unexpected(session, line, error)
    else:
        return True
    finally:
        session.out_stream.flush()
    return False


def _run(session: ShellSession, line: str) -> None:
    text = line.strip()
    if not text:
        return
    level = session.path[-1]
    if text.startswith("#"):
        if level.enter_line is not None:
            level.enter_line(session, text, None)
        return
    words = split_words(line)
    try:
        if words[0].text == "crm":
            _run_from_top(session, line, words[1:])
        else:
            _walk(session, line, words)
    finally:
        session.by_line = False
    if session.has_copy:
        session.copy.note_step(line)


def _run_from_top(session: ShellSession, line: str, words: list[Word]) -> None:
    """Run the words after a leading `crm` as a top-level command, without leaving the current level.

    While the user is editing, the commands of `configure` and its sublevels work on the pending changes.
    """
    names = [word.text for word in words]
    found, path = find(ROOT, names), list(session.path)
    if not session.interactive and not (found.command and found.command.name in REPORTS):
        raise CommandError("crm: No such command; in a script, write commands without the leading 'crm'")
    if names and names[0].startswith("-"):
        raise CommandError(f"{names[0]} is not accepted here: put -w, -y, --dry-run or 'force' after the command")
    if found.everywhere and not found.place:
        _walk(session, line, words)
        return
    if found.place == len(names):
        _move(session, [find(ROOT, names[:length]).level for length in range(len(names) + 1)])
        session.previous_path = path
        return
    first, configure = resolve_name(ROOT, names[0]), find(ROOT, ["configure"]).level
    is_editing = session.is_editing
    shares_copy = is_editing and first in ("configure", *configure.below)
    session.path[:] = [ROOT, configure] if shares_copy else [ROOT]
    try:
        if found.everywhere and found.everywhere not in ("help", "?", "ls"):
            raise CommandError(f"run '{found.everywhere}' without the words before it")
        with session.copy_set_aside() if is_editing and not shares_copy else nullcontext():
            _walk(session, line, words[1:] if shares_copy and first == "configure" else words)
    finally:
        session.path[:] = path


def _walk(session: ShellSession, line: str, words: list[Word]) -> None:
    """Run one crm command line.

    If the line only names levels, such as `configure`, the shell stays in the last of them. Otherwise the shell returns
    to the level where it started.
    """
    entered: list[Level] = []
    path_before = list(session.path)
    try:
        stays = _follow(session, line, words, entered)
    except Quit:
        raise
    except Exception, KeyboardInterrupt:
        # After a failure, return to the level where the line started.
        if session.path[: len(path_before)] == path_before:
            session.path[:] = path_before
        raise
    if stays:
        session.previous_path = path_before
    else:
        _return_to(session, path_before, entered)


def _follow(session: ShellSession, line: str, words: list[Word], entered: list[Level]) -> bool:
    """Enter the levels named in a line and run its command. Return True if the line named only levels."""
    for place, word in enumerate(words):
        level, name = session.path[-1], word.text
        if name in EVERYWHERE and not (level.is_object and level.is_object(name)):
            session.by_line = False
            _run_builtin(session, name, [word.text for word in words[place + 1 :]])
            return False
        if level.is_object is not None and level.is_object(name) and name not in level.commands:
            assert level.enter_line is not None
            check_skill_level(session, level.name, name)
            level.enter_line(session, line[word.start :], None if word.start else words)
            return False
        names = [each.text for each in words]
        if (report := find_report(level, names, place)) and report.command:
            _command(session, report.command, report.level, names[report.place + 1 :])
            return False
        if not session.line_number and (keyword := expand_keyword(level, name)):
            assert level.enter_line is not None
            check_skill_level(session, level.name, keyword)
            session.info(f'"{name}" is accepted as "{keyword}"')
            level.enter_line(session, keyword + line[word.end :], None)
            return False
        full = _full_name(session, level, name)
        below = level_below(level, full)
        if below is None:
            _command(session, level.commands[full], level, names[place + 1 :])
            return False
        session.path.append(below)
        entered.append(below)
        session.by_line = True
    return True


def _return_to(session: ShellSession, path: list[Level], entered: list[Level]) -> None:
    """Leave the shell levels that were entered only to run one command, such as `configure` in `configure show`.

    The innermost level is left first.
    """
    if entered and session.path[: len(path)] == path:
        try:
            for level in reversed(entered):
                if level.on_leave is not None:
                    level.on_leave(session)
        finally:
            session.path[:] = path


def _command(session: ShellSession, command: Command, level: Level, arguments: list[str]) -> None:
    if arguments and arguments[-1] in ("-h", "--help"):
        session.out_page(help_pages.command_help(level, command))
        return
    taken = CHANGE_OPTIONS if command.changes else DRY_RUN_OPTIONS if has_side_effects(level.name, command) else ()
    answers = [word for word in arguments if word in taken]
    arguments = [word for word in arguments if word not in taken]
    if len(arguments) < command.minimum or (command.maximum is not None and len(arguments) > command.maximum):
        name = f"{level.name}.{command.name}" if level.name else command.name
        raise CommandError(f"{name}: wrong number of arguments: usage: {command.usage}")
    check_skill_level(session, level.name, command.name)
    if session.has_copy:
        session.copy.discard_pending_comments()
    before = session.agree, session.silent, session.dry_run, session.wait
    is_dry_session = session.dry_run
    session.apply_options(answers)
    try:
        refuse_in_trial(session, level.name, command, arguments)
        if session.dry_run and runs_on_copy(level.name, command, arguments):
            reports = (level.name, command.name) != ("configure", "import")  # which prints its own preview
            run_dry(session, lambda: command.run(session, arguments), cumulative=is_dry_session, reports=reports)
            return
        with intending(), command_progress.reporting_outcome(session, level.name) if command.changes else nullcontext():
            command.run(session, arguments)
    finally:
        if answers:
            session.agree, session.silent, session.dry_run, session.wait = before


def _full_name(session: ShellSession, level: Level, name: str) -> str:
    """Expand a possibly abbreviated command or level name, and tell the user how it was expanded.

    Raise LanguageError if the name is unknown, and CommandError if it is abbreviated in a script.
    """
    aliases = [alias for command in level.commands.values() for alias in command.aliases]
    names = [*level.below, *level.commands]
    found = resolve_name(level, name)
    if found:
        if name not in names and name not in aliases:
            if session.line_number:
                # A command added in a later release could change the meaning of an abbreviation in a script.
                raise CommandError(f"{name}: No such command; scripts must use the full name '{found}'")
            session.info(f'"{name}" is accepted as "{found}"')
        return found
    prefix = f"{level.name}." if level.name else ""
    if way := alternative_for(prefix + name):
        raise CommandError(f"{prefix}{name}: this command is not supported: {way}")
    known = [*names, *aliases, *EVERYWHERE, *REPORTS]
    if level.is_object is not None:
        known += OBJECT_WORDS
    why = line_start_hint(name) or _location_hint(session, level, name) or did_you_mean(name, known)
    # The word may be a parameter on a line that was meant to continue the previous line.
    raise LanguageError("", f"{prefix}{name}: No such command{why}", name, end=len(name))


def _location_hint(session: ShellSession, level: Level, name: str) -> str:
    """For a command that is unknown at this shell level, return a hint that names the level where it exists.

    Return "" if neither the top level nor a sublevel has it.
    """
    if name in ROOT.below or name in ROOT.commands:
        way = "put 'crm' before it" if session.interactive else "run 'cd /' first"
        return f"; it is a top-level command: {way}"
    found = [below for below in level.below if _has(level_below(level, below), name)]
    return f"; it exists in {', '.join(found[:3])}: try '{found[0]} {name}'" if found else ""


def _has(level: Level | None, name: str) -> bool:
    return level is not None and any(name in (c.name, *c.aliases) for c in level.commands.values())


def _run_builtin(session: ShellSession, name: str, arguments: list[str]) -> None:
    try:
        if name not in ("help", "?"):
            reject_stray(session, arguments[1:] if name == "cd" else arguments)
    except CommandError as error:
        if session.interactive or session.atomic or name not in _QUIT:
            raise
        session.error(error.text)  # A script must still end here, and not run its remaining lines.
    if name in _QUIT:
        raise Quit
    match name:
        case "up" | "back" | "end":
            change_level(session, "..")
        case "cd":
            change_level(session, arguments[0] if arguments else "..")
        case "ls":
            level = session.path[-1]
            session.out_page("  ".join([*sorted(level.below), *sorted(level.commands)]))
        case _:
            help_pages.show_help(session, arguments)


def change_level(session: ShellSession, path: str) -> None:
    """Implement `cd`. The path may contain level names, `..` and `/`; `-` returns to the previous level."""
    before = list(session.path)
    if path == "-":
        _move(session, session.previous_path or session.path[:1])
        session.previous_path = before
        return
    target = session.path[:1] if path.startswith("/") else list(session.path)
    for part in [part for part in path.split("/") if part]:
        if part == "..":
            target = target[:-1] if len(target) > 1 else target
            continue
        below = level_below(target[-1], part)
        if below is None:
            raise CommandError(
                f"the current level has no sublevel '{part}'{did_you_mean(part, list(target[-1].below))}"
            )
        target.append(below)
    _move(session, target)
    session.previous_path = before


def _move(session: ShellSession, target: list[Level]) -> None:
    common = 0
    while common < min(len(target), len(session.path)) and target[common] is session.path[common]:
        common += 1
    for level in reversed(session.path[common:]):
        if level.on_leave is not None:
            level.on_leave(session)
    session.path[:] = target


def leave_all(session: ShellSession) -> bool:
    """Leave all levels, which commits pending changes or asks about them. Return whether that succeeded."""
    return _guarded(session, "quit", lambda: _move(session, session.path[:1]))


# Unsupported crmsh commands and their alternatives.


OTHER_WAYS = {
    "cluster.crash_test": "instead of --fence-node, use 'crm cluster drill --reset NODE'. To simulate daemon crashes "
    "and network partitions, use 'crm cluster drill --random 24'",
}


def alternative_for(name: str) -> str:
    """Return advice on what to use instead of an unsupported command, named as `LEVEL.COMMAND`.

    Return "" if there is no advice.
    """
    return OTHER_WAYS.get(name.replace("-", "_"), "")


# The skill-level preference guards against a user's own mistakes. It is not access control.


_ADMINISTRATORS_LEVELS = frozenset({"configure", "cib", "cibstatus", "template", "site", "maintenance"})
_ADMINISTRATORS_COMMANDS = {
    "resource": frozenset({"move", "ban", "clear", "cleanup", "refresh", "param", "meta", "utilization", "secret"}),
    "sbd": frozenset({"configure", "device", "purge"}),
    "script": frozenset({"run", "json"}),
}
"""Commands that the `operator` skill level excludes because they make lasting changes."""


def check_skill_level(session: ShellSession, level: str, command: str) -> None:
    """Raise CommandError if the session's skill level does not allow a command."""
    if session.preferences.get("skill-level") != "operator":
        return
    if level in _ADMINISTRATORS_LEVELS or command in _ADMINISTRATORS_COMMANDS.get(level, ()):
        raise CommandError(
            f"{level}.{command}: this needs the skill level administrator ('options skill-level administrator' sets it)"
        )
