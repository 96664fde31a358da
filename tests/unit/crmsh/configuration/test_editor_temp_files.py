"""Temporary files that contain passwords are removed if the shell is terminated during an edit."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from crmsh.shell import crm
from crmsh.shell.external_programs import edit_file
from crmsh.shell.signal_exit import exit_on_signal
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

ROOT = Path(__file__).parents[4]
EDITOR = """#!/bin/sh
stat -c %a "$1" "${1%/*}" >"$HOME/modes"
[ -e "$HOME/change" ] && sed -i s/Dummy/Stateful/ "$1"
cp "$1" "$1~"
echo "$1" >"$HOME/name.new"
mv "$HOME/name.new" "$HOME/name"
exec sleep 60
"""


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A user with a CIB in which there is a password, and an editor that he does not leave."""
    (tmp_path / "tmp").mkdir()
    editor = tmp_path / "editor"
    editor.write_text(EDITOR)
    editor.chmod(0o755)
    for name, value in (("HOME", "."), ("TMPDIR", "tmp"), ("CIB_file", "cib.xml"), ("EDITOR", "editor")):
        monkeypatch.setenv(name, str(tmp_path / value))
    for name in ("XDG_RUNTIME_DIR", "XDG_CACHE_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(tempfile, "tempdir", None)
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    run(tmp_path / "cib.xml", "configure primitive p Dummy params passwd=geheim")
    return tmp_path


@contextmanager
def editing(home: Path) -> Iterator[subprocess.Popen[str]]:
    """A shell whose editor has been at work."""
    with subprocess.Popen(
        [sys.executable, "-m", "crmsh.shell.crm", "configure", "edit", "p"],
        cwd=ROOT, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, start_new_session=True,
    ) as process:  # fmt: skip
        try:
            while not (home / "name").exists():
                assert process.poll() is None
                time.sleep(0.01)
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def with_the_password(home: Path) -> list[str]:
    return [path.name for path in home.rglob("*") if path.is_file() and b"geheim" in path.read_bytes()]


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGTERM])
@pytest.mark.parametrize("changed", [False, True])
def test_termination_by_signal_leaves_no_password_on_disk(home: Path, number: int, changed: bool) -> None:
    if changed:
        (home / "change").touch()
    with editing(home) as process:
        assert (home / "modes").read_text().split() == ["600", "700"]
        process.send_signal(number)
        said = process.communicate()[1]
    assert process.returncode == 128 + number
    assert with_the_password(home) == ["cib.xml"]
    assert not list((home / "tmp").iterdir())
    kept = home / ".cache/crm/edited.crm"
    assert kept.exists() == changed
    assert ("an edit was interrupted" in said) == changed
    if changed:
        assert "Stateful params passwd=******" in " ".join(kept.read_text().replace("\\\n", "").split())
        assert kept.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("changed", [False, True])
def test_next_start_removes_the_files_of_a_killed_shell(
    home: Path, changed: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    if changed:
        (home / "change").touch()
    with editing(home):
        assert crm.main(["configure", "show", "p"]) == 0
        assert Path((home / "name").read_text().strip()).exists(), "a text that somebody works on was removed"
    capsys.readouterr()
    assert crm.main(["configure", "show", "p"]) == 0
    assert with_the_password(home) == ["cib.xml"]
    assert ("an edit was interrupted; the text is saved in" in capsys.readouterr().err) == changed
    if changed:
        assert crm.main(["configure", "load", "update", str(home / ".cache/crm/edited.crm")]) == 0
        assert 'name="passwd" value="geheim"' in (home / "cib.xml").read_text()
        assert 'type="Stateful"' in (home / "cib.xml").read_text()


def test_next_report_removes_the_files_of_a_killed_report(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PACEKEEPER_LOG_DIR", str(home))
    (home / "ha-log").touch()
    left = home / "tmp/.crm-report-killed"
    left.mkdir(mode=0o700)
    (left / "cib.xml").touch()
    assert crm.main(["report", "-S", "-M", str(home / "tmp/report")]) == 0
    assert [path.name for path in (home / "tmp").iterdir()] == ["report.tar.bz2"]
    assert crm.main(["-H", str(home / "tmp/report.tar.bz2"), "history", "info"]) == 0
    assert [path.name for path in (home / "tmp").iterdir()] == ["report.tar.bz2"]


def test_editing_works_without_a_home_directory(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/proc/nowhere")
    monkeypatch.setenv("EDITOR", "sed -i s/Dummy/Stateful/")
    assert crm.main(["configure", "edit", "p"]) == 0
    assert 'type="Stateful"' in (home / "cib.xml").read_text()
    assert not list((home / "tmp").iterdir())


def test_signal_during_editor_startup_also_terminates_the_editor(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    started: list[subprocess.Popen[bytes]] = []

    class Interrupted(subprocess.Popen[bytes]):
        def __init__(self, command: list[str]) -> None:
            super().__init__(command)
            started.append(self)
            os.kill(os.getpid(), signal.SIGTERM)  # before anybody has the object

    monkeypatch.setattr("crmsh.shell.external_programs.subprocess.Popen", Interrupted)
    with pytest.raises(SystemExit) as ended, exit_on_signal():
        edit_file("60", "sleep")
    signal.alarm(0)
    assert ended.value.code == 128 + signal.SIGTERM
    assert started[0].returncode == -signal.SIGTERM
