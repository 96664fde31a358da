"""What the messaging layer says of the cluster: the view, its quorum, whose controllers run, who left and how."""

from __future__ import annotations

from heartbeat.messages import (
    NO_QUORUM,
    ClusterSettings,
    PeerState,
    Quorum,
    SelfReset,
    View,
    ViewInstalled,
    Welcome,
)
from ipc.units import Milliseconds

NO_CLUSTER = ClusterSettings(deadtime_ms=10_000)


class KnownMembership:
    """Facts that others read. Invariant: without a view there is no quorum."""

    def __init__(self) -> None:
        self.settings = NO_CLUSTER
        self.view: View | None = None
        self.quorum: Quorum = NO_QUORUM
        self.peers: dict[str, PeerState] = {}
        """The state of the members' controllers, as far as it was said; they run otherwise."""
        self.lives: dict[str, int] = {}
        """The life in which each node was last in a view here."""
        self.left: dict[str, int] = {}
        """Nodes that said goodbye and have not come back, with their last life."""
        self.emptying: tuple[str, ...] = ()
        """As heartbeat says it: see `crmd.dc.emptying`."""
        self.stop_failed: tuple[str, ...] = ()
        self.hold_until = Milliseconds(0)
        """Until then what lost nodes ran is not recovered (stop-grace)."""
        self._stops_until = Milliseconds(0)
        """Who was lost without fencing may be stopping its services until then."""
        self.own_resets: tuple[SelfReset, ...] = ()
        """The lives that reset themselves when they are cut off, as heartbeat says it."""
        self._together_since: Milliseconds | None = None
        """Since when this view and those before it could count on watchdog resets, and had no newcomer."""
        self._without: dict[str, Milliseconds] = {}
        """Since when each node that was in a view has not been in one."""

    @property
    def names(self) -> tuple[str, ...]:
        """The members of the view."""
        return self.view.names if self.view is not None else ()

    def last_seen(self, name: str) -> int:
        """The life in which a node was last in a view here; 0: never."""
        return self.lives.get(name, 0)

    def controllers_up(self) -> dict[str, bool]:
        """For each member, whether its controller is there."""
        return {name: self.peers.get(name, "up") == "up" for name in self.names}

    def welcomed(self, message: Welcome) -> None:
        """A messaging layer says where things stand."""
        self.settings, self.peers, self.emptying = message.settings, dict(message.peers), message.emptying
        self.stop_failed = message.stop_failed

    def quorum_changed(self, quorum: Quorum, now: Milliseconds) -> None:
        """The votes of the view are worth something else."""
        self.quorum = quorum
        if quorum.quorate:
            self.hold_until = max(self.hold_until, self._stops_until)
        if not _decides(quorum):
            self._together_since = None
        elif self._together_since is None:
            self._together_since = now

    def without(self, name: str) -> Milliseconds | None:
        """Since when a majority has been together without this node; None: it has not."""
        if self._together_since is None or self.view is None or name in self.view.names:
            return None
        return max(self._together_since, self._without.get(name, self._together_since))

    def _note_company(self, message: ViewInstalled, now: Milliseconds) -> None:
        """Who comes from elsewhere may have been with those who are not here until now."""
        before = () if self.view is None else self.view.members
        newcomer = any(one not in before or one.name in message.lost for one in message.view.members)
        if newcomer or not _decides(message.quorum):
            self._together_since = None
        self.quorum_changed(message.quorum, now)
        for one in before:
            self._without.setdefault(one.name, now)
        for name in message.view.names:
            self._without.pop(name, None)

    def installed(
        self, message: ViewInstalled, now: Milliseconds, *, fencing: bool, voters: tuple[str, ...] = ()
    ) -> None:
        """Another view holds. Without fencing those that were lost have `stop-grace` to stop what they run.

        So have all `voters` that are missing where this node had no quorum: they may have had it until a moment ago.
        """
        unknown = () if self.quorum.quorate else voters
        self._stops_until = Milliseconds(0)
        self._note_company(message, now)
        before, view = self.view, message.view
        self.view, self.quorum = view, message.quorum
        if before is not None:
            stayed = {member.name for member in set(before.members) & set(view.members)}
            self.peers = {name: state for name, state in self.peers.items() if name in stayed}
        self.left |= {name: self.last_seen(name) for name in message.left}
        for member in view.members:
            self.lives[member.name] = member.generation
        for name in (*message.lost, *view.names):
            self.left.pop(name, None)
        grace = self.settings.stop_grace_ms
        missing = message.lost or set(unknown).difference(view.names, self.left)
        if missing and not fencing and grace:
            since = (message.detected_at or now) if message.lost else now
            self._stops_until = Milliseconds(since + grace)
            if message.quorum.quorate:
                self.hold_until = max(self.hold_until, self._stops_until)

    def lost(self) -> None:
        """This node is in no view."""
        self.view, self.quorum = None, NO_QUORUM
        self._together_since = None


def _decides(quorum: Quorum) -> bool:
    """Return whether every node outside this partition stops feeding its watchdog."""
    is_chosen_half = quorum.by_device and 2 * quorum.votes == quorum.expected
    return quorum.quorate and (quorum.basis == "majority" or is_chosen_half) and quorum.expected > 2


def in_words(message: ViewInstalled) -> str:
    """A view for the log: `view 3: n1, n2; lost n3`."""
    parts = [f"view {message.view.number}: {', '.join(message.view.names)}"]
    parts += [f"{word} {', '.join(names)}" for word, names in (("lost", message.lost), ("left", message.left)) if names]
    return "; ".join(parts)
