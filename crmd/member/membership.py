"""The membership as reported by the cluster stack: the view, quorum, peer controllers and departed nodes."""

from __future__ import annotations

from heartbeat.lease_terms import Lease
from heartbeat.messages import (
    NO_QUORUM,
    ClusterSettings,
    NodesAwaited,
    PeerState,
    Quorum,
    SelfReset,
    View,
    ViewInstalled,
    Welcome,
)
from ipc.time_units import Milliseconds
from stonith.rejoin_wait import rejoin_ms, slow_ports_ms

NO_CLUSTER = ClusterSettings(deadtime_ms=10_000)
_VOTE_MS = 250
"""Quorum can be reported this long after its view without any network outage."""


class KnownMembership:
    """The controller's current membership and quorum information. A node that is not a member never has quorum."""

    def __init__(self) -> None:
        self.settings = NO_CLUSTER
        self.view: View | None = None
        self.quorum: Quorum = NO_QUORUM
        self.peers: dict[str, PeerState] = {}
        """The reported state of each member's controller. Unlisted controllers are running."""
        self.generations: dict[str, int] = {}
        """Each node's generation in the last view that contained it."""
        self.left: dict[str, int] = {}
        """The last generation of each node that left cleanly and has not returned."""
        self.draining: tuple[str, ...] = ()
        """The lost nodes that are still stopping their resources. See `crmd.dc.draining_nodes`."""
        self.stop_failed: tuple[str, ...] = ()
        self.drained: tuple[str, ...] = ()
        """The lost nodes that have reported that they stopped all their resources."""
        self.startup_wait = NodesAwaited()
        self.hold_until = Milliseconds(0)
        """The end of stop-grace, before which the resources of lost nodes are not recovered."""
        self._stops_until = Milliseconds(0)
        """The time until which nodes that were lost without fencing may still be stopping their resources."""
        self.own_resets: tuple[SelfReset, ...] = ()
        """The incarnations that reset themselves with a watchdog when they are isolated."""
        self._together_since: Milliseconds | None = None
        """Since when this partition has been able to rely on watchdog resets without gaining a member."""
        self._without: dict[str, Milliseconds] = {}
        """When each former member left the view."""
        self._no_quorum_since: Milliseconds | None = None
        """When this node lost the quorum that it had."""
        self.quorate_since = Milliseconds(0)
        """When this node last gained quorum."""
        self.rejoins_until = Milliseconds(0)
        """The time until which lost nodes are expected back, because the network has just returned."""
        self.lease: Lease | None = None
        """The fencing lease of a pair whose other node is absent."""
        self.has_dropped_out = False
        """Whether this node has lost its view since it last had a peer."""

    @property
    def rejoin_ms(self) -> int:
        """The time that a healthy node needs to become a member again after a network outage."""
        return rejoin_ms(self.settings.deadtime_ms, on_corosync=self.settings.engine == "corosync")

    def absent_since(self, name: str, now: Milliseconds) -> Milliseconds:
        """Return when a node left the view, or `now` if this controller did not see that."""
        return self._without.get(name, now)

    def _set_quorum(self, quorum: Quorum, now: Milliseconds) -> None:
        if quorum.quorate and not self.quorum.quorate:
            self.quorate_since = now
        if self.quorum.quorate and not quorum.quorate:
            self._no_quorum_since = now
        elif quorum.quorate and self._no_quorum_since is not None:
            if now - self._no_quorum_since > _VOTE_MS:
                self._expect_rejoins(now, now - self._no_quorum_since)
            self._no_quorum_since = None
        self.quorum = quorum

    def _expect_rejoins(self, now: Milliseconds, outage_ms: int = 0) -> None:
        # The members have only just rejoined each other, so the others may need two membership changes.
        until = now + 2 * self.rejoin_ms + slow_ports_ms(outage_ms)
        self.rejoins_until = Milliseconds(max(self.rejoins_until, until))

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the current cluster members."""
        return self.view.names if self.view is not None else ()

    def last_seen(self, name: str) -> int:
        """Return the generation (incarnation number) with which a node was last a member, or 0 if it never was."""
        return self.generations.get(name, 0)

    def controllers_up(self) -> dict[str, bool]:
        """Return whether each member's controller is running."""
        return {name: self.peers.get(name, "up") == "up" for name in self.names}

    def welcomed(self, message: Welcome) -> None:
        """Store the initial settings and peer states from the cluster stack."""
        self.settings, self.peers, self.draining = message.settings, dict(message.peers), message.emptying
        self.stop_failed = message.stop_failed

    def quorum_changed(self, quorum: Quorum, now: Milliseconds) -> None:
        """Store a new quorum state.

        Also update two times that depend on quorum: the end of the `stop-grace` period in which lost nodes stop their
        resources, and the start of the wait for their watchdogs to reset them.
        """
        self._set_quorum(quorum, now)
        if quorum.quorate:
            self.hold_until = max(self.hold_until, self._stops_until)
        if not _others_self_fence(quorum):
            self._together_since = None
        elif self._together_since is None:
            self._together_since = now

    def excluded_since(self, name: str) -> Milliseconds | None:
        """Return the time since which a node has continuously been outside this majority partition, or None.

        Watchdog fencing measures its timeout from this time.
        """
        if self._together_since is None or self.view is None or name in self.view.names:
            return None
        return max(self._together_since, self._without.get(name, self._together_since))

    def _update_exclusion_times(self, message: ViewInstalled, now: Milliseconds) -> None:
        """Update the time since which each absent node has been outside this partition.

        All times are reset when a member joins, because the new member may have been in contact with the absent nodes
        until now.
        """
        before = () if self.view is None else self.view.members
        newcomer = any(one not in before or one.name in message.lost for one in message.view.members)
        if newcomer or not _others_self_fence(message.quorum):
            self._together_since = None
        self.quorum_changed(message.quorum, now)
        for one in before:
            self._without.setdefault(one.name, now)
        for name in message.view.names:
            self._without.pop(name, None)

    def installed(
        self, message: ViewInstalled, now: Milliseconds, *, fencing: bool, voters: tuple[str, ...] = ()
    ) -> None:
        """Store a new cluster membership.

        If fencing is disabled, lost nodes are given the `stop-grace` period to stop their resources. If this node had
        no quorum before, the period also applies to every absent node in `voters`. Those nodes may have had quorum, and
        run resources, until now.
        """
        unknown = () if self.quorum.quorate else voters
        self._stops_until = Milliseconds(0)
        absent = {*self._without, *message.lost}
        if any(each.name in absent and each.generation == self.last_seen(each.name) for each in message.view.members):
            self._expect_rejoins(now)
        self._update_exclusion_times(message, now)
        before, view = self.view, message.view
        self.view, self.quorum = view, message.quorum
        self.lease = message.lease
        self.has_dropped_out &= len(view.members) == 1
        if before is not None:
            stayed = {member.name for member in set(before.members) & set(view.members)}
            self.peers = {name: state for name, state in self.peers.items() if name in stayed}
        self.left |= {name: self.last_seen(name) for name in message.left}
        for member in view.members:
            self.generations[member.name] = member.generation
        for name in (*message.lost, *view.names):
            self.left.pop(name, None)
        grace = self.settings.stop_grace_ms
        missing = message.lost or set(unknown).difference(view.names, self.left)
        if missing and not fencing and grace:
            since = (message.detected_at or now) if message.lost else now
            self._stops_until = Milliseconds(since + grace)
            if message.quorum.quorate:
                self.hold_until = max(self.hold_until, self._stops_until)

    def lost(self, now: Milliseconds) -> None:
        """Clear the view and quorum after this node has dropped out of the membership."""
        self.has_dropped_out |= self.view is not None
        self.view = None
        self._set_quorum(NO_QUORUM, now)
        self._together_since = None


def _others_self_fence(quorum: Quorum) -> bool:
    """Return whether this partition's quorum guarantees that all nodes outside it have lost quorum, and so will let
    their watchdogs reset them.
    """
    is_chosen_half = quorum.by_device and 2 * quorum.votes == quorum.expected
    return quorum.quorate and (quorum.basis == "majority" or is_chosen_half) and quorum.expected > 2


def describe_view(message: ViewInstalled) -> str:
    """Describe a membership for the log, such as `membership 3: n1, n2; lost n3`."""
    parts = [f"membership {message.view.number}: {', '.join(message.view.names)}"]
    parts += [f"{word} {', '.join(names)}" for word, names in (("lost", message.lost), ("left", message.left)) if names]
    return "; ".join(parts)
