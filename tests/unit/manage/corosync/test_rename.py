"""The effect of `crm cluster rename` on corosync.conf."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest
from lxml import etree

from heartbeat.config.corosync_conf import parse, with_value
from manage.nodes.setup.rename import rename_cluster
from tests.unit.manage.corosync.test_rollout import Members


@pytest.fixture
def rename(tmp_path, monkeypatch):
    path = tmp_path / "corosync.conf"
    monkeypatch.setenv("COROSYNC_MAIN_CONFIG_FILE", str(path))
    monkeypatch.setattr("manage.stack.corosync.local_corosync.is_engine", lambda: True)
    monkeypatch.setattr("manage.procedures.cluster_lock.locked", lambda *_, **__: nullcontext())
    monkeypatch.setattr("manage.nodes.setup.rename.set_property", Mock())

    def run(running=2, agent="Dummy", setting=(), dry_run=False):
        members, session = Members(path, 2, running), Mock(dry_run=dry_run)
        if setting:
            path.write_text(with_value(path.read_text(), *setting))
        session.backend.client.return_value = members
        session.backend.parsed().root = etree.XML(f'<cib><primitive id="r" type="{agent}"/></cib>')
        rename_cluster(session, "web store")
        return [parse(text).get("totem.cluster_name") for text in members.texts], session.warning.call_args.args[0]

    return run


def test_members_receive_the_new_name(rename):
    names, warning = rename()
    assert names == ["web_store"]
    assert "crm cluster restart --all" in warning


@pytest.mark.parametrize(
    ("case", "reason"),
    [
        ({"running": 1}, "start n2"),
        ({"agent": "controld"}, "shared storage"),
        ({"setting": ("quorum.device.model", "net")}, "quorum device"),
        ({"setting": ("totem.transport", "udp")}, "multicast"),
        ({"dry_run": True}, "would use"),
    ],
)
def test_corosync_keeps_its_name(rename, case, reason):
    names, warning = rename(**case)
    assert names == []
    assert reason in warning
