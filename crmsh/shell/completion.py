"""Tab completion of levels, commands, ids, agents, parameters and values.

Object definitions are completed from the grammar, and commands from the tables of the levels.
"""

from __future__ import annotations

from crmsh.help.texts import INDEXES, TOPICS
from crmsh.help.user_manual import page_names
from crmsh.levels.framework.command_framework import Command, Completion, Level, ShellSession
from crmsh.levels.framework.command_lookup import EVERYWHERE, REPORTS, find
from crmsh.shell.completion_sources import REQUIRED, source
from crmsh.shell.object_completion import object_candidates
from ipc.tool_error import Failure
from manage.configuration.language.keywords import USAGES
from manage.configuration.language.word_splitting import Word, split_words


def complete_line(session: ShellSession, line: str) -> list[Completion]:
    """Return the sorted completions for the last word of a line, with required parameters first."""
    words = split_words(line, partial=True)
    current = words.pop() if words and not line[-1:].isspace() else Word("", len(line), len(line))
    try:
        found = _candidates(session, words, current)
    except Failure:
        found = []
    fitting = {c.text: c for c in found if c.text.startswith(current.text) and c.text}
    # Ignore the `=` when sorting, so that `interval=` comes before `interval-origin=`.
    return sorted(fitting.values(), key=lambda c: (not c.help.startswith(REQUIRED), c.text.removesuffix("="), c.text))


def _candidates(session: ShellSession, words: list[Word], current: Word) -> list[Completion]:
    texts = [word.text for word in words]
    found = find(session.path[-1], texts)
    if found.keyword:
        return object_candidates(session, found.object_words(words), current)
    if found.everywhere:
        return _builtin_candidates(session, found.everywhere, texts[found.place + 1 :])
    if found.command is not None and found.command.complete is not None:
        return found.command.complete(session, texts[found.place + 1 :], current.text)
    if found.command is not None:
        return _argument_candidates(session, found.command, len(words) - found.place - 1)
    return [] if found.unknown else _level_candidates(found.level, bool(words))


def _builtin_candidates(session: ShellSession, name: str, words: list[str]) -> list[Completion]:
    """Return the completions for the arguments of `help` and `cd`."""
    if name == "cd":
        above = [
            Completion("..", "one level up"),
            Completion("/", "the top level"),
            Completion("-", "the previous level"),
        ]
        return [] if words else above + [Completion(below, "level") for below in session.path[-1].below]
    if name not in ("help", "?"):
        return []
    if words == ["manual"]:
        return [Completion(page, "manual page") for page in page_names()]
    found = find(session.path[-1], words)
    if found.command is not None or found.unknown or found.keyword:
        return []
    return _level_candidates(found.level, nested=True) + (
        []
        if words
        else [
            Completion("topics", "list the help topics"),
            *(Completion(topic, "topic") for topic in (*TOPICS, *INDEXES)),
        ]
    )


def _level_candidates(level: Level, nested: bool) -> list[Completion]:
    found = [Completion(name, "level") for name in level.below]
    found += [Completion(name, command.summary) for name, command in level.commands.items() if name[0] != "_"]
    if level.is_object is not None:
        found += [Completion(word, usage) for word, (usage, _) in USAGES.items()]
    if not nested:
        found += [Completion(name, "everywhere") for name in REPORTS if name not in level.commands]
        found += [
            Completion(name, "everywhere") for name in EVERYWHERE if name not in ("?", "back", "end", "bye", "exit")
        ]
    return found


def _argument_candidates(session: ShellSession, command: Command, place: int) -> list[Completion]:
    if not command.arguments:
        return []
    if place >= len(command.arguments):
        if not command.repeat:
            return []
        place = len(command.arguments) - 1
    return source(session, command.arguments[place])
