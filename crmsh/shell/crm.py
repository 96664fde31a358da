"""The entry point of `crm`. It runs one command, a script, or the interactive prompt."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import redirect_stdout, suppress
from typing import TYPE_CHECKING

from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.preferences import EDIT_PREFIX, canonical_name, checked, directory, distrusted, edit_directory
from crmsh.invocation.preferences import load as load_preferences
from crmsh.invocation.shadow_copies import remove_shadow
from crmsh.invocation.tool_runner import INTERRUPTED, replace_closed_streams
from crmsh.levels.framework.command_framework import CHANGE_OPTIONS, Quit, ShellSession
from crmsh.levels.framework.command_lookup import find, is_edit
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL as ROOT
from crmsh.shell.signal_exit import exit_on_signal
from ipc.files.atomic_write import read_whole
from ipc.lazy_import import on_demand
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure, format_os_error
from ipc.version import VERSION
from manage.common.option_parser import REQUIRED, Option, Parsed, UsageError, help_text, parse
from manage.common.text_files import piped, text_of
from manage.configuration.language.command_arguments import line_of_arguments
from manage.configuration.language.line_continuation import logical_lines
from manage.configuration.language.parser_table_cache import keep_tables_in

if TYPE_CHECKING:
    from crmsh.invocation import json_output
    from crmsh.shell import atomic_script, completion, editor_temp_files, interactive
else:
    json_output = on_demand("crmsh.invocation.json_output")
    atomic_script = on_demand("crmsh.shell.atomic_script")
    completion = on_demand("crmsh.shell.completion")
    interactive = on_demand("crmsh.shell.interactive")
    editor_temp_files = on_demand("crmsh.shell.editor_temp_files")

OPTIONS = (
    Option("file", ("-f", "--file"), "read commands from FILE (- is standard input)", REQUIRED, "FILE"),
    Option("atomic", ("--atomic",), "commit all configuration changes of a script, or none if a line fails"),
    Option("cib", ("-c", "--cib"), "start in the shadow CIB NAME", REQUIRED, "NAME"),
    Option("display", ("-D", "--display"), "output style: plain, color, color-always or uppercase", REQUIRED, "STYLE"),
    Option("force", ("-F", "--force"), "answer yes to every question, skip safety checks and commit despite errors"),
    Option("no", ("-n", "--no"), "answer no to every question"),
    Option("yes", ("-y", "--yes"), "answer yes to every question, but keep the safety checks"),
    Option("dry-run", ("--dry-run",), "show the changes and their effects without making them"),
    Option("json", ("--json",), "print the result of one command, or its error, as a JSON object"),
    Option("quiet", ("--ignore-warnings",), "do not print warnings"),
    Option("wait", ("-w", "--wait"), "wait until the cluster is idle after each change"),
    Option(
        "history",
        ("-H", "--history"),
        "make the 'crm history' commands read this report archive or saved session",
        REQUIRED,
        "FILE",
    ),
    Option("debug", ("-d", "--debug"), "show the traceback of an unexpected error"),
    Option("regression", ("-R", "--regression-tests"), "echo each line of a script before its output"),
    Option("option", ("-o", "--opt"), "set a shell option for this run", REQUIRED, "NAME=VALUE"),
    Option(
        "compgen",
        ("--compgen",),
        "print the completions for LINE at cursor position POINT",
        REQUIRED,
        "POINT LINE",
    ),
    Option("version", ("--version",), "print the version"),
    Option("help", ("-h", "--help"), "show this help"),
)
CRMSH_VERSION = "5.0.0"
"""The crmsh release that this shell is compatible with. Scripts look for `crm X.Y.Z` in the version output."""
_NON_SWITCHING_COMMANDS = (
    "apply-edit", "archives", "cibstatus", "commit", "delete", "diff", "discard-edit", "divergences", "help", "list",
)  # fmt: skip
"""Commands of the `cib` level that never switch to another CIB."""
DISPLAYS = ("plain", "color", "color-always", "uppercase")
_ONE_COMMAND = "--json needs one complete command on the command line, such as 'crm --json resource status'"


def main(argv: list[str] | None = None) -> int:
    """Run the shell. Return 0 on success, 1 if a command failed, or 2 for an invalid command line.

    `query` has further exit codes.
    """
    arguments = sys.argv[1:] if argv is None else argv
    replace_closed_streams()
    own, words = _split(arguments)
    try:
        given = parse(OPTIONS, own)
    except UsageError as error:
        return _usage_error(error, as_json="--json" in own)
    if given.has("help"):
        sys.stdout.write(
            help_text("crm", "the cluster management shell", OPTIONS, "[options] [level] [command] [arguments]")
        )
        sys.stdout.write("\nRun 'crm help' to list the commands, or 'crm help manual' for the manual.\n")
        return 0
    if given.has("version"):
        sys.stdout.write(f"crm {CRMSH_VERSION} (Pacekeeper {VERSION})\n")
        return 0
    try:
        if given.has("json") and (given.has("file") or not words):
            raise UsageError(_ONE_COMMAND)
        if given.has("atomic") and not _is_script(given, words):
            raise UsageError("--atomic needs a script: use 'crm --atomic configure <FILE' or 'crm --atomic -f FILE'")
        session = _open_session(given)
    except UsageError as error:
        return _usage_error(error, as_json=given.has("json"))
    if given.has("compgen"):
        found = completion.complete_line(session, _line_to_complete(given.get("compgen"), words))
        sys.stdout.write("".join(f"{candidate.text}\n" for candidate in found))
        return 0
    if session.json is None:
        return _run_and_clean_up(session, given, words)
    with redirect_stdout(sys.stderr):
        code = _run_and_clean_up(session, given, words)
    try:
        sys.stdout.write(session.json.text(ok=code == session.exit_code))
        sys.stdout.flush()
    except BrokenPipeError:
        return _broken_pipe()
    return code


def _is_script(given: Parsed, words: list[str]) -> bool:
    """Return whether all commands come from a file or a pipe, so that the command line names at most a level."""
    names = [word for word in words if word not in CHANGE_OPTIONS]
    return find(ROOT, names).place == len(names) and (given.has("file") or not sys.stdin.isatty())


def _usage_error(error: UsageError, *, as_json: bool) -> int:
    """Report an invalid command line, and return the exit code."""
    sys.stderr.write(f"crm: {error}\n")
    if as_json:
        output = json_output.JsonOutput()
        output.add_message("error", str(error), [])
        sys.stdout.write(output.text(ok=False))
    return 2


def _run_and_clean_up(session: ShellSession, given: Parsed, words: list[str]) -> int:
    """Run the session, remove its temporary files, and return the exit code."""
    try:
        with exit_on_signal():
            return _run(session, given, words)
    except BrokenPipeError:
        return _broken_pipe()
    except KeyboardInterrupt:
        sys.stderr.write("\n")
        return INTERRUPTED
    except OSError as error:
        session.error(format_os_error(error))
        return 1
    finally:
        for name in session.own_shadows.values():
            with suppress(OSError):
                remove_shadow(name)
        if session.history is not None:
            session.history.source.close()


def _run(session: ShellSession, given: Parsed, words: list[str]) -> int:
    """Run the start-up file, then the script, command or prompt that the command line selects."""
    if _has_edits():
        for sentence in editor_temp_files.recover_interrupted_edits(session.obscured):
            session.info(sentence)
    if not _run_start_file(session) and (given.has("file") or words or not sys.stdin.isatty()):
        return 1
    session.atomic = given.has("atomic")
    if given.has("file"):
        return _run_file(session, given.get("file"), words)
    if words:
        return _run_words(session, words)
    if not sys.stdin.isatty():
        return _run_file(session, "-", [])
    return interactive.run_prompt(session)


def _has_edits() -> bool:
    """Return whether any temporary directory of an `edit` command exists, whether its shell is still running or was
    killed.

    If there is none, the slower search for interrupted edits can be skipped.
    """
    try:
        return any(name.startswith(EDIT_PREFIX) for name in os.listdir(edit_directory()))
    except OSError:
        return False


def _cache() -> str:
    """Return the shell's cache directory, or "" if the user has no home directory."""
    home = os.environ.get("HOME")
    cache = os.environ.get("XDG_CACHE_HOME") or (f"{home}/.cache" if home else "")
    return f"{cache}/crm" if cache else ""


def _open_session(given: Parsed) -> ShellSession:
    """Create a session from the command line and the saved preferences. Raise UsageError for an invalid option."""
    if given.has("cib") and not given.get("cib").strip():
        raise UsageError("-c needs the name of a shadow CIB, or 'live'")
    display = given.get("display")
    if display and display not in DISPLAYS:
        raise UsageError(f"unknown display '{display}': expected {', '.join(DISPLAYS)}")
    keep_tables_in(_cache())
    preferences, problems = load_preferences()
    for text in given.all("option"):
        name, _, value = text.partition("=")
        known = canonical_name(name)
        if not known:
            raise UsageError(f"--opt {text}: there is no option '{name}': 'crm options show all' lists them")
        try:
            preferences[known] = checked(known, value)
        except ValueError as error:
            raise UsageError(f"--opt {text}: {error}") from None
    session = ShellSession(
        open_backend(given.get("cib"), user=preferences.get("user") or None),
        force=given.has("force"),
        decline=given.has("no"),
        agree=given.has("yes"),
        dry_run=given.has("dry-run"),
        silent=given.has("quiet"),
        wait=given.has("wait") or preferences.get("wait") == "yes",
        debug=given.has("debug"),
        echo=given.has("regression"),
        display=display or preferences.get("output", ""),
        preferences=preferences,
        json=json_output.JsonOutput() if given.has("json") else None,
        out_stream=sys.stderr if given.has("json") else sys.stdout,
        path=[ROOT],
        history_source=given.get("history"),
    )
    for problem in problems:
        session.warning(problem)
    return session


def _line_to_complete(value: str, words: list[str]) -> str:
    """Return the text to tab-complete.

    When bash calls crm, `value` is the cursor position and `words[0]` is the command line. The result is then the text
    between the program name and the cursor. Otherwise, the result is `value`.
    """
    if not words or not is_number(value):
        return value
    command, _, rest = words[0][: int(value)].partition(" ")
    return rest if command else ""


def _run_start_file(session: ShellSession) -> bool:
    """Run the crm commands in the user's start-up file, `rc`.

    Errors are printed but do not affect the exit status. Return False only if the file tried to switch to a shadow CIB
    and that failed.
    """
    path = os.path.join(directory(), "rc")
    if os.path.exists(path):
        if why := distrusted(path):
            session.warning(why)
            return True
        output, session.json = session.json, None  # the file's commands must not add to the command's document
        try:
            _run_file(session, path, [])
        finally:
            session.json = output
        session.failed, session.line_number, session.exit_code = False, 0, 0
    return not session.lacks_shadow


def _split(arguments: list[str]) -> tuple[list[str], list[str]]:
    """Split the arguments into the shell's own options and the command, which starts at the first non-option."""
    with_value = {name for option in OPTIONS if option.value == REQUIRED for name in option.names}
    at = 0
    while at < len(arguments) and arguments[at].startswith("-") and len(arguments[at]) > 1:
        if arguments[at] == "--":
            return arguments[:at], arguments[at + 1 :]
        at += 2 if arguments[at] in with_value else 1
    return arguments[:at], arguments[at:]


def _run_words(session: ShellSession, words: list[str]) -> int:
    """Run the command given on the command line. A level name alone starts the prompt at that level."""
    answers = []
    while len(words) > 1 and words[-1] in CHANGE_OPTIONS:
        answers.append(words.pop())
    session.apply_options(answers)
    depth = len(session.path)
    session.is_single = succeeded = True
    try:
        succeeded = run_line(session, _line_of(session, words))
        if succeeded and len(session.path) > depth:
            if session.json:
                session.error(_ONE_COMMAND)
                return 2
            session.is_single = False
            return interactive.run_prompt(session) if sys.stdin.isatty() else _run_file(session, "-", [])
        leave_all(session)
    except Quit:
        pass
    return 1 if session.failed or not succeeded else session.exit_code


def _line_of(session: ShellSession, words: list[str]) -> str:
    """Join command-line arguments into one line, protecting their spaces unless add-quotes is off."""
    return " ".join(words) if session.preferences.get("add-quotes") == "no" else line_of_arguments(words)


def _run_file(session: ShellSession, name: str, words: list[str]) -> int:
    try:
        text = text_of(piped(sys.stdin), "standard input") if name == "-" else text_of(read_whole(name), name)
    except (OSError, Failure) as error:
        problem = f"cannot read {name}: {error.strerror}" if isinstance(error, OSError) else error.text
        sys.stderr.write(f"ERROR: {problem}\n")
        return 2
    if words and not run_line(session, _line_of(session, words)):
        return 1
    run = atomic_script.run_atomically if session.atomic else _run_script
    run(session, _script_lines(session, text))
    session.out_stream.flush()
    return 1 if session.failed else session.exit_code


def _script_lines(session: ShellSession, text: str) -> Iterator[str]:
    """Yield the commands of a script, keeping the session's line number up to date."""
    echo = _Echo(session, text.splitlines() if session.echo else [])
    for number, line in logical_lines(text):
        echo.up_to(number)
        session.line_number = number
        yield line


def _run_script(session: ShellSession, lines: Iterator[str]) -> None:
    """Run a crm script line by line, continuing after errors.

    A failed edit prevents the next commit. Stop if a command that selects a CIB fails, because the following lines
    would change the wrong CIB.
    """
    try:
        for line in lines:
            if run_line(session, line):
                continue
            if session.is_editing and is_edit(session.path[-1], line):
                session.failed_edit = session.failed_edit or session.line_number
            if _chooses_cib(session, line):
                session.error(
                    "the script was aborted, because its remaining commands were meant for a shadow CIB "
                    "that could not be selected"
                )
                session.lacks_shadow = True
                session.drop_copy()
                break
        session.line_number = 0
    except Quit:
        pass
    leave_all(session)


def _chooses_cib(session: ShellSession, line: str) -> bool:
    """Return whether a script line looks like a command that switches to another CIB, such as `cib use`, even if it is
    mistyped.
    """
    words = line.split()
    if words and "configure".startswith(words[0]):
        words.pop(0)
    if words[:1] == ["cib"]:
        words.pop(0)
    elif words[:1] == ["cd"]:
        return "cib" in "".join(words[1:2]).split("/")
    elif session.path[-1].name != "cib":
        return False
    return bool(words) and words[0] not in _NON_SWITCHING_COMMANDS


class _Echo:
    """Echoes the lines of a script as they are run (-R), to produce a transcript."""

    def __init__(self, session: ShellSession, lines: list[str]) -> None:
        self._session, self._lines, self._written = session, lines, 0

    def up_to(self, number: int) -> None:
        """Echo the script up to line `number`, including its continuation lines."""
        while self._written < len(self._lines):
            line = self._lines[self._written]
            self._session.out_stream.write(f".INP: {line}\n")
            self._written += 1
            if self._written >= number and not line.rstrip().endswith("\\"):
                break


def _broken_pipe() -> int:
    """Redirect a broken standard output to /dev/null, so that the flush at exit is silent, and return 1."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    return 1


if __name__ == "__main__":
    sys.exit(main())
