"""The `help` command: look up a command, topic, option, directive or message, or search for a term."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from textwrap import wrap

from crmsh.help import texts, user_manual
from crmsh.help.ha_cf_directives import directive_index, directive_page
from crmsh.help.options import option_names, option_page, option_summaries
from crmsh.help.search import SearchEntry, result_list, search
from crmsh.help.tasks import TASKS, Job
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, level_below
from crmsh.levels.framework.dry_run import lacks_dry_run
from crmsh.levels.root import LEVEL as ROOT
from heartbeat.config.ha_cf_reference import DIRECTIVES, IGNORED_SECTION
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.keywords import KEYWORD_ALIASES, OBJECT_WORDS, USAGES, usage_of

SHELL_HELP = """\
Available at every level:
  help COMMAND     describe a command and its arguments
  help NAME        describe a property, meta attribute or ha.cf directive
  help TERM…       search the help and the manual for a term or a message
  help topics      list the help topics
  help manual      list the manual's pages; add PAGE [SECTION] to read one
  status, health   show the cluster's state or its problems
  explain RSC      explain where a resource runs
  crm COMMAND      run a command of another level (at the prompt)
  COMMAND | grep … pipe the output to a shell command (at the prompt)
  cd LEVEL, up     enter or leave a level
  ls               list the current level's commands
  quit             leave the shell"""
CHANGE_OPTIONS_HELP = (
    "After the arguments, you can add --dry-run (preview only), -w (wait for the\n"
    "cluster), -y (do not ask for confirmation) or --ignore-warnings."
)
_ACTION_OPTIONS_HELP = (
    "After the arguments, you can add -w (wait for the cluster), -y (do not ask for\n"
    "confirmation) or --ignore-warnings."
)
_RESULTS_MAX, _RELATED_MAX = 8, 4
_GENERATED_PAGES = ("crm-reference", "ha-cf", "options")
"""Manual pages that repeat the built-in help, and are therefore not searched."""


def show_help(session: ShellSession, arguments: list[str]) -> None:
    """Print the help for the arguments. Manual pages are not reflowed, which would break their code blocks."""
    page = help_for(session.path[-1], arguments)
    session.out_page(page, reflow=" ".join(arguments).split()[:1] != ["manual"])


def help_for(level: Level, arguments: list[str]) -> str:
    """Return the page that the arguments name, or else the search results. Raise Failure if nothing matches."""
    words = " ".join(arguments).split()
    query = " ".join(words)
    if page := named_page(level, words):
        is_term = query in texts.TOPICS or page == directive_page(query)
        return page + (_related(query) if is_term else "")
    if explanations := texts.message_pages(query):
        return "\n".join(explanations)
    for length in range(min(len(words) - 1, 3), 0, -1):
        # A command followed by its arguments, as in `help resource move vip`.
        if page := _command_page(level, words[:length], with_levels=False):
            return f"{page.rstrip()}\n{_related(query)}"
    if results := search(query, list(search_entries())):
        return f"Best matches for '{query}':\n\n{result_list(results[:_RESULTS_MAX])}"
    known = [*level.commands, *level.below, *ROOT.commands, *ROOT.below, *texts.TOPICS, *option_names()]
    known += [each.name for each in DIRECTIVES]
    hint = did_you_mean(words[-1], known) or ": try other words, or run 'crm help topics' or 'crm help manual'"
    raise CommandError(f"there is no help for '{query}'{hint}")


def named_page(level: Level, words: list[str]) -> str:
    """Return the page whose name is exactly `words`, or "". Raise Failure for an unknown manual page."""
    match words:
        case []:
            return level_help(level)
        case ["help" | "cd" | "up" | "ls" | "quit"]:
            return SHELL_HELP
        case ["topics"]:
            return texts.topics_text()
        case ["messages"]:
            return texts.all_messages()
        case ["manual", *rest]:
            return user_manual.manual_text(rest)
        case ["ha.cf"]:
            return directive_index()
        case ["ha.cf", name]:
            return directive_page(name)
        case ["property" | "option", name]:
            return option_page(name)
        case [name] if name in texts.TOPICS and name not in level.commands:
            return texts.topic_page(name)
        case [name]:
            return _command_page(level, words) or option_page(name) or directive_page(name)
    return _command_page(level, words)


def command_help(level: Level, command: Command) -> str:
    """Return the help page of a command."""
    lines = [f"{level.name} {command.name}: {command.summary}".lstrip(), "", f"Usage: {command.usage}"]
    if command.aliases:
        lines.append(f"Aliases: {', '.join(command.aliases)}")
    lines += ["", command_description(level, command)]
    if command.changes:
        lines += ["", _ACTION_OPTIONS_HELP if lacks_dry_run(level.name, command) else CHANGE_OPTIONS_HELP]
    return "\n".join([*lines, "", f"Example: {command_example(level, command)}"])


def command_description(level: Level, command: Command) -> str:
    """Return the description of a command and its arguments."""
    text = texts.command_details(level.name)[command.name]
    return text if command.more is None else f"{text}\n\n{command.more().rstrip()}"


def command_example(level: Level, command: Command) -> str:
    """Return a command's example as a complete command line."""
    return " ".join(["crm", *level_path(level), command.example or command.name])


def level_help(level: Level) -> str:
    """Return the list of a level's sublevels and commands."""
    title = f"{level.name}: {level.summary}" if level.name else "crm: the cluster management shell"
    tasks = TASKS.get(level.name, {})
    lines = [title, "", *_task_lines(level, tasks)]
    if level.below:
        lines.append(f"Levels ('{' '.join(['crm help', *level_path(level)])} LEVEL' lists all commands of a level):")
        for name in sorted(level.below):
            below = level_below(level, name)
            lines.append(f"  {name:<16} {below.summary if below else ''}")
        lines.append("")
    listed = {name for jobs in tasks.values() for job in jobs for name in (job.command, *job.others)}
    if rest := sorted(set(level.commands) - listed):
        lines.append("Other commands:" if tasks else "Commands:")
        lines += [*(f"  {name:<16} {level.commands[name].summary}" for name in rest), ""]
    if level.is_object is not None:
        lines += ["Objects:", *wrap(" ".join(OBJECT_WORDS), 78, initial_indent="  ", subsequent_indent="  "), ""]
    return "\n".join([*lines, SHELL_HELP])


def _task_lines(level: Level, tasks: dict[str, tuple[Job, ...]]) -> Iterator[str]:
    width = max((len(job.command) for jobs in tasks.values() for job in jobs), default=0)
    for heading, jobs in tasks.items():
        yield f"{heading}:"
        for job in jobs:
            parent, _, name = job.command.rpartition(" ")
            owner = (level_below(level, parent) if parent else None) or level
            yield f"  {job.command:<{width}}  {job.summary or owner.commands[name].summary}"
            if job.others:
                yield f"  {'':<{width}}  also: {', '.join(job.others)}"
        yield ""


def object_help(word: str) -> str:
    """Return the help page of a configuration object type, such as `primitive`."""
    keyword = KEYWORD_ALIASES.get(word.lower(), word.lower())
    return f"{usage_of(keyword)}\n{texts.line_page(keyword)}"


def levels_below(level: Level) -> list[Level]:
    """Return a level and all its descendants, each once, in breadth-first order."""
    found = [level]
    for current in found:
        below = (level_below(current, name) for name in sorted(current.below))
        found.extend([each for each in below if each is not None and each not in found])
    return found


def level_path(level: Level) -> list[str]:
    """Return the shortest sequence of level names that leads from the top level to `level`."""
    if level is ROOT:
        return []
    parent = ROOT if level.name in ROOT.below else next(each for each in levels_below(ROOT) if level.name in each.below)
    return [*level_path(parent), level.name]


def search_entries() -> Iterator[SearchEntry]:
    """Yield every help page and manual section that the search covers."""
    for name in texts.TOPICS:
        title, _, text = texts.topic_page(name).partition("\n")
        yield SearchEntry(f"crm help {name}", title, text, weight=1.4)
    for level in levels_below(ROOT):
        path = level_path(level)
        for command in level.commands.values():
            name = " ".join([*path, command.name])
            text = " ".join([*command.aliases, command_description(level, command)])
            yield SearchEntry(f"crm help {name}", f"{name}: {command.summary}", text)
    for keyword in USAGES:
        text = "" if keyword in texts.SAME_PAGE else texts.line_page(keyword)
        yield SearchEntry(f"crm help configure {keyword}", f"{keyword}: syntax and examples", text, weight=1.1)
    for name, summary in option_summaries().items():
        yield SearchEntry(f"crm help option {name}", f"{name}: {summary}", option_page(name), weight=0.8)
    for each in DIRECTIVES:
        if each.section != IGNORED_SECTION:
            yield SearchEntry(f"crm help ha.cf {each.name}", f"{each.name} in ha.cf", each.description, weight=0.8)
    for fragments, text in texts.message_entries():
        command_line = f"crm help {shlex.quote(fragments[0])}"
        yield SearchEntry(command_line, f"Message: {fragments[0]}", "\n".join([*fragments, text]), weight=0.8)
    yield from _manual_entries()


def _manual_entries() -> Iterator[SearchEntry]:
    for name in user_manual.page_names():
        if name not in _GENERATED_PAGES and (sections := user_manual.page_sections(name)):
            top, *others = sections
            yield SearchEntry(f"crm help manual {name}", top.title, top.text, weight=1.4)
            for each in others:
                yield SearchEntry(f"crm help manual {name} {each.anchor}", each.title, each.text, weight=1.15)


def _related(query: str) -> str:
    """Return a "See also" list of the best search results, without the page that `query` names."""
    own = (f"crm help {query}", f"crm help ha.cf {query}")
    results = [entry for entry in search(query, list(search_entries())) if entry.command not in own]
    return f"\nSee also:\n\n{result_list(results[:_RELATED_MAX])}" if results else ""


def _command_page(level: Level, words: list[str], *, with_levels: bool = True) -> str:
    """Return the help page of the command, object type or level that `words` names, or "" if there is none.

    The name is looked up relative to `level` and to the top level.
    """
    *path, name = words
    for start in (level, ROOT):
        current: Level | None = start
        for word in path:
            current = level_below(current, word) if current is not None else None
        if current is None:
            continue
        aliases = {alias: command for command in current.commands.values() for alias in command.aliases}
        if (command := (aliases | current.commands).get(name)) is not None:
            return command_help(current, command)
        if current.is_object is not None and current.is_object(name):
            return object_help(name)
        if with_levels and (below := level_below(current, name)) is not None:
            return level_help(below)
    return ""
