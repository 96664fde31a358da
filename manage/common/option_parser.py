"""A table-driven command-line parser that imports quickly and follows the conventions of Pacemaker's tools.

`-LS` means `-L -S`. A required value can be attached (`-d5s`), follow `=` or be the next word. An optional value must
be attached or follow `=`. `--` ends the options.
"""

from __future__ import annotations

from collections.abc import Iterable

from ipc import exit_codes
from ipc.tool_error import Failure
from ipc.version import VERSION
from manage.common.crm_syntax_errors import did_you_mean

FOLLOWED_RELEASE = "3.0.2"
VERSION_LINE = f"Pacemaker {FOLLOWED_RELEASE} (Pacekeeper {VERSION})\n"
"""The `--version` output: the Pacemaker release that the tools are compatible with, and our own version."""
FEATURES = ("acls", "alerts", "cibsecrets", "systemd")

REQUIRED, OPTIONAL, NONE = "required", "optional", "none"
FOLLOWING = "following"
"""An optional value that may also be the next word, unless that word is an option."""


class UsageError(Failure):
    """The command line is invalid. The tool exits with the usage error code."""

    def __init__(self, text: str) -> None:
        super().__init__(exit_codes.USAGE, text)


class Option:
    """One option: its names (`-n`, `--name`), whether it takes a value, and its help."""

    __slots__ = ("help", "key", "metavar", "names", "section", "value")

    def __init__(
        self, key: str, names: tuple[str, ...], text: str = "", value: str = NONE, metavar: str = "", section: str = ""
    ) -> None:
        self.key, self.names, self.help = key, names, text
        self.value, self.metavar, self.section = value, metavar, section


class Parsed:
    """A parsed command line: the options with their values, in order, and the positional arguments."""

    __slots__ = ("given", "standard_input", "words")

    def __init__(self) -> None:
        self.given: list[tuple[str, str]] = []
        self.words: list[str] = []
        self.standard_input: bytes | None = None
        """The content of standard input, cached after the first read."""

    def has(self, key: str) -> bool:
        """Return whether the option was given."""
        return any(name == key for name, _ in self.given)

    def get(self, key: str, default: str = "") -> str:
        """The last value of the option."""
        return next((value for name, value in reversed(self.given) if name == key), default)

    def all(self, key: str) -> list[str]:
        """All values of the option."""
        return [value for name, value in self.given if name == key]

    def count(self, key: str) -> int:
        """Return the number of times that the option was given."""
        return len(self.all(key))


def parse(options: tuple[Option, ...], arguments: list[str], *, exact: bool = False) -> Parsed:
    """Read a command line. Raises UsageError.

    With `exact`, a word that starts with `-` must be one whole option, so `-LS`, `-d5s`, `-` and `--` are errors.
    """
    by_name = {name: option for option in options for name in option.names}
    parsed = Parsed()
    at = 0
    while at < len(arguments):
        word = arguments[at]
        at += 1
        if word == "--" and not exact:
            parsed.words += arguments[at:]
            break
        if word.startswith("-" if exact else "--"):
            at = _long(word, by_name, arguments, at, parsed)
        elif word.startswith("-") and len(word) > 1:
            at = _short(word, by_name, arguments, at, parsed)
        else:
            parsed.words.append(word)
    return parsed


def named_values(words: Iterable[str]) -> dict[str, str]:
    """Parse NAME=VALUE arguments in order. Raises UsageError for any other form or a repeated name."""
    found: dict[str, str] = {}
    for word in words:
        name, equals, value = word.partition("=")
        if not equals or not name:
            raise UsageError(f"'{word}' is not in the form NAME=VALUE")
        if name in found:
            raise UsageError(f"{name} is given twice")
        found[name] = value
    return found


def _long(word: str, by_name: dict[str, Option], arguments: list[str], at: int, parsed: Parsed) -> int:
    name, equals, value = word.partition("=")
    option = by_name.get(name)
    if option is None:
        raise UsageError(f"Unknown option {name}{_suggest(name, by_name)}")
    if equals and option.value == NONE:
        raise UsageError(f"Option {name} does not take a value")
    if _takes_next(option, arguments, at) and not equals:
        if at >= len(arguments):
            raise UsageError(f"Missing argument for {name}")
        value, at = arguments[at], at + 1
    parsed.given.append((option.key, value))
    return at


def _short(word: str, by_name: dict[str, Option], arguments: list[str], at: int, parsed: Parsed) -> int:
    place = 1
    while place < len(word):
        name = f"-{word[place]}"
        option = by_name.get(name)
        place += 1
        if option is None:
            raise UsageError(f"Unknown option {name}")
        if option.value == NONE:
            parsed.given.append((option.key, ""))
            continue
        value = word[place:].removeprefix("=")
        if not word[place:] and _takes_next(option, arguments, at):
            if at >= len(arguments):
                raise UsageError(f"Missing argument for {name}")
            value, at = arguments[at], at + 1
        parsed.given.append((option.key, value))
        break
    return at


def _takes_next(option: Option, arguments: list[str], at: int) -> bool:
    if option.value == FOLLOWING:
        return at < len(arguments) and not arguments[at].startswith("-")
    return option.value == REQUIRED


def _suggest(name: str, by_name: dict[str, Option]) -> str:
    return did_you_mean(name, [known for known in by_name if known.startswith("--")])


def help_text(command: str, summary: str, options: tuple[Option, ...], usage: str = "[options]") -> str:
    """The text of --help."""
    lines = [f"{command} - {summary}", "", f"Usage: {command} {usage}", ""]
    section = None
    for option in options:
        if not option.help:
            continue
        if option.section != section:
            lines += ([""] if section is not None else []) + (
                [f"{option.section}:"] if option.section else ["Options:"]
            )
            section = option.section
        value = ""
        if option.value != NONE:
            metavar = option.metavar or "VALUE"
            value = f"={metavar}" if option.value == REQUIRED else f"[={metavar}]"
        names = ", ".join(option.names) + value
        lines.append(f"  {names:<34} {option.help}" if len(names) < 34 else f"  {names}\n{'':37}{option.help}")
    return "\n".join(lines) + "\n"
