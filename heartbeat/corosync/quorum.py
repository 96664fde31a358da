"""The quorum of a view on Corosync (pure core).

Votequorum decides whether the view is quorate. This module decides whether it may change the configuration.
"""

from heartbeat.corosync.events import QuorumSaid
from heartbeat.corosync.membership import Agreed
from heartbeat.corosync.messages import RingId
from heartbeat.messages import NO_QUORUM, Quorum, QuorumBasis


class RingQuorum:
    """Determines whether the current cluster membership has quorum, from the latest notification of Corosync's
    votequorum service.
    """

    def __init__(self) -> None:
        self.result = NO_QUORUM
        self._word: QuorumSaid | None = None
        self._refused: RingId | None = None
        """The last ring that lacked quorum, however briefly."""
        self._agreed: Agreed | None = None
        self._granted = False
        """Whether votequorum reports quorum for the view's ring."""
        self._unbroken = False
        """Whether the view follows one that allowed configuration changes, with no loss of quorum in between."""
        self._history_since = 0
        """The view since which no change can have been acknowledged without this node's partition."""

    def record_notification(self, word: QuorumSaid) -> None:
        """Record a quorum notification from Corosync.

        If it grants quorum, it counts only for the Corosync ring that it names. If it reports that a newer ring has no
        quorum, the current membership loses quorum immediately.
        """
        self._word = word
        if not word.quorate:
            self._refused = word.ring
        ring = None if self._agreed is None else self._agreed.ring
        if word.ring == ring or (ring is not None and word.ring > ring and not word.quorate):
            self._granted = word.quorate

    def knows(self, ring: RingId) -> bool:
        """Return whether the latest votequorum notification is for this ring."""
        return self._word is not None and self._word.ring == ring

    def installed(self, agreed: Agreed, departed: tuple[str, ...]) -> None:
        """Record a new cluster membership.

        It has no quorum until Corosync reports quorum for the corresponding ring. `departed` lists the nodes that left
        or were lost since the previous membership, even if they have already returned.
        """
        if not self.result.config_writes or any(name in agreed.view.names for name in departed):
            self._history_since = agreed.view.number
        self._agreed = agreed
        self._granted = self._word is not None and self._word.ring == agreed.ring and self._word.quorate
        self._unbroken = agreed.writes and self._refused != agreed.ring

    def left_view(self) -> None:
        """Drop quorum because this node is no longer a cluster member."""
        self._agreed, self._granted, self.result = None, False, NO_QUORUM

    def evaluate(self, voters: tuple[str, ...], awaited: tuple[str, ...], *, device_decides: bool) -> Quorum:
        """Return whether the current membership has quorum, and whether it may change the configuration.

        Quorum is not gained while the nodes in `awaited` may still be starting, so that they are not fenced for being
        slightly late. Quorum alone does not allow configuration changes, because a quorum device or `last_man_standing`
        can give quorum to a minority. Changes require a majority of the nodes, or exactly half if the previous
        membership also allowed changes. This ensures that any later majority includes a node that has the changes. Set
        `device_decides` if a quorum device chooses between partitions and this membership includes every node of its
        Corosync ring.
        """
        if self._agreed is None:
            return self.result
        votes, expected = len(set(voters) & set(self._agreed.view.names)), len(voters)
        if not self._granted or (awaited and not self.result.quorate):
            self._unbroken, self._history_since = False, self._agreed.view.number
            why = f"waiting for {', '.join(awaited)}, which may be starting" if self._granted else ""
            self.result = Quorum(False, "none", votes, expected, config_writes=False, why=why)
            return self.result
        is_majority = 2 * votes > expected
        writes = self._unbroken = is_majority or (2 * votes == expected and self._unbroken)
        basis: QuorumBasis = "majority" if is_majority else "votequorum"
        if not is_majority and expected == 2:
            basis = "two_node" if writes else "alone"
        undisputed = not is_majority and self._word is not None and not self._word.two_node
        by_device, since = undisputed and device_decides, 0 if is_majority else self._history_since
        self.result = Quorum(True, basis, votes, expected, writes, undisputed, by_device=by_device, history_since=since)
        return self.result
