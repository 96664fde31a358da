"""The History pages show all commits of a command as one change, and undo exactly that change."""

import pytest

from cib.disk.startup_recovery import encode_record
from cib.document import Document
from cib.replication.version_history import extend, start
from ipc.change_intent import Intent
from tests.unit.console.pasts import FRAME, Node
from tests.unit.console.test_history_versions import option, order, scored
from tests.unit.console.test_pages import words
from tests.unit.crmsh.samples import TWO_NODES

APPLY = Intent("a", "applied a configuration file")


@pytest.fixture
def alpha(tmp_path, monkeypatch):
    """Alice's command has made two commits, and Bob has made one in between."""
    monkeypatch.setenv("TZ", "UTC")
    node = Node(tmp_path, "alpha")
    text = node.committed(10, TWO_NODES)
    document = Document.from_bytes(text.encode())
    point = start(document.version, document.configuration_digest())
    for second, user, intent, edit in (
        (20, "alice", APPLY, lambda text: scored(text, 200)),
        (21, "bob", Intent(), lambda text: option(text, "stonith-timeout", "90s")),
        (22, "alice", APPLY, lambda text: text.replace("192.0.2.10", "192.0.2.11")),
    ):
        text = node.committed(second, edit(text), user)
        document = Document.from_bytes(text.encode())
        point = extend(point, document.version, document.configuration_digest(), (), intents=(intent,))
    (node.directory / "cib" / "cib.history").write_bytes(encode_record(point, None))
    return node


def test_the_timeline_has_one_event_for_each_change(alpha):
    events = alpha.get(f"/api/v1/history?{FRAME}").json()["happenings"]
    assert [(each["text"], each["version"]) for each in events[:2]] == [
        ("Option stonith-timeout", "0.3"),
        ("Applied a configuration file", "0.4"),
    ]


def test_undo_reverts_all_commits_of_the_change(alpha):
    assert "Done: Undo: applied a configuration file" in order(alpha, "/history/versions/0.4", "Undo this change")
    assert all(each in alpha.cib.read_text() for each in ('score="100"', "192.0.2.10", 'value="90s"'))


def test_a_part_of_a_change_cannot_be_undone(alpha):
    page = words(alpha.get("/history/versions/0.2").text)
    assert "the same command continued until version 0.4" in page
    assert "Undo this change" not in page


def test_a_gap_in_the_archive_prevents_the_undo(alpha):
    (alpha.directory / "cib" / "cib-2.raw").unlink()
    found = alpha.get("/api/v1/versions/0.3/changes").json()
    assert found["obstacle"] == "alpha has not archived version 0.2"
    assert [each["action"] for each in found["orders"]] == ["version.go-back"]
