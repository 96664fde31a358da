"""The CIB is mirrored to Pacemaker's directory. Only a deliberately restored file is imported from there."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest

from cib.schema import validate
from cib.store import Store
from crmd.corosync_conf import PLACED
from crmd.pacemaker_cib_mirror import (
    DIRECTORY,
    REFUSED,
    SIGNATURE,
    open_store,
    restore_originals,
    take_over,
    update_mirror,
)

PACEMAKERS = {"cib.xml": b"<theirs/>", "cib.xml.sig": b"0", "cib-0.raw": b"<older/>", "cib.last": b"1"}


def document(resource: str, epoch: int) -> str:
    return (
        f'<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="{epoch}" num_updates="0"><configuration>'
        f'<crm_config/><nodes/><resources><primitive id="{resource}" class="ocf" provider="pacekeeper" type="Dummy"/>'
        "</resources><constraints/></configuration></cib>"
    )


class Machine:
    """A node of ours that was Pacemaker's, and has a configuration of version 5."""

    def __init__(self, root: Path) -> None:
        self.root, self.ours, self.theirs = root, root / "ours", root / DIRECTORY.relative_to("/")
        self.mark = root / PLACED.relative_to("/")
        for directory in (self.ours, self.theirs, self.mark.parent):
            directory.mkdir(parents=True)
        self.mark.touch()
        for name, content in (PACEMAKERS | {"shadow.mine": b"<shadow/>"}).items():
            (self.theirs / name).write_bytes(content)
        for resource, epoch in (("first", 4), ("now", 5)):
            (self.ours / "cib.xml").write_text(document(resource, epoch))
            Store.open(self.ours, validate)

    def start(self) -> Store:
        store = open_store(self.root, self.ours, validate)
        update_mirror(self.root, self.ours)
        return store

    def runs(self) -> tuple[str, int]:
        found = self.start().document
        return found.root.find(".//primitive").get("id"), found.version.epoch

    def restore(self, text: str) -> None:
        """As pcs does it."""
        (self.theirs / "cib.xml").write_text(text)
        (self.theirs / SIGNATURE).unlink(missing_ok=True)

    def files(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.theirs.iterdir()}


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def test_cib_and_archives_are_mirrored_and_original_files_are_restored(machine: Machine) -> None:
    before = machine.files()
    machine.start()
    shown = machine.theirs / "cib.xml"
    assert (shown.is_symlink(), shown.stat().st_mode & 0o777) == (False, 0o600)
    assert shown.read_bytes() == (machine.ours / "cib.xml").read_bytes()
    assert [content for name, content in machine.files().items() if name.endswith(".raw")] == []
    shutil.copy(machine.ours / "cib-0.raw", machine.ours / "cib-10.raw")
    (machine.ours / "cib-0.raw").rename(machine.ours / "cib-7.raw")
    update_mirror(machine.root, machine.ours)
    assert sorted(machine.files()) == ["cib-7.raw", "cib.xml", SIGNATURE, "shadow.mine"], "all but the present one"
    restore_originals(machine.root)
    assert machine.files() == before
    assert os.listdir(machine.theirs.parent) == ["cib"]


def test_files_are_preserved_on_a_machine_that_is_not_a_node(machine: Machine) -> None:
    machine.mark.unlink()
    machine.restore(document("theirs", 9))
    before = machine.files()
    assert machine.runs() == ("now", 5)
    assert machine.files() == before


@pytest.mark.parametrize(("epoch", "taken_as"), [(4, 6), (5, 6), (9, 9)])
def test_restored_cib_is_imported_once_as_the_next_version(machine: Machine, epoch: int, taken_as: int) -> None:
    machine.start()
    machine.restore(document("first", epoch))
    assert machine.runs() == ("first", taken_as)
    assert machine.runs() == ("first", taken_as)


def test_a_machine_that_never_ran_can_be_restored(machine: Machine) -> None:
    for path in machine.ours.iterdir():
        path.unlink()
    take_over(machine.root)
    machine.restore(document("saved", 3))
    assert machine.runs() == ("saved", 3)


def test_old_pacemaker_cib_and_stale_mirror_are_not_imported(machine: Machine) -> None:
    machine.restore(document("pacemakers", 9))
    assert machine.runs() == ("now", 5)
    (machine.theirs / "cib.xml").write_text(document("behind", 4))
    assert machine.runs() == ("now", 5)


@pytest.mark.parametrize("text", ["", "<cib", document("x", 9).replace('class="ocf"', "")])
def test_invalid_cib_is_ignored_and_preserved(machine: Machine, text: str) -> None:
    machine.start()
    machine.restore(text)
    assert [note.level for note in machine.start().notes] == ["error"]
    assert machine.runs() == ("now", 5)
    assert machine.files()[REFUSED] == text.encode()


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change an owner")
def test_hacluster_cannot_restore_a_cib_and_gets_its_directory_back(machine: Machine) -> None:
    hacluster = 4711
    for directory in (machine.theirs, machine.theirs.parent):
        os.chown(directory, hacluster, -1)
    machine.start()
    assert (machine.theirs.stat().st_uid, machine.theirs.stat().st_mode & 0o777) == (0, 0o700)
    os.chown(machine.theirs, hacluster, -1)  # The owner of the parent directory can replace this one.
    machine.restore(document("forged", 9))
    assert machine.runs() == ("now", 5)
    machine.restore(document("saved", 9))
    os.chown(machine.theirs / "cib.xml", hacluster, -1)  # pcs does this.
    assert machine.runs() == ("saved", 9)
    restore_originals(machine.root)
    assert (machine.theirs.stat().st_uid, machine.theirs.stat().st_mode & 0o777) == (hacluster, 0o750)


def test_symlink_from_the_directory_owner_is_not_followed(machine: Machine) -> None:
    machine.start()
    other = machine.root / "other"
    other.write_text(document("linked", 9))
    for name in ("cib.xml", SIGNATURE):
        (machine.theirs / name).unlink()
    for name in ("cib.xml", ".cib.xml.pacekeeper"):
        (machine.theirs / name).symlink_to(other)
    assert machine.runs() == ("now", 5)
    assert other.read_text() == document("linked", 9)


@pytest.mark.parametrize("renamings", range(10))
def test_an_interruption_loses_none_of_pacemakers_files(machine: Machine, renamings: int, monkeypatch) -> None:
    before, rename, left = machine.files(), os.rename, iter(range(renamings))

    def until_the_power_goes(*words, **named) -> None:
        if next(left, None) is None:
            raise OSError("no power")
        rename(*words, **named)

    with monkeypatch.context() as patched:
        patched.setattr(os, "rename", until_the_power_goes)
        with pytest.raises(OSError, match="no power"):
            (take_over(machine.root), restore_originals(machine.root))
    assert machine.runs() == ("now", 5)
    restore_originals(machine.root)
    assert machine.files() == before


def test_symlinked_directory_is_not_modified(machine: Machine) -> None:
    before = machine.files()
    machine.theirs.symlink_to(machine.theirs.rename(machine.root / "elsewhere"))
    assert machine.runs() == ("now", 5)
    restore_originals(machine.root)
    assert machine.files() == before
