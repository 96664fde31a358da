"""Link changes are validated, and never leave the members without a working link."""

import pytest
from msgspec.structs import replace

from heartbeat.config.corosync_conf import BadConf, parse
from heartbeat.file_changes import LinkNow
from ipc.tool_error import Failure
from manage.stack.corosync import link_rollout, local_corosync
from manage.stack.corosync.config_rollout import Rollout
from manage.stack.corosync.link_rollout import LinkRollout
from manage.stack.corosync.link_settings import read_links, updated_link
from tests.unit.manage.corosync.test_rollout import Members

NEW = {"n1": "10.1.0.1", "n2": "10.1.0.2"}


class Network(Members):
    """Two members whose links work unless they are in `down` or use port 9."""

    down = ()

    def links(self):
        return read_links(local_corosync.read_root())

    def working(self):
        return [n for n, link in self.links().items() if n not in self.down and link.options.get("mcastport") != "9"]

    def taken(self, name, problems):
        taken, working = super().taken(name, problems), self.working()
        links = tuple(LinkNow(f"ring{n} a", "a", tuple(self.rings) if n in working else (), ()) for n in self.links())
        return replace(taken, now=replace(taken.now, links=links))

    def reload(self):
        local_corosync.conf_path().write_text(self.texts[-1])
        assert self.working()

    def rollout(self):
        return LinkRollout(Rollout(self), lambda _: None)

    def put(self, number, addresses, **options):
        self.rollout().put(updated_link(local_corosync.read_root(), number, addresses, options))

    def steps(self):
        return [list(read_links(parse(text))) for text in self.texts]


@pytest.fixture
def network(tmp_path, monkeypatch):
    made = Network(tmp_path / "corosync.conf", 2, 2)
    for name in made.rings:
        made.tell(name, token_ms=0)
    monkeypatch.setenv("COROSYNC_MAIN_CONFIG_FILE", str(tmp_path / "corosync.conf"))
    monkeypatch.setattr(local_corosync, "reload", made.reload)
    monkeypatch.setattr(link_rollout, "CONNECT_S", 0)
    monkeypatch.setattr(link_rollout, "STABLE_S", 0)
    return made


def test_only_link_changes_through_a_temporary_link(network):
    network.put(0, NEW)
    assert network.steps() == [[0, 1], [1], [0, 1], [0]]
    assert network.links()[0].addresses == NEW


def test_priority_changes_in_place(network):
    network.put(0, {}, knet_link_priority="5")
    assert network.links()[0].options == {"knet_link_priority": "5"}
    network.put(0, {}, knet_link_priority="")
    assert (network.steps(), network.links()[0].options) == ([[0], [0]], {})


@pytest.mark.parametrize("number", [0, 1])
def test_link_that_does_not_connect_is_rolled_back(network, number):
    before = network.links()
    with pytest.raises(Failure, match="rolled back"):
        network.put(number, NEW, mcastport="9")
    assert network.links() == before


def test_last_working_link_cannot_be_removed(network):
    network.put(1, NEW)
    network.down = (1,)
    with pytest.raises(Failure, match="would split the cluster"):
        network.rollout().remove(0)
    network.rollout().remove(1)
    assert list(network.links()) == [0]


def test_all_nodes_must_be_online(network):
    del network.rings["n2"]
    with pytest.raises(Failure, match=r"offline nodes \(n2\)"):
        network.put(1, NEW)


@pytest.mark.parametrize(
    ("addresses", "options", "message"),
    [
        ({"n1": "10.1.0.1"}, {}, "NODE=ADDRESS for n2"),
        (NEW | {"n3": "10.1.0.3"}, {}, "unknown node 'n3'"),
        (NEW | {"n2": "10.1.0.1"}, {}, "more than one node"),
        (NEW | {"n2": "10.0.0.2"}, {}, "used by n2 on link 0"),
        (NEW | {"n2": "fd00::2"}, {}, "cannot mix"),
        (NEW | {"n2": "127.0.0.1"}, {}, "expected an IP address"),
        (NEW, {"ttl": "1"}, "unknown link option"),
        (NEW, {"knet_link_priority": ""}, "from 0 to 255"),
        (NEW, {"knet_ping_timeout": "10"}, "declared down"),
        (NEW, {"knet_ping_timeout": "60000"}, "too late"),
    ],
)
def test_bad_link_changes_nothing(network, addresses, options, message):
    with pytest.raises((BadConf, Failure), match=message):
        network.put(1, addresses, **options)
    assert network.texts == []
