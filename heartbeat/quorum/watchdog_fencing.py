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
        """The node that sent the message, with the generation number that identifies its current run."""

    @property
    def hears(self) -> tuple[Member, ...]:
        """The peers from which the sender is receiving messages."""

    @property
    def answers(self) -> tuple[int, ...]:
        """The sender's acknowledgements: for each peer in `hears`, the sequence number of a message received from that
        peer.
        """

    @property
    def resets_after_ms(self) -> int:
        """The watchdog timeout after which the sender promises to reset itself when isolated, or 0 if it makes no such
        promise.
        """


class ResetPromise:
    """Tracks this node's promise to its peers that it will reboot by watchdog if it becomes isolated.

    The promise stays in force even if the messaging layer restarts within this process.
    """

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
        """How long this node may keep feeding its watchdog on the strength of one acknowledged heartbeat.

        The value is half the watchdog timeout, so an isolated node resets within 1.5 timeouts. Peers wait 2 timeouts
        before they take over, which leaves a safety margin.
        """
        return self._watchdog_ms // 2

    @property
    def possible(self) -> bool:
        """Whether the watchdog timeout is long enough for watchdog fencing."""
        return self._longest_ms >= self.needed_ms

    @property
    def advertised_ms(self) -> int:
        """The watchdog timeout that this node announces in its heartbeats, or 0 if it does not promise to reset itself
        when isolated.
        """
        return self._longest_ms if self.given and self._withdrawn_at is None else 0

    def start_incarnation(self) -> None:
        """Forget which heartbeats the peers have acknowledged, because this node's messaging layer has restarted."""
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
        """Record which of this node's heartbeats a peer has acknowledged.

        Do nothing if the peer's heartbeat contains no acknowledgement.
        """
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
        """Return whether this node can be sure that no majority partition is waiting for it to reset by watchdog.

        This is true if a majority of the voting nodes recently acknowledged its heartbeats. It is also true if all
        voting nodes that did not acknowledge them are in `down`, because a node that restarts no longer expects the
        reset.
        """
        since = now - self.lease_ms
        fresh = [name for name in voters if name == self._name or self._vouched.get(name, since - 1) >= since]
        return 2 * len(fresh) > len(voters) or all(name in fresh or name in down for name in voters)

    def may_feed(self, voters: Collection[str], down: Collection[str], now: Milliseconds) -> bool:
        """Whether the watchdog may be fed."""
        return not self.given or self.holds(voters, down, now)

    def may_disarm(self, know: Collection[str], voters: Collection[str], down: Collection[str]) -> bool:
        """Return whether this node may disarm its watchdog when it leaves with resources still running.

        `know` lists the nodes that are aware of those resources. Disarming is unsafe if the remaining nodes could form
        a majority and assume that the watchdog has reset this node. Nodes in `down` make no such assumption, even after
        they return.
        """
        informed = [name for name in voters if name in know]
        return (
            not self.given
            or 2 * len(informed) > len(voters)
            or all(name in informed or name in down for name in voters)
        )

    def broken_by(self, pause_ms: int) -> bool:
        """Return whether a stall of `pause_ms` was long enough that the watchdog should have reset this machine.

        As the machine is still running, the watchdog must have been suspended too, and the promised reset did not
        happen.
        """
        return self.given and pause_ms >= self._watchdog_ms

    def settle(
        self, view: View | None, voters: Collection[str], down: Collection[str], now: Milliseconds
    ) -> bool | None:
        """Decide whether this node promises its peers to reset itself by watchdog when isolated.

        Return True if the promise begins now, False if it ends now, and None if nothing changes. Pass the current
        membership as `view` only if it has a majority. The promise begins only after all members have acknowledged this
        node's heartbeats. Without their acknowledgements, the watchdog would reset this node needlessly.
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

    A promise belongs to one run of a peer. Only the latest run that was in a membership with this node is tracked.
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
