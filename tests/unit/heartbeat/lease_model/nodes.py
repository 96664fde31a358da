"""A node with a real `FenceLease`, and a membership protocol that keeps only the order of views."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from heartbeat.lease_terms import LeaseRequest
from heartbeat.messages import NO_QUORUM, Member, Quorum, View
from heartbeat.packets import NO_ARBITER, Heartbeat, view_id
from heartbeat.protocol_timeouts import Timing
from heartbeat.quorum.fence_lease import FenceLease
from tests.unit.heartbeat.lease_model.controller import Controller
from tests.unit.heartbeat.lease_model.processes import Clock, EventLoop, Process
from tests.unit.heartbeat.lease_model.voting import NODES, ArbiterHost, Voter

_ALWAYS_QUORATE = Quorum(True, "two_node", 1, 2, config_writes=True)
"""Without an arbiter, even a node that was paused or left behind fences its peer."""
LAN_DELAY_MS = 20


class Stack(NamedTuple):
    """The timing of a cluster stack."""

    interval_ms: int
    deadtime_ms: int
    silence_ms: int = 0
    """The longest time between the last message and the start of deadtime. Corosync watches its token instead."""

    @property
    def age_ms(self) -> int:
        """The greatest age of the last acknowledged message when deadtime begins to run."""
        return self.interval_ms + self.silence_ms


@dataclass(slots=True)
class Host:
    """The state that outlasts a reboot, including the link on which the node sends."""

    name: str
    power_off_ms: int
    """The longest time in which this node's command switches the peer off."""
    generation: int = 0
    view_number: int = 0
    loss: float = 0
    delay_ms: int = LAN_DELAY_MS
    daemon: Daemon | None = None


class Daemon(Process):
    """The cluster stack of one node, from its boot until it loses power."""

    def __init__(
        self, loop: EventLoop, host: Host, peer: Host, stack: Stack, request: LeaseRequest, arbiter: ArbiterHost | None
    ) -> None:
        super().__init__(loop)
        self._host = host
        self._peer = peer
        self._stack = stack
        self._clock = Clock(loop)
        self._lease = FenceLease(host.name)
        self._news: object = None
        self._is_watching = False
        self._loses_peer_at = 0
        self._start_incarnation()
        self.controller = Controller(loop, self._clock, request, self._post_keepalive)
        timing = Timing(stack.interval_ms, stack.deadtime_ms // 2, stack.deadtime_ms, 10 * stack.deadtime_ms)
        self._voter = arbiter and Voter(self._me, timing, self, self._clock, arbiter, self._post_quorum)
        self.post(loop.up_to(stack.interval_ms), self._tick)

    def stall(self, duration_ms: int) -> None:
        """Suspend the daemon. After more than deadtime, it continues with a new generation."""
        if self.stalled_until < self.loop.now and duration_ms > self._stack.deadtime_ms:
            self.post(duration_ms, self._paused, is_first=True)
        super().stall(duration_ms)

    def _start_incarnation(self) -> None:
        self._host.generation += 1
        self._me = Member(self._host.name, self._host.generation)
        self._lease.start_incarnation(self._me)
        self._sequence = 0
        self._view: View | None = None
        self._last: Heartbeat | None = None
        self._hears: tuple[Member, ...] = ()
        self.post(self._stack.deadtime_ms // 2, self._start_alone)

    def _paused(self) -> None:
        self._start_incarnation()
        self._post_quorum(NO_QUORUM)
        if self._voter:
            self._voter.paused(self._me)

    # The controller

    def _post_keepalive(self, request: LeaseRequest, released_in: int) -> None:
        self.post(1, self._on_keepalive, request, released_in)

    def _on_keepalive(self, request: LeaseRequest, released_in: int) -> None:
        self._lease.request(request, self._stack.deadtime_ms, self._stack.age_ms)
        self._lease.release(released_in, self._view, NODES)
        self._announce()

    def _post_quorum(self, quorum: Quorum) -> None:
        self.controller.post(1, self.controller.quorum_changed, quorum)

    # Heartbeats

    def _tick(self) -> None:
        self._send()
        self.post(self._stack.interval_ms, self._tick)

    def _announce(self) -> None:
        news = (self._view, self._hears, self._last and self._last.installed, self._lease.news)
        if news != self._news:
            self._news = news
            self._send()

    def _send(self) -> None:
        self._sequence += 1
        voter = self._voter
        if voter:
            voter.state.sent(self._sequence)
        host = self._host
        receiver = self._peer.daemon
        if receiver is None or (host.loss and self.loop.random.random() < host.loss):
            return
        view = self._view
        last = self._last
        heartbeat = Heartbeat(
            sender=self._me,
            sequence=self._sequence,
            status="active",
            view=view and view_id(view),
            view_size=0,
            installed=host.view_number,
            voted=last.installed if last else 0,
            hears=self._hears,
            ready=True,
            controller="up",
            answers=(last.sequence,) if last and view and last.sender in view.members else (),
            arbiter=voter.state.stance if voter else NO_ARBITER,
            quorate=bool(voter and voter.state.result.quorate),
            lease=self._lease.message(NODES, self._clock.read()),
        )
        receiver.post(1 + int(host.delay_ms * self.loop.random.random()), receiver.receive, heartbeat, view)

    def receive(self, heartbeat: Heartbeat, view: View | None) -> None:
        """Process a heartbeat that the peer sent in `view`, unless a newer one has overtaken it."""
        last = self._last
        if last and (heartbeat.sender.generation, heartbeat.sequence) <= (last.sender.generation, last.sequence):
            return
        self._last = heartbeat
        self._hears = (heartbeat.sender,)
        self._loses_peer_at = self.loop.now + self._stack.deadtime_ms
        if self._stack.silence_ms:
            self._loses_peer_at += self.loop.up_to(self._stack.silence_ms)
        if not self._is_watching:
            self._is_watching = True
            self._watch()
        if self._voter:
            self._voter.receive(heartbeat)
        self._lease.receive(heartbeat.sender, heartbeat.lease, self._view, NODES, self._clock.read())
        if view is None or view is not self._view:
            self._compare_views(heartbeat, view)
        self._announce()

    # Membership

    def _watch(self) -> None:
        if self.loop.now < self._loses_peer_at:
            self.post(min(self._loses_peer_at - self.loop.now, self._stack.deadtime_ms), self._watch)
            return
        self._is_watching = False
        self._hears = ()
        if self._view is not None and len(self._view.members) == 2:
            self._install_alone()
        self._announce()

    def _start_alone(self) -> None:
        if self._view is None:
            self._install_alone()

    def _compare_views(self, heartbeat: Heartbeat, theirs: View | None) -> None:
        """Follow the peer. Node a installs each common view first, and node b may never learn of it.

        Node b votes for that view by echoing the number of node a's current one.
        """
        number = self._host.view_number
        mine = self._view
        sender = heartbeat.sender
        is_heard = self._me in heartbeat.hears
        is_together = mine is not None and len(mine.members) == 2
        is_member = mine is not None and sender in mine.members
        if theirs is not None and self._me in theirs.members and theirs.number > number:
            self._install(theirs)
        elif is_member and is_heard and heartbeat.installed < number:
            return
        elif is_heard and self._me < sender and heartbeat.voted >= number:
            self._install(View(max(number, heartbeat.installed) + 1, self._me.name, (self._me, sender)))
        elif is_together:
            self._install_alone((sender.name,) if is_member else ())

    def _install_alone(self, still_heard: tuple[str, ...] = ()) -> None:
        self._install(View(self._host.view_number + 1, self._me.name, (self._me,)), still_heard)

    def _install(self, view: View, still_heard: tuple[str, ...] = ()) -> None:
        self._view = view
        self._host.view_number = view.number
        quorum = self._voter.install(view, still_heard) if self._voter else _ALWAYS_QUORATE
        lease = self._lease.hand_out(view, NODES)
        self.controller.post(1, self.controller.view_installed, view, quorum, lease, self.loop.now)
