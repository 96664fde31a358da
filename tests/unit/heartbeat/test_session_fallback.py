"""Messages arrive once and in order over an unreliable datagram channel while TCP makes no progress."""

import random

import pytest

from heartbeat.messages import Delivered, Member, View
from heartbeat.session.fallback import STALL_MS
from heartbeat.session.messages import (
    Chunk,
    Fragment,
    FragmentAck,
    MembersChanged,
    PeerLinkUp,
    SegmentReceived,
    SendPayload,
    SendSegment,
)
from heartbeat.session.reliable_delivery import Session
from ipc.timers import SetTimer, TimerFired

A, B = Member("a", 1), Member("b", 1)
MESSAGES = [b"first", random.Random(0).randbytes(200_000), b"", *(b"%d" % number for number in range(100))]


class Pair:
    """Two sessions with a TCP connection that can stall, and a channel that loses, repeats and reorders packets."""

    def __init__(self, *, loss=0.0, delay_ms=1):
        self.sessions = {member: Session(member) for member in (A, B)}
        self.random = random.Random(1)
        self.loss = loss
        self.delay_ms = delay_ms
        self.tcp_flows = True
        self.now = 0
        self.segments = []
        self.pending = []
        self.fragments = []
        self.delivered = []
        for member in (A, B):
            self.give(member, MembersChanged(View(1, "a", (A, B))))

    def connect(self):
        self.give(A, PeerLinkUp(B, 1))
        self.give(B, PeerLinkUp(A, 1))
        self.run(10)

    def send(self, payloads):
        for payload in payloads:
            self.give(A, SendPayload((), 1, payload))

    def give(self, member, event):
        for effect in self.sessions[member].handle(event, self.now):
            match effect:
                case SendSegment(peer, link, segment):
                    self.segments.append((peer, SegmentReceived(member, link, segment)))
                case SetTimer(name, at):
                    self.pending.append((at, member, TimerFired(name)))
                case Delivered(payload=payload):
                    self.delivered.append(payload)
                case Fragment() | FragmentAck():
                    self.fragments.append(effect)
                    for _ in range(0 if self.random.random() < self.loss else self.random.randint(1, 2)):
                        self.pending.append((self.now + self.delay_ms + self.random.randint(0, 3), effect.to, effect))

    def run(self, duration_ms):
        end = self.now + duration_ms
        while True:
            while self.tcp_flows and self.segments:
                self.give(*self.segments.pop(0))
            self.pending.sort(key=lambda entry: entry[0])
            if not self.pending or self.pending[0][0] > end:
                break
            self.now, member, event = self.pending.pop(0)
            self.give(member, event)
        self.now = end


@pytest.mark.parametrize(("loss", "delay_ms"), [(0, 1), (0.3, 1), (0, 2 * STALL_MS)])
@pytest.mark.parametrize("was_connected", [False, True])
def test_messages_arrive_without_tcp(loss, delay_ms, was_connected):
    pair = Pair(loss=loss, delay_ms=delay_ms)
    if was_connected:
        pair.connect()
    pair.tcp_flows = False
    pair.send(MESSAGES)
    pair.run(120_000)
    assert pair.delivered == MESSAGES
    assert pair.sessions[A].is_delivered
    assert pair.pending == []


@pytest.mark.parametrize("was_connected", [False, True])
def test_tcp_takes_over_halfway_through_a_message(was_connected):
    pair = Pair()
    if was_connected:
        pair.connect()
    pair.tcp_flows = False
    pair.send(MESSAGES)
    pair.run(STALL_MS + 30)
    assert pair.delivered == MESSAGES[:1]

    pair.tcp_flows = True
    if not was_connected:
        pair.connect()
    pair.run(100)
    pair.fragments.clear()
    pair.send([b"last"])
    pair.run(5000)
    assert pair.delivered == [*MESSAGES, b"last"]
    assert pair.fragments == []


def test_a_silent_peer_gets_one_fragment_per_timeout_and_the_rest_when_it_returns():
    pair = Pair(loss=1)
    pair.send(MESSAGES)
    pair.run(20 * STALL_MS)
    assert len(pair.fragments) == 20

    pair.loss = 0
    pair.run(2 * STALL_MS)
    assert pair.delivered == MESSAGES


@pytest.mark.parametrize(("sender", "to"), [(A, Member("c", 1)), (A, Member("b", 0)), (Member("a", 0), B)])
def test_fragments_of_other_streams_are_ignored(sender, to):
    pair = Pair()
    pair.give(B, Fragment(sender, to, Chunk(1, 1, True, False, 0, b"x"), 0, 1, burst=1))
    assert pair.delivered == pair.fragments == []
