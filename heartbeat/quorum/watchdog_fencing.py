"""Watchdog self-fencing: an isolated node resets itself, so its peers know that it is down without a fence device.

The node promises to feed its watchdog only while enough peers acknowledge its heartbeats. Each heartbeat carries the
latest sequence number received from every peer. It carries 0 instead if the sender does not share a view with that
peer, or has voted for a view without it.

An acknowledgement therefore proves that the peer had not excluded this node when the acknowledged heartbeat was sent.
Only the local clock is used, so no network or process delay can make an acknowledgement appear newer than it is.
docs/design/fencing.md gives the proof.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection
from typing import Protocol

from heartbeat.messages import Member, SelfReset, View
from ipc.time_units import Milliseconds

VOTERS_MIN = 3
"""The minimum cluster size for watchdog fencing. Two nodes would both keep quorum and await each other's reset."""
BEATS_IN_LEASE = 3
"""The number of heartbeats that must fit into one lease period, to tolerate packet loss."""


class Beat(Protocol):
    """The fields that watchdog fencing needs from a native heartbeat or a Corosync status message."""

    @property
    def sender(self) -> Member:
        """The incarnation that sent the message."""

    @property
    def hears(self) -> tuple[Member, ...]:
        """The incarnations from which the sender receives messages."""

    @property
    def answers(self) -> tuple[int, ...]:
        """For each peer in `hears`, the sequence number of that peer's message that the sender acknowledges."""

    @property
    def resets_after_ms(self) -> int:
        """The watchdog timeout after which the sender promises to reset itself when isolated, or 0 if it makes no such
        promise.
        """


class ResetPromise:
    """This node's promise to reset itself by watchdog when isolated. It spans all incarnations of the process."""

    def __init__(self, name: str, keepalive_ms: int, deadtime_ms: int) -> None:
        self._name = name
        self._keepalive_ms = keepalive_ms
        self._deadtime_ms = deadtime_ms
        self._watchdog_ms = 0
        self._next_ms = 0
        """The timeout that the watchdog is to be switched to, or 0."""
        self._audience: set[str] = set()
        """The peers that may have received a promise from this process."""
        self._announced: tuple[int, int] | None = None
        """The timeout in the latest heartbeat, and the sequence of the first heartbeat that carried it."""
        self._informed: set[str] = set()
        """The peers that have acknowledged a heartbeat with the announced timeout."""
        self.wanted = False
        """Whether the local controller reports that watchdog fencing is enabled."""
        self.given = False
        """Whether peers may be relying on this node's reset."""
        self._withdrawn_at: Milliseconds | None = None
        """When heartbeats stopped advertising the promise. It stays binding until all peers have acknowledged that."""
        self._sent: deque[tuple[int, Milliseconds]] = deque()
        """The (sequence, send time) pairs of the heartbeats that may still be acknowledged, oldest first."""
        self._vouched: dict[str, Milliseconds] = {}
        """The send time of the latest heartbeat that each peer has acknowledged."""

    def armed(self, watchdog_ms: int) -> None:
        """Record the timeout of the armed watchdog. 0 means that a reset is not guaranteed."""
        self._watchdog_ms, self._next_ms = watchdog_ms, 0

    def switch_to(self, watchdog_ms: int) -> None:
        """Request a change of the watchdog timeout.

        A longer timeout takes effect only after it was announced to the peers (see `timeout_due`).
        """
        self._next_ms = 0 if watchdog_ms == self._watchdog_ms else watchdog_ms

    def may_be_heard_by(self, names: Collection[str]) -> None:
        """Record the peers that may form a membership with this node, and so may come to rely on its watchdog reset."""
        self._audience.update(name for name in names if name != self._name)

    def relying(self, nodes: Collection[str], down: Collection[str]) -> set[str]:
        """Return those of the cluster's `nodes` that may be relying on this node to reset itself by watchdog when
        isolated.
        """
        return self._audience.intersection(nodes).difference(down) if self.given else set()

    def timeout_due(self, relying: set[str]) -> int:
        """Return the new timeout to set on the watchdog now, or 0 if no change is due.

        A longer timeout must wait until all peers in `relying` know about it. Otherwise they would take over this
        node's resources before it has reset.
        """
        informed = self._informed if self._announced and self._announced[0] == self.advertised_ms else set()
        return self._next_ms if self._next_ms < self._watchdog_ms or relying <= informed else 0

    @property
    def _longest_ms(self) -> int:
        return max(self._watchdog_ms, self._next_ms) if self._watchdog_ms else 0

    @property
    def needed_ms(self) -> int:
        """The shortest watchdog timeout with which this node can promise its peers to reset itself when isolated."""
        return max(self._deadtime_ms, 2 * BEATS_IN_LEASE * self._keepalive_ms)

    def retime(self, keepalive_ms: int, deadtime_ms: int) -> None:
        """Apply new keepalive and deadtime values.

        If the watchdog timeout is too short for them, this node later withdraws its promise to reset itself when
        isolated.
        """
        self._keepalive_ms, self._deadtime_ms = keepalive_ms, deadtime_ms

    @property
    def lease_ms(self) -> int:
        """How long a peer's acknowledgement of a heartbeat remains valid: half the watchdog timeout.

        Peers wait for twice the timeout before they take over, which leaves a quarter of their wait as a safety margin.
        """
        return self._watchdog_ms // 2

    @property
    def possible(self) -> bool:
        """Whether the watchdog timeout is long enough for watchdog fencing."""
        return self._longest_ms >= self.needed_ms

    @property
    def advertised_ms(self) -> int:
        """The watchdog timeout that heartbeats advertise, or 0 if no reset is promised."""
        return self._longest_ms if self.given and self._withdrawn_at is None else 0

    def start_incarnation(self) -> None:
        """Discard the acknowledgements of the previous incarnation."""
        self._sent.clear()
        self._vouched.clear()
        self._announced = None

    def sent(self, sequence: int, now: Milliseconds) -> None:
        """Record the sequence number and send time of an outgoing heartbeat."""
        while self._sent and self._sent[0][1] < now - self.lease_ms:
            self._sent.popleft()
        self._sent.append((sequence, now))
        if self._announced is None or self._announced[0] != self.advertised_ms:
            self._announced, self._informed = (self.advertised_ms, sequence), set()

    def record_acknowledgement(self, heartbeat: Beat, me: Member) -> None:
        """Record the acknowledgement in a peer's heartbeat, if it has one."""
        if len(heartbeat.answers) != len(heartbeat.hears) or me not in heartbeat.hears:
            return
        answered = heartbeat.answers[heartbeat.hears.index(me)]
        if self._announced is not None and answered >= self._announced[1]:
            self._informed.add(heartbeat.sender.name)
        at = next((at for sequence, at in self._sent if sequence == answered), None)
        if at is not None:
            name = heartbeat.sender.name
            self._vouched[name] = max(at, self._vouched.get(name, at))

    def answered_by(self, view: View, sequence: int) -> Milliseconds | None:
        """Return the send time of the latest heartbeat, up to `sequence`, that all members have acknowledged."""
        times = [at for sent, at in self._sent if sent == sequence]
        times += [self._vouched[name] for name in view.names if name in self._vouched]
        return min(times) if len(times) == len(view.members) else None

    def holds(self, voters: Collection[str], down: Collection[str], now: Milliseconds) -> bool:
        """Return whether this node can be sure that no majority partition is waiting for its watchdog to reset it.

        This is so if a majority of the `voters` recently acknowledged its heartbeats, or if every voter either did so
        or is `down`. A node that is down forgets this node's promise to reset, and so does not rely on it after
        restarting.
        """
        since = now - self.lease_ms
        fresh = [name for name in voters if name == self._name or self._vouched.get(name, since - 1) >= since]
        return 2 * len(fresh) > len(voters) or all(name in fresh or name in down for name in voters)

    def may_feed(self, voters: Collection[str], down: Collection[str], now: Milliseconds) -> bool:
        """Whether the watchdog may be fed."""
        return not self.given or self.holds(voters, down, now)

    def may_disarm(self, know: Collection[str], voters: Collection[str], down: Collection[str]) -> bool:
        """Return whether the watchdog may be disarmed although resources are left running.

        `know` lists the nodes that are aware of those resources. Disarming is unsafe if a majority without these nodes
        could be relying on the reset. Nodes that are `down` do not rely on it, even after they return.
        """
        informed = [name for name in voters if name in know]
        return (
            not self.given
            or 2 * len(informed) > len(voters)
            or all(name in informed or name in down for name in voters)
        )

    def broken_by(self, pause_ms: int) -> bool:
        """Return whether the watchdog should have fired during a pause, which means that it was suspended too."""
        return self.given and pause_ms >= self._watchdog_ms

    def settle(
        self, view: View | None, voters: Collection[str], down: Collection[str], now: Milliseconds
    ) -> bool | None:
        """Give or withdraw this node's promise to reset itself by watchdog when isolated, as conditions require.

        Return True if the promise was just given, False if it just ended, and None otherwise. `view` is the current
        membership view if it has a majority. All its members must acknowledge this node's heartbeats before the promise
        is given. Older releases send no acknowledgements, which would otherwise cause this node to reset.
        """
        wanted = self.wanted and self.possible and len(voters) >= VOTERS_MIN
        if self.advertised_ms > 0 if wanted else not self.given:
            return None
        others = [name for name in voters if name != self._name]
        if wanted:
            if view is None or not all(name in self._vouched for name in view.names if name != self._name):
                return None
            if not self.holds(voters, down, now):
                return None
            self.given, self._withdrawn_at = True, None
            return True
        if self._withdrawn_at is None:
            self._withdrawn_at = now
        if self.given and all(self._vouched.get(name, -1) > self._withdrawn_at or name in down for name in others):
            self.given, self._withdrawn_at = False, None
            return False
        return None


class PeerPromises:
    """Tracks which peers have promised to reset themselves by watchdog when isolated.

    For each peer, only the last incarnation that shared a membership view with this node counts.
    """

    def __init__(self) -> None:
        self._said: dict[str, SelfReset] = {}
        self.given: tuple[SelfReset, ...] = ()
        """The incarnations that have promised a reset, sorted by name."""

    def record_heartbeat(self, heartbeat: Beat, view: View | None) -> None:
        """Record the watchdog reset that a peer promises in its heartbeat, if the peer is in this node's membership
        view.
        """
        sender = heartbeat.sender
        said = self._said.get(sender.name)
        is_new = said is None or (said.generation, said.after_ms) != (sender.generation, heartbeat.resets_after_ms)
        if is_new and view is not None and sender in view.members:
            self._said[sender.name] = SelfReset(sender.name, sender.generation, heartbeat.resets_after_ms)
            if heartbeat.resets_after_ms or self.given:
                self._list()

    def left(self, names: tuple[str, ...]) -> None:
        """Stop relying on a watchdog reset of the named nodes, which left cleanly and disarmed their watchdogs."""
        for name in names:
            self._said.pop(name, None)
        self._list()

    def forget(self) -> None:
        """Stop relying on a watchdog reset of any peer.

        This node is no longer in a membership view, so it might not learn that a peer has withdrawn its promise to
        reset.
        """
        self._said.clear()
        self._list()

    def _list(self) -> None:
        self.given = tuple(said for _, said in sorted(self._said.items()) if said.after_ms)
