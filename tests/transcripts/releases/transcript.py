"""Reads and writes transcripts: commands, each followed by the facts that the releases showed for it."""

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
"""Only the releases of level 1.0 record whole scripts."""
RELEASES = {
    "a": ("729425fa", "0.1a"),
    "b": ("42f28545", "0.1b"),
    "c": ("aa54cb90", "0.1"),
    "d": ("6b56b6b0", "1.0"),
    "e": ("4691e146", "1.0"),
    "f": ("e4d20ff0", "1.0"),
    "g": ("2e132445", "1.0"),
}
"""The commit and compatibility level of each release, by its letter in the transcripts."""
MAIN_LEVELS = ("0.1", "1.0")


def releases_of(level):
    return {letter for letter, (_, its_level) in RELEASES.items() if its_level == level}


@dataclass
class Entry:
    """A case (`$`), a preparation (`>`) or a comment."""

    line: str
    facts: dict[str, set[str]] = field(default_factory=lambda: defaultdict(set))
    """The letters of the releases that showed each fact."""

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

    def is_distinct_at(self, level):
        """Return whether the case needs its own run at a level, because no run at level 0.1 or 1.0 checks its facts."""
        if level in MAIN_LEVELS:
            return self.is_case
        return any(letters & releases_of(level) and not letters & releases_of("0.1") for letters in self.facts.values())

    def record(self, letter, facts):
        for letters in self.facts.values():
            letters.discard(letter)
        for fact in facts:
            self.facts[fact].add(letter)


def read(path):
    entries = []
    for line in path.read_text().splitlines():
        if not line.startswith("  "):
            entries.append(Entry(line))
            continue
        letters, place, rest = line.split(maxsplit=2)
        for each in [rest] if place == "text" else rest.split():
            entries[-1].facts[f"{place} {each}"].update(letters)
    cases = [each.line for each in entries if each.is_case]
    assert len(set(cases)) == len(cases), f"{path}: add a comment to a repeated case"
    return entries


def write(path, entries):
    path.write_text("".join(f"{line}\n" for entry in entries for line in (entry.line, *_recorded_lines(entry))))


def _recorded_lines(entry):
    groups = defaultdict(list)
    for fact, letters in sorted(entry.facts.items()):
        place, rest = fact.split(" ", 1)
        if letters:
            groups[place != "exit", place, "".join(sorted(letters))].append(rest)
    for (_, place, letters), found in sorted(groups.items()):
        start = f"  {letters} {place} "
        wrapper = textwrap.TextWrapper(max(60, 120 - len(start)), break_long_words=False, break_on_hyphens=False)
        yield from (start + each for each in (found if place == "text" else wrapper.wrap(" ".join(found))))
