"""A join is refused if the new node would not match the running members, or could not be fenced."""

from types import SimpleNamespace

import pytest

from ipc.tool_error import Failure
from manage.nodes.joining import new_node_client
from manage.nodes.joining.join_checks import about_pending_edits
from manage.nodes.joining.member_admission import MemberAdmission
from manage.nodes.joining.messages import Welcome
from tests.unit.heartbeat.test_cluster_wide_settings import member
from tests.unit.heartbeat.test_reload_guard import OLD, REPLACED, with_keys, write_files
from tests.unit.manage.joining.test_join_session import NEW


def test_pending_edits_on_the_inviting_node():
    def found(inviting):
        trials = {"n1": inviting.taken, "n2": with_keys("n2", OLD).taken}
        return " ".join(each.text for each in about_pending_edits("n1", trials) if each.refuses)

    assert found(with_keys("n1", OLD)) == ""
    assert "would disconnect" in found(with_keys("n1", REPLACED))
    assert "deadtime to 30s, but 5s is in effect" in found(member("n1", file="deadtime 30"))


def test_a_missing_watchdog(tmp_path):
    device = tmp_path / "watchdog"
    welcome = Welcome(NEW, "shop", (), (), b"", watchdog=str(device))
    (finding,) = new_node_client._about(NEW, welcome, 0)  # noqa: SLF001
    assert finding.refuses
    assert "could not be fenced" in finding.text
    device.touch()
    assert not list(new_node_client._about(NEW, welcome, 0))  # noqa: SLF001


def test_a_member_that_cannot_write_its_file(tmp_path, monkeypatch):
    client = SimpleNamespace(change_files=lambda *_, **__: SimpleNamespace(problems=("n2: disk full",)))
    monkeypatch.setattr("manage.cib_backend.LiveBackend.client", lambda _: client)
    monkeypatch.setattr(MemberAdmission, "_is_on_corosync", False)
    with pytest.raises(Failure, match="not every member"):
        MemberAdmission(write_files(tmp_path)[0]).enlist("n3", [], force=False)
