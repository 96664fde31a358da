"""A node fences without a window only if the arbiter's vote leaves its peer without quorum."""

from msgspec.structs import replace

from heartbeat.events import DatagramReceived
from heartbeat.packets import COUNTS_ON_ARBITER, WITHOUT_ARBITER, Heartbeat
from tests.unit.heartbeat.pair import ARBITER, NODES, TIES, Pair


def together():
    pair = Pair(TIES["arbiter"], fencing=True)
    pair.together()
    return pair


def without_arbiter():
    pair = together()
    for name in NODES:
        pair.cut(name, ARBITER)
    pair.run(5000)
    assert [pair.hosts[name].node.arbiter_stance for name in NODES] == [WITHOUT_ARBITER, WITHOUT_ARBITER]
    return pair


def reconnect_arbiter(pair, name):
    pair.network.cuts -= {(name, ARBITER), (ARBITER, name)}


def run_until(pair, condition):
    deadline = pair.now + 5000
    while not condition():
        assert pair.now < deadline
        pair.run(10)


def undisputed(pair):
    return [name for name in pair.serving() if pair.hosts[name].quorum.undisputed]


def test_vote_decides_a_partition():
    pair = together()
    pair.strike("n1-n2")
    pair.run(3000)
    assert len(pair.serving()) == 1
    assert undisputed(pair) == pair.serving()


def test_late_vote_is_disputed_after_both_nodes_dropped_the_arbiter():
    pair = without_arbiter()
    pair.strike("n1-n2")
    pair.run(3000)
    reconnect_arbiter(pair, "n1")
    pair.run(3000)
    assert pair.votes["n1 n2"].holder == "n1"
    assert pair.serving() == ["n1", "n2"]
    assert not undisputed(pair)


def test_late_vote_is_still_disputed_after_a_pause():
    pair = without_arbiter()
    pair.strike("n1-n2")
    pair.pause("n1")
    pair.run(1500)
    reconnect_arbiter(pair, "n1")
    pair.wake("n1")
    pair.run(6000)
    assert pair.votes["n1 n2"].holder == "n1"
    assert pair.serving() == ["n1", "n2"]
    assert not undisputed(pair)


def test_vote_decides_again_once_the_peer_knows_that_the_arbiter_has_returned():
    pair = without_arbiter()
    reconnect_arbiter(pair, "n1")
    pair.run(3000)
    pair.strike("n1-n2")
    pair.run(3000)
    assert undisputed(pair) == pair.serving() == ["n1"]


def test_peer_of_an_unreachable_holder_gets_no_quorum():
    """The holder fences without a window whenever its device returns."""
    pair = together()
    pair.cut("n2", ARBITER)
    pair.strike("n1-n2")
    pair.run(3000)
    pair.cut("n1", ARBITER)
    pair.run(5000)
    reconnect_arbiter(pair, "n2")
    pair.run(10_000)
    assert undisputed(pair) == pair.serving() == ["n1"]


def test_peer_records_a_return_to_the_arbiter_that_it_acknowledges_in_a_later_view():
    pair = without_arbiter()
    pair.strike("n1-n2")
    pair.run(3000)
    reconnect_arbiter(pair, "n1")
    pair.pause("n1")
    pair.run(1500)
    pair.wake("n1")
    pair.run(2000)
    pair.network.swallows = lambda sender, _, packet: (
        sender == "n1" and isinstance(packet, Heartbeat) and packet.view_size == 2
    )
    pair.network.cuts -= {("n1", "n2"), ("n2", "n1")}
    run_until(pair, pair.in_one_view)
    pair.run(400)
    assert pair.hosts["n1"].node.arbiter_stance == COUNTS_ON_ARBITER
    pair.strike("n1-n2")
    pair.run(3000)
    assert undisputed(pair) == pair.serving() == ["n1"]


def test_claim_in_a_heartbeat_that_names_an_earlier_view_is_recorded():
    pair = without_arbiter()

    def deliver_without_view(sender, receiver, packet):
        is_changed = sender == "n1" and isinstance(packet, Heartbeat)
        if is_changed:
            pair.give(receiver, DatagramReceived(replace(packet, view=None, installed=0), "eth0"))
        return is_changed

    pair.network.swallows = deliver_without_view
    reconnect_arbiter(pair, "n1")
    run_until(pair, lambda: pair.hosts["n1"].node.arbiter_stance == COUNTS_ON_ARBITER)
    pair.strike("n1-n2")
    pair.run(3000)
    assert undisputed(pair) == pair.serving() == ["n1"]
