"""A node that resets itself when the others may go on without it, so that they know when it is down without a device.

It promises to feed its watchdog only while enough nodes vouch for it. Each heartbeat answers those of the peers: by the
number of the newest one that was heard, or by 0 where the sender is not in a view with that peer, or has voted for a
view without it. So an answer proves that, after the answered heartbeat was sent, its sender had not gone on. No clock
but this node's own is read, and no delay of the network or of a process can make an answer look younger than it is.

The proof that the others may count on it is in docs/design/fencing.md, "Nodes that reset themselves".
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection
from typing import Protocol

from heartbeat.messages import Member, SelfReset, View
from ipc.units import Milliseconds

VOTERS_MIN = 3
"""With two nodes both halves keep quorum, and each would wait for the other's reset."""
BEATS_IN_LEASE = 3
"""So many heartbeats have to fit into the time for which an answer counts, as one may be lost."""


class Beat(Protocol):
    """What a peer says again and again, on either engine: the fields are those of `packets.Heartbeat`."""

    @property
    def sender(self) -> Member:
        """Whose word it is."""

    @property
    def hears(self) -> tuple[Member, ...]:
        """The lives that it hears."""

    @property
    def answers(self) -> tuple[int, ...]:
        """Its answer to each of these."""

    @property
    def resets_after_ms(self) -> int:
        """Its promise."""


class Promise:
    """Owns what this node promises, in all lives of this process."""

    def __init__(self, name: str, keepalive_ms: int, deadtime_ms: int) -> None:
        self._name = name
        self._keepalive_ms = keepalive_ms
        self._deadtime_ms = deadtime_ms
        self._watchdog_ms = 0
        self._next_ms = 0
        """The timeout that the watchdog is to be switched to, or 0."""
        self._audience: set[str] = set()
        """The peers that may have heard a promise of this process."""
        self._announced: tuple[int, int] | None = None
        """The timeout in the latest heartbeat, and the sequence of the first heartbeat that carried it."""
        self._informed: set[str] = set()
        """The peers that have answered a heartbeat with that timeout."""
        self.wanted = False
        """Whether the cluster counts on such resets, as far as this node's controller knows."""
        self.given = False
        """Whether the others may count on this node's."""
        self._withdrawn_at: Milliseconds | None = None
        """Since when heartbeats do not say it any more; it holds until nobody can have missed that."""
        self._sent: deque[tuple[int, Milliseconds]] = deque()
        """The heartbeats of this life that may still be answered, oldest first: sequence, time."""
        self._vouched: dict[str, Milliseconds] = {}
        """By peer: when the newest heartbeat was sent that it has answered."""

    def armed(self, watchdog_ms: int) -> None:
        """The watchdog resets this machine when it was not fed for so long; 0: none does, for certain."""
        self._watchdog_ms, self._next_ms = watchdog_ms, 0

    def switch_to(self, watchdog_ms: int) -> None:
        """Request another watchdog timeout. A longer one is announced first: see `timeout_due`."""
        self._next_ms = 0 if watchdog_ms == self._watchdog_ms else watchdog_ms

    def may_be_heard_by(self, names: Collection[str]) -> None:
        """Record nodes that may install a view with this node."""
        self._audience.update(name for name in names if name != self._name)

    def relying(self, nodes: Collection[str], down: Collection[str]) -> set[str]:
        """Return those of the cluster's `nodes` that may be counting on this node's promise."""
        return self._audience.intersection(nodes).difference(down) if self.given else set()

    def timeout_due(self, relying: set[str]) -> int:
        """Return the timeout that the watchdog is to be set to now, or 0.

        A longer timeout must wait until all `relying` peers know it. They would take over before the reset otherwise.
        """
        informed = self._informed if self._announced and self._announced[0] == self.said_ms else set()
        return self._next_ms if self._next_ms < self._watchdog_ms or relying <= informed else 0

    @property
    def _longest_ms(self) -> int:
        return max(self._watchdog_ms, self._next_ms) if self._watchdog_ms else 0

    @property
    def needed_ms(self) -> int:
        """The shortest watchdog timeout that allows a promise."""
        return max(self._deadtime_ms, 2 * BEATS_IN_LEASE * self._keepalive_ms)

    def retime(self, keepalive_ms: int, deadtime_ms: int) -> None:
        """With times that the watchdog does not fit any more the promise is withdrawn, as when it is not wanted."""
        self._keepalive_ms, self._deadtime_ms = keepalive_ms, deadtime_ms

    @property
    def lease_ms(self) -> int:
        """For how long an answer counts. The others wait for twice the watchdog's time, so a fourth of that is left."""
        return self._watchdog_ms // 2

    @property
    def possible(self) -> bool:
        """Whether this node can give a promise at all: not with a watchdog that is faster than the others notice."""
        return self._longest_ms >= self.needed_ms

    @property
    def said_ms(self) -> int:
        """What heartbeats say: the watchdog's time, or 0 for no promise."""
        return self._longest_ms if self.given and self._withdrawn_at is None else 0

    def new_life(self) -> None:
        """What was answered to the life before says nothing of this one."""
        self._sent.clear()
        self._vouched.clear()
        self._announced = None

    def sent(self, sequence: int, now: Milliseconds) -> None:
        """A heartbeat goes out."""
        while self._sent and self._sent[0][1] < now - self.lease_ms:
            self._sent.popleft()
        self._sent.append((sequence, now))
        if self._announced is None or self._announced[0] != self.said_ms:
            self._announced, self._informed = (self.said_ms, sequence), set()

    def heard(self, heartbeat: Beat, me: Member) -> None:
        """A peer's heartbeat may answer one of ours."""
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
        """Return when the newest heartbeat up to `sequence` was sent that all members of a view have answered."""
        times = [at for sent, at in self._sent if sent == sequence]
        times += [self._vouched[name] for name in view.names if name in self._vouched]
        return min(times) if len(times) == len(view.members) else None

    def holds(self, voters: Collection[str], down: Collection[str], now: Milliseconds) -> bool:
        """Whether no others can have gone on with quorum by now, and counted on this node's reset.

        Enough vouch for it when no majority is possible without one of them. Or all are accounted for: those that are
        known to be down (`down`) come back as new lives, which know of no promise.
        """
        since = now - self.lease_ms
        fresh = [name for name in voters if name == self._name or self._vouched.get(name, since - 1) >= since]
        return 2 * len(fresh) > len(voters) or all(name in fresh or name in down for name in voters)

    def may_feed(self, voters: Collection[str], down: Collection[str], now: Milliseconds) -> bool:
        """Whether the watchdog may be fed."""
        return not self.given or self.holds(voters, down, now)

    def may_end(self, know: Collection[str], voters: Collection[str], down: Collection[str]) -> bool:
        """Whether the watchdog may be disarmed although services are left running, of which these nodes know.

        Not where a majority without any of them can be counting on the reset. Those that are known to be down count on
        nothing, also when they come back.
        """
        informed = [name for name in voters if name in know]
        return (
            not self.given
            or 2 * len(informed) > len(voters)
            or all(name in informed or name in down for name in voters)
        )

    def broken_by(self, pause_ms: int) -> bool:
        """Whether this machine should have been reset during a pause: it was suspended, and its watchdog with it."""
        return self.given and pause_ms >= self._watchdog_ms

    def settle(
        self, view: View | None, voters: Collection[str], down: Collection[str], now: Milliseconds
    ) -> bool | None:
        """Give the promise, or end it, when that is due: True or False; None: nothing changes.

        `view`: the present one if it has a majority. The promise is given when all its members answer: one of an older
        release does not, and its partners must not be reset for that.
        """
        wanted = self.wanted and self.possible and len(voters) >= VOTERS_MIN
        if self.said_ms > 0 if wanted else not self.given:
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
    """What the peers promised, by the last life of each that was in a view with this node."""

    def __init__(self) -> None:
        self._said: dict[str, SelfReset] = {}
        self.given: tuple[SelfReset, ...] = ()
        """The lives that reset themselves, by name."""

    def heard(self, heartbeat: Beat, view: View | None) -> None:
        """A peer's heartbeat; it counts where the peer is in our view."""
        sender = heartbeat.sender
        said = self._said.get(sender.name)
        is_new = said is None or (said.generation, said.after_ms) != (sender.generation, heartbeat.resets_after_ms)
        if is_new and view is not None and sender in view.members:
            self._said[sender.name] = SelfReset(sender.name, sender.generation, heartbeat.resets_after_ms)
            if heartbeat.resets_after_ms or self.given:
                self._list()

    def left(self, names: tuple[str, ...]) -> None:
        """These nodes said goodbye, and left their watchdogs alone."""
        for name in names:
            self._said.pop(name, None)
        self._list()

    def forget(self) -> None:
        """This node was in no view: what was said meanwhile it has missed."""
        self._said.clear()
        self._list()

    def _list(self) -> None:
        self.given = tuple(said for _, said in sorted(self._said.items()) if said.after_ms)
