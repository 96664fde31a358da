"""The on-disk CIB store handles startup, power failures, manual edits and full disks."""

import errno
import os
import shutil
from pathlib import Path

import pytest

from cib.disk.conflicting_copies import CONFLICTING_COPIES_MAX
from cib.disk.startup_recovery import DocumentOrigin, UnusableError
from cib.document import Document
from cib.errors import CibError
from cib.operations import Validator
from cib.replication.events import Diverged, Persist, Persisted, PersistFailed
from cib.replication.version_history import HistoryPoint, Stamp, confirm, extend
from cib.store import DOCUMENT, RECORD, Store, reason_of
from cib.typed_views.empty_cib import empty_document
from cib.values.validation_reports import Report
from tests.unit.cib.recorded_files import RecordedFiles, remains

PLACE = Path("/var/lib/pacekeeper/cib")


def nothing_wrong(_: Document) -> tuple[Report, ...]:
    return ()


def opened(files: RecordedFiles, validator: Validator = nothing_wrong) -> Store:
    return Store.open(PLACE, validator, files)


class Writer:
    """Makes the Persist effects of a replica whose configuration changes."""

    def __init__(self, store: Store) -> None:
        self.document = store.document
        self.point = store.point
        self.token = 0

    def change(self, name: str) -> Persist:
        root = self.document.root
        root.set("epoch", str(self.document.version.epoch + 1))
        resources = root.find("configuration/resources")
        assert resources is not None
        resources.set("description", name)
        digest = self.document.configuration_digest()
        self.point = extend(self.point, self.document.version, digest, ("n1",))
        return self.persist()

    def confirm(self, view: int) -> Persist:
        self.point = confirm(self.point, Stamp(view, 0), ("n1",))
        return self.persist()

    def persist(self) -> Persist:
        self.token += 1
        return Persist(self.token, self.document.to_disk_bytes(), self.point)


def written(*names: str) -> RecordedFiles:
    """A directory in which these changes were written."""
    files = RecordedFiles()
    store = opened(files)
    writer = Writer(store)
    for name in names:
        assert isinstance(store.perform(writer.change(name)), Persisted)
    return files


def edited(files: RecordedFiles, old: bytes, new: bytes) -> None:
    assert old in files.content[DOCUMENT]
    files.content[DOCUMENT] = files.content[DOCUMENT].replace(old, new)


def test_a_new_node_starts_with_an_empty_document_and_no_files() -> None:
    files = RecordedFiles()
    store = opened(files)
    assert store.is_new
    assert not store.is_kept
    assert str(store.document.version) == "0.0.0"
    assert files.content == {}


def test_stored_cib_is_reloaded_with_its_history() -> None:
    files = RecordedFiles()
    store = opened(files)
    writer = Writer(store)
    for effect in (writer.change("a"), writer.confirm(7), writer.change("b")):
        store.perform(effect)
    again = opened(files)
    assert again.origin is DocumentOrigin.OURS
    assert again.point == writer.point
    assert again.document.to_disk_bytes() == writer.document.to_disk_bytes()


def test_status_is_not_stored() -> None:
    document = empty_document()
    document.root[1].set("x", "y")
    assert b"status" not in document.to_disk_bytes()


def test_every_power_cut_leaves_the_last_acknowledged_version_or_a_newer_one() -> None:
    """After each operation, with every part of what was not synced, and with the next file half written."""
    files = RecordedFiles()
    store = opened(files)
    writer = Writer(store)
    acknowledged: list[tuple[int, HistoryPoint]] = [(0, store.point)]
    written_points = [store.point]
    for effect in [writer.change("a"), writer.confirm(3), writer.change("b"), writer.change("c"), writer.confirm(4)]:
        written_points.append(effect.point)
        assert store.perform(effect) == Persisted(effect.token)
        acknowledged.append((len(files.log), effect.point))
    cases = 0
    for stop in range(len(files.log) + 1):
        last = [point for done, point in acknowledged if done <= stop][-1]
        for content in remains({}, files.log, stop):
            cases += 1
            found = opened(RecordedFiles(content))
            assert found.origin in (DocumentOrigin.OURS, DocumentOrigin.EMPTY, DocumentOrigin.ARCHIVE)
            assert not any("edited" in note.text for note in found.notes)
            assert found.point.version >= last.version
            assert (found.point.version, found.point.stamp) >= (last.version, last.stamp)
            assert found.point.digest in {point.digest for point in written_points}
    assert cases > 60


def test_recovered_version_never_claims_an_unstored_stamp() -> None:
    files = written("a")
    store = opened(files)
    writer = Writer(store)
    before = store.point
    log_start = len(files.log)
    start = dict(files.content)
    # Several terms later: many changes were made elsewhere and come in one write.
    writer.point = confirm(writer.point, Stamp(9, 0), ("n1",))
    store.perform(writer.change("much later"))
    for stop in range(len(files.log) - log_start + 1):
        for content in remains(start, files.log[log_start:], stop):
            found = opened(RecordedFiles(content))
            assert found.point in (before, writer.point)


def test_a_valid_edit_becomes_the_next_version() -> None:
    files = written("a", "b")
    edited(files, b'description="b"', b'description="by hand"')
    store = opened(files)
    assert store.origin is DocumentOrigin.EDITED
    assert str(store.document.version) == "0.3.0"
    assert b"by hand" in store.document.to_bytes()
    assert "edited while the cluster was stopped" in store.notes[0].text
    assert opened(files).origin is DocumentOrigin.OURS


def test_edit_records_its_base_version() -> None:
    files = written("a", "b")
    base = opened(files).point
    edited(files, b'description="b"', b'description="by hand"')
    assert opened(files).point.recent[-2].digest == base.digest


def test_edit_survives_a_power_cut_during_its_import() -> None:
    files = written("a")
    edited(files, b'description="a"', b'description="by hand"')
    start, log_start = dict(files.content), len(files.log)
    opened(files)
    for stop in range(len(files.log) - log_start + 1):
        for content in remains(start, files.log[log_start:], stop):
            found = opened(RecordedFiles(content))
            assert b"by hand" in found.document.to_bytes()
            assert str(found.document.version) == "0.2.0"


def test_edit_during_a_cluster_write_is_set_aside(monkeypatch: pytest.MonkeyPatch) -> None:
    files = RecordedFiles()
    store = opened(files)
    writer = Writer(store)
    store.perform(writer.change("a"))
    sync = files.sync

    def slow() -> None:
        edited(files, b'description="a"', b'description="by hand"')
        monkeypatch.setattr(files, "sync", sync)
        sync()

    monkeypatch.setattr(files, "sync", slow)
    store.perform(writer.change("b"))
    assert b'description="b"' in files.content[DOCUMENT]
    assert len([name for name in files.content if b"by hand" in (store.read_kept(name) or b"")]) == 1


def test_edit_before_the_new_file_is_durable_is_set_aside(monkeypatch: pytest.MonkeyPatch) -> None:
    files = RecordedFiles()
    store = opened(files)
    writer = Writer(store)
    sync = files.sync

    def slow() -> None:
        if b'description="a"' in files.content.get(DOCUMENT, b""):
            edited(files, b'description="a"', b'description="by hand"')
        sync()

    monkeypatch.setattr(files, "sync", slow)
    store.perform(writer.change("a"))
    store.perform(writer.change("b"))
    assert len([name for name in files.content if b"by hand" in (store.read_kept(name) or b"")]) == 1


def test_edit_during_a_startup_write_is_set_aside(monkeypatch: pytest.MonkeyPatch) -> None:
    files = written("a")
    with monkeypatch.context() as slow:
        slow.setattr(files, "sync", lambda: edited(files, b'description="a"', b'description="by hand"'))
        store = opened(files)
    store.perform(Writer(store).change("b"))
    assert len([name for name in files.content if b"by hand" in (store.read_kept(name) or b"")]) == 1


def test_formatting_and_outer_comments_do_not_count_as_an_edit() -> None:
    files = written("a")
    files.content[DOCUMENT] = files.content[DOCUMENT].replace(b"\n", b"\n\n   ")
    assert opened(files).origin is DocumentOrigin.OURS


def test_an_edit_of_an_older_version_is_kept_aside() -> None:
    files = written("a", "b", "c")
    old = files.content["cib-0.raw"]
    files.content[DOCUMENT] = old.replace(b'description="a"', b'description="a, edited"')
    store = opened(files)
    assert store.origin is DocumentOrigin.ARCHIVE
    assert b'description="c"' in store.document.to_bytes()
    [kept] = store.divergences()
    assert "edited copy of the outdated version 0.1" in kept.reason
    assert b"a, edited" in (store.read_kept(kept.name) or b"")


def test_malformed_edit_is_reported_and_the_last_good_version_is_used() -> None:
    files = written("a", "b")
    edited(files, b"<nodes/>", b"<nodes>")
    store = opened(files)
    assert store.origin is DocumentOrigin.ARCHIVE
    assert str(store.document.version) == "0.2.0"
    assert f"{PLACE}/cib.xml:7:" in store.notes[0].text
    assert "version 0.2 is used instead" in store.notes[0].text
    assert b"<nodes>" in (store.read_kept(store.divergences()[0].name) or b"")
    assert opened(files).origin is DocumentOrigin.OURS


def test_schema_invalid_edit_is_treated_like_a_malformed_one() -> None:
    files = written("a")
    edited(files, b'description="a"', b'description="by hand"')

    def refuses(document: Document) -> tuple[Report, ...]:
        if b"by hand" in document.to_bytes():
            return (Report("x", "error", "a hand is not allowed here", "resources", "", 5),)
        return ()

    store = opened(files, refuses)
    assert store.origin is DocumentOrigin.ARCHIVE
    assert "cib.xml:5:5: resources: a hand is not allowed here" in store.notes[0].text


def test_a_broken_file_without_an_earlier_version_stops_the_start() -> None:
    with pytest.raises(UnusableError, match=r"cib\.xml:1:\d+: "):
        opened(RecordedFiles({DOCUMENT: b"<cib><configuration></cib>"}))


def test_a_document_of_pacemaker_is_imported_as_it_is() -> None:
    document = empty_document()
    document.root.set("epoch", "42")
    files = RecordedFiles({DOCUMENT: document.to_bytes()})
    store = opened(files)
    assert store.origin is DocumentOrigin.IMPORTED
    assert str(store.document.version) == "0.42.0"
    assert RECORD in files.content


def test_a_missing_document_is_taken_from_the_archive() -> None:
    files = written("a", "b")
    del files.content[DOCUMENT]
    store = opened(files)
    assert store.origin is DocumentOrigin.ARCHIVE
    assert b'description="b"' in store.document.to_bytes()


def test_edit_while_running_is_set_aside_and_reported() -> None:
    files = written("a")
    store = opened(files)
    writer = Writer(store)
    edited(files, b'description="a"', b'description="by hand"')
    store.perform(writer.change("b"))
    [note] = store.take_notes()
    assert "crm cib apply-edit" in note.text
    assert b"by hand" in (store.read_kept(store.divergences()[0].name) or b"")
    assert b'description="b"' in files.content[DOCUMENT]


OPERATIONS = 7
"""Of one write: archive, record, its rename, sync, document, its rename, sync."""


def test_malformed_edit_while_running_is_set_aside() -> None:
    files = written("a")
    store = opened(files)
    files.content[DOCUMENT] = b"<cib"
    store.perform(Writer(store).change("b"))
    assert [store.read_kept(item.name) for item in store.divergences()] == [b"<cib"]
    assert b'description="b"' in files.content[DOCUMENT]


@pytest.mark.parametrize("failing_at", range(OPERATIONS))
def test_full_disk_is_reported_and_leaves_a_usable_directory(failing_at: int) -> None:
    broken = RecordedFiles(written("a").content)
    store = opened(broken)
    writer = Writer(store)
    broken.fail_from = failing_at
    assert store.perform(writer.change("b")) == PersistFailed(1, "No space left on device")
    broken.fail_from = None
    again = opened(RecordedFiles(broken.content))
    assert again.origin is DocumentOrigin.OURS
    assert isinstance(store.perform(writer.change("c")), Persisted)
    assert b'description="c"' in broken.content[DOCUMENT]
    assert store.take_notes() == [], "what half a write of ours left is nobody's edit"
    assert store.divergences() == ()


@pytest.mark.parametrize("failing_at", range(OPERATIONS))
def test_power_cut_after_a_failed_write_loses_no_stored_version(failing_at: int) -> None:
    broken = RecordedFiles(written("a").content)
    store = opened(broken)
    writer = Writer(store)
    kept = store.point
    broken.fail_from = failing_at
    store.perform(writer.change("b"))
    broken.fail_from = None
    effect = writer.change("c")
    assert store.perform(effect) == Persisted(effect.token)
    assert store.perform(writer.confirm(5)) == Persisted(effect.token + 1)
    operations = len(broken.log)
    for stop in range(operations + 1):
        for content in remains(written("a").content, broken.log, stop):
            found = opened(RecordedFiles(content))
            assert found.origin in (DocumentOrigin.OURS, DocumentOrigin.ARCHIVE)
            assert (found.point.version, found.point.stamp) >= (kept.version, kept.stamp)
            if stop == operations:
                assert (found.point.version, found.point.stamp) == (effect.point.version, Stamp(5, 0))
    assert operations >= OPERATIONS + 3


@pytest.mark.parametrize("failing_at", range(4 + OPERATIONS))
def test_edit_while_running_survives_a_disk_failure(failing_at: int) -> None:
    broken = RecordedFiles(written("a").content)
    store = opened(broken)
    writer = Writer(store)
    edited(broken, b'description="a"', b'description="by hand"')
    broken.fail_from = failing_at
    store.perform(writer.change("b"))
    broken.fail_from = None
    effect = writer.change("c")
    assert store.perform(effect) == Persisted(effect.token)
    kept = [store.read_kept(item.name) or b"" for item in store.divergences()]
    assert any(b"by hand" in content for content in kept)


def test_read_only_disk_is_reported_and_the_node_runs_from_memory() -> None:
    files = written("a")
    edited(files, b'description="a"', b'description="by hand"')
    files.fail_from = len(files.log)
    store = opened(files)
    assert not store.is_kept
    assert b"by hand" in store.document.to_bytes()
    assert any("held only in memory" in note.text for note in store.notes)


def test_a_new_stamp_makes_no_new_archive(tmp_path: Path) -> None:
    """The hundred archives are for versions, not for elections."""
    store = Store.open(tmp_path, nothing_wrong)
    writer = Writer(store)
    store.perform(writer.change("a"), journal=True)
    for view in range(2, 6):
        store.perform(writer.confirm(view), journal=True)
        assert store.catch_up()
    assert [path.name for path in tmp_path.glob("*.raw")] == ["cib-0.raw"]
    assert Store.open(tmp_path, nothing_wrong).point == writer.point


def test_deleted_directory_is_recreated_with_its_contents(tmp_path: Path) -> None:
    directory = tmp_path / "cib"
    store = Store.open(directory, nothing_wrong)
    writer = Writer(store)
    store.perform(writer.change("a"))
    shutil.rmtree(directory)
    assert isinstance(store.perform(writer.confirm(3)), Persisted)
    again = Store.open(directory, nothing_wrong)
    assert (again.origin, again.point) == (DocumentOrigin.OURS, writer.point)


def test_node_runs_from_memory_until_its_directory_can_be_created(tmp_path: Path) -> None:
    (tmp_path / "state").write_text("where the state directory should be")
    store = Store.open(tmp_path / "state" / "cib", nothing_wrong)
    assert not store.is_kept
    [note] = store.take_notes()
    assert f"the directory {tmp_path}/state/cib is missing and cannot be created" in note.text
    assert "held only in memory" in note.text
    assert "may be fenced" in note.text
    writer = Writer(store)
    assert isinstance(store.perform(writer.change("a")), PersistFailed)
    (tmp_path / "state").unlink()
    assert isinstance(store.perform(writer.change("b")), Persisted)
    assert Store.open(tmp_path / "state" / "cib", nothing_wrong).point == writer.point


def test_cib_file_that_appears_at_run_time_is_set_aside() -> None:
    """A file system that was mounted late, or a file that somebody laid there."""
    files = RecordedFiles()
    store = opened(files)
    late = written("a").content[DOCUMENT]
    files.content[DOCUMENT] = late
    assert isinstance(store.perform(Writer(store).change("b")), Persisted)
    assert [store.read_kept(item.name) for item in store.divergences()] == [late]


def test_listing_saved_copies_reports_an_unreadable_disk() -> None:
    class Broken(RecordedFiles):
        def names(self) -> list[str]:
            raise OSError(errno.EIO, "Input/output error")

    with pytest.raises(CibError, match="cannot read the conflicting copies of the CIB: Input/output error"):
        opened(Broken()).divergences()


def test_required_file_owner_is_reported() -> None:
    text = reason_of(PermissionError(errno.EACCES, "Permission denied", "/state/cib/cib.xml"))
    assert text.startswith("/state/cib/cib.xml: Permission denied; ")
    assert f"must belong to the user that the cluster runs as (uid {os.geteuid()})" in text
    assert reason_of(OSError(errno.EDQUOT, "Disk quota exceeded", "/state/cib/cib.xml")) == "Disk quota exceeded"


def test_archives_and_saved_copies_are_limited() -> None:
    files = written(*[f"r{number}" for number in range(120)])
    assert len([name for name in files.content if name.endswith(".raw")]) == 100
    store = opened(files)
    for number in range(CONFLICTING_COPIES_MAX + 5):
        store.perform(Diverged(b"<cib/>", store.point, f"reason {number}"))
    assert len(store.divergences()) == CONFLICTING_COPIES_MAX
    assert store.divergences()[0].reason == f"reason {CONFLICTING_COPIES_MAX + 4}"


def test_the_files_on_a_real_disk_can_be_read_again(tmp_path: Path) -> None:
    store = Store.open(tmp_path / "cib", nothing_wrong)
    writer = Writer(store)
    store.perform(writer.change("a"))
    again = Store.open(tmp_path / "cib", nothing_wrong)
    assert again.point == writer.point
    assert sorted(path.name for path in (tmp_path / "cib").iterdir()) == ["cib-0.raw", "cib.history", "cib.xml"]
    assert (tmp_path / "cib" / "cib.xml").stat().st_mode & 0o077 == 0


def test_loose_file_permissions_are_tightened_at_startup(tmp_path: Path) -> None:
    store = Store.open(tmp_path / "cib", nothing_wrong)
    assert store.perform(Writer(store).change("first")) == Persisted(1)
    for path in (tmp_path / "cib").iterdir():
        path.chmod(0o644)
    (tmp_path / "cib").chmod(0o777)
    Store.open(tmp_path / "cib", nothing_wrong)
    assert (tmp_path / "cib").stat().st_mode & 0o777 == 0o750
    assert {path.stat().st_mode & 0o777 for path in (tmp_path / "cib").iterdir()} == {0o600}
