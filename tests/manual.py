"""What the manual tells people to type or to write into a file, as it stands in the text.

A block is a run of indented lines. Two blanks or more behind a command begin a remark, a backslash at the end of a line
lets it go on, and a here-document belongs to its command. Tests call `block` with two literal texts, so that
tests/unit/test_manual_is_run.py can tell from their source which blocks they take.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

ROOT = Path(__file__).parents[1]
PAGES = ROOT / "docs/user"
_BLOCK = re.compile(r"(?:(?<=\n\n)|(?<=\n\0))(?: {4}.*\n)+")
_REMARK = re.compile(r"(?<=\S) {2,}\S.*")
_HERE_DOCUMENT = re.compile(r"<<'?(\w+)'?")


@dataclass(frozen=True)
class Block:
    """Indented lines of a page."""

    page: str
    line: int
    text: str
    """Without the indentation: what goes into a file, or into `crm configure`."""

    def replacing(self, examples: Mapping[str, str]) -> "Block":
        """With the lab's names and addresses for the page's examples, each of which has to be there as a word."""
        for example in examples:
            assert re.search(_word(example), self.text), f"{self.page}:{self.line}: there is no '{example}'"
        any_of = "|".join(map(_word, sorted(examples, key=len, reverse=True)))
        return replace(self, text=re.sub(any_of, lambda found: examples[found[0]], self.text)) if examples else self

    @property
    def commands(self) -> list[str]:
        """What is typed, one command after the other, without the remarks."""
        return list(_commands(iter(self.text.splitlines())))


def block(page: str, after: str) -> Block:
    """The first block behind a text that a page has once: a heading, or words of a sentence, however they are wrapped.

    `page` is a file of docs/user, or README.md.
    """
    text = _text(page)
    found = list(re.finditer(r"\s+".join(map(re.escape, after.split())), text))
    assert len(found) == 1, f"{page} has '{after}' {len(found)} times, expected once"
    line = text.count("\n", 0, found[0].end()) + 1
    following = [each for each in blocks(page) if each.line > line]
    assert following, f"{page} has no block behind '{after}'"
    return following[0]


def blocks(page: str) -> list[Block]:
    """All of a page."""
    text = re.sub(r"(?m)^(#.*\n)", "\\1\0", _text(page))  # no empty line is needed behind a heading
    return [
        Block(page, text.count("\n", 0, found.start()) + 1, re.sub(r"(?m)^ {4}", "", found[0]))
        for found in _BLOCK.finditer(text)
    ]


def inline(page: str, beginning: str) -> str:
    """What stands between backquotes in a sentence or a table, and begins so."""
    spans = {" ".join(span.split()) for span in re.findall(r"`([^`]+)`", _text(page))}
    found = [beginning] if beginning in spans else sorted(span for span in spans if span.startswith(beginning))
    assert len(found) == 1, f"{page}: expected one `{beginning}…`, found {found}"
    return found[0]


def _text(page: str) -> str:
    return (ROOT / page if page == "README.md" else PAGES / page).read_text(encoding="utf-8")


def _word(text: str) -> str:
    before, behind = (r"(?<!\w)" if text[0].isalnum() else ""), (r"(?!\w)" if text[-1].isalnum() else "")
    return before + re.escape(text) + behind


def _commands(lines: Iterator[str]) -> Iterator[str]:
    for line in lines:
        command = _REMARK.sub("", line).strip()
        while command.endswith("\\"):
            command += "\n" + _REMARK.sub("", next(lines))
        if here := _HERE_DOCUMENT.search(command):
            while not command.endswith(f"\n{here[1]}"):
                command += "\n" + next(lines)
        yield command
