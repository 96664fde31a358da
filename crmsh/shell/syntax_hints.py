"""Analyse a line while it is typed, to highlight it, find its first error and describe the current word."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING

from msgspec import Struct

from crmsh.levels.framework.command_framework import Level, ShellSession
from crmsh.levels.framework.command_lookup import FoundCommand, find, split_pipe
from ipc.lazy_import import on_demand
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.editing.sections import RESOURCES
from manage.configuration.language.keywords import KEYWORD_ALIASES, OBJECT_WORDS, USAGES
from manage.configuration.language.word_splitting import UnbalancedQuote, Word, split_words

if TYPE_CHECKING:
    from crmsh.shell import object_completion
    from crmsh.shell.object_completion import AskAgent
    from manage.configuration.language import parse, typo_warnings
else:
    object_completion = on_demand("crmsh.shell.object_completion")
    parse = on_demand("manage.configuration.language.parse")
    typo_warnings = on_demand("manage.configuration.language.typo_warnings")

LINES_MAX = 30
"""Longer pasted input is highlighted but not validated, which would be too slow on every keystroke."""
_KEYWORDS = frozenset(
    {"params", "meta", "op", "utilization", "operations", "rule", "attributes", "and", "or", "to", "select"}
)
_NAMED = {"resource": (*RESOURCES, "tag"), "primitive": ("primitive",), "group": ("group",), "node": ("node",)}
"""The object types that a command's first argument may name, by completion source."""
_CONTINUED = re.compile(r"\\\n")


class Hint(Struct, frozen=True):
    """A hint or an error about the typed line. `start` is the offset of the invalid word, or -1 for a hint."""

    text: str = ""
    start: int = -1

    @property
    def is_mistake(self) -> bool:
        """Whether this is an error that no further typing can fix."""
        return self.start >= 0


class Span(Struct, frozen=True):
    """A range of text and its style: keyword, name, score, error or none."""

    start: int
    end: int
    style: str


def typed_lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield the offset and text of each command in the input, joining lines that end in a backslash.

    The backslash and newline are replaced by spaces, so that offsets still match the input.
    """
    at = 0
    for line in _CONTINUED.sub("  ", text).split("\n"):
        yield at, line
        at += len(line) + 1


def spans(session: ShellSession, text: str) -> list[Span]:
    """Return the highlighting spans for the words of a text."""
    lines = list(typed_lines(text))
    found: list[Span] = []
    for begin, line in lines:
        try:
            words = split_words(line, partial=True)
        except UnbalancedQuote:
            continue
        mistake = hint_for(session, line).start if len(lines) <= LINES_MAX else -1
        place = find(session.path[-1], [word.text for word in words[:4]])
        for number, word in enumerate(words):
            style = "error" if word.start == mistake else _style_of(word.text, number, place)
            found.append(Span(begin + word.start, begin + word.end, style))
    return found


def _style_of(text: str, number: int, place: FoundCommand) -> str:
    if number < place.place or (number == place.place and not place.unknown):
        return "keyword"
    if not place.keyword:
        return ""
    if text.lower() in _KEYWORDS:
        return "keyword"
    if "=" in text:
        return "name"
    return "score" if text.endswith(":") else ""


def hint_for(session: ShellSession, line: str, ask: AskAgent | None = None) -> Hint:
    """Return the feedback to show while the user types a line.

    This is the first error in the finished words or, if they are valid, a hint for the word being typed. `ask` returns
    an agent's metadata, or None while that is still loading.
    """
    line, _ = split_pipe(session.path[-1], line)
    try:
        words = split_words(line, partial=True)
    except UnbalancedQuote:
        return Hint()
    current = words[-1] if words and not line[-1:].isspace() else None
    whole = words[:-1] if current is not None else words
    if not whole or line.lstrip().startswith("#"):
        return Hint()
    found = find(session.path[-1], [word.text for word in whole])
    try:
        if found.keyword:
            return _object_hint(session, line, found.object_words(whole), current, ask)
        if found.unknown:
            return _unknown(found.level, whole[found.place])
        if found.command is not None:
            return _command_hint(session, found, whole)
    except Failure:
        pass  # no hint is possible without the configuration
    return Hint()


def _unknown(level: Level, word: Word) -> Hint:
    known = [*level.below, *level.commands]
    if level.is_object is not None:
        known += OBJECT_WORDS
    return Hint(f"'{word.text}' is not a command at this level{did_you_mean(word.text, known)}", word.start)


def _command_hint(session: ShellSession, found: FoundCommand, words: list[Word]) -> Hint:
    command = found.command
    assert command is not None
    given = words[found.place + 1 :]
    if command.maximum is not None and len(given) > command.maximum + 1:  # allow one trailing option, such as -y
        return Hint(f"too many arguments: usage: {command.usage}", given[command.maximum].start)
    kinds = _NAMED.get(command.arguments[0]) if command.arguments else None
    if given and kinds and given[0].text[:1] not in "-@":
        names = session.copy.names(*kinds)
        name = given[0].text
        if names and name not in names and name.partition(":")[0] not in names:
            return Hint(f"there is no {command.arguments[0]} '{name}'{did_you_mean(name, names)}", given[0].start)
    return Hint(f"{command.usage}: {command.summary}")


def _object_hint(
    session: ShellSession, line: str, words: list[Word], current: Word | None, ask: AskAgent | None
) -> Hint:
    end = words[-1].end
    doubtful: list[str] = []
    try:
        doubtful = typo_warnings.warnings_for_object(parse.parse_words(words, line[:end]), is_typed=True)
    except LanguageError as error:
        # An error about the whole line or its end may disappear as the user types on.
        if error.start in [word.start for word in words[1:]]:
            return Hint(error.message, error.start)
    return Hint(next(iter(doubtful), "") or _about_option(session, words, current, ask) or _usage(words[0].text))


def _about_option(session: ShellSession, words: list[Word], current: Word | None, ask: AskAgent | None) -> str:
    """Return the description of the option whose value is being typed or was just typed."""
    texts = [word.text for word in words]
    typed = current.text if current is not None else texts.pop()
    name, equals, _ = typed.partition("=")
    if not equals:
        return ""
    head = texts[0].lower() if texts else ""
    options = object_completion.known_options(session, KEYWORD_ALIASES.get(head, head), texts, ask)
    return next((option.sentence for option in options if option.name == name), "")


def _usage(word: str) -> str:
    usage, _ = USAGES.get(KEYWORD_ALIASES.get(word.lower(), word.lower()), ("", ""))
    return usage
