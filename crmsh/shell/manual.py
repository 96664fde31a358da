"""Generate the man pages from the built-in help: `python -m crmsh.shell.manual DIRECTORY`."""

from __future__ import annotations

import sys
from pathlib import Path

from crmsh.help.ha_cf_directives import directive_sections
from crmsh.help.options import option_page, option_summaries
from crmsh.help.program_usage import PROGRAMS, program_help
from crmsh.help.texts import TOPICS, all_messages, topic_page
from crmsh.levels.framework.command_framework import Level
from crmsh.levels.framework.help import SHELL_HELP, command_help, level_path, levels_below, object_help
from crmsh.levels.root import LEVEL as ROOT
from heartbeat.config.ha_cf_reference import FILE_FORMAT
from ipc.version import VERSION
from manage.configuration.language.keywords import USAGES

_MAIN_PAGES = {"crm": 8, "heartbeat": 8, "pacekeeper": 8, "ha.cf": 5}


def write_pages(directory: Path) -> None:
    """Write all man pages to the man5 and man8 subdirectories of `directory`."""
    pages = {f"man8/{name}.8": _program_page(name) for name in PROGRAMS} | {"man5/ha.cf.5": _ha_cf_page()}
    for name, text in pages.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text, encoding="utf-8")


def _program_page(name: str) -> str:
    summary, text = program_help(name)
    return _page(name, 8, summary, [_verbatim("DESCRIPTION", text), *(_shell_sections() if name == "crm" else ())])


def _shell_sections() -> list[str]:
    return [
        _verbatim("HELP AND NAVIGATION", SHELL_HELP),
        *map(_level_section, levels_below(ROOT)),
        *(_verbatim(topic.upper(), topic_page(topic)) for topic in TOPICS),
        *(_verbatim(f"OBJECT {word.upper()}", object_help(word)) for word in USAGES),
        _verbatim("CLUSTER, RESOURCE AND OPERATION OPTIONS", "\n".join(map(option_page, option_summaries()))),
        _verbatim("MESSAGES", all_messages()),
    ]


def _level_section(level: Level) -> str:
    path = level_path(level)
    commands = [
        _verbatim(" ".join(["crm", *path, name]), command_help(level, command), macro="SS")
        for name, command in sorted(level.commands.items())
    ]
    return _verbatim(" ".join([*path, "commands"]).upper(), level.summary) + "".join(commands)


def _ha_cf_page() -> str:
    parts = [f".SH DESCRIPTION\n.na\n{_escaped(FILE_FORMAT)}\n"]
    for title, directives in directive_sections().items():
        parts.append(f'.SH "{title.upper()}"\n')
        for each in directives:
            syntax, description, default = map(_escaped, (each.syntax, each.description, each.default))
            parts.append(f".TP\n\\fB{syntax}\\fR\n{description}\n.br\nDefault: {default}\n")
    return _page("ha.cf", 5, "configuration of a Pacekeeper node's membership and messaging", parts)


def _page(name: str, section: int, summary: str, parts: list[str]) -> str:
    head = f'.TH {name.upper()} {section} "" "Pacekeeper {VERSION}"\n.nh\n'
    others = ", ".join(f"{other}({number})" for other, number in _MAIN_PAGES.items() if other != name)
    see_also = _verbatim("SEE ALSO", f"{others}\n\nFor the complete manual, run 'crm help manual'.")
    return "".join([head, f".SH NAME\n{_escaped(name)} \\- {_escaped(summary)}\n", *parts, see_also])


def _verbatim(title: str, text: str, macro: str = "SH") -> str:
    return f'.{macro} "{_escaped(title)}"\n.nf\n{_escaped(text.strip())}\n.fi\n'


def _escaped(text: str) -> str:
    """Escape text for roff. Hyphens and quotes stay ASCII, so that examples can be pasted."""
    text = text.replace("\\", "\\e").replace("-", "\\-").replace("'", "\\(aq")
    return "\n".join(f"\\&{line}" if line.startswith(".") else line for line in text.split("\n"))


if __name__ == "__main__":
    write_pages(Path(sys.argv[1]))
