import pytest

from lab.simulator.fence_devices import METADATA
from manage.nodes.joining import node_service_control
from tests.unit.fake_nodes import FakeNodes
from tests.unit.manage.procedures.fake_stacks import CorosyncStack, NativeStack


@pytest.fixture
def make_nodes(monkeypatch, tmp_path):
    """Return a function that creates fake nodes with systemd and an ha.cf."""

    monkeypatch.setitem(METADATA, "fence_sbd", METADATA["fence_sim"])

    def make(*lines, engine="heartbeat", names=("n1", "n2")):
        nodes = FakeNodes(monkeypatch, tmp_path, *lines, names=names)
        nodes.engine = engine
        text = "engine corosync\n" if engine == "corosync" else f"node {' '.join(names)}\nbcast eth0\ndeadtime 4\n"
        for name in names:
            nodes.write(name, nodes.directories.config / "ha.cf", text)
        nodes.on(r"\|\| cat .*ha.cf$", lambda call: nodes.path(call.node, call.words[-1]).read_text())
        monkeypatch.setenv("COROSYNC_MAIN_CONFIG_FILE", str(tmp_path / "corosync.conf"))
        monkeypatch.setattr(node_service_control, "SYSTEMD", tmp_path)
        monkeypatch.setattr(node_service_control, "claim_unit", lambda: None)
        return nodes

    return make


@pytest.fixture
def pair(make_nodes):
    """Return a function that creates two nodes, each of which has quorum alone."""

    def make(**options):
        nodes = make_nodes(**options)
        quorum = nodes.cluster.quorum_of(tuple(nodes.names))
        nodes.cluster.quorum_of = lambda _: quorum
        return nodes

    return make


@pytest.fixture
def native(pair):
    return NativeStack(pair())


@pytest.fixture
def corosync(pair, monkeypatch):
    return CorosyncStack(pair(engine="corosync"), monkeypatch)
