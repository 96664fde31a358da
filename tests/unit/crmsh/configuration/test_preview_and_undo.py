"""Tests for previewing and reverting changes: dry runs, undo, redo, earlier versions and `explain`."""

from __future__ import annotations

import io
from contextlib import nullcontext
from pathlib import Path

import pytest

from cib.document import Document
from cib.replication.events import Persist
from cib.replication.version_history import extend
from cib.store import Store
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.shell.crm import main
from ipc.files.node_directories import STATE_VARIABLE
from manage.cib_backend import FileBackend
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(path))
    return path


@pytest.mark.parametrize(
    ("line", "changes"),
    [
        ("resource stop db --dry-run", ["-primitive db Dummy", "+\tmeta target-role=Stopped", "no longer: start db"]),
        ("node standby alpha --dry-run", ["+\tattributes standby=on", "no longer: restart web on alpha"]),
        ("configure delete db --dry-run", ["-primitive db Dummy", "-order db-first db site"]),
        ("configure primitive x Dummy --dry-run", ["+primitive x Dummy", "will start x on alpha"]),
        ("--dry-run configure primitive x Dummy", ["+primitive x Dummy", "will start x on alpha"]),
        ("configure set vip.ip 192.0.2.10 --dry-run", []),
    ],
)
def test_dry_run_shows_changes_without_applying_them(
    cib: Path, capsys: pytest.CaptureFixture[str], line: str, changes: list[str]
) -> None:
    assert main(line.split()) == 0
    out = capsys.readouterr().out
    for change in changes:
        assert change in out
    assert bool(changes) == bool(out.strip())
    assert cib.read_text() == TWO_NODES


@pytest.mark.parametrize(
    "line",
    ["resource cleanup vip", "resource refresh", "node fence beta", "node clearstate beta", "cluster fence-test"],
)
def test_dry_run_rejects_cluster_actions(cib: Path, capsys: pytest.CaptureFixture[str], line: str) -> None:
    page = run(cib, f"{line} --help").out
    assert "--ignore-warnings" in page
    assert "--dry-run" not in page
    assert main([*line.split(), "--dry-run"]) == 1
    assert "--dry-run shows configuration changes only" in capsys.readouterr().err


def test_dry_run_commit_leaves_changes_pending(cib: Path) -> None:
    ran = run(cib, "configure", "primitive x Dummy", "commit --dry-run", "show changed", "undo")
    assert "will start x on alpha" in ran.out
    assert ran.out.endswith("primitive x Dummy\n")
    assert 'id="x"' not in ran.cib


def test_undo_and_redo_work_one_command_at_a_time(cib: Path) -> None:
    ran = run(cib, "configure", "delete db", "primitive x Dummy", "undo", "show type:primitive", "undo", "redo", "diff")
    assert [line for line in ran.out.splitlines() if line.startswith("primitive")][:2] == [
        "primitive vip IPaddr2 \\",
        "primitive web Dummy",
    ]
    assert "-primitive db Dummy" in ran.out
    assert "undone: primitive x Dummy" in ran.err
    assert "undone: delete db" in ran.err
    assert "redone: delete db" in ran.err
    assert 'id="db"' not in ran.cib
    assert 'id="x"' not in ran.cib


def test_new_change_clears_the_redo_history(cib: Path) -> None:
    ran = run(cib, "configure", "delete db", "undo", "primitive x Dummy", "redo", "undo", "undo")
    assert "there is nothing to redo" in ran.err
    assert "there is nothing to undo" in ran.err
    assert ran.cib == TWO_NODES


def test_explain_covers_the_active_and_the_pending_configuration(cib: Path) -> None:
    assert run(cib, "explain vip beta").out.startswith("vip is not on beta because beta is offline")
    ran = run(cib, "configure", "location away db -inf: alpha", "explain db alpha", "undo")
    assert ran.out.startswith("db is not on alpha because")
    assert "constraint away" in ran.out or "location away" in ran.out
    assert "there is no resource 'vap'; did you mean 'vip'?" in run(cib, "explain vap").err


def test_an_earlier_version_becomes_the_working_copy(
    cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(STATE_VARIABLE, str(tmp_path))
    store = Store.open(tmp_path / "cib", lambda _: ())
    document, point = Document.from_bytes(TWO_NODES.encode()), store.point
    for epoch, address in ((5, "192.0.2.10"), (6, "192.0.2.11"), (7, "192.0.2.12")):
        document.root.set("epoch", str(epoch))
        pair = next(pair for pair in document.root.iter("nvpair") if pair.get("name") == "ip")
        pair.set("value", address)
        point = extend(point, document.version, document.configuration_digest(), ("alpha",))
        store.perform(Persist(epoch, document.to_disk_bytes(), point))
    cib.write_text(document.to_bytes().decode())
    ran = run(cib, "configure", "checkpoints", "checkpoints 2", "diff", "undo", "checkpoints 9")
    assert "  1  version 0.6" in ran.out
    assert "the next commit changed: vip" in ran.out
    assert "-\tparams ip=192.0.2.12 \\\n+\tparams ip=192.0.2.10 \\" in ran.out
    assert "version 0.5 is now the working copy" in ran.err
    assert "there is no checkpoint '9'" in ran.err


def test_wait_option_can_follow_a_single_command(cib: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    waited: list[bool] = []
    monkeypatch.setattr(
        "crmsh.levels.framework.command_progress.reporting_outcome",
        lambda session, level: nullcontext(waited.append(session.wait)),
    )
    assert not run(cib, "resource stop db -w", "resource start db --wait -y", "resource stop db").failed
    assert waited == [True, True, False]


@pytest.mark.parametrize(("interactive", "told"), [(True, True), (False, False)])
def test_interactive_command_reports_the_resulting_cluster_actions(cib: Path, interactive: bool, told: bool) -> None:
    class Cluster(FileBackend):
        """Answers as a running cluster would, from a file."""

        live = True

    err = io.StringIO()
    session = ShellSession(Cluster(str(cib)), display="plain", out_stream=io.StringIO(), err_stream=err, path=[LEVEL])
    session.interactive = interactive
    assert run_line(session, "resource stop db")
    assert ("INFO: the cluster will stop vip on alpha" in err.getvalue()) is told
