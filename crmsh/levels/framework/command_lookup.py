"""Resolve a partly typed line to a level or command, for completion, help and error highlighting."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from crmsh.levels.framework.command_framework import Command, Level, level_below
from crmsh.levels.root import LEVEL as ROOT
from manage.configuration.language.keywords import KEYWORDS
from manage.configuration.language.word_splitting import Word, split_words

EVERYWHERE = ("help", "cd", "up", "back", "ls", "quit", "exit", "bye", "end", "?")
"""Commands that are available at every level."""
REPORTS = ("status", "explain", "health")
"""Read-only commands that are available at every level without a command of the same name."""
_EDITING_COMMANDS = {
    "configure": "default-timeouts delete edit erase filter load modgroup rename schema set",
    "assist": "template weak-bond",
    "template": "apply",
}
"""The commands whose failure leaves the pending changes incomplete."""


class FoundCommand(Struct, frozen=True):
    """The result of looking up the first words of a crm command line: a shell level, a command or a configuration
    object type.
    """

    level: Level
    command: Command | None = None
    place: int = 0
    """Index of the command name or object keyword. If there is none, the number of level names."""
    everywhere: str = ""
    """The command name, if the command is available at every level."""
    keyword: str = ""
    """The unabbreviated keyword, if the line defines a configuration object."""
    unknown: bool = False
    """Whether the word at `place` is not a command, level or object keyword."""

    def object_words(self, words: list[Word]) -> list[Word]:
        """Return the words of a line that define a configuration object.

        An abbreviated keyword is expanded, for example to `primitive`.
        """
        first, *others = words[self.place :]
        return [Word(self.keyword, first.start, first.end), *others]


def find(level: Level, words: Sequence[str]) -> FoundCommand:
    """Find the sublevel, command or configuration object type that a command line names, starting at the shell level
    `level`.
    """
    for place, word in enumerate(words):
        if (place, word) == (0, "crm"):
            level = ROOT
            continue
        if report := find_report(level, words, place):
            return report
        if word in EVERYWHERE and not (level.is_object and level.is_object(word)):
            return FoundCommand(level, place=place, everywhere=word)
        if level.is_object is not None and level.is_object(word) and word not in level.commands:
            return FoundCommand(level, place=place, keyword=word)
        name = resolve_name(level, word)
        if name in level.commands:
            return FoundCommand(level, level.commands[name], place)
        below = level_below(level, name) if name else None
        if below is None and (keyword := expand_keyword(level, word)):
            return FoundCommand(level, place=place, keyword=keyword)
        if below is None:
            return FoundCommand(level, place=place, unknown=True)
        level = below
    return FoundCommand(level, place=len(words))


def find_report(level: Level, words: Sequence[str], place: int) -> FoundCommand | None:
    """Return the command of `REPORTS` that starts at `words[place]`, unless `level` has its own of that name."""
    if list(words[place : place + 2]) == ["cluster", "health"]:
        level, place = ROOT, place + 1
    name = words[place]
    if name not in REPORTS or any(name in (each.name, *each.aliases) for each in level.commands.values()):
        return None
    owner = ROOT if name in ROOT.commands else level_below(ROOT, "cluster")
    assert owner is not None
    return FoundCommand(owner, owner.commands[name], place)


def split_pipe(level: Level, line: str) -> tuple[str, str | None]:
    """Split `COMMAND | PROGRAM` at the first word that starts with an unquoted `|`. Without one, PROGRAM is None.

    Object definitions, comments and `cluster run` keep the character as text.
    """
    words = split_words(line, partial=True) if "|" in line else []
    at = next((word.start for word in words if line[word.start] == "|"), 0)
    found = find(level, [word.text for word in words if word.start < at])
    if found.everywhere or (found.command and (found.level.name, found.command.name) != ("cluster", "run")):
        return line[:at], line[at + 1 :].strip()
    return line, None


def resolve_name(level: Level, word: str) -> str:
    """Return the command or level that `word` names, or "".

    Try an exact match, an alias, a unique prefix and a unique subsequence, in that order.
    """
    names = [*level.below, *level.commands]
    if word in names:
        return word
    alias = next((command.name for command in level.commands.values() if word in command.aliases), "")
    if alias:
        return alias
    for fits in (str.startswith, _is_subsequence):
        found = [known for known in names if fits(known, word) and not known.startswith("_")]
        if len(found) == 1:
            return found[0]
    return ""


def expand_keyword(level: Level, word: str) -> str:
    """Expand an abbreviated configuration keyword, such as `prim` for `primitive`.

    Return "" if `word` is unknown, is ambiguous, or names a command.
    """
    if level.is_object is None or not word or resolve_name(level, word):
        return ""
    found = [known for known in KEYWORDS if known.startswith(word)]
    return found[0] if len(found) == 1 else ""


def _is_subsequence(known: str, letters: str) -> bool:
    """Return whether `letters` occur in order in `known` and share its first letter, like `cfg` and `configure`."""
    rest = iter(known)
    return len(letters) > 1 and known[0] == letters[0] and all(letter in rest for letter in letters)


def is_edit(level: Level, line: str) -> bool:
    """Return whether a line was meant to change the working copy. An unknown command may be a misspelt keyword."""
    found = find(level, [word.text for word in split_words(line, partial=True)])
    if found.command is not None:
        return found.command.name in _EDITING_COMMANDS.get(found.level.name, "").split()
    return bool(found.keyword) or found.unknown
