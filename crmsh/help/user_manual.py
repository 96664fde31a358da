"""Find the Markdown pages of the manual and split them into sections, for `crm help manual` and the search."""

from __future__ import annotations

import re
import sys
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean

CHECKOUT = Path(__file__).parents[2]
"""The root of the source tree, if this module runs from one."""
_HEADING_OR_CODE = re.compile(r"^ *(`{3,})(?s:.*?)^ *\1|^(?P<marks>#+) +(?P<title>.+)", re.MULTILINE)
"""Also matches fenced code blocks, so that the shell comments in them are not mistaken for headings."""


@dataclass(frozen=True, slots=True)
class ManualSection:
    """A heading of a manual page and the text up to the next heading."""

    title: str
    depth: int
    anchor: str
    """The name that selects the section in `crm help manual PAGE SECTION`."""
    text: str
    """The Markdown source, including the heading."""


def manual_directory() -> Path:
    """Return the manual in the source tree if there is one, otherwise the installed manual."""
    if (CHECKOUT / "pyproject.toml").is_file():
        return CHECKOUT / "docs/user"
    return Path(sys.prefix) / "share/pacekeeper/manual"


def page_names() -> list[str]:
    """Return the sorted page names. The list is empty if the manual is not installed."""
    return sorted(path.stem for path in manual_directory().glob("*.md"))


def page_sections(name: str) -> list[ManualSection]:
    """Return the sections of an existing page."""
    text = _source(name)
    headings = [found for found in _HEADING_OR_CODE.finditer(text) if found["title"]]
    ends = [*(found.start() for found in headings[1:]), len(text)]
    sections, seen = [], Counter[str]()
    for found, end in zip(headings, ends, strict=False):
        base = _anchor(found["title"])
        anchor = f"{base}_{seen[base]}" if seen[base] else base
        seen[base] += 1
        sections.append(ManualSection(found["title"], len(found["marks"]), anchor, text[found.start() : end]))
    return sections


def manual_text(words: list[str]) -> str:
    """Return the list of pages, the page `words[0]`, or the section named by the remaining words.

    Raise Failure if the manual, the page or the section does not exist.
    """
    names = page_names()
    if not names:
        raise Failure(exit_codes.NOT_INSTALLED, f"the manual is not installed: {manual_directory()} has no pages")
    if not words:
        rows = [f"  {name:<22} {next((each.title for each in page_sections(name)), '')}" for name in names]
        return "\n".join([*rows, "", "To read a page, run 'crm help manual PAGE'. To search, run 'crm help TERM'."])
    name = words[0].removesuffix(".md")
    if name not in names:
        hint = did_you_mean(name, names) or ": run 'crm help manual' to list the pages"
        raise Failure(exit_codes.NO_SUCH, f"the manual has no page '{name}'{hint}")
    return _section_text(name, _anchor(" ".join(words[1:]))) if words[1:] else _source(name)


def _section_text(name: str, anchor: str) -> str:
    """Return a section together with its subsections."""
    sections = page_sections(name)
    anchors = [each.anchor for each in sections]
    if anchor not in anchors:
        raise Failure(exit_codes.NO_SUCH, f"page '{name}' has no section '{anchor}'; sections: {', '.join(anchors)}")
    first, *rest = sections[anchors.index(anchor) :]
    end = next((index for index, each in enumerate(rest) if each.depth <= first.depth), len(rest))
    return "".join(each.text for each in (first, *rest[:end]))


def _source(name: str) -> str:
    return (manual_directory() / f"{name}.md").read_text(encoding="utf-8", errors="replace")


def _anchor(title: str) -> str:
    return re.sub(r"[ -]+", "-", re.sub(r"[^\w -]", "", title.lower())).strip("-")
