"""Common code of the command-line tools: standard options, output, error reporting and exit codes.

Agents call some tools in their monitor actions, so this module imports as little as possible. XML output is loaded only
when it is requested.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from contextlib import redirect_stdout, suppress
from errno import EDQUOT, EFBIG, EIO, ENOSPC
from posix import _exit
from typing import NoReturn
lazy import signal

from crmsh.invocation.bundle_restrictions import confine
from ipc import exit_codes
from ipc.bundle_mounts import ASKER_VARIABLE
from ipc.files.permissions import private
from ipc.tool_error import INVALID_CHARACTER_MESSAGE, Failure, format_os_error, is_invalid_character_error
from ipc.version import VERSION
from manage.common.option_parser import (
    FEATURES,
    FOLLOWED_RELEASE,
    REQUIRED,
    VERSION_LINE,
    Option,
    Parsed,
    UsageError,
    help_text,
    parse,
)
from manage.common.text_files import piped
from manage.common.xml_result import XmlTag, envelope, finish

INTERRUPTED = 130
"""Exit code after Ctrl-C: 128 + SIGINT."""
_UNFLUSHED = 120
"""Python's exit code when the final flush fails."""
_FULL = (EDQUOT, EFBIG, EIO, ENOSPC)
"""Error numbers of a write to a full or faulty disk."""
_GENERAL = "General"
COMMON = (
    Option("output-as", ("--output-as",), "", REQUIRED, "FORMAT", section=_GENERAL),
    Option("output-to", ("--output-to",), "write the output to FILE (- is standard output)", REQUIRED, "FILE",
           section=_GENERAL),
    Option("verbose", ("-V", "--verbose"), "accepted only for compatibility; detailed messages are in the daemon log",
           section=_GENERAL),
    Option("version", ("-$", "--version"), "print the version", section=_GENERAL),
    Option("help", ("-?", "--help", "--help-all"), "show this help", section=_GENERAL),
)  # fmt: skip
"""Options that every tool accepts. A tool overrides one by defining an option with the same key."""


class Tool:
    """The description of a command-line tool: name, summary, options and output formats (the first is the default)."""

    __slots__ = ("about", "formats", "is_private", "name", "notes", "options", "refused", "summary", "usage", "words")

    def __init__(
        self,
        name: str,
        summary: str,
        options: tuple[Option, ...],
        *,
        usage: str = "[options]",
        formats: tuple[str, ...] = ("text", "xml"),
        words: bool = False,
        refused: dict[str, str] | None = None,
        notes: str = "",
        about: Callable[[], str] | None = None,
        is_private: bool = False,
    ) -> None:
        own = {option.key for option in options}
        self.name, self.summary, self.usage, self.formats = name, summary, usage, formats
        self.options = (*options, *(_common(option, formats) for option in COMMON if option.key not in own))
        self.words = words
        """Whether the tool accepts positional arguments. It must pass the unused ones to `warn_ignored`."""
        self.refused = refused or {}
        """Unsupported options of the original tool, each with advice on what to use instead."""
        self.notes = notes
        """Text that `--help` prints after the options."""
        self.about = about
        """Returns the text that `--version` prints after the version."""
        self.is_private = is_private
        """Whether the output may contain passwords. If so, only the owner can read a new `--output-to` file."""

    @property
    def help(self) -> str:
        """The text that `--help` prints."""
        return help_text(self.name, self.summary, self.options, self.usage) + self.notes


def _common(option: Option, formats: tuple[str, ...]) -> Option:
    if option.key != "output-as":
        return option
    listed = f"{', '.join(formats[:-1])} or {formats[-1]}" if formats[1:] else formats[0]
    return Option(option.key, option.names, f"output format: {listed}", option.value, option.metavar,
                  option.section)  # fmt: skip


class ToolCall:
    """One invocation of a tool, with its parsed arguments and its text or XML output."""

    __slots__ = ("_root", "arguments", "errors", "form", "given", "tool", "whole")

    def __init__(self, tool: Tool, arguments: list[str], given: Parsed) -> None:
        self.tool, self.arguments, self.given = tool, arguments, given
        self.form = given.get("output-as", tool.formats[0])
        self.errors: list[str] = []
        """Warnings to include in the error list of the XML output."""
        self._root: XmlTag | None = None
        self.whole = False
        """Set by a tool that has written the complete XML document itself, including the status."""

    @property
    def as_xml(self) -> bool:
        """Whether XML output was requested."""
        return self.form == "xml"

    @property
    def request(self) -> str:
        """The command line as shown in XML output. Arguments that contain spaces are quoted."""
        return " ".join([self.tool.name, *(_quoted(word) for word in self.arguments)])

    @property
    def root(self) -> XmlTag:
        """The root element of the XML output, created on first use."""
        if self._root is None:
            self._root = envelope(self.request)
        return self._root

    def write(self, text: str) -> None:
        """Write text verbatim. In XML output it becomes an `output` element."""
        if not self.as_xml:
            sys.stdout.write(text)
        elif text:
            self.root.add("output").raw = text

    def print_text(self, text: str) -> None:
        """Print a human-readable message, unless the output format is XML."""
        if not self.as_xml:
            sys.stdout.write(text)

    def inform(self, text: str) -> None:
        """Print a progress message, unless `--quiet` is given or the output format is XML."""
        if not self.given.has("quiet"):
            self.print_text(text)

    def warn(self, sentence: str) -> None:
        """Report a warning on standard error, or in the error list of the XML output."""
        if self.as_xml:
            self.errors.append(sentence)
        else:
            sys.stderr.write(f"{sentence}\n")

    def warn_ignored(self, words: list[str], *, in_xml: bool = False) -> None:
        """Warn about ignored positional arguments.

        Pacemaker ignores them silently, but the user may have meant them as option values. Programs treat errors in
        the XML output as a failure, so the warning goes to standard error unless `in_xml` is set.
        """
        if words and not self.given.has("quiet"):
            sentence = f"{self.tool.name}: warning: ignoring arguments that belong to no option: {' '.join(words)}"
            if in_xml:
                self.warn(sentence)
            else:
                sys.stderr.write(f"{sentence}\n")

    def fail(self, rc: int, lines: tuple[str, ...]) -> int:
        """Report an error on standard error or in the XML output, and return the exit code."""
        if not self.as_xml:
            sys.stderr.write("".join(f"{line}\n" for line in lines))
            return rc
        told = [part for line in (*self.errors, *lines) for part in line.splitlines()]
        sys.stdout.write(finish(self.root, rc, told))
        return rc


def _quoted(word: str) -> str:
    if word and not any(letter in word for letter in " \t\n'\"\\"):
        return word
    escaped = word.replace("'", "'\\''")
    return f"'{escaped}'"


def run(tool: Tool, argv: list[str] | None, body: Callable[[ToolCall], int]) -> int:
    """Parse the arguments, run a tool and return its exit code.

    `body` writes the output and returns the exit code, or raises Failure.
    """
    arguments = sys.argv[1:] if argv is None else argv
    replace_closed_streams()
    try:
        given = parse(tool.options, arguments)
    except UsageError as error:
        sys.stderr.write(f"{tool.name}: {error}\n")
        return exit_codes.USAGE
    if node := os.environ.get(ASKER_VARIABLE):
        try:
            confine(tool.name, tool.options, given, node)
        except Failure as error:
            sys.stderr.write(f"{tool.name}: {error.text}\n")
            return error.rc
    if given.has("help"):
        sys.stdout.write(tool.help)
        return exit_codes.OK
    call = ToolCall(tool, arguments, given)
    if given.has("version"):
        sys.stdout.write(_version(call))
        return exit_codes.OK
    if call.form not in tool.formats:
        sys.stderr.write(f"{tool.name}: Unknown output format {call.form}: expected {', '.join(tool.formats)}\n")
        return exit_codes.USAGE
    target = given.get("output-to", "-")
    if target == "-":
        return _guarded(call, body)
    opener = private if tool.is_private else None
    try:
        with open(target, "w", encoding="utf-8", opener=opener) as file, redirect_stdout(file):
            return _guarded(call, body)
    except OSError as error:
        sys.stderr.write(f"{tool.name}: cannot write {target}: {error.strerror}\n")
        return exit_codes.CANNOT_CREATE


def _version(call: ToolCall) -> str:
    if not (call.as_xml and "xml" in call.tool.formats):
        return VERSION_LINE + (call.tool.about() if call.tool.about is not None else "")
    build, features = f"pacekeeper-{VERSION}", " ".join(FEATURES)
    call.root.add(
        "version", program="Pacemaker", version=FOLLOWED_RELEASE, author="Pacekeeper", build=build, features=features
    )
    return finish(call.root, exit_codes.OK)


is_shared = False
"""Whether this is a pre-forked process that runs a tool on behalf of a launcher (`crmsh.warm`)."""


class OwnProcessNeeded(BaseException):
    """Raised when a tool that runs in a pre-forked worker needs the user's terminal.

    The tool has changed nothing yet, and must be run again in its own process.
    """


def need_own_process() -> None:
    """Raise OwnProcessNeeded if the tool runs in a pre-forked worker process, which is not attached to the user's
    terminal.

    Call this before using the terminal.
    """
    if is_shared:
        raise OwnProcessNeeded


def standard_input() -> bytes:
    """Read all of standard input. Reading a terminal requires a process that is attached to that terminal."""
    if sys.stdin.isatty():
        need_own_process()
    return piped(sys.stdin)


def run_main(main: Callable[[], int]) -> int:
    """Call any command's main function, and return its exit code.

    Ctrl-C, a closed pipe and errors of the operating system are not bugs, so they end the command without a traceback.
    """
    try:
        return main()
    except SystemExit as ended:
        if isinstance(ended.code, str):
            sys.stderr.write(f"{ended.code}\n")
        return ended.code if isinstance(ended.code, int) else int(ended.code is not None)
    except KeyboardInterrupt:
        # A calling shell stops its script only if the command dies from the signal.
        flush_output(INTERRUPTED)
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.raise_signal(signal.SIGINT)
        return INTERRUPTED
    except BrokenPipeError:
        return _discard_output(exit_codes.ERROR)
    except OSError as error:
        sys.stderr.write(f"{sys.argv[0]}: {format_os_error(error)}\n")
        return exit_codes.ERROR


def flush_output(code: int) -> int:
    """Flush both output streams, and return `code` unless that fails. A closed pipe is not reported."""
    for stream in filter(None, (sys.stdout, sys.stderr)):
        try:
            stream.flush()
        except BrokenPipeError:
            code = _UNFLUSHED
        except (OSError, ValueError) as error:
            code = _UNFLUSHED
            with suppress(AttributeError, OSError, ValueError):
                sys.stderr.write(f"{sys.argv[0]}: could not write all output: {error}\n")
    return code


def exit_quickly(code: int) -> NoReturn:
    """Flush the output and exit immediately, which saves the 2 ms of Python's normal shutdown."""
    _exit(flush_output(code))


def _guarded(call: ToolCall, body: Callable[[ToolCall], int]) -> int:
    try:
        code = _run_body(call, body)
        sys.stdout.flush()
    except BrokenPipeError:
        return _discard_output(1)
    except KeyboardInterrupt:
        return INTERRUPTED
    except OSError as error:
        sys.stderr.write(f"{call.tool.name}: cannot write the output: {error.strerror}\n")
        return _discard_output(exit_codes.CANNOT_CREATE)
    return code


def _run_body(call: ToolCall, body: Callable[[ToolCall], int]) -> int:
    name, given = call.tool.name, call.given
    try:
        if given.words and not call.tool.words:
            raise unexpected_arguments(given.words)
        for key, _ in given.given:
            if key in call.tool.refused:
                raise Failure(exit_codes.UNIMPLEMENTED, f"option --{key}: {call.tool.refused[key]}")
        code = body(call)
    except Failure as error:
        return call.fail(error.rc, (f"{name}: {error.text}", *error.details))
    except OSError as error:
        if isinstance(error, BrokenPipeError) or error.errno in _FULL:
            raise
        code = exit_codes.INSUFFICIENT_PRIVILEGES if isinstance(error, PermissionError) else exit_codes.IO_ERROR
        return call.fail(code, (f"{name}: {format_os_error(error)}",))
    except Exception as error:
        if is_invalid_character_error(error):
            return call.fail(exit_codes.DATA_ERROR, (f"{name}: invalid input: {INVALID_CHARACTER_MESSAGE}",))
        raise
    if call.as_xml and not call.whole:
        return call.fail(code, ())
    return code


def reject_cib_file(words: list[str], alternative: str) -> None:
    """Raise Failure if a stray argument names a CIB file, because the user would mistake the output for that file's.

    `alternative` is the command that reads a file, without the file name.
    """
    for word in words:
        if word.endswith((".xml", ".raw", ".bz2", ".gz")) or (os.path.isfile(word) and any(c in word for c in "./")):
            text = f"unexpected argument '{word}': to read that file, run: {alternative} {_quoted(word)}"
            raise Failure(exit_codes.USAGE, text)


def unexpected_arguments(words: list[str]) -> UsageError:
    """Return the usage error for unexpected positional arguments."""
    listed = "\n".join(f"[{place} of {len(words)}] {word}" for place, word in enumerate(words, 1))
    return UsageError(f"non-option ARGV-elements:\n{listed}")


def replace_closed_streams() -> None:
    """Discard the output to a standard stream that the caller has closed."""
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:
            setattr(sys, name, open("/dev/null", "w", encoding="utf-8"))  # noqa: SIM115 - stays open until exit


def _discard_output(code: int) -> int:
    """Redirect a broken standard output to /dev/null, so that the flush at exit does not fail, and return `code`."""
    nowhere = os.open(os.devnull, os.O_WRONLY)
    os.dup2(nowhere, sys.stdout.fileno())
    os.close(nowhere)
    return code
