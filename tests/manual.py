"""Extracts the manual's examples, so that tests run exactly what a reader would paste.

Call `block` with two string literals. tests/unit/test_manual_is_run.py reads these calls from the tests' source to
find the procedures that no test runs.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path

from markdown_it import MarkdownIt

ROOT = Path(__file__).parents[1]
PAGES = ROOT / "docs/user"
_HERE_DOCUMENT = re.compile(r"<<'?(\w+)'?")
_CONTINUED = re.compile(r"(\\|(&&|\|)( +#.*)?)$")


@dataclass(frozen=True)
class Block:
    """A code block of a page."""

    page: str
    line: int
    text: str
    language: str = "sh"

    def replacing(self, examples: Mapping[str, str]) -> Block:
        """Substitute the lab's names and addresses for the example values, each of which must occur as a word."""
        for example in examples:
            assert re.search(_word(example), self.text), f"{self.page}:{self.line}: there is no '{example}'"
        any_of = "|".join(map(_word, sorted(examples, key=len, reverse=True)))
        return replace(self, text=re.sub(any_of, lambda found: examples[found[0]], self.text)) if examples else self

    @property
    def commands(self) -> list[str]:
        """The shell commands, each with its continuation lines and here-document. Comment lines are skipped."""
        return list(_commands(iter(self.text.splitlines())))


def block(page: str, after: str) -> Block:
    """Return the first block after a text that occurs once in the page, regardless of line breaks.

    `page` is a file in docs/user, or README.md.
    """
    text = _text(page)
    found = list(re.finditer(r"\s+".join(map(re.escape, after.split())), text))
    assert len(found) == 1, f"{page} has '{after}' {len(found)} times, expected once"
    line = text.count("\n", 0, found[0].end()) + 1
    following = [each for each in blocks(page) if each.line > line]
    assert following, f"{page} has no block after '{after}'"
    return following[0]


def blocks(page: str) -> list[Block]:
    return _parse(page, _text(page))


def all_blocks() -> list[Block]:
    return [each for page in ("README.md", *sorted(path.name for path in PAGES.glob("*.md"))) for each in blocks(page)]


def inline(page: str, beginning: str) -> str:
    """Return the page's only inline code span that starts with `beginning`."""
    prose = re.sub(r"(?ms)^ *```.*?^ *```", "", _text(page))
    spans = {" ".join(span.split()) for span in re.findall(r"`([^`]+)`", prose)}
    found = [beginning] if beginning in spans else sorted(span for span in spans if span.startswith(beginning))
    assert len(found) == 1, f"{page}: expected one `{beginning}…`, found {found}"
    return found[0]


@cache
def _parse(page: str, text: str) -> list[Block]:
    code = (token for token in MarkdownIt().disable("inline").parse(text) if token.type in ("fence", "code_block"))
    return [Block(page, token.map[0] + 1, token.content, token.info) for token in code]


def _text(page: str) -> str:
    return (ROOT / page if page == "README.md" else PAGES / page).read_text(encoding="utf-8")


def _word(text: str) -> str:
    before, after = (r"(?<!\w)" if text[0].isalnum() else ""), (r"(?!\w)" if text[-1].isalnum() else "")
    return before + re.escape(text) + after


def _commands(lines: Iterator[str]) -> Iterator[str]:
    for command in lines:
        if not command.strip() or command.startswith("#"):
            continue
        while _CONTINUED.search(command):
            command += "\n" + next(lines)
        if here := _HERE_DOCUMENT.search(command):
            while not command.endswith(f"\n{here[1]}"):
                command += "\n" + next(lines)
        yield command
