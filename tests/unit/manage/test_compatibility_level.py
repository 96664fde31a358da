"""Storing and reading the compatibility level. tests/compatibility checks its effects."""

import os

import pytest

from crmsh.tools.compatibility_level import main
from manage.common.compatibility import VARIABLE, Conflict, level
from tests.run import ROOT


@pytest.fixture(autouse=True)
def stored(tmp_path, monkeypatch):
    monkeypatch.setenv("PACEKEEPER_CONFIG_DIR", str(tmp_path))
    monkeypatch.delenv(VARIABLE, raising=False)
    return tmp_path / "compatibility"


def test_the_variable_overrides_the_file_which_overrides_the_default(monkeypatch):
    assert level() == "1.0"
    assert main(["--if-unset", "0.1"]) == 0
    assert level() == "0.1"
    monkeypatch.setenv(VARIABLE, "1.0")
    assert level() == "1.0"


def test_an_upgrade_keeps_the_level_that_the_administrator_chose(capsys):
    assert (main(["1.0"]), main(["--if-unset", "0.1"]), main([])) == (0, 0, 0)
    assert capsys.readouterr().out.splitlines()[1:] == ["1.0"]


def test_every_user_can_read_the_level_despite_the_umask(stored):
    before = os.umask(0o077)
    try:
        main(["0.1"])
    finally:
        os.umask(before)
    assert stored.stat().st_mode & 0o777 == 0o644


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-be"])
@pytest.mark.parametrize("end", ["", "\r", " \r\n\r\n"])
def test_other_encodings_and_line_endings(stored, encoding, end):
    stored.write_bytes(f"0.1{end}".encode(encoding))
    assert level() == "0.1"


@pytest.mark.parametrize("arguments", [["0.2"], ["0.1", "1.0"], ["--if-unset"]])
def test_an_invalid_argument_changes_nothing(stored, arguments):
    assert main(arguments) == 64
    assert not stored.exists()


def test_an_invalid_file_is_reported_and_can_be_replaced(stored, capsys):
    stored.write_text("old\n")
    assert main([]) == 78
    assert f"'old' in {stored}: expected one of 0.1a, " in capsys.readouterr().err
    assert (main(["0.1"]), level()) == (0, "0.1")


def test_the_manual_has_the_same_table():
    rows = "".join(f"| {' | '.join(each.value)} |\n" for each in Conflict)
    assert f"---|\n{rows}\n" in (ROOT / "docs/user/compatibility.md").read_text()
