"""The shell's core types: commands, levels and the session."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from importlib import import_module
from time import monotonic
from typing import TYPE_CHECKING, TextIO

from msgspec import Struct, field

from cib.tree.xml import Element
from crmsh.invocation.cib_selection import live_backend
from crmsh.invocation.line_wrapping import fitted
from crmsh.invocation.preferences import PREFERENCES
from crmsh.invocation.terminal_messages import has_colours, write_message
from ipc import exit_codes
from ipc.access.secret_masking import PATTERNS
from ipc.lazy_import import on_demand
from ipc.system.node_name import local_node_name
from ipc.text.control_characters import escape_controls
from ipc.tool_error import Failure
from manage.cib_backend import Backend, read_cib
from manage.configuration.language.word_splitting import Word

if TYPE_CHECKING:
    from cib.values.validation_reports import Report
    from crmsh.invocation.json_output import JsonOutput
    from crmsh.levels.framework import json_documents
    from crmsh.shell import external_programs
    from crmsh.shell.autosave import Autosave
    from manage.configuration.editing import working_copy
    from manage.configuration.editing.working_copy import WorkingCopy
    from manage.configuration.language import quoting_and_highlighting
    from manage.frontend.actions.dry_run import MemoryBackend
    from manage.state.command_outcomes.goals import Goal
    from manage.state.command_outcomes.prediction import PredictedEffects
    from manage.state.history.history_session import HistoryBrowser
    from manage.state.simulation.editable_status import StatusCopy
    from manage.state.status import queries
else:
    json_documents = on_demand("crmsh.levels.framework.json_documents")
    quoting_and_highlighting = on_demand("manage.configuration.language.quoting_and_highlighting")
    external_programs = on_demand("crmsh.shell.external_programs")
    queries = on_demand("manage.state.status.queries")
    working_copy = on_demand("manage.configuration.editing.working_copy")

_LONG_LINES = 10
"""Output with fewer lines fits on any terminal and is never paged."""


YES, DRY_RUN_OPTIONS, SILENT, WAIT = ("-y", "--yes"), ("--dry-run",), ("--ignore-warnings",), ("-w", "--wait")
CHANGE_OPTIONS = (*YES, *DRY_RUN_OPTIONS, *SILENT, *WAIT)
"""Options that may follow any command that changes the cluster."""


class CommandError(Failure):
    """The failure of a shell command. `details` are additional lines of the message."""

    def __init__(self, text: str, details: tuple[str, ...] = (), rc: int = exit_codes.ERROR) -> None:
        super().__init__(rc, text, details)


class Cancelled(Exception):
    """The user chose not to continue a command. The message is printed as information."""


class Quit(Exception):
    """Raised by `quit` to end the shell."""


class Completion(Struct, frozen=True):
    """A word offered by tab completion, with its description."""

    text: str
    help: str = ""
    is_begun: bool = False
    """Whether the text is only a prefix, such as `ocf:`, so that no space is appended."""


Run = Callable[["ShellSession", list[str]], None]


class Command(Struct, frozen=True):
    """The definition of a crm shell command.

    Its detailed help is in crmsh/help/commands. `arguments` specifies what tab completion offers for each argument:
    either a key of `completion.SOURCES`, or literal words separated by `|`. With `repeat`, the last entry also applies
    to all further arguments.
    """

    name: str
    run: Run
    usage: str
    summary: str
    aliases: tuple[str, ...] = ()
    arguments: tuple[str, ...] = ()
    repeat: bool = False
    minimum: int = 0
    maximum: int | None = None
    changes: bool = False
    """Whether the command changes the cluster, so that -w waits for the result."""
    example: str = ""
    more: Callable[[], str] | None = None
    """Returns generated text to append to the command's help page."""
    complete: Callable[[ShellSession, list[str], str], list[Completion]] | None = None
    """Custom completion, given the preceding arguments and the typed prefix. It replaces `arguments`."""


class Level(Struct, frozen=True):
    """A group of shell commands. `below` maps the names of its sublevels to their modules."""

    name: str
    summary: str
    commands: dict[str, Command]
    below: dict[str, str] = field(default_factory=dict)
    on_leave: Callable[[ShellSession], None] | None = None
    is_object: Callable[[str], bool] | None = None
    """Returns whether a word is the keyword of a configuration object, such as `primitive`."""
    enter_line: Callable[[ShellSession, str, list[Word] | None], None] | None = None
    """Handles an object definition or a comment. It also receives the line's words if they are already split."""


def level_below(level: Level, name: str) -> Level | None:
    """Import and return the named sublevel, or return None if there is none."""
    module = level.below.get(name)
    if module is None:
        return None
    found = import_module(module).LEVEL
    assert isinstance(found, Level)
    return found


def commands(*items: Command) -> dict[str, Command]:
    """Index commands by name."""
    return {item.name: item for item in items}


class ShellSession(Struct, eq=False):
    """The state of one shell session: CIB backend, options, output streams and working copy."""

    backend: Backend
    force: bool = False
    decline: bool = False
    """-n: answer no to every question."""
    wait: bool = False
    """-w: wait until the cluster is idle after each change."""
    agree: bool = False
    """-y: answer yes to every question, without forcing the command as -F does."""
    dry_run: bool = False
    """--dry-run: show what commands would do, without changing anything."""
    silent: bool = False
    """--ignore-warnings: suppress warnings."""
    quiet: bool = False
    """-q of the setup commands: suppress INFO messages."""
    debug: bool = False
    """--debug: show the traceback of an unexpected error."""
    echo: bool = False
    """-R: echo each input line before its output."""
    display: str = ""
    """The output style: plain, color, color-always or uppercase. Empty selects colour on a terminal."""
    json: JsonOutput | None = None
    """--json: collects the command's document. `out_stream` is then standard error."""
    interactive: bool = False
    out_stream: TextIO = field(default_factory=lambda: sys.stdout)
    err_stream: TextIO = field(default_factory=lambda: sys.stderr)
    line_number: int = 0
    """The current line number in a script, or 0 outside scripts."""
    failed: bool = False
    exit_code: int = 0
    """The exit code if no command fails. `query` sets it."""
    by_line: bool = False
    """Whether the current line names its own level, as in `configure delete web`. Such a line commits immediately."""
    is_single: bool = False
    """Whether the session consists of one command, so that session-only settings would have no effect."""
    preferences: dict[str, str] = field(default_factory=dict)
    """The preferences that were set explicitly. Read them with `preference`."""
    path: list[Level] = field(default_factory=list)
    previous_path: list[Level] = field(default_factory=list)
    ask: Callable[[str], str] | None = None
    """Prompts the user and returns the answer. None if the session cannot prompt."""
    history_source: str = ""
    """The initial source of the `history` level (-H). Empty selects this node's own files."""
    history: HistoryBrowser | None = None
    """The state of the `history` level, created on first use."""
    template: str = ""
    """The name of the configuration that is selected in the `template` level."""
    status: StatusCopy | None = None
    """The simulated status of the `cibstatus` level, or None to use the CIB's status."""
    lacks_shadow: bool = False
    """Whether a script was aborted because its shadow CIB could not be created or opened."""
    own_shadows: dict[str, str] = field(default_factory=dict)
    """Temporary shadow CIBs, deleted at exit. Maps the names used in the session to the names on disk."""
    prediction: PredictedEffects | None = None
    """In a dry run, the prediction that the command has already made, for its report."""
    dry_runs: dict[str, MemoryBackend] = field(default_factory=dict)
    """With `crm --dry-run`: the changes that earlier commands would have made, by the name of the backend."""
    goals: list[Goal] = field(default_factory=list)
    """The states that the current command requests. With -w, the command fails unless they are reached."""
    atomic: bool = False
    """--atomic: the script commits once, at its end."""
    omissions: list[str] = field(default_factory=list)
    """Warnings about input that is missing from the pending changes, such as a line that the prompt rejected."""
    failed_edit: int = 0
    """The number of the first script line that is missing from the pending changes because it failed, or 0."""
    needs_review: bool = False
    """Whether the pending changes include some that the user did not type, such as a rollback."""
    overridden_errors: tuple[Report, ...] = ()
    """--atomic: the errors that an earlier `commit force` of the script has overridden."""
    autosave: Autosave | None = None
    """Set at the interactive prompt."""
    _copy: WorkingCopy | None = None
    _read_at: float = 0.0

    def preference(self, name: str) -> str:
        """Return the value of a preference, or its default."""
        return self.preferences.get(name, PREFERENCES[name].default)

    def set_preference(self, name: str, value: str) -> None:
        """Set a preference for this session. The value must already be validated."""
        self.preferences[name] = value
        if name == "wait":
            self.wait = value == "yes"
        elif name == "output":
            self.display = value
        elif name == "user" and self.backend.live:
            self.dry_runs.pop(self.backend.name, None)
            self.backend = live_backend(user=value or None)

    @property
    def prompt(self) -> str:
        """The prompt, such as `crm(live/node1)configure# `. A `*` before the `#` indicates pending changes."""
        names = "/".join(level.name for level in self.path[1:])
        pending = "*" if self.has_changes else ""
        return f"crm({self.backend.name}/{local_node_name()}){names}{pending}# "

    @property
    def obscured(self) -> tuple[str, ...]:
        """Patterns of the parameter names whose values are masked in output."""
        given = self.preference("obscure-pattern")
        return tuple(given.replace("|", " ").split()) if given else PATTERNS

    # --- output: results go to standard output, messages to standard error

    def report(self, document: Struct, text: str = "", *, append: bool = False) -> None:
        """Report a command's result: as `document` with --json, otherwise as `text`.

        A command that reports one item at a time sets `append`, so that the lists in its documents are joined.
        """
        if self.json:
            self.json.add(document, append=append)
        else:
            self.out(text)

    def out(self, text: str) -> None:
        """Print a command's result, ending with a newline. Long output on a terminal goes through the pager."""
        text = text if text.endswith("\n") or not text else text + "\n"
        if self.json and text:
            self.json.add_message("info", text.rstrip("\n"), [])
        elif self.out_stream.isatty():
            # A script gets the true value of a query. ESC begins the shell's own colours, and XML cannot contain it.
            text = escape_controls(text, keep="\n\x1b")
            self.out_stream.flush()
            if text.count("\n") >= _LONG_LINES and external_programs.page(text, self.preference("pager")):
                return
        self.out_stream.write(text)

    def out_page(self, text: str, *, reflow: bool = True) -> None:
        """Print a help page, by default reflowed to the terminal width."""
        self.report(json_documents.Text(text), fitted(text) if reflow and self.out_stream.isatty() else text)

    def print_message(self, level: str, text: str, details: tuple[str, ...] | list[str] = ()) -> None:
        """Print a message with its level. In a script, errors and warnings include the line number."""
        number = self.line_number if level in ("ERROR", "WARNING") else 0
        with suppress(OSError):  # The final flush reports the error.
            self.out_stream.flush()  # In a shared pipe, the message must not overtake the result that it refers to.
        write_message(self.err_stream, level, text, number, self.display, details)
        if self.json:
            self.json.add_message(level, text, list(details))

    def info(self, text: str) -> None:
        """Print an INFO message, unless the session is quiet."""
        if not self.quiet:
            self.print_message("INFO", text)

    def warning(self, text: str) -> None:
        """Print a WARNING message, unless warnings are suppressed."""
        if not self.silent:
            self.print_message("WARNING", text)

    def error(self, text: str, details: tuple[str, ...] | list[str] = ()) -> None:
        """Print an ERROR message and mark the session as failed."""
        self.failed = True
        self.print_message("ERROR", text, details)

    @property
    def colours(self) -> bool:
        """Whether standard output is coloured."""
        return not self.json and has_colours(self.out_stream, self.display)

    @property
    def style(self) -> quoting_and_highlighting.Style:
        """The highlighting style for configuration text."""
        return quoting_and_highlighting.style_for(
            self.display, self.preference("colorscheme").split(",") if self.colours else []
        )

    def apply_options(self, words: list[str]) -> None:
        """Apply options that follow a command's arguments to the session.

        `CHANGE_OPTIONS` lists the options that are allowed there.
        """
        self.agree = self.agree or any(word in YES for word in words)
        self.dry_run = self.dry_run or any(word in DRY_RUN_OPTIONS for word in words)
        self.silent = self.silent or any(word in SILENT for word in words)
        self.wait = self.wait or any(word in WAIT for word in words)

    def confirm(self, question: str, default: bool = False) -> bool:
        """Ask a yes/no question. -F and -y answer yes, -n answers no, and a non-interactive session returns
        `default`.
        """
        if self.force or self.agree or self.decline:
            return self.force or self.agree
        if not self.interactive or self.ask is None:
            return default
        return self.choose(question, ("yes", "no"), "no") == "yes"

    def choose(self, question: str, answers: tuple[str, ...], otherwise: str) -> str:
        """Ask until the user types one of the answers or its first letter, and return that answer.

        Return "" for Enter alone, whose meaning `otherwise` describes, or if the session cannot prompt.
        """
        shown = ("y", "n") if answers == ("yes", "no") else answers
        while self.ask is not None:
            try:
                typed = self.ask(f"{question} ({'/'.join(shown)}) ").strip().lower()
            except EOFError:
                break
            for answer in (*answers, ""):
                if typed in (answer, answer[:1]):
                    return answer
            # The user may have typed the next command ahead.
            self.err_stream.write(f"Please answer {' or '.join(shown)}; Enter alone means {otherwise}.\n")
        return ""

    def enable_prompts(self) -> None:
        """Switch a session that runs a single command on a terminal to interactive mode."""
        if self.ask is None and sys.stdin.isatty() and sys.stdout.isatty() and not self.line_number:
            self.ask, self.interactive = input, True

    def approves(self, question: str) -> bool:
        """Ask a procedure's yes/no question. Unlike `confirm`, this also prompts for a single command on a terminal."""
        self.enable_prompts()
        return self.confirm(question)

    # --- the CIB

    @property
    def copy(self) -> WorkingCopy:
        """The working copy of the configuration, read at the first use."""
        if self._copy is None:
            cib = self.read_cib()
            self._copy = working_copy.WorkingCopy(cib, self.is_running)
            self._read_at = monotonic()
        return self._copy

    def is_running(self, resource: str) -> bool:
        """Return whether a resource is active. At the prompt, the working copy's status may be hours old."""
        return bool(queries.active_nodes(self.read_cib() if self.interactive else self.copy.base, resource))

    @property
    def has_changes(self) -> bool:
        """Whether the working copy has uncommitted changes."""
        return self._copy is not None and self._copy.changed

    @property
    def is_editing(self) -> bool:
        """Whether the session is in a level that collects changes for a commit."""
        return any(level.on_leave is not None for level in self.path)

    def require_no_changes(self) -> None:
        """Raise CommandError if changes are pending. Call this before replacing the working copy."""
        if self.has_changes:
            raise CommandError("changes are pending: run 'commit' to apply them or 'refresh' to discard them first")

    @property
    def has_copy(self) -> bool:
        """Whether the session has already loaded its editable copy of the configuration."""
        return self._copy is not None

    def print_notices(self) -> None:
        """Print the queued messages about side effects of configuration edits, and clear the queue."""
        notices = self.copy.notices
        for notice in notices:
            self.info(notice)
        notices.clear()

    def expire_copy(self, age_s: float = 0) -> None:
        """Discard the working copy if it is unmodified and at least `age_s` old, so that the next use reloads it."""
        if self._copy is not None and monotonic() - self._read_at >= age_s and self._copy.is_untouched:
            self._copy = None

    def drop_copy(self) -> None:
        """Discard the working copy. The next use reloads it."""
        self._copy = None
        if not self.backend.is_dry_run:  # `commit --dry-run` restores the working copy
            self.omissions, self.failed_edit, self.needs_review = [], 0, False

    def restore_copy(self, copy: WorkingCopy | None) -> None:
        """Restore an earlier working copy."""
        self._copy = copy

    @contextmanager
    def copy_set_aside(self) -> Iterator[None]:
        """Hide the pending changes from the enclosed command, which therefore cannot commit or discard them."""
        kept = self._copy, self.omissions, self.needs_review, self.autosave
        self._copy, self.omissions, self.needs_review, self.autosave = None, [], False, None
        try:
            yield
        finally:
            self._copy, self.omissions, self.needs_review, self.autosave = kept
            self.expire_copy()

    def read_cib(self) -> Element:
        """Return the current CIB. The caller must not modify it."""
        return read_cib(self.backend)
