"""The pages of the help that are prose, read from the files beside this one.

- `topics/`: the first line says what it is about.
- `lines/`: what can be written in a line of the configuration, by the word that it begins with.
- `parts/`: what several pages have. A line `@NAME` stands for one.
- `messages.txt`: a part of a sentence as the cluster prints it; indented, what it means and the way out.

An example begins with four blanks and `crm`. Those of one page are entered one after the other (`test_help`), in a
cluster of the nodes n1, n2 and n3 with the resources vip, fs, web, mail and db, whose clone is cl-db.
"""

from __future__ import annotations

import re
from pathlib import Path

DIRECTORY = Path(__file__).parent
TOPICS = (
    "getting-started",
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
"""In the order in which they are listed."""
_SAME_PAGE = {"rsc_template": "primitive", "op_defaults": "rsc_defaults"}


def topic_page(name: str) -> str:
    """One of TOPICS."""
    return _read("topics", name)


def topics_text() -> str:
    """All topics, each with what it is about."""
    found = [f"  {name:<16} {topic_page(name).splitlines()[0]}" for name in TOPICS]
    return "\n".join([*found, "  messages         What the cluster says, and what to do about it"])


def line_page(keyword: str) -> str:
    """Empty where a kind of line has none."""
    name = _SAME_PAGE.get(keyword, keyword)
    return _read("lines", name) if (DIRECTORY / "lines" / f"{name}.txt").exists() else ""


def messages() -> dict[str, str]:
    """What is said of each, by a part of its sentence."""
    entries = (entry.partition("\n") for entry in _read(".", "messages").split("\n\n"))
    return {part: " ".join(text.split()) for part, _, text in entries}


def message_pages(words: str) -> list[str]:
    """What is known of a message, given as it was printed, whole or in part."""
    asked = words.lower()
    return [
        f"… {part} …\n\n{text}\n"
        for part, text in messages().items()
        if part.lower() in asked or (len(asked.split()) > 1 and asked in part.lower())
    ]


def all_messages() -> str:
    """Each with its way out."""
    return "\n".join(f"… {part} …\n    {text}\n" for part, text in messages().items())


def _read(kind: str, name: str) -> str:
    text = (DIRECTORY / kind / f"{name}.txt").read_text(encoding="utf-8")
    return re.sub(r"^@(\w+)\n", lambda line: _read("parts", line[1]), text, flags=re.MULTILINE)
