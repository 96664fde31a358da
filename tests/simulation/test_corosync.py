"""Seeds on the Corosync stack, and checks that the simulated Corosync provides the real one's guarantees."""

from collections import Counter

import pytest

from heartbeat.corosync.events import GroupChanged, GroupDelivered, RingChanged
from heartbeat.corosync.messages import Carried
from lab.simulator.corosync.totem import Totem
from lab.simulator.corosync.votequorum import WINDOW_MS
from lab.simulator.network import Network
from lab.simulator.scenario import ON_COROSYNC, CorosyncConf, make, names
from lab.simulator.world import World
from tests.drivers.simulator.__main__ import failures, run_many, summary, unreached
from tests.drivers.simulator.runner import run_seed
from tests.seeds import BULK
from tests.simulation.fresh_seeds import JOBS, run_fresh

pytestmark = pytest.mark.simulation

DEADTIME_MS = 2200
LOSING_A_MESSAGE = (198, 228, 244)
"""Seeds in which a lost message ends a view. Only about one seed in a hundred does."""


@pytest.mark.parametrize("number", range(4))
def test_a_seed_satisfies_all_invariants(number):
    assert run_seed(ON_COROSYNC[number]).broken == ""


@pytest.mark.long(
    seconds=30, watches=("heartbeat/corosync/", "heartbeat/messaging_layer.py", "lab/simulator/corosync/")
)
@pytest.mark.timeout(0)
@pytest.mark.bulk
def test_seeds_satisfy_all_invariants_and_cover_the_required_events():
    seeds = [ON_COROSYNC[number] for number in (*range(4, 100), *LOSING_A_MESSAGE)]
    results = run_fresh("corosync", 2000, ON_COROSYNC) if BULK else run_many(seeds, JOBS, None)
    assert not failures(results), summary(failures(results))
    assert not unreached(results)


def test_seeds_have_each_option_of_votequorum():
    options = Counter(word for seed in ON_COROSYNC[:500] for word in make(seed).corosync.options.split())
    assert set(options) == {"plain", "two_node", "wait_for_all", "auto_tie_breaker", "last_man_standing", "device"}
    assert min(options.values()) >= 30


class Host:
    alive, stalled = True, False


class Played:
    """Corosyncs in one ring, each with a client in the group."""

    def __init__(self, size, seed=1, **options):
        self.world = World(seed)
        self.network = Network(self.world)
        totem = Totem(self.world, self.network, names(size), CorosyncConf(tuple(range(1, size + 1)), **options))
        self.all = {name: totem.start(name, Host()) for name in names(size)}
        self.heard = {name: [] for name in self.all}
        for name, corosync in self.all.items():
            corosync.group.join(1, self.heard[name].append)
        self.run(3_000)

    def run(self, duration_ms):
        self.world.run(self.world.now + duration_ms)

    def split(self, *side):
        for one in side:
            for other in self.all.keys() - set(side):
                self.network.cut(one, other)
                self.network.cut(other, one)

    def send(self, name, serial):
        self.all[name].group.multicast(Carried(1, serial, (), b""))

    def delivered(self, name):
        return [(each.sender.node, each.message.serial) for each in self.heard[name] if type(each) is GroupDelivered]

    @property
    def quorate(self):
        return " ".join(name for name, each in self.all.items() if each.host.alive and each.votequorum.word.quorate)


@pytest.mark.parametrize("seed", range(10))
def test_nodes_that_stay_in_one_ring_deliver_the_same_messages_including_their_own(seed):
    played = Played(3, seed)
    for serial in range(20):
        if serial == 10:
            played.split("n3")
        for name in played.all:
            played.send(name, serial)
        played.run(1)
    played.run(2 * DEADTIME_MS)
    assert played.delivered("n1") == played.delivered("n2")
    for node, name in enumerate(played.all, 1):
        assert [serial for sender, serial in played.delivered(name) if sender == node] == list(range(20))


def test_a_node_loss_is_reported_after_token_and_consensus_with_the_group_change_first():
    played = Played(3)
    played.heard["n1"].clear()
    played.all["n3"].host.alive = False
    played.run(DEADTIME_MS - 200)
    assert played.heard["n1"] == []
    played.run(500)
    group, ring = played.heard["n1"]
    assert (type(group), [each.reason for each in group.left]) == (GroupChanged, ["nodedown"])
    assert (type(ring), ring.nodes) == (RingChanged, (1, 2))


def test_a_stalled_corosync_reports_that_its_peers_have_left():
    played = Played(3)
    played.heard["n3"].clear()
    played.all["n3"].host.stalled = True
    played.run(2 * DEADTIME_MS)
    played.all["n3"].host.stalled = False
    played.run(DEADTIME_MS)
    assert [each.process.node for each in played.heard["n3"][0].left] == [1, 2]


@pytest.mark.parametrize(
    ("size", "options", "side", "quorate"),
    [
        (3, {}, ("n1",), "n2 n3"),
        (4, {}, ("n1", "n2"), ""),
        (2, {"two_node": True}, ("n1",), "n1 n2"),
        (4, {"auto_tie_breaker": True}, ("n1", "n4"), "n1 n4"),
    ],
)
def test_quorum_after_a_network_partition(size, options, side, quorate):
    played = Played(size, **options)
    played.split(*side)
    played.run(2 * DEADTIME_MS)
    assert played.quorate == quorate


def test_the_quorum_device_votes_for_only_one_of_two_nodes():
    played = Played(2, device_votes=1)
    played.split("n1")
    played.run(2 * DEADTIME_MS)
    assert played.quorate in ("n1", "n2")


def test_last_man_standing_keeps_quorum_only_if_nodes_fail_gradually():
    played = Played(5, last_man_standing=True, wait_for_all=True)
    for name in ("n5", "n4", "n3"):
        played.all[name].host.alive = False
        played.run(2 * DEADTIME_MS + WINDOW_MS)
    assert played.quorate == "n1 n2"
