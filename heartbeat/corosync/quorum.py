"""What a view on Corosync is worth (pure core). `quorate` is votequorum's word; who may write is decided here."""

from heartbeat.corosync.events import QuorumSaid
from heartbeat.corosync.messages import RingId
from heartbeat.corosync.views import Agreed
from heartbeat.messages import NO_QUORUM, Quorum, QuorumBasis


class RingQuorum:
    """Owns votequorum's last word, and what followed from it for one life's view."""

    def __init__(self) -> None:
        self.result = NO_QUORUM
        self._word: QuorumSaid | None = None
        self._refused: RingId | None = None
        """The last ring that was without quorum, if only for a moment."""
        self._agreed: Agreed | None = None
        self._granted = False
        """Votequorum's word for the view's ring."""
        self._unbroken = False
        """The view comes of one that could write, and there was quorum ever since."""
        self._history_since = 0
        """The view since which no change can have been acknowledged without this node's partition."""

    def said(self, word: QuorumSaid) -> None:
        """Its yes counts with the same ring alone. Its no for a later ring is true of the present view already."""
        self._word = word
        if not word.quorate:
            self._refused = word.ring
        ring = None if self._agreed is None else self._agreed.ring
        if word.ring == ring or (ring is not None and word.ring > ring and not word.quorate):
            self._granted = word.quorate

    def knows(self, ring: RingId) -> bool:
        """Whether votequorum has spoken for this ring."""
        return self._word is not None and self._word.ring == ring

    def installed(self, agreed: Agreed, departed: tuple[str, ...]) -> None:
        """Another view. Where votequorum has not spoken for its ring it has no quorum.

        `departed`: the nodes that left or were lost since the last view, including those that have already returned.
        """
        if not self.result.config_writes or any(name in agreed.view.names for name in departed):
            self._history_since = agreed.view.number
        self._agreed = agreed
        self._granted = self._word is not None and self._word.ring == agreed.ring and self._word.quorate
        self._unbroken = agreed.writes and self._refused != agreed.ring

    def left_view(self) -> None:
        """This node is in no view."""
        self._agreed, self._granted, self.result = None, False, NO_QUORUM

    def judge(self, voters: tuple[str, ...], awaited: tuple[str, ...], *, device_decides: bool) -> Quorum:
        """`awaited`: nodes that may be starting. Quorum that is gained meanwhile waits, or they would be fenced for
        being a moment late.

        A write needs a majority of the nodes, or a half that took over from a view that could write: each later
        majority has a node of either. A quorum device or `last_man_standing` give quorum to fewer.

        `device_decides`: a quorum device arbitrates between rings, and this view covers its whole ring.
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
