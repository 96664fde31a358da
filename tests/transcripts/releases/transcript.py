"""Reads and writes transcripts: commands, each followed by the facts that the release showed for it."""

import shlex
import textwrap
from collections import defaultdict
from dataclasses import dataclass, field
from itertools import groupby
from pathlib import Path

HERE = Path(__file__).parent
OFFLINE = sorted(HERE.glob("offline/*.txt"))
LIVE = HERE / "live.txt"
SCRIPTS = HERE / "scripts.txt"
ALL = (*OFFLINE, LIVE, SCRIPTS)


@dataclass
class Entry:
    """A case (`$`), a preparation (`>`) or a comment."""

    line: str
    facts: set[str] = field(default_factory=set)

    @property
    def is_case(self):
        return self.line.startswith("$ ")

    @property
    def options(self):
        return self.line.partition("  # ")[2].split(", ")

    @property
    def commands(self):
        words = shlex.split(self.line[2:].partition("  # ")[0])
        return [list(group) for is_separator, group in groupby(words, ";".__eq__) if not is_separator]


def read(path):
    entries = []
    for line in path.read_text().splitlines():
        if not line.startswith("  "):
            entries.append(Entry(line))
            continue
        place, rest = line.split(maxsplit=1)
        entries[-1].facts.update(f"{place} {each}" for each in ([rest] if place == "text" else rest.split()))
    cases = [each.line for each in entries if each.is_case]
    assert len(set(cases)) == len(cases), f"{path}: add a comment to a repeated case"
    return entries


def write(path, entries):
    path.write_text("".join(f"{line}\n" for entry in entries for line in (entry.line, *_recorded_lines(entry))))


def _recorded_lines(entry):
    groups = defaultdict(list)
    for fact in sorted(entry.facts):
        place, rest = fact.split(" ", 1)
        groups[place != "exit", place].append(rest)
    for (_, place), found in sorted(groups.items()):
        start = f"  {place} "
        wrapper = textwrap.TextWrapper(max(60, 120 - len(start)), break_long_words=False, break_on_hyphens=False)
        yield from (start + each for each in (found if place == "text" else wrapper.wrap(" ".join(found))))
