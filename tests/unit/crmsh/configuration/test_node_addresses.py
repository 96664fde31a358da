"""A commit and a keepalived import reject a virtual IP that belongs to a node."""

import io
from unittest.mock import Mock

import pytest

from crmsh.levels.configuration.configure_commit import commit
from crmsh.levels.configuration.configure_import import import_files
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from heartbeat.messages import LinkStatus
from manage.cib_backend import FileBackend
from manage.configuration.editing import node_addresses
from manage.importers.apply import apply_proposal
from manage.importers.proposal import Proposal
from manage.nodes.remote_execution.run_on_nodes import ClusterTransportUnavailable

CIB = """<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
<cluster_property_set id="cib-bootstrap-options"><nvpair id="f" name="stonith-enabled" value="false"/>
</cluster_property_set></crm_config><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
<resources/><constraints/></configuration><status/></cib>"""


class MockCluster(FileBackend):
    live = True

    def client(self):
        link = LinkStatus("bcast eth0", (), addresses=(("n3", "192.0.2.3"),))
        return Mock(messaging=lambda: Mock(node="n1", view=Mock(names=("n1", "n2", "n3", "old")), links=[link]))


def run_on_member(node, _command, _timeout, _input, output):
    if node == "n3":
        raise ClusterTransportUnavailable
    output.write(b'{"fd00::2": "static"}' if node == "n2" else b"")


@pytest.fixture
def session(tmp_path, monkeypatch):
    monkeypatch.setattr(node_addresses, "through_cluster", run_on_member)
    monkeypatch.setattr(node_addresses, "permanent_addresses", lambda: {"192.0.2.1": "static"})
    monkeypatch.setattr(node_addresses, "link_addresses", lambda: {"192.0.2.4"})
    monkeypatch.setattr("manage.importers.active_nodes.collect_evidence", lambda _: {})
    monkeypatch.setattr("manage.importers.procedure.unmet_requirements", lambda _: [])
    (tmp_path / "cib.xml").write_text(CIB)
    backend = MockCluster(str(tmp_path / "cib.xml"))
    return ShellSession(backend, display="plain", out_stream=io.StringIO(), err_stream=io.StringIO())


def configure(session, text, *options):
    apply_proposal(session.copy, Proposal((text,), (), (), ()))
    commit(session, list(options))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("primitive vip ocf:pacekeeper:IPaddr2 ip=192.0.2.1", "is a permanent address of"),
        ("primitive vip ocf:pacekeeper:IPaddr2 ip=FD00:0::2%eth0", "fd00::2 is a permanent address of n2"),
        ("primitive vip ocf:heartbeat:IPaddr2 params rule #uname eq n1 ip=192.0.2.3", "of n3 on the cluster link"),
        ("rsc_template t ocf:pacekeeper:IPaddr2 ip=192.0.2.4\nprimitive vip @t", "on a cluster link"),
    ],
)
def test_commit_rejects_a_node_address(session, text, reason):
    with pytest.raises(CommandError, match="not committed"):
        configure(session, text)
    assert reason in session.err_stream.getvalue()
    assert b"vip" not in session.backend.read()


def test_forced_address_does_not_block_later_commits(session):
    configure(session, "primitive vip ocf:pacekeeper:IPaddr2 ip=192.0.2.1", "force")
    configure(session, "primitive unused ocf:pacekeeper:IPaddr2 ip=192.0.2.9")
    assert b"unused" in session.backend.read()


def test_import_rejects_the_vrrp_address_owner(session, tmp_path):
    file = tmp_path / "keepalived.conf"
    file.write_text("vrrp_instance own {\ninterface eth0\nvirtual_router_id 5\nvirtual_ipaddress {\n192.0.2.1\n}\n}\n")
    with pytest.raises(CommandError, match="nothing was imported"):
        import_files(session, [str(file)])
    assert "192.0.2.1 is a permanent address" in session.err_stream.getvalue()
