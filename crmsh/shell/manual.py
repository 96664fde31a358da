"""Manual pages, made of what `--help` and the levels of the shell say: `python -m crmsh.shell.manual DIRECTORY`."""

from __future__ import annotations

import io
import sys
from contextlib import redirect_stdout
from importlib import import_module
from pathlib import Path

from crmsh.help.options import option_names, option_page
from crmsh.help.texts import TOPICS, all_messages, topic_page
from crmsh.levels.framework import Level, level_below
from crmsh.levels.help import command_help, object_help
from crmsh.levels.root import LEVEL as ROOT
from host.commands import TOOLS
from ipc.version import VERSION
from manage.language.keywords import OBJECT_WORDS

PLACES = TOOLS | {"crm_simulate": "crmsh.tools.crm_simulate:main"}  # which, unlike the command, returns


def shell_page() -> str:
    """The page of `crm`: its options, then all that its help has."""
    parts = [_head("crm", "the cluster's shell"), _plain("OPTIONS", _help_of("crmsh.shell.crm:main"))]
    parts += [_level(level) for level in levels_below(ROOT)]
    parts += [_plain(topic.upper(), topic_page(topic)) for topic in TOPICS]
    parts += [_plain(f"OBJECT {word.upper()}", object_help(word)) for word in OBJECT_WORDS]
    parts.append(_plain("OPTIONS OF CLUSTERS, RESOURCES AND OPERATIONS", "\n".join(map(option_page, option_names()))))
    parts.append(_plain("MESSAGES", all_messages()))
    return "".join(parts)


def tool_page(name: str) -> str:
    """The page of a tool."""
    text = _help_of(PLACES[name])
    return _head(name, text.partition("\n")[0].partition(" - ")[2]) + _plain("DESCRIPTION", text)


def levels_below(level: Level) -> list[Level]:
    """A level and all below it, each once."""
    found: dict[str, Level] = {}
    waiting = [level]
    while waiting:
        current = waiting.pop(0)
        if current.name not in found:
            found[current.name] = current
            below = (level_below(current, name) for name in sorted(current.below))
            waiting[:0] = [each for each in below if each is not None]
    return list(found.values())


def _level(level: Level) -> str:
    title = f"LEVEL {level.name.upper()}" if level.name else "COMMANDS"
    pages = [command_help(level, command) for name, command in sorted(level.commands.items()) if name[0] != "_"]
    return _plain(title, "\n\n".join([level.summary, *pages]))


def _help_of(place: str) -> str:
    module, _, function = place.partition(":")
    text = io.StringIO()
    with redirect_stdout(text):
        getattr(import_module(module), function)(["--help"])
    return text.getvalue()


def _head(name: str, summary: str) -> str:
    return f'.TH {name.upper()} 8 "" "Pacekeeper {VERSION}"\n.SH NAME\n{_escaped(name)} \\- {_escaped(summary)}\n'


def _plain(title: str, text: str) -> str:
    return f'.SH "{title}"\n.nf\n{_escaped(text.strip())}\n.fi\n'


def _escaped(text: str) -> str:
    """Text in which nothing is an instruction."""
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return "\n".join(f"\\&{line}" if line[:1] in (".", "'") else line for line in text.split("\n"))


def write_pages(directory: Path) -> None:
    """Write all pages below a directory of manual pages."""
    section = directory / "man8"
    section.mkdir(parents=True, exist_ok=True)
    (section / "crm.8").write_text(shell_page(), encoding="utf-8")
    for name in TOOLS:
        (section / f"{name}.8").write_text(tool_page(name), encoding="utf-8")


if __name__ == "__main__":
    write_pages(Path(sys.argv[1]))
