"""The next start loads an edit of cib.xml only if it was made on the stopped node."""

import asyncio
import errno
import shutil
import time

import pytest

from cib.disk.conflicting_copies import ConflictingCopies
from crmd.daemon import daemon, unclean_stop
from ipc.files.node_directories import NodeDirectories
from tests.unit.crmd.daemon.test_persistence import Bench


def edit(directory):
    time.sleep(0.02)  # File times have a resolution of one timer tick.
    path = directory / "cib.xml"
    path.write_text(path.read_text().replace('description="first"', 'description="by hand"'))


def run_node(directories, before_stop):
    async def scenario():
        bench = Bench(directories.cib)
        await bench.change("first")
        await bench.wait(lambda: bench.has("first"))
        await bench.thread.poll_edits()
        before_stop()
        await bench.thread.close()

    asyncio.run(scenario())


def next_start(directories):
    """Return whether the edit is loaded, and the number of pending edits."""
    store = daemon._open_store(directories)  # noqa: SLF001
    return b"by hand" in store.document.to_bytes(), len(store.pending_edits)


@pytest.fixture
def node(tmp_path, monkeypatch):
    monkeypatch.setattr(daemon, "validate", lambda _: ())
    return NodeDirectories(*[tmp_path / "node"] * 4)


@pytest.fixture
def crashed(node, tmp_path):
    """The directories of a node that has lost power."""
    copy = NodeDirectories(*[tmp_path / "crashed"] * 4)
    run_node(node, lambda: shutil.copytree(node.cib, copy.cib))
    return copy


def test_an_edit_just_before_a_power_cut_stays_pending(crashed, monkeypatch):
    edit(crashed.cib)
    monkeypatch.setattr(unclean_stop, "boot_clock", lambda: 0)
    assert next_start(crashed) == (False, 1)


def test_an_edit_after_the_boot_of_a_crashed_node_is_loaded(crashed):
    edit(crashed.cib)
    assert next_start(crashed) == (True, 0)


def test_an_edit_after_a_clean_stop_is_loaded_after_a_reboot(node, monkeypatch):
    run_node(node, lambda: None)
    edit(node.cib)
    monkeypatch.setattr(unclean_stop, "boot_clock", lambda: 0)
    assert next_start(node) == (True, 0)


def test_an_edit_that_a_full_disk_could_not_save_stays_pending(node, monkeypatch):
    def full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as disk:
        disk.setattr(ConflictingCopies, "save_edit", full)
        run_node(node, lambda: edit(node.cib))
    assert next_start(node) == (False, 1)
