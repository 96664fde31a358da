"""Detection of MTU black holes, and receive buffer sizing for large clusters."""

import random
import socket
from collections.abc import Callable

import msgspec
import pytest

from heartbeat.command import render_status
from heartbeat.crypto.datagram_auth import SALT_BYTES, DatagramSealer
from heartbeat.file_changes import NarrowPath
from heartbeat.messages import NO_QUORUM, LinkStatus, Member, Status
from heartbeat.network.link_manager import BUFFERED_ROUNDS, fit_buffers, round_bytes
from heartbeat.network.link_mtu import FORGOTTEN_AFTER, HURRY, REPORTED_PATHS_MAX, ROUND_MS, LinkSizes, round_ms
from heartbeat.packets import Heartbeat, SizeReport, ViewId
from ipc.time_units import Milliseconds
from tests.unit.heartbeat.test_message_auth import keys

Carries = Callable[[str, int], bool]
"""Whether a packet of this sender and size gets through."""
REPORT_BYTES = 100


class Pair:
    """The nodes a and b, with a clock."""

    def __init__(self, mtu: int = 1500) -> None:
        self.sizes = {name: LinkSizes(name) for name in "ab"}
        self.mtus = dict.fromkeys("ab", mtu)
        self.now = Milliseconds(0)
        self.sent = 0
        self.ever_narrow = False

    def run(self, ms: int, carries: Carries) -> None:
        for _ in range(ms * HURRY // ROUND_MS):
            self.now = Milliseconds(self.now + ROUND_MS // HURRY)
            for name, other in ("ab", "ba"):
                self.sizes[name].forget_silent(2, self.now)
                if self.now >= self.sizes[name].due_at(2):
                    self._round(name, other, carries)
            self.ever_narrow |= self.known() != (None, None)

    def _round(self, name: str, other: str, carries: Carries) -> None:
        probes, report = self.sizes[name].round(Member(name, 1), self.mtus[name], [other], self.now)
        self.sent += len(probes) + 1
        for size, _ in probes:
            if carries(name, size):
                self.sizes[other].record_probe(name, size, self.now)
        if carries(name, REPORT_BYTES):
            self.sizes[other].record_report(report, self.now)

    def known(self) -> tuple[NarrowPath | None, NarrowPath | None]:
        return self.sizes["a"].black_hole_to("b"), self.sizes["b"].black_hole_to("a")


def up_to(limit: int) -> Carries:
    return lambda _, size: size <= limit


def test_healthy_path_costs_two_datagrams_per_round() -> None:
    pair = Pair()
    pair.run(10 * ROUND_MS, up_to(1500))
    assert (pair.ever_narrow, pair.sent) == (False, 2 * 2 * 10)


@pytest.mark.parametrize(("mtu", "limit", "passes"), [(1500, 1499, 1492), (1500, 1400, 1400), (9000, 1500, 1500)])
def test_reduced_mtu_is_detected_at_both_ends_within_two_rounds(mtu: int, limit: int, passes: int) -> None:
    pair = Pair(mtu)
    pair.run(ROUND_MS, up_to(mtu))
    pair.run(2 * ROUND_MS, up_to(limit))
    assert pair.known() == (NarrowPath("b", mtu, passes), NarrowPath("a", mtu, passes))


def test_sender_detects_a_one_way_black_hole() -> None:
    pair = Pair()
    pair.run(2 * ROUND_MS, lambda sender, size: sender == "b" or size <= 1300)
    pair.run(ROUND_MS, lambda sender, size: sender == "b" or size <= 1300)
    assert pair.known() == (NarrowPath("b", 1500, 1280), NarrowPath("a", 1500, 1280))


def test_measured_mtu_follows_path_changes() -> None:
    pair = Pair()
    pair.run(3 * ROUND_MS, up_to(1400))
    pair.run(6 * ROUND_MS, up_to(1100))
    assert pair.known()[0] == NarrowPath("b", 1500, 1024)
    pair.run(2 * ROUND_MS, up_to(1500))
    assert pair.known() == (None, None)


def test_lowering_the_interface_mtu_clears_the_problem() -> None:
    pair = Pair()
    pair.run(3 * ROUND_MS, up_to(1400))
    pair.mtus = dict.fromkeys("ab", 1400)
    pair.run(2 * ROUND_MS, up_to(1400))
    assert (pair.ever_narrow, pair.known()) == (True, (None, None))


def test_disconnected_path_is_not_an_mtu_problem() -> None:
    pair = Pair()
    pair.run(3 * ROUND_MS, up_to(1400))
    pair.run((FORGOTTEN_AFTER + 1) * ROUND_MS, up_to(0))
    assert (pair.ever_narrow, pair.known()) == (True, (None, None))


def test_random_loss_neither_mimics_nor_hides_a_black_hole() -> None:
    chance, pair = random.Random(1), Pair()
    pair.run(3_600_000, lambda *_: chance.random() > 0.2)
    assert not pair.ever_narrow
    pair.run(30_000, lambda _, size: size <= 1400 and chance.random() > 0.2)
    assert pair.known() == (NarrowPath("b", 1500, 1400), NarrowPath("a", 1500, 1400))


def test_unanswered_node_does_not_probe_rapidly_forever() -> None:
    pair = Pair()
    pair.run(120_000, lambda sender, size: sender == "a" and size <= 1400)
    pair.sent = 0
    pair.run(10 * ROUND_MS, lambda sender, size: sender == "a" and size <= 1400)
    assert pair.sent == 2 * 2 * 10


def test_mtu_report_fits_a_small_packet_in_a_large_cluster() -> None:
    sizes, names, now = LinkSizes("me"), [f"node{number:03}.example.com" for number in range(100)], Milliseconds(0)
    for name in names * 4:
        sizes.record_probe(name, 1024, now)
        sizes.record_report(SizeReport(Member(name, 1), 1500, "whole", ()), now)
    _, report = sizes.round(Member("me", 1), 1500, names, now)
    assert len(report.narrow) == REPORTED_PATHS_MAX
    assert len(msgspec.msgpack.encode(report)) < 800
    assert sizes.due_at(100) == round_ms(100) > 6 * ROUND_MS


def test_the_status_names_link_peers_and_sizes() -> None:
    link = LinkStatus("ucast eth0", ("b", "c"), (NarrowPath("b", 1500, 1400), NarrowPath("c", 1500, 1400)))
    assert render_status(Status("a", 1, 1, "running", None, NO_QUORUM, (link,), ()))[2:] == [
        "link ucast eth0: hears b, c",
        "link ucast eth0: MTU problem on the path to or from b, c: "
        "packets of 1500 bytes are dropped, but packets of 1400 bytes arrive",
    ]


NODES = [f"node{number:03}.example.com" for number in range(100)]


def test_receive_buffer_holds_the_heartbeats_of_a_hundred_nodes() -> None:
    lives = tuple(Member(name, 1_800_000_000) for name in NODES)
    view, answers = ViewId(7, NODES[0]), (100_000,) * 99
    beat = Heartbeat(lives[0], 100_000, "active", view, 100, 7, 7, lives[1:], True, "up", answers=answers)
    datagram = DatagramSealer(keys(), lives[0], bytes(SALT_BYTES)).seal(msgspec.msgpack.encode(beat))
    assert len(datagram) * len(NODES) < round_bytes(NODES)
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        if fit_buffers(sock, NODES):
            pytest.skip("this user may not have such buffers")
        sock.bind(("127.0.0.1", 0))
        sock.settimeout(60)
        for _ in NODES:
            sock.sendto(datagram, sock.getsockname())
        assert [len(sock.recv(65536)) for _ in NODES] == [len(datagram)] * len(NODES)


def test_small_cluster_keeps_the_default_buffer_size() -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        before = sock.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
        assert fit_buffers(sock, NODES[:3]) == []
        assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) == before


def test_unprivileged_daemon_names_the_required_sysctls() -> None:
    class Unprivileged(socket.socket):
        def setsockopt(self, level, option, value):
            if option not in (socket.SO_RCVBUF, socket.SO_SNDBUF):
                raise PermissionError
            super().setsockopt(level, option, min(value, 100_000))

    with Unprivileged(type=socket.SOCK_DGRAM) as sock:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1)
        wanted = BUFFERED_ROUNDS * round_bytes(NODES)
        assert fit_buffers(sock, NODES) == [f"net.core.rmem_max={wanted}", f"net.core.wmem_max={wanted}"]
        assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) == 200_000
