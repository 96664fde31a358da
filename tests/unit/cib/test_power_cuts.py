"""After a power failure, the store recovers the last acknowledged CIB or a newer one.

It never loads a torn file or mistakes a crash for a manual edit. Short scenarios cut the power after every system
call, with every subset of unsynced data. Long scenarios randomly cut the power, kill the process, and fill and free
the disk.
"""

from random import Random

import pytest

from cib.disk.startup_recovery import DocumentOrigin
from cib.document import Document
from cib.replication.events import Persist, Persisted
from cib.replication.version_history import HistoryPoint
from cib.store import Store
from tests.unit.cib.disk import Disk, DiskFiles
from tests.unit.cib.test_store import PLACE, Writer, nothing_wrong

SEEDS = 100
LIVES = 12
"""Of the process in one long history."""


def opened(disk: Disk) -> tuple[Store, DiskFiles]:
    files = DiskFiles(disk)
    return Store.open(PLACE, nothing_wrong, files), files


def recorded(disk: Disk) -> tuple[Store, DiskFiles]:
    """A start of which every call is recorded."""
    files = DiskFiles(disk)
    files.records = True
    return Store.open(PLACE, nothing_wrong, files), files


class Promise:
    """What the store answered for, and all that was ever given to it."""

    def __init__(self, store: Store) -> None:
        self.last = store.point
        self.digests = {store.point.digest}

    def given(self, effect: Persist) -> None:
        self.digests.add(effect.point.digest)

    def kept(self, point: HistoryPoint) -> None:
        self.last = point

    def holds(self, store: Store) -> None:
        assert store.origin in (DocumentOrigin.OURS, DocumentOrigin.EMPTY, DocumentOrigin.ARCHIVE)
        assert store.divergences() == (), "a crash is nobody's edit"
        assert (store.point.stamp, store.point.version) >= (self.last.stamp, self.last.version)
        assert store.point.digest in self.digests
        assert store.document.configuration_digest() == store.point.digest


def snapshot(disk: Disk) -> frozenset[tuple[str, bytes]]:
    return frozenset((name, disk.contents[number]) for name, number in disk.names.items())


@pytest.mark.parametrize("journal", [False, True])
def test_acknowledged_version_survives_power_loss_at_every_system_call(journal: bool) -> None:
    store, files = opened(Disk())
    files.records = True
    promise, writer = Promise(store), Writer(store)
    seen: set[tuple[HistoryPoint, frozenset[tuple[str, bytes]]]] = set()
    for effect in (writer.change("a"), writer.confirm(3), writer.change("b"), writer.change("c"), writer.confirm(4)):
        promise.given(effect)
        files.states.clear()
        assert store.perform(effect, journal=journal) == Persisted(effect.token)
        for state in files.states:
            for left in state.after_power_cut():
                key = (promise.last, snapshot(left))
                if key not in seen:
                    seen.add(key)
                    promise.holds(opened(left)[0])
        promise.kept(effect.point)
        if journal and effect.token % 2 == 0:
            files.states.clear()
            assert store.catch_up()
            for state in files.states:
                for left in state.after_power_cut():
                    promise.holds(opened(left)[0])
    for left in files.disk.after_power_cut():
        promise.holds(opened(left)[0])
    assert len(seen) > 50


def test_unsynced_data_of_a_killed_controller_is_synced_before_use() -> None:
    """The next one sees all that was written; a power cut may still take what was not synced."""
    store, files = opened(Disk())
    writer = Writer(store)
    store.perform(writer.change("a"))
    files.records = True
    effect = writer.change("b")
    store.perform(effect)
    for killed in files.states:
        successor, its_files = opened(killed)
        promise = Promise(successor)
        promise.digests.add(effect.point.digest)
        assert successor.is_kept
        for left in its_files.disk.after_power_cut():
            promise.holds(opened(left)[0])


@pytest.mark.parametrize("seed", range(SEEDS))
def test_random_power_cuts_kills_and_full_disks_lose_nothing(seed: int) -> None:
    chance = Random(seed)
    disk = Disk()
    store, files = opened(disk)
    promise = Promise(store)
    token = view = 0
    for _ in range(LIVES):
        writer = Writer(store)
        for _ in range(chance.randrange(6)):
            token += 1
            if chance.random() < 0.3:
                view += 1
                effect = writer.confirm(view)
            else:
                effect = writer.change(f"change {token}")
            promise.given(effect)
            files.calls_until_full = chance.randrange(25) if chance.random() < 0.3 else None
            if isinstance(store.perform(effect, journal=chance.random() < 0.7), Persisted):
                promise.kept(effect.point)
            if chance.random() < 0.3:
                store.catch_up()
        # The last thing that this process does is interrupted somewhere.
        files.records, files.calls_until_full = True, None
        last = writer.change(f"interrupted {token}")
        promise.given(last)
        store.perform(last, journal=chance.random() < 0.5)
        store.catch_up()
        interrupted = chance.choice(files.states)
        disk = interrupted if chance.random() < 0.3 else interrupted.after_some_power_cut(chance)
        store, files = opened(disk)
        promise.holds(store)
        if store.is_kept:
            promise.kept(store.point)


def test_repeatedly_interrupted_startup_preserves_the_journal() -> None:
    store, files = opened(Disk())
    writer = Writer(store)
    store.perform(writer.change("a"))
    store.perform(writer.change("b"), journal=True)
    assert store.is_ahead
    promise = Promise(store)
    promise.digests.add(writer.point.digest)
    promise.kept(writer.point)
    disks = [files.disk]
    for _ in range(3):
        interrupted: list[Disk] = []
        for disk in disks:
            successor, its_files = recorded(disk.copy())
            promise.holds(successor)
            interrupted += [left for state in its_files.states for left in state.after_power_cut()]
        disks = list({snapshot(disk): disk for disk in interrupted}.values())
    assert len(disks) > 10


def test_edit_after_a_crash_is_set_aside_if_the_journal_is_newer() -> None:
    """What was edited is not the newest version: nobody could see that in cib.xml."""
    store, files = opened(Disk())
    writer = Writer(store)
    store.perform(writer.change("a"))
    store.perform(writer.change("b"), journal=True)
    disk = files.disk
    found = disk.contents[disk.names["cib.xml"]]
    disk.contents[disk.names["cib.xml"]] = found.replace(b'description="a"', b'description="by hand"')
    successor, _ = opened(disk)
    assert successor.point == writer.point
    [kept] = successor.divergences()
    assert b"by hand" in (successor.read_kept(kept.name) or b"")
    assert "edited copy of the outdated version 0.1. The newest version on this node is 0.2" in kept.reason
    again, _ = opened(disk)
    assert (again.origin, again.point) == (DocumentOrigin.OURS, writer.point)


def test_manually_restored_cib_overrides_the_journal() -> None:
    store, files = opened(Disk())
    writer = Writer(store)
    for name in ("a", "b", "c"):
        store.perform(writer.change(name))
    store.perform(writer.change("d"), journal=True)
    disk = files.disk
    disk.contents[disk.names["cib.xml"]] = disk.contents[disk.names["cib-0.raw"]]
    for _ in range(2):
        restored, _ = opened(disk)
        assert b'description="a"' in restored.document.to_bytes()


def test_simulated_disk_can_lose_unsynced_data() -> None:
    files = DiskFiles(Disk())
    files.write("a", b"safe but for its name")
    assert {tuple(left.names) for left in files.disk.after_power_cut()} == {(), ("a",)}
    files.sync()
    files.write("b", b"new")
    files.rename("b", "a")
    found = {dict(snapshot(left)).get("a") for left in files.disk.after_power_cut()}
    assert found == {b"safe but for its name", b"new"}


def test_document_is_written_atomically() -> None:
    """The reader notices every torn form that the disk can leave."""
    store, _ = opened(Disk())
    content = store.document.to_disk_bytes()
    disk = Disk()
    disk.fill(1, content)
    for left in disk.possible_contents[1]:
        if left != content:
            with pytest.raises(Exception, match=r"."):
                Document.from_bytes(left)
