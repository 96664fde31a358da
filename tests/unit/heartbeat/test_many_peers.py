"""Large clusters batch membership updates, but never delay urgent ones."""

import asyncio
import socket

import msgspec
import pytest
from msgspec.structs import replace

from heartbeat.events import DatagramReceived
from heartbeat.messages import Member
from heartbeat.network.link_manager import LinkManager
from heartbeat.network.packet_reader import PacketReader
from heartbeat.packets import SizeProbe
from heartbeat.protocol_timeouts import Timing
from heartbeat.views.heartbeat_sender import AdvertisedState, Announcer, HeartbeatExtras
from heartbeat.views.membership import BOUND_TIMER
from tests.unit.heartbeat.cluster import Cluster

TIMES = Timing(keepalive_ms=2000, warntime_ms=5000, deadtime_ms=10_000, initdead_ms=30_000)
PEERS = tuple(Member(f"n{number:02}", 1) for number in range(1, 64))


def having_spoken():
    announcer = Announcer(Member("n00", 1), TIMES)
    words = AdvertisedState("starting", None, 0, 0, PEERS[:-1], ready=True, controller="up")
    announcer.next_heartbeat(words, HeartbeatExtras(), 0)
    return announcer, words


def test_new_peer_is_announced_with_a_delay_in_a_large_cluster():
    announcer, words = having_spoken()

    assert announcer.is_due(replace(words, hears=PEERS), 100).at == TIMES.gap_ms(63) > 1000


def test_last_peer_needed_for_the_first_view_is_announced_immediately():
    announcer, words = having_spoken()

    assert announcer.is_due(replace(words, hears=PEERS), 100, others=63) is True
    assert announcer.is_due(replace(words, hears=PEERS, installed=4), 100, others=63) is not True


def test_broken_view_timeout_starts_at_arrival_instead_of_processing():
    cluster = Cluster([f"n{number:02}" for number in range(24)])
    cluster.boot()
    cluster.run(3000)
    sent = {}
    cluster.network.swallows = lambda sender, receiver, packet: sent.update({sender: packet})
    cluster.run(500)
    assert cluster.in_one_view()
    known_at = cluster.now

    for name, news in (("n06", {"ready": False}), ("n07", {"view": None})):
        cluster.give("n00", DatagramReceived(replace(sent[name], sequence=sent[name].sequence + 1, **news), "eth0"))
    assert BOUND_TIMER not in cluster.hosts["n00"].timers
    cluster.run(cluster.settings.search_interval_ms(23, is_stable=True))

    assert cluster.hosts["n00"].timers[BOUND_TIMER][0] == known_at + cluster.settings.deadtime_ms


def test_loss_is_announced_first_unless_a_view_already_excludes_the_node():
    announcer, words = having_spoken()
    announcer.is_due(replace(words, hears=PEERS), 100)
    lost = replace(words, hears=PEERS[1:])

    assert announcer.is_due(lost, 101, is_adrift=True).at == 101 + TIMES.loss_ms(62) < 500
    assert announcer.is_due(lost, 200, is_adrift=False).at == TIMES.gap_ms(62) > 1000
    assert announcer.is_due(lost, 500, is_adrift=True) is True


def test_controller_loss_and_any_loss_among_nine_nodes_are_announced_immediately():
    announcer, words = having_spoken()

    assert announcer.is_due(replace(words, hears=PEERS[:8]), 101) is True
    assert announcer.is_due(replace(words, controller="restarting"), 102) is True


def test_five_node_cluster_has_no_batching_delay():
    assert (TIMES.gap_ms(4), TIMES.search_interval_ms(4), TIMES.growth_ms(4), TIMES.read_delay_ms(4)) == (50, 0, 0, 0)


class Link:
    name = "pair"

    def __init__(self):
        self.socket, self.peer = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.sockets, self.is_affected_by_arp_flux = (self.socket,), False

    def receive(self, give):
        count = 0
        while True:
            try:
                give(self.socket.recv(10))
            except BlockingIOError:
                return count
            count += 1

    def close(self):
        self.socket.close()
        self.peer.close()


def test_datagram_reads_are_batched_unless_requested():
    async def play():
        came, link = asyncio.Queue(), Link()
        watch = LinkManager(10_000, came.put_nowait, lambda note: None, lambda: None)
        watch.begin([link], ("a", "b"))
        watch.rest_ms = 3_600_000
        link.peer.send(b"1")
        assert await came.get() == b"1"
        link.peer.send(b"2")
        for _ in range(10):
            await asyncio.sleep(0)
        assert came.empty()
        watch.rest_ms = 1
        watch.catch_up()
        assert came.get_nowait() == b"2"
        link.peer.send(b"3")
        assert await came.get() == b"3"
        watch.close()

    asyncio.run(play())


def test_only_the_reachable_peer_list_is_cached():
    announcer, words = having_spoken()
    reader = PacketReader()
    said = [words, replace(words, ready=False), replace(words, hears=PEERS[1:]), replace(words, hears=PEERS[:2])]
    sent = [
        announcer.next_heartbeat(each, HeartbeatExtras(answers=(at,) * 62), at).packet for at, each in enumerate(said)
    ]
    sent.append(SizeProbe(PEERS[0], bytes(1400)))

    read = [reader.read("n00", msgspec.msgpack.encode(each)) for each in sent]

    assert read == sent
    assert read[1].hears is read[0].hears
    with pytest.raises(msgspec.MsgspecError):
        reader.read("n00", msgspec.msgpack.encode(replace(sent[2], sequence="one")))
