"""Load the help texts from the files in this package.

- `commands/LEVEL.txt`: the description and arguments of each command, after a line `== COMMAND`.
- `topics/`: topic pages. The first line is the title.
- `lines/`: the syntax of configuration objects, by keyword.
- `parts/`: text that several pages share. A line `@NAME` includes it.
- `messages.txt`: one or more fragments of related messages, followed by an indented explanation.

An argument is indented by two spaces, and its description starts in column 23. An example is indented by four spaces
and must be valid shell. The tests run the examples of objects and topics on a CIB with the nodes n1, n2 and n3, the
resources vip, fs, web, mail and db, and the clone cl-db.
"""

from __future__ import annotations

import re
from functools import cache
from pathlib import Path
from textwrap import dedent

DIRECTORY = Path(__file__).parent
TOPICS = (
    "getting-started",
    "failover",
    "constraints",
    "rules",
    "sets",
    "roles",
    "fencing",
    "secrets",
    "quorum",
    "trouble",
    "trying-out",
)
"""The topic names, in display order."""
INDEXES = {
    "messages": "Common error messages and their remedies",
    "ha.cf": "The directives of /etc/ha.d/ha.cf",
    "manual": "The pages of the manual",
}
"""Generated help pages that are listed together with the topics."""
SAME_PAGE = {"rsc_template": "primitive", "op_defaults": "rsc_defaults", "acl_group": "acl_target"}
"""Object keywords that share the page of another keyword."""


def topic_page(name: str) -> str:
    """Return the page of one of `TOPICS`."""
    return _read("topics", name)


def topics_text() -> str:
    """Return the list of topics with their titles."""
    titles = {name: topic_page(name).splitlines()[0] for name in TOPICS} | INDEXES
    return "\n".join(f"  {name:<16} {title}" for name, title in titles.items())


def line_page(keyword: str) -> str:
    """Return the help page for a keyword that begins a configuration line, such as `primitive`, or "" if
    there is none.
    """
    name = SAME_PAGE.get(keyword, keyword)
    return _read("lines", name) if (DIRECTORY / "lines" / f"{name}.txt").exists() else ""


@cache
def command_details(level: str) -> dict[str, str]:
    """Return the description and argument list of each command in a crm shell level, such as `configure`.

    Pass "" for the top level.
    """
    _, *parts = re.split(r"^== (\S+)\n", _read("commands", level or "root"), flags=re.MULTILINE)
    return {name: text.strip("\n") for name, text in zip(parts[::2], parts[1::2], strict=True)}


def message_entries() -> list[tuple[list[str], str]]:
    """Parse messages.txt, the help file that explains messages.

    For each entry, return the phrases that identify a message, and its explanation.
    """
    entries = (entry.partition("\n ") for entry in _read(".", "messages").split("\n\n"))
    return [(fragments.splitlines(), dedent(f" {text}").strip()) for fragments, _, text in entries]


def message_pages(message: str) -> list[str]:
    """Return the help texts that explain `message`. A text applies if one of its key phrases occurs in the message."""
    pasted = " ".join(message.lower().split())
    known = [each for fragments, _ in message_entries() for each in fragments if each.lower() in pasted]
    # Prefer the more specific fragment: "the cluster is not running" is not about a resource that "is not running".
    best = {each for each in known if not any(each in other and each != other for other in known)}
    return [
        _message_page(found, text)
        for fragments, text in message_entries()
        if (found := [fragment for fragment in fragments if fragment in best])
    ]


def all_messages() -> str:
    """Return all known messages with their explanations."""
    return "\n".join(_message_page(fragments, text) for fragments, text in message_entries())


def _message_page(fragments: list[str], text: str) -> str:
    return "".join(f"Message: … {fragment} …\n" for fragment in fragments) + f"\n{text}\n"


def _read(kind: str, name: str) -> str:
    text = (DIRECTORY / kind / f"{name}.txt").read_text(encoding="utf-8")
    return re.sub(r"^@(\w+)\n", lambda line: _read("parts", line[1]), text, flags=re.MULTILINE)
