"""What a level and a command are, and the session that commands run in."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from importlib import import_module
from time import monotonic
from typing import TYPE_CHECKING, TextIO

from msgspec import Struct, field

from cib.tree.xml import Element
from crmsh.caller.messages import has_colours, write_message
from crmsh.caller.opening import live_backend
from crmsh.caller.preferences import PREFERENCES
from crmsh.caller.wrapping import fitted
from ipc import exit_codes
from ipc.on_demand import on_demand
from manage.backend import Backend, read_cib
from manage.ground.failure import Failure
from manage.language.secret_values import PATTERNS
from manage.language.words import Word

if TYPE_CHECKING:
    from crmsh.shell import programs
    from crmsh.shell.dry_run_backend import DryRunBackend
    from manage.configuration import working_copy
    from manage.configuration.working_copy import WorkingCopy
    from manage.history.view import HistoryBrowser
    from manage.language import write
    from manage.simulation.status_copy import StatusCopy
    from manage.status import activity
else:
    write = on_demand("manage.language.write")
    programs = on_demand("crmsh.shell.programs")
    activity = on_demand("manage.status.activity")
    working_copy = on_demand("manage.configuration.working_copy")

_LONG_LINES = 10
"""No screen has fewer lines: shorter answers need no look at it."""


YES, TRY_OUT, SILENT, WAIT = ("-y", "--yes"), ("--dry-run",), ("--ignore-warnings",), ("-w", "--wait")
ANSWERS = (*YES, *TRY_OUT, *SILENT, *WAIT)
"""What may stand behind every command that changes something."""


class CommandError(Failure):
    """A command of the shell that failed: what is wrong and how to put it right. `details` are further lines."""

    def __init__(self, text: str, details: tuple[str, ...] = (), rc: int = exit_codes.ERROR) -> None:
        super().__init__(rc, text, details)


class Quit(Exception):
    """`quit`: the shell ends."""


class Completion(Struct, frozen=True):
    """A word that can stand at the end of the line, and what it is."""

    text: str
    help: str = ""
    is_begun: bool = False
    """Whether more of the word has to follow, as behind `ocf:`."""


Run = Callable[["ShellSession", list[str]], None]


class Command(Struct, frozen=True):
    """A command of a level. `arguments` name what completes each argument; the last serves all later ones if `repeat`.

    Source of an argument: a key of `completion.SOURCES`, or literal words separated by `|`.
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
    """Whether it changes the cluster, so that -w waits for it."""
    example: str = ""
    more: Callable[[], str] | None = None
    """Makes what its page of help says besides."""
    complete: Callable[[ShellSession, list[str], str], list[Completion]] | None = None
    """Completes an argument from those before it and its beginning; for what `arguments` cannot say."""


class Level(Struct, frozen=True):
    """A level: its commands, and the names of the levels below it with the modules that hold them."""

    name: str
    summary: str
    commands: dict[str, Command]
    below: dict[str, str] = field(default_factory=dict)
    on_leave: Callable[[ShellSession], None] | None = None
    is_object: Callable[[str], bool] | None = None
    """True for a word that begins a line which the level takes in whole (configure's objects)."""
    enter_line: Callable[[ShellSession, str, list[Word] | None], None] | None = None
    """Gets such a line or a comment, and its words where they are at hand."""


def level_below(level: Level, name: str) -> Level | None:
    """The level of that name below this one; its module is imported now."""
    module = level.below.get(name)
    if module is None:
        return None
    found = import_module(module).LEVEL
    assert isinstance(found, Level)
    return found


def commands(*items: Command) -> dict[str, Command]:
    """A table by name."""
    return {item.name: item for item in items}


class ShellSession(Struct, eq=False):
    """One run of the shell: the CIB it works on, its options, its output, the working copy of the configuration."""

    backend: Backend
    force: bool = False
    decline: bool = False
    """-n: answer no to every question."""
    wait: bool = False
    """-w: after each command that changes something, until the cluster is idle."""
    agree: bool = False
    """-y: answer yes to every question; errors refuse all the same."""
    dry_run: bool = False
    """--dry-run: say what commands would do instead of doing it."""
    silent: bool = False
    """--ignore-warnings: tell no warnings."""
    debug: bool = False
    """--debug: show the place in the program of an unexpected error."""
    echo: bool = False
    """-R: write each line that is read before what comes of it."""
    display: str = ""
    """plain, color, color-always, uppercase; empty: colour on a terminal."""
    interactive: bool = False
    out_stream: TextIO = field(default_factory=lambda: sys.stdout)
    err_stream: TextIO = field(default_factory=lambda: sys.stderr)
    line_number: int = 0
    """Of the line in a file or on standard input; 0 otherwise."""
    failed: bool = False
    by_line: bool = False
    """While a line runs that names levels before its command: all that it wants is said, and done when it ends."""
    is_single: bool = False
    """Whether the command is the only one of this run: what it sets for the session would have no effect."""
    preferences: dict[str, str] = field(default_factory=dict)
    """Options that were set: see `preference`."""
    path: list[Level] = field(default_factory=list)
    previous_path: list[Level] = field(default_factory=list)
    ask: Callable[[str], str] | None = None
    """Asks a person one question; None where nobody can answer."""
    history_source: str = ""
    """What the history level reads at first (-H); empty: this node's own files."""
    history: HistoryBrowser | None = None
    """What the history level looks at, once it was asked."""
    template: str = ""
    """The kept configuration that the `template` level is about."""
    status: StatusCopy | None = None
    """The status that the `cibstatus` level changes; None: that of the CIB."""
    lacks_shadow: bool = False
    """Whether an input was ended because its shadow copy could not be made or used."""
    own_shadows: dict[str, str] = field(default_factory=dict)
    """Shadow copies that end with the session: their true names by what they are called in it."""
    dry_runs: dict[str, DryRunBackend] = field(default_factory=dict)
    """With `crm --dry-run`: the changes that earlier commands would have made, by the name of the backend."""
    _copy: WorkingCopy | None = None
    _read_at: float = 0.0

    def preference(self, name: str) -> str:
        """The value of an option of `crmsh.caller.preferences`, or its default."""
        return self.preferences.get(name, PREFERENCES[name].default)

    def prefer(self, name: str, value: str) -> None:
        """Let an option have a value, which is a good one."""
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
        """`crm(live/node1)configure# `, a star before the sign where changes are pending."""
        names = "/".join(level.name for level in self.path[1:])
        pending = "*" if self.has_copy and self.copy.changed else ""
        return f"crm({self.backend.name}/{os.uname().nodename}){names}{pending}# "

    @property
    def obscured(self) -> tuple[str, ...]:
        """Patterns of the names whose values are masked in what is shown."""
        given = self.preference("obscure-pattern")
        return tuple(given.replace("|", " ").split()) if given else PATTERNS

    # --- output: answers on standard output, everything else on standard error

    def out(self, text: str) -> None:
        """An answer; a newline is added where it has none. On a terminal a pager shows a long one."""
        text = text if text.endswith("\n") or not text else text + "\n"
        if text.count("\n") >= _LONG_LINES and self.out_stream.isatty():
            self.out_stream.flush()
            if programs.page(text, self.preference("pager")):
                return
        self.out_stream.write(text)

    def out_page(self, text: str) -> None:
        """A page of help: as `out`, in lines that fit the terminal."""
        if self.out_stream.isatty():
            text = fitted(text)
        self.out(text)

    def say(self, level: str, text: str) -> None:
        """A message with its level, as `INFO: …`, with the line's number in batch mode."""
        number = self.line_number if level in ("ERROR", "WARNING") else 0
        write_message(self.err_stream, level, text, number, self.display)

    def info(self, text: str) -> None:
        """Something was done besides the answer."""
        self.say("INFO", text)

    def warning(self, text: str) -> None:
        """Something may not be meant."""
        if not self.silent:
            self.say("WARNING", text)

    def error(self, text: str, details: tuple[str, ...] | list[str] = ()) -> None:
        """Something was refused; the session's status will say so."""
        self.failed = True
        self.say("ERROR", text)
        for line in details:
            self.err_stream.write(f"{line}\n")

    @property
    def colours(self) -> bool:
        """Whether answers are coloured."""
        return has_colours(self.out_stream, self.display)

    @property
    def style(self) -> write.Style:
        """How configuration text is marked."""
        return write.style_for(self.display, self.preference("colorscheme").split(",") if self.colours else [])

    def take_answers(self, words: list[str]) -> None:
        """Take in words of `ANSWERS`."""
        self.agree = self.agree or any(word in YES for word in words)
        self.dry_run = self.dry_run or any(word in TRY_OUT for word in words)
        self.silent = self.silent or any(word in SILENT for word in words)
        self.wait = self.wait or any(word in WAIT for word in words)

    def confirm(self, question: str, default: bool = False) -> bool:
        """Ask for a yes. -F and -y say yes, -n says no; where nobody can answer the answer is `default`."""
        if self.force or self.agree or self.decline:
            return self.force or self.agree
        if not self.interactive or self.ask is None:
            return default
        while True:
            answer = self.ask(f"{question} (y/n) ").strip().lower()
            if answer in ("y", "yes", "n", "no", ""):
                return answer.startswith("y")
            # Somebody typed the next command already: that is no answer, and must not drop what was asked about.
            self.err_stream.write("Please answer y or n; Enter alone means no.\n")

    # --- the CIB

    @property
    def copy(self) -> WorkingCopy:
        """The working copy of the configuration, read at the first use."""
        if self._copy is None:
            cib = self.read_cib()
            self._copy = working_copy.WorkingCopy(cib, lambda resource: self._is_running(resource))
            self._read_at = monotonic()
        return self._copy

    def _is_running(self, resource: str) -> bool:
        return bool(activity.active_nodes(self.copy.base, resource))

    @property
    def has_copy(self) -> bool:
        """True once the configuration was read."""
        return self._copy is not None

    def tell_notices(self) -> None:
        """Say what the working copy did besides what was asked."""
        notices = self.copy.notices
        for notice in notices:
            self.info(notice)
        notices.clear()

    def renew(self, age_s: float = 0) -> None:
        """Let the next use read the configuration again, if it was read that long ago and nothing was done to it."""
        if self._copy is not None and monotonic() - self._read_at >= age_s and self._copy.is_untouched:
            self._copy = None

    def drop_copy(self) -> None:
        """Forget the working copy; the next use reads again."""
        self._copy = None

    def keep_copy(self, copy: WorkingCopy | None) -> None:
        """Go on with a working copy that was there before."""
        self._copy = copy

    def read_cib(self) -> Element:
        """The document as it is now, which nobody changes."""
        return read_cib(self.backend)
