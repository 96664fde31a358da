"""The vote counting rules of the native stack.

Votes are counted against the full node list, never against the previous view. Otherwise a cluster could shrink step by
step into two partitions that both have quorum.

- A majority has quorum and may change the configuration.
- One of two nodes keeps both rights if it shared a quorate view with its peer during this incarnation.
- One of two nodes that has not seen its peer gains quorum after initdead. Configuration changes then require force.
- An arbiter or ping node can only withhold quorum (docs/design/membership.md).
"""

from heartbeat.messages import NO_QUORUM, Quorum, QuorumBasis, View
from heartbeat.tiebreak.quorum_inputs import NOTHING, Evidence
from ipc.time_units import Milliseconds

_CONFIRM_ADVICE = "if you have verified that {0} is powered off, run 'stonith_admin --confirm={0}'"


class QuorumCore:
    """Decides whether a membership has quorum by counting votes.

    It also remembers earlier memberships, which determine whether one node of a two-node cluster may run alone.
    """

    def __init__(
        self, me: str, nodes: tuple[str, ...], initdead_ms: int, *, waits_for_all: bool = False, contested: bool = False
    ) -> None:
        """Create the vote counter of the node `me`.

        With `waits_for_all`, the node gets no quorum until it has formed a membership either with all nodes or with a
        node that has quorum. `contested` means that this node last went down during a possible split brain in a
        two-node cluster.
        """
        self._contested = contested
        self._me = me
        self._nodes = nodes
        self._initdead_ms = initdead_ms
        self._waits_for_all = waits_for_all
        self._view: View | None = None
        self._partners: set[str] = set()
        """The voters that shared a quorate view with this incarnation and have not excluded it since."""
        self._partners_since = 0
        """The view in which the newest partner was met. A CIB from before that view may lack the partner's changes."""
        self._goes_on = False
        """Whether this node has been allowed to run without its peer. This lasts until both share a view again."""
        self._left_behind = False
        """Whether a voter has excluded this incarnation, so that the rule for starting alone does not apply."""
        self._resume_ms = 0
        """Replaces initdead and `wait_for_all` after a brief pause, until both nodes share a view again."""
        self._complete = False
        self.has_moved = False
        """Whether this node's disk comes from another machine."""

    @property
    def may_be_copy(self) -> bool:
        """Whether the original of this node may be running together with the absent peer."""
        return self.has_moved and not self._complete

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes that count towards quorum."""
        return self._nodes

    @property
    def is_complete(self) -> bool:
        """Whether `wait_for_all` is satisfied, because this node or a member has seen all nodes together."""
        return self._complete

    def set_voters(self, nodes: tuple[str, ...]) -> None:
        """Switch to a new list of the nodes that count towards quorum.

        A current member that is added to the list is treated as if it had had a vote since it joined.
        """
        self._nodes = nodes
        if self._view is not None and self._has_majority(self._view):
            self._partners.update(self._other_voters(self._view))

    def start_incarnation(self) -> None:
        """Reset the two-node quorum state as if the node had just booted.

        Call this whenever the messaging layer restarts.
        """
        self._view = None
        self._partners.clear()
        self._goes_on = self._left_behind = False
        self._resume_ms = 0

    def resume(self, wait_ms: int) -> None:
        """Let a node that had quorum before a brief pause continue once its peer has been silent for `wait_ms`.

        This applies only with fencing. The peer cannot have taken over without fencing this node, and is itself fenced
        before anything starts here.
        """
        self._resume_ms = wait_ms

    def installed(self, view: View, still_heard: tuple[str, ...]) -> None:
        """Record a new cluster membership.

        `still_heard` lists former members that are still sending heartbeats but have dropped this node, as happens when
        a link fails in one direction. In a two-node cluster, such a peer keeps quorum, so this node gives it up.
        """
        self._view = view
        if any(name in self._nodes for name in still_heard):
            self._partners.difference_update(still_heard)
            self._goes_on = False
            self._left_behind = True
        if not self._absent_voters(view):
            self._complete = True
        if self._has_majority(view):
            if not self._partners.issuperset(self._other_voters(view)):
                self._partners_since = view.number
            self._partners.update(self._other_voters(view))
            self._goes_on = self._left_behind = False
            self._resume_ms = 0

    def met_complete(self) -> None:
        """Record that another member has already satisfied `wait_for_all`."""
        self._complete = True

    def left_view(self) -> None:
        """Record that this node is no longer a cluster member, which means that its peers may continue without it."""
        self._view = None
        self._partners.clear()
        self._goes_on = False

    def result(self, silent_since: Milliseconds, now: Milliseconds, known: Evidence = NOTHING) -> Quorum:
        """Return the quorum state of the current membership.

        `silent_since` is the time of the last contact with a voting node that is now absent, or this node's start time
        if there was no contact.
        """
        view = self._view
        votes = 0 if view is None else sum(name in self._nodes for name in view.names)
        expected = len(self._nodes)
        if view is None or not votes:
            return Quorum(False, NO_QUORUM.basis, votes, expected, config_writes=False)
        absent = self._absent_voters(view)
        if all(name in known.down for name in absent):
            self._complete = True
        if self._has_majority(view):
            if self._waits_for_all and not self._complete:
                return Quorum(False, "none", votes, expected, config_writes=False, why=_waits_for(absent))
            return Quorum(True, "majority", votes, expected, config_writes=True)
        if expected != 2:
            return Quorum(False, "none", votes, expected, config_writes=False)
        # Non-voting members apply the same rules as the voter, so that all members of a view agree.
        why = self._objection(absent[0], silent_since, now, known)
        if why:
            return Quorum(False, "none", votes, expected, config_writes=False, why=why)
        self._goes_on = True
        survives = absent[0] in self._partners
        basis: QuorumBasis = "two_node" if survives else "alone"
        since = self._partners_since if survives else 0
        is_chosen = known.vote == "given" and known.peer_needs_vote
        return Quorum(True, basis, votes, expected, config_writes=survives, undisputed=is_chosen, history_since=since)

    def _objection(self, other: str, silent_since: Milliseconds, now: Milliseconds, known: Evidence) -> str:
        """Return the reason why this node may not continue without its peer, or an empty string if it may."""
        way_out = _CONFIRM_ADVICE.format(other)
        if known.vote == "refused":
            self._goes_on = False
            self._partners.discard(other)  # the peer continued and may have changed the configuration
            return f"{other} is still active and holds the vote of the arbiter {known.arbiter}"
        if other in known.down:
            return ""
        if self._left_behind:
            return f"{other} received no heartbeats from this node and continued without it; {way_out}"
        if self._goes_on:
            return ""
        if self.may_be_copy:
            return (
                f"this node's disk was last used in another machine, so the original may be running with {other}; "
                f"{way_out}"
            )
        if known.vote == "open":
            return (
                f"{other} is unreachable, and the arbiter {known.arbiter} has not given its vote to this "
                f"node; {way_out}"
            )
        if known.vote == "kept" and (self._complete or not known.fencing):
            # The holder fences without a window, so a node that it may still be fencing must not fence it.
            return (
                f"{other} is unreachable, but holds the vote of the arbiter {known.arbiter} and may still "
                f"run resources; {way_out}"
            )
        if other in self._partners:
            if known.vote == "given" or known.survivor_reaches:
                return ""
            self._partners.discard(other)  # the peer may have continued, so treat this node as starting alone
        if known.vote != "given":
            if not known.has_link:
                return f"no cluster link is available on this node, so {other} may be running; {way_out}"
            if self._waits_for_all and not (self._resume_ms and known.fencing):
                return _waits_for([other])
            if self._contested and not self._complete:
                return f"{other} has probably fenced this node and is running the resources; {way_out}"
            if not known.starter_reaches:
                return f"neither {other} nor any ping address is reachable, so this node may be isolated; {way_out}"
        if now < self.alone_at(max(silent_since, known.reached_since), fencing=known.fencing):
            return f"{other} is unreachable; this node will continue alone when the initdead timeout expires"
        return ""

    def alone_at(self, silent_since: Milliseconds, *, fencing: bool) -> Milliseconds:
        """Return the time at which one of two nodes may run resources without having seen its peer."""
        return Milliseconds(silent_since + (self._resume_ms if self._resume_ms and fencing else self._initdead_ms))

    def may_become_alone(self, result: Quorum) -> bool:
        """Return whether this node of a two-node cluster will gain quorum without its peer simply by waiting until
        `initdead` expires.
        """
        if self._view is None or self._left_behind:
            return False
        return not result.quorate and result.expected == 2 and result.votes == 1

    @property
    def is_left_behind(self) -> bool:
        """Whether a live voting node has dropped this node from its membership.

        This node then has no quorum until both are in the same membership view again.
        """
        return self._left_behind

    def absent_voters(self) -> tuple[str, ...]:
        """The other nodes that count towards quorum but are not current members."""
        names = () if self._view is None else self._view.names
        return tuple(name for name in self._nodes if name != self._me and name not in names)

    def _has_majority(self, view: View) -> bool:
        return 2 * sum(name in self._nodes for name in view.names) > len(self._nodes)

    def _absent_voters(self, view: View) -> list[str]:
        present = frozenset(view.names)
        return [name for name in self._nodes if name not in present]

    def _other_voters(self, view: View) -> list[str]:
        return [name for name in view.names if name != self._me and name in self._nodes]


def _waits_for(absent: list[str]) -> str:
    names = ", ".join(absent)
    way_out = " and ".join(f"'stonith_admin --confirm={name}'" for name in absent)
    return (
        f"waiting for {names}, not seen since this node started (wait_for_all); if you have verified that "
        f"every missing node is powered off, run {way_out}"
    )
