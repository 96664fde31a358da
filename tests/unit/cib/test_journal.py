"""Preallocation of the CIB journal, and its behaviour on a full disk."""

from __future__ import annotations

import errno
import os
from pathlib import Path

from cib.disk.file_operations import Files
from cib.disk.journal import JOURNAL, PREALLOCATED_BYTES
from cib.replication.events import Persisted, PersistFailed
from cib.store import Store
from tests.unit.cib.test_store import Writer, nothing_wrong


class FullFiles(Files):
    """A directory on a disk that can be without room for anything new."""

    is_full = False
    created = 0

    def _create(self, name: str) -> int:
        self.created += 1
        if self.is_full:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), name)
        return super()._create(name)


def test_change_is_written_to_preallocated_space(tmp_path: Path) -> None:
    """The disk would have to note a new length as well, which takes it as long again."""
    files = FullFiles(tmp_path)
    store = Store.open(tmp_path, nothing_wrong, files)
    writer = Writer(store)
    store.perform(writer.change("a"))
    store.perform(writer.change("b"), journal=True)
    length, created = (tmp_path / JOURNAL).stat().st_size, files.created
    assert length > PREALLOCATED_BYTES
    for name in "cdef":
        store.perform(writer.change(name), journal=True)
    assert ((tmp_path / JOURNAL).stat().st_size, files.created) == (length, created)
    assert store.catch_up()
    store.perform(writer.change("g"), journal=True)
    assert (tmp_path / JOURNAL).stat().st_size == length
    assert Store.open(tmp_path, nothing_wrong).point == writer.point


def test_journal_grows_beyond_its_preallocation(tmp_path: Path) -> None:
    store = Store.open(tmp_path, nothing_wrong)
    writer = Writer(store)
    store.perform(writer.change("a"))
    for number in range(5):
        store.perform(writer.change(str(number) * (PREALLOCATED_BYTES // 2)), journal=True)
    assert Store.open(tmp_path, nothing_wrong).point == writer.point


def test_full_disk_keeps_journalled_changes_and_rejects_new_ones(tmp_path: Path) -> None:
    files = FullFiles(tmp_path)
    store = Store.open(tmp_path, nothing_wrong, files)
    writer = Writer(store)
    store.perform(writer.change("a"))
    store.perform(writer.change("b"), journal=True)
    files.is_full = True
    kept = writer.change("c")
    assert store.perform(kept, journal=True) == Persisted(kept.token)
    assert not store.catch_up()
    assert not store.catch_up()
    [told] = store.take_notes()
    assert f"No space left on device. The latest changes are safe in {JOURNAL}" in told.text
    assert Store.open(tmp_path, nothing_wrong).point == kept.point
    assert isinstance(store.perform(writer.change("d"), journal=True), PersistFailed)
    files.is_full = False
    last = writer.change("e")
    assert store.perform(last, journal=True) == Persisted(last.token)
    assert Store.open(tmp_path, nothing_wrong).point == last.point
