"""Tests for the shell's use of Graphviz."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def dot(directory: Path, text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let this be the only program dot."""
    (directory / "dot").write_text(f"#!/bin/sh\n{text}\n")
    (directory / "dot").chmod(0o755)
    monkeypatch.setenv("PATH", f"{directory}:/bin:/usr/bin")


def test_graph_format_comes_from_the_argument_or_file_suffix(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    dot(cib.parent, 'echo "$@"; grep -c digraph', monkeypatch)
    here = cib.parent
    ran = run(cib, f"configure graph dot {here}/a svg", f"configure graph dot {here}/b.PNG", "configure graph dot")
    assert not ran.failed
    assert (here / "a").read_text() == "-Tsvg\n1\n"
    assert (here / "b.PNG").read_text() == "-Tpng\n1\n"
    assert ran.out.startswith("digraph cluster {")


def test_missing_graphviz_is_reported_and_dot_output_still_works(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(cib.parent))
    ran = run(cib, f"configure graph dot {cib.parent}/a svg", f"configure graph dot {cib.parent}/a.dot")
    assert "install the package graphviz" in ran.err
    assert not (cib.parent / "a").exists()
    assert "digraph" in (cib.parent / "a.dot").read_text()


def test_graphviz_errors_are_passed_on(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    dot(cib.parent, "echo 'Format: \"foo\" not recognized' >&2; exit 1", monkeypatch)
    ran = run(cib, f"configure graph dot {cib.parent}/a foo")
    assert 'Format: "foo" not recognized' in ran.err
    assert not (cib.parent / "a").exists()
