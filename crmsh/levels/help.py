"""`help`: topics, levels and commands, from the same tables that run them."""

from __future__ import annotations

from textwrap import wrap

from crmsh.help.options import option_names, option_page
from crmsh.help.texts import TOPICS, all_messages, line_page, message_pages, topic_page, topics_text
from crmsh.levels.framework import Command, CommandError, Level, level_below
from crmsh.levels.root import LEVEL as ROOT
from manage.ground.errors import did_you_mean
from manage.language.keywords import OBJECT_WORDS, OTHER_WORDS, usage_of


def command_help(level: Level, command: Command) -> str:
    """One page for a command."""
    where = f"{level.name} " if level.name else ""
    lines = [f"{where}{command.name}: {command.summary}", "", f"Usage: {command.usage}"]
    if command.aliases:
        lines.append(f"Also: {', '.join(command.aliases)}")
    lines += ["", f"Example: crm {where}{command.example or command.name}"]
    if command.more is not None:
        lines += ["", command.more()]
    return "\n".join(lines)


def level_help(level: Level) -> str:
    """The commands of a level, one a line."""
    title = f"{level.name}: {level.summary}" if level.name else "crm: the cluster's shell"
    lines = [title, ""]
    if level.below:
        lines.append("Levels:")
        for name in sorted(level.below):
            below = level_below(level, name)
            lines.append(f"  {name:<16} {below.summary if below else ''}")
        lines.append("")
    lines.append("Commands:")
    lines += [f"  {name:<16} {command.summary}" for name, command in sorted(level.commands.items())]
    if level.is_object is not None:
        lines += ["", "Objects:", *wrap(" ".join(OBJECT_WORDS), 78, initial_indent="  ", subsequent_indent="  ")]
    lines += [
        "",
        "help COMMAND shows more, help OPTION what an option does, help WORDS OF A MESSAGE what to do about it;",
        "help topics lists subjects; Tab completes; cd, up, ls, quit work everywhere.",
    ]
    return "\n".join(lines)


def help_for(level: Level, arguments: list[str]) -> str:
    """The page that the words name, from this level on or from the root."""
    if not arguments:
        return level_help(level)
    if arguments == ["topics"]:
        return topics_text()
    if arguments[0] in TOPICS:
        return topic_page(arguments[0])
    if arguments == ["messages"]:
        return all_messages()
    for start in (level, ROOT):
        current: Level | None = start
        for place, word in enumerate(arguments):
            assert current is not None
            aliases = {alias: c for c in current.commands.values() for alias in c.aliases}
            command = current.commands.get(word) or aliases.get(word)
            if command is not None:
                return command_help(current, command)
            if current.is_object is not None and current.is_object(word):
                return object_help(word)
            current = level_below(current, word)
            if current is None:
                break
            if place == len(arguments) - 1:
                return level_help(current)
    told = option_page(arguments[-1]) or "\n".join(message_pages(" ".join(arguments)))
    if told:
        return told
    known = [*level.commands, *level.below, *ROOT.commands, *ROOT.below, *TOPICS, *option_names()]
    raise CommandError(f"there is no help for '{' '.join(arguments)}'{did_you_mean(arguments[-1], known)}")


def object_help(word: str) -> str:
    """The page of the lines that begin with a word."""
    keyword = OTHER_WORDS.get(word.lower(), word.lower())
    more = line_page(keyword)
    return usage_of(word) + (f"\n{more}" if more else "")
