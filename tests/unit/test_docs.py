"""Every file, heading and module that the documentation refers to exists."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
PAGES = sorted([*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md")])
PACKAGES = (
    "bench|cib|console|crmd|crmsh|heartbeat|host|ipc|lab|lrmd|manage|ocf|packages|pengine|schemas|remoted|stonith|tests"
)
LINK = re.compile(r"\]\(([^)\s#]*)(?:#([^)\s]+))?\)")
FILE = re.compile(rf"(?<![\w./-])((?:{PACKAGES})/[\w./-]*\.(?:py|rng|c|txt|service))\b")
MODULE = re.compile(rf"`((?:{PACKAGES})(?:\.\w+)+)`")
BARE_FILE = re.compile(r"`([\w/]+\.py)`")
SOURCES = [
    f"/{path.relative_to(ROOT)}" for name in (*PACKAGES.split("|"), "docs") for path in (ROOT / name).rglob("*.py")
]
SOURCES += [f"/{path.name}" for path in ROOT.glob("*.py")]
OF_A_NODE = ("xml", "history", "journal", "moved", "socket", "lock", "input", "service", "state", "certificate_changed")
"""How the names of files and events end that a running node has."""


def headings(page: Path) -> set[str]:
    """The anchors that a page offers."""
    lines = re.findall(r"^#+ +(.+)$", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", line.lower()).strip().replace(" ", "-") for line in lines}


def dead_links(page: Path) -> Iterator[str]:
    for place, anchor in LINK.findall(page.read_text()):
        if "://" in place:
            continue
        target = (page.parent / place).resolve() if place else page
        if not target.exists() or (anchor and anchor not in headings(target)):
            yield f"{place}#{anchor}"


def is_there(dotted: str) -> bool:
    """Whether a name is that of a module, or of something that its module defines."""
    parts = dotted.split(".")
    for length in range(len(parts), 0, -1):
        place = ROOT.joinpath(*parts[:length])
        module = place / "__init__.py" if place.is_dir() else place.with_suffix(".py")
        if place.is_dir() or module.exists():
            rest = parts[length:]
            return not rest or (module.exists() and re.search(rf"\b{rest[0]}\b", module.read_text()) is not None)
    return False


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_references_resolve(page: Path) -> None:
    text = page.read_text()
    assert list(dead_links(page)) == []
    assert [name for name in FILE.findall(text) if not (ROOT / name).exists()] == []
    assert [name for name in BARE_FILE.findall(text) if not any(each.endswith(f"/{name}") for each in SOURCES)] == []
    modules = [name for name in MODULE.findall(text) if not name.endswith(OF_A_NODE)]
    assert [name for name in modules if not is_there(name)] == []
