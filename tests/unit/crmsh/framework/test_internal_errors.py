"""An internal error in the shell does not end a session or a script."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmd.client_errors import ClientError
from crmsh.levels.operation import node
from crmsh.shell import crm
from tests.unit.crmsh.samples import TWO_NODES


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))

    def broken(*_: object, **_options: object) -> None:
        raise KeyError("nonsense")

    monkeypatch.setattr(node, "read_copy", broken)
    return path


def commands(path: Path) -> list[str]:
    (path.parent / "commands").write_text("configure primitive x Dummy\nnode server\nconfigure show x\n")
    return ["-f", str(path.parent / "commands")]


def test_internal_error_prints_one_line_and_the_session_continues(
    cib: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert crm.main(commands(cib)) == 1
    out, err = capsys.readouterr()
    kept = cib.parent / "cache" / "crm" / "last-error.txt"
    assert err.strip().splitlines() == [
        f"ERROR: 2: unexpected error: KeyError: 'nonsense'; this is a bug in crm: the details are in {kept}"
    ]
    assert out == "primitive x Dummy\n"
    assert "Traceback" in kept.read_text()
    assert "node server" in kept.read_text()
    assert kept.stat().st_mode & 0o777 == 0o600


def test_request_that_the_controller_rejects_is_not_reported_as_a_bug(
    cib: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def rejected(*_: object, **_options: object) -> None:
        raise ClientError(1, "the request was rejected", ("  the reason",))

    monkeypatch.setattr(node, "read_copy", rejected)
    assert crm.main(["node", "server"]) == 1
    assert capsys.readouterr().err == "ERROR: the request was rejected\n  the reason\n"


def test_debug_shows_the_traceback(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert crm.main(["-d", *commands(cib)]) == 1
    assert "in broken" in capsys.readouterr().err


def test_regression_mode_echoes_input_lines(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (cib.parent / "commands").write_text("# what\n\nconfigure\n show \\\n  db\n# end")
    assert crm.main(["-R", "-f", str(cib.parent / "commands")]) == 0
    assert capsys.readouterr().out == (
        ".INP: # what\n.INP: \n.INP: configure\n.INP:  show \\\n.INP:   db\nprimitive db Dummy\n.INP: # end\n"
    )


def test_abbreviations_work_interactively_but_not_in_scripts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    (tmp_path / "commands").write_text("conf show db\n")
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    assert crm.main(["conf", "show", "db"]) == 0
    assert '"conf" is accepted as "configure"' in capsys.readouterr().err
    assert crm.main(["-f", str(tmp_path / "commands")]) == 1
    assert "scripts must use the full name 'configure'" in capsys.readouterr().err
