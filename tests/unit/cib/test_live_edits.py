"""The store saves an edit of cib.xml on a running node with its base version, and never loads it."""

import pytest

from cib.disk.conflicting_copies import CONFLICTING_COPIES_MAX, ConflictingCopies, base_name, find_base
from cib.disk.startup_recovery import DivergentDocument, DocumentOrigin
from cib.store import DOCUMENT, Store
from tests.unit.cib.recorded_files import RecordedFiles, remains
from tests.unit.cib.test_store import PLACE, Writer, edited, nothing_wrong, opened, written


def with_edit():
    files = written("a", "b")
    store = opened(files)
    edited(files, b'"b"', b'"by hand"')
    store.check_edits()
    return files, store


def pending(store):
    return [store.read_kept(each.name) for each in store.pending_edits]


def restarted(files):
    return Store.open(PLACE, nothing_wrong, files, was_running=True)


def test_file_is_read_only_when_it_has_changed_and_settled(monkeypatch):
    files = written("a")
    store, text = opened(files), files.content[DOCUMENT].replace(b'"a"', b'"by hand"')
    for length in (1, 50, len(text)):
        files.content[DOCUMENT] = text[:length]
        store.poll_edits()
        assert pending(store) == []
    store.poll_edits()
    assert pending(store) == [text]
    monkeypatch.setattr(files, "read", None)
    monkeypatch.setattr(files, "names", None)
    store.poll_edits()
    assert len(store.take_notes()) == 1


def test_later_save_replaces_the_edit_and_the_original_text_withdraws_it():
    files, store = with_edit()
    text = files.content.pop(DOCUMENT)  # vim renames the file before it writes a new one
    store.check_edits()
    for content in (text[:20], text.replace(b"by hand", b"again")):
        files.content[DOCUMENT] = content
        store.check_edits()
        assert pending(store) == [content]
    edited(files, b'"again"', b'"b"')
    store.check_edits()
    assert pending(store) == []
    assert text in [store.read_kept(each.name) for each in store.divergences()], "it may be another user's edit"


def test_replaced_edits_do_not_displace_a_conflicting_copy():
    files = written("a")
    ConflictingCopies(files).save(DivergentDocument(b"<cib/>", "split brain"))
    store, text = opened(files), files.content[DOCUMENT]
    for number in range(CONFLICTING_COPIES_MAX + 5):
        files.content[DOCUMENT] = text.replace(b'"a"', b'"%d"' % number)
        store.check_edits()
    assert (len(store.divergences()), store.divergences()[-1].reason) == (CONFLICTING_COPIES_MAX, "split brain")


def test_edit_from_an_older_buffer_is_separate_and_keeps_its_own_base():
    files, store = with_edit()
    files.content[DOCUMENT] = files.content["cib-0.raw"].replace(b'"a"', b'"old buffer"')
    store.check_edits()
    bases = [files.content["cib-0.raw"], files.content["cib-1.raw"]]
    writer = Writer(store)
    for number in range(101):
        store.perform(writer.change(str(number)))
    assert [files.content[base_name(each.name)] for each in opened(files).pending_edits] == bases


def test_raised_epoch_does_not_select_a_later_version_as_the_base():
    def version(epoch, time):
        return f'<cib epoch="{epoch}" cib-last-written="{time}"/>'.encode()

    versions = [version(7, "10:01"), version(6, "10:00"), version(5, "10:00")]
    assert find_base(version(7, "10:00"), versions) == versions[1]
    assert find_base(version(5, "10:00"), versions) == versions[2]
    assert find_base(version(6, "09:00"), versions) is None


def test_no_power_cut_during_the_next_start_applies_or_loses_the_edit():
    files, store = with_edit()
    starting = RecordedFiles(files.content)
    opened(starting)
    for stop in range(len(starting.log) + 1):
        for content in remains(files.content, starting.log, stop):
            found = opened(RecordedFiles(content))
            assert (found.point, found.is_kept, pending(found)) == (store.point, True, [files.content[DOCUMENT]])


@pytest.mark.parametrize("is_full", [False, True])
def test_restarted_controller_does_not_load_an_edit_that_nobody_noticed(is_full):
    files = written("a")
    edited(files, b'"a"', b'"by hand"')
    text, files.fail_from = files.content[DOCUMENT], 0 if is_full else None
    store = restarted(files)
    assert b"by hand" not in store.document.to_bytes()
    files.fail_from = None
    store.perform(Writer(store).change("b"))
    assert pending(store) == [text]


def test_restarted_controller_does_not_mistake_an_interrupted_write_for_an_edit():
    files = written("a", "b", "c")
    for stop in range(len(files.log) + 1):
        for content in remains({}, files.log, stop):
            assert restarted(RecordedFiles(content)).divergences() == ()


def test_change_in_the_journal_survives_together_with_the_edit(tmp_path):
    store, path = Store.open(tmp_path, nothing_wrong), tmp_path / DOCUMENT
    writer = Writer(store)
    for name in "ab":
        store.perform(writer.change(name), journal=True)
    path.write_bytes(text := path.read_bytes().replace(b'"a"', b'"by hand"'))
    again = Store.open(tmp_path, nothing_wrong, was_running=True)
    assert (again.point, pending(again)) == (writer.point, [text])
    assert b'"b"' in path.read_bytes()


def test_edit_of_an_imported_cib_is_not_loaded():
    files = RecordedFiles({DOCUMENT: written("a").content[DOCUMENT]})
    store = opened(files)
    edited(files, b'"a"', b'"by hand"')
    store.check_edits()
    assert opened(files).point == store.point


def test_edit_on_the_stopped_node_is_loaded_without_the_live_edit():
    files, store = with_edit()
    store.check_edits(is_closing=True)
    edited(files, b'"b"', b'"while stopped"')
    again = opened(files)
    assert again.origin is DocumentOrigin.EDITED
    assert len(again.pending_edits) == 1
