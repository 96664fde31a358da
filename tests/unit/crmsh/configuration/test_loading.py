"""Tests for loading configuration text copied from manuals, web pages and older clusters."""

from __future__ import annotations

from pathlib import Path

import pytest

from manage.configuration.editing import working_copy
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.sections import objects_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import Ran, run


def load(folder: Path, text: str) -> Ran:
    """Load a text into a configuration with two nodes."""
    (folder / "cib.xml").write_text(TWO_NODES)
    (folder / "text").write_text(text)
    return run(folder / "cib.xml", f"configure load update {folder / 'text'}", "configure show")


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("primitive d Dummy \\\n op monitor \\\n parms a=1\n", "text:3: syntax in primitive: 'parms'"),
        ("property a=1 \\\nrsc_defaults b=1\n", "text:2: syntax in property: 'rsc_defaults' is not allowed here"),
        ("property a=1 \\\nrsc_defaults b=1\n", "(the previous line ends in a backslash"),
        ("primitive d Dummy\n  params fake=1\n", "end the previous line with a backslash"),
        ("primitive d Dummy \\ # one\n", "(a backslash continues a line only if it is the last character)"),
    ],
)
def test_error_names_the_invalid_line(tmp_path: Path, text: str, said: str) -> None:
    ran = load(tmp_path, text)
    assert said in ran.err
    assert ran.cib == TWO_NODES


def test_operation_attributes_may_follow_its_parameters(tmp_path: Path) -> None:
    """As manual pages of agents have them."""
    ran = load(tmp_path, "primitive d Dummy op monitor depth=0 timeout=30 interval=20\n")
    assert "op monitor timeout=30 interval=20 \\\n\top_params depth=0" in ran.out


def test_explicit_default_type_is_preserved(tmp_path: Path) -> None:
    text = "location l db rule site string:eq main\n"
    before = load(tmp_path, text).cib
    saved = tmp_path / "saved"
    assert run(tmp_path / "cib.xml", f"configure save {saved}", f"configure load replace {saved}").cib == before


def test_placeholder_value_is_reported(tmp_path: Path) -> None:
    ran = load(tmp_path, "primitive d Dummy params state=<your_file>\n")
    assert "state of 'd' is the placeholder <your_file>: replace it with the real value" in ran.err


def test_legacy_option_name_is_recognised(tmp_path: Path) -> None:
    ran = load(tmp_path, "property crmd-transition-delay=2s\n")
    assert "crmd-transition-delay" not in ran.err


def test_search_count_does_not_grow_with_the_number_of_objects(monkeypatch: pytest.MonkeyPatch) -> None:
    searches: list[str] = []
    monkeypatch.setattr(working_copy, "objects_of", lambda root: searches.append("") or objects_of(root))
    counts = set()
    for number in (2, 20):
        names = [f"p{each}" for each in range(number)]
        lines = [f"primitive {name} Dummy" for name in names] + [f"clone c-{name} {name}" for name in names]
        copy = WorkingCopy.from_bytes(TWO_NODES.encode())
        for _ in ("new", "known"):
            searches.clear()
            load_objects(copy, [parse_line(line) for line in lines], "update")
            counts.add(len(searches))
    assert len(counts) == 1
