"""Installation and removal of command links, including interruption at any step."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from manage.installation.system import command_links, pacemaker_detection
from manage.installation.system.errors import InstallError
from manage.installation.system.file_diversions import OWN_LIST

pytestmark = pytest.mark.skipif(shutil.which("dpkg-divert") is None, reason="there is no dpkg-divert")

TAKEN, FREE = Path("/usr/sbin/crm_mon"), Path("/usr/sbin/crm")
OURS = Path("/opt/pacekeeper/bin")
BOTH = pytest.mark.parametrize("root", ["dpkg", "rpm"], indirect=True)


class PowerCutError(BaseException):
    """Whatever was under way has ended here."""


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, request: pytest.FixtureRequest) -> Path:
    """A machine on which another package has `crm_mon`, and nobody `crm`."""
    monkeypatch.setattr(command_links, "programs", lambda: {path: OURS / path.name for path in (TAKEN, FREE)})
    monkeypatch.setattr(command_links, "grammars", dict)
    monkeypatch.setattr(command_links, "own_program", lambda: OURS / "pacekeeper")
    monkeypatch.setattr(pacemaker_detection, "running_daemons", list)
    for directory in ("usr/sbin", "var/lib/dpkg"):
        (tmp_path / directory).mkdir(parents=True)
    (tmp_path / "usr/sbin/crm_mon").write_text("theirs")
    if getattr(request, "param", "") == "rpm":
        command_links.below(tmp_path, OWN_LIST).parent.mkdir(parents=True)
        command_links.below(tmp_path, OWN_LIST).touch()
    return tmp_path


def state(root: Path) -> dict[str, str]:
    """Every file and what it is; dpkg's own list as dpkg shows it."""
    found = {
        str(path.relative_to(root)): str(path.readlink()) if path.is_symlink() else path.read_text()
        for path in root.rglob("*")
        if not path.is_dir() or path.is_symlink()
        if "var/lib/dpkg" not in str(path)
    }
    shown = subprocess.run(["dpkg-divert", "--root", root, "--list"], capture_output=True, text=True, check=True)
    return found | ({"diverted": shown.stdout} if shown.stdout else {})


def interruptions(monkeypatch: pytest.MonkeyPatch, work: Callable[[], object]) -> Iterator[None]:
    """Do `work` with a power cut before its first change, then before its second, … until it ends by itself."""
    left = 0

    def cut_before(change: Callable[..., object]) -> Callable[..., object]:
        def changed(*arguments: object, **named: object) -> object:
            nonlocal left
            if left == 0:
                raise PowerCutError
            left -= 1
            return change(*arguments, **named)

        return changed

    for allowed in range(100):
        left = allowed
        with monkeypatch.context() as patched:
            for where, name in ((os, "link"), (os, "replace"), (Path, "unlink"), (Path, "touch"), (Path, "symlink_to")):
                patched.setattr(where, name, cut_before(getattr(where, name)))
            for name in ("add", "remove"):
                patched.setattr(command_links.Diversions, name, cut_before(getattr(command_links.Diversions, name)))
            try:
                work()
            except PowerCutError:
                pass
            else:
                return
        yield
    raise AssertionError("it never ends")


@BOTH
def test_all_commands_are_linked_until_restored(root: Path) -> None:
    before = state(root)
    assert command_links.place(root) == [TAKEN]
    placed = state(root)
    assert placed["usr/sbin/crm_mon"] == str(OURS / "crm_mon")
    assert placed["usr/sbin/crm_mon.distrib"] == "theirs"
    assert placed["usr/sbin/crm"] == str(OURS / "crm")
    assert command_links.is_placed(root)
    assert command_links.place(root) == [TAKEN]
    assert state(root) == placed
    assert command_links.restore_originals(root) == [TAKEN]
    assert state(root) == before
    assert command_links.restore_originals(root) == []
    assert state(root) == before


@BOTH
def test_plain_installation_links_only_unused_names(root: Path) -> None:
    before = state(root)
    command_links.link_free_names(root)
    offered = state(root)
    assert offered.keys() - before.keys() == {"usr/sbin/crm", "usr/sbin/pacekeeper"}
    command_links.place(root)
    command_links.restore_originals(root)
    assert state(root) == offered
    command_links.place(root)
    command_links.withdraw(root)
    assert state(root) == before


@BOTH
@pytest.mark.parametrize("is_resumed", [True, False])
@pytest.mark.parametrize("change", [command_links.place, command_links.restore_originals])
def test_an_interrupted_change_is_finished_or_undone_by_the_next(
    root: Path, monkeypatch: pytest.MonkeyPatch, change: Callable[[Path], object], is_resumed: bool
) -> None:
    undo = command_links.restore_originals if change is command_links.place else command_links.place
    undo(root)
    before = state(root)
    for _ in interruptions(monkeypatch, lambda: change(root)):
        assert os.path.lexists(root / "usr/sbin/crm_mon")
        if is_resumed:
            change(root)
        undo(root)
        assert state(root) == before


def test_command_updated_by_dpkg_is_restored(root: Path) -> None:
    command_links.place(root)
    (root / "usr/sbin/crm_mon.distrib").write_text("theirs, newer")
    (root / "usr/sbin/crm.distrib").write_text("a package that came later")
    assert command_links.restore_originals(root) == [FREE, TAKEN]
    assert (root / "usr/sbin/crm_mon").read_text() == "theirs, newer"
    assert (root / "usr/sbin/crm").read_text() == "a package that came later"


@pytest.mark.parametrize("root", ["rpm"], indirect=True)
@pytest.mark.parametrize("is_noticed", [True, False])
def test_command_updated_by_rpm_is_restored(root: Path, is_noticed: bool) -> None:
    command_links.place(root)
    for path in (TAKEN, FREE):
        command_links.below(root, path).unlink()
        command_links.below(root, path).write_text("theirs, newer")
    if is_noticed:
        assert command_links.place(root) == [FREE, TAKEN]
        assert state(root)["usr/sbin/crm_mon"] == str(OURS / "crm_mon")
    assert command_links.restore_originals(root) == [FREE, TAKEN]
    assert [path.read_text() for path in (root / "usr/sbin").iterdir()] == ["theirs, newer"] * 2


def test_conflict_is_reported_and_changes_nothing(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    aside = root / "usr/sbin/crm_mon.distrib"
    aside.write_text("somebody's")
    before = state(root)
    with pytest.raises(InstallError, match=r"/usr/sbin/crm_mon\.distrib already exists"):
        command_links.place(root)
    assert state(root) == before
    aside.unlink()
    subprocess.run(["dpkg-divert", "--quiet", "--root", root, "--no-rename", "--add", FREE], check=True)
    before = state(root)
    with pytest.raises(InstallError, match="/usr/sbin/crm is diverted by the administrator"):
        command_links.place(root)
    assert state(root) == before
    monkeypatch.setattr(pacemaker_detection, "running_daemons", lambda: ["corosync", "pacemakerd"])
    with pytest.raises(InstallError, match=r"still running on this machine \(corosync, pacemakerd\)"):
        command_links.place(root)
    assert state(root) == before


def test_corosync_stack_keeps_the_corosync_daemon_and_tools(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    tool = Path("/usr/sbin/corosync-cfgtool")
    monkeypatch.setattr(command_links, "programs", lambda: {path: OURS / path.name for path in (TAKEN, tool)})
    command_links.below(root, tool).write_text("real")
    assert command_links.place(root) == [tool, TAKEN]
    monkeypatch.setattr(pacemaker_detection, "running_daemons", lambda: ["corosync", "corosync-qdevic"])
    assert command_links.place(root, keeps_corosync=True) == [TAKEN]
    assert state(root)["usr/sbin/corosync-cfgtool"] == "real"
    assert "corosync" not in state(root)["diverted"]
    monkeypatch.setattr(pacemaker_detection, "running_daemons", lambda: ["corosync", "pacemakerd"])
    with pytest.raises(InstallError, match=r"still running on this machine \(pacemakerd\)"):
        command_links.place(root, keeps_corosync=True)


def test_without_dpkg_only_unused_names_are_linked(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shutil, "which", lambda _program: None)
    with pytest.raises(InstallError, match="/usr/sbin/crm_mon belongs to another package"):
        command_links.place(root)
    (root / "usr/sbin/crm_mon").unlink()
    assert command_links.place(root) == []
    command_links.restore_originals(root)
    assert not list((root / "usr/sbin").iterdir())
