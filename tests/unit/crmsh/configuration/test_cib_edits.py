"""`crm cib apply-edit` commits only the difference of a saved edit, and keeps an edit that it cannot apply."""

from unittest.mock import Mock

import pytest

from cib.disk.conflicting_copies import ConflictingCopies
from cib.disk.file_operations import Files
from crmsh.levels.configuration import cib_edits
from manage.configuration.versions.live_edits import LiveEdit
from tests.unit.crmsh.shell import run
from tests.unit.options.test_ineffective_settings import configured

BASE = configured("primitive p ocf:pacekeeper:Dummy params fake=old meta target-role=Started").to_disk_bytes().decode()
EDITED = BASE.replace('"old"', '"neü"')


@pytest.fixture
def apply(tmp_path, monkeypatch):
    """Return a function that applies an edit after another command, and also returns whether the edit was closed."""

    def apply(content, meanwhile="configure property batch-limit=3"):
        closed = []
        kept = ConflictingCopies(Files(tmp_path)).save_edit(content, 0, BASE.encode())
        monkeypatch.setattr(cib_edits, "pending_edit", lambda backend: LiveEdit(tmp_path / kept.name))
        monkeypatch.setattr(LiveEdit, "close", lambda edit, backend, is_applied: closed.append(edit))
        (cib := tmp_path / "live.xml").write_text(BASE)
        assert not run(cib, meanwhile).failed
        return run(cib, "cib apply-edit"), bool(closed)

    return apply


@pytest.mark.parametrize(
    "content",
    [
        EDITED.replace("\n", "\r\n").encode("utf-8-sig"),
        EDITED.encode("utf-16"),
        f'<?xml version="1.0" encoding="ISO-8859-1"?>\n{EDITED}'.replace('"', "'").encode("latin-1"),
    ],
    ids=["bom-crlf", "utf-16", "latin-1"],
)
def test_difference_is_applied_on_top_of_a_later_commit(apply, content):
    ran, is_closed = apply(content)
    assert (ran.failed, is_closed) == (False, True), ran.err
    assert "neü" in ran.cib
    assert "batch-limit" in ran.cib


@pytest.mark.parametrize(
    ("old", "new"),
    [(b'"old"', b"old"), (b'"old"', b'"ne\xfc"'), (b"provider=", b"provder="), (b"Started", b"Stoped")],
)
def test_invalid_edit_is_kept_and_reported_with_its_line(apply, old, new):
    line = BASE.encode().partition(old)[0].count(b"\n") + 1
    ran, is_closed = apply(BASE.encode().replace(old, new))
    assert (ran.failed, is_closed) == (True, False)
    assert f"kept-1.xml:{line}:" in ran.err


def test_conflict_shows_both_values_and_keeps_the_edit(apply):
    ran, is_closed = apply(EDITED.encode(), "resource param p set fake other")
    assert (ran.failed, is_closed, "neü" in ran.cib) == (True, False, False)
    assert "fake=other" in ran.err
    assert "neü" in ran.err


def test_file_of_unknown_origin_is_rejected(apply):
    ran, is_closed = apply(EDITED.replace("<cib ", '<cib cib-last-written="last year" ').encode())
    assert (ran.failed, is_closed) == (True, False)
    assert "cannot determine which version" in ran.err


def test_omitted_attribute_of_the_root_is_reported(apply):
    ran, _ = apply(EDITED.replace("<cib ", '<cib remote-tls-port="1234" ').encode())
    assert "remote-tls-port of the cib element is not applied" in ran.err
    assert "remote-tls-port" not in ran.cib


@pytest.fixture
def save(tmp_path, monkeypatch):
    """Return a function that saves a text as an edit of BASE, and then runs commands on one CIB."""
    (cib := tmp_path / "live.xml").write_text(BASE)
    monkeypatch.setattr("manage.cib_backend.FileBackend.client", Mock())

    def save(text, *lines):
        kept = ConflictingCopies(Files(tmp_path)).save_edit(text.encode(), 0, BASE.encode())
        monkeypatch.setattr(cib_edits, "pending_edit", lambda backend: LiveEdit(tmp_path / kept.name))
        ran = run(cib, *lines or ["cib apply-edit"])
        assert not ran.failed, ran.err
        return ran

    return save


@pytest.mark.parametrize(
    ("text", "values"),
    [
        (BASE, ["old", "Started"]),
        (BASE.replace("Started", "Stopped"), ["old", "Stopped"]),
        (BASE.replace('"old"', '"third"'), ["third", "Started"]),
        (EDITED.replace("Started", "Stopped"), ["neü", "Stopped"]),
    ],
    ids=["backup", "backup-with-a-change", "another-value", "editor-stayed-open"],
)
def test_second_edit_of_a_version_replaces_the_applied_one(save, text, values):
    save(EDITED)
    ran = save(text)
    assert [f'value="{each}"' in ran.cib for each in values] == [True, True]
    assert "WARNING" not in ran.err
    assert "neü" in save(EDITED).cib


def test_discarded_edit_is_not_a_base(save):
    save(EDITED, "cib discard-edit")
    assert "neü" in save(EDITED).cib


@pytest.mark.parametrize("text", [BASE, BASE.replace("Started", "Stopped")], ids=["backup", "backup-with-a-change"])
def test_saved_value_that_a_later_commit_overrides_is_reported(save, text):
    ran = save(text, "resource param p set fake later", "cib apply-edit")
    assert "later" in ran.cib
    assert "older values of p were not applied" in ran.err
