"""Quorum: what the votes of the installed view are worth.

Votes are counted against all nodes of the node list, never against a view: otherwise a cluster could shrink, view by
view, into two halves that both believe in themselves.

- More than half of the votes are quorum, and may change the configuration.
- One of two goes on and may change it where it has lost its partner from a quorate view of this life.
- One of two that never met the other goes on after initdead, and changes it by force alone.
- An arbiter or a ping node can only take that away (docs/design/membership.md, "Two nodes").
"""

from heartbeat.messages import NO_QUORUM, Quorum, QuorumBasis, View
from heartbeat.tiebreak.evidence import NOTHING, Evidence
from ipc.units import Milliseconds

_WAY_OUT = "if {0} is off for good: stonith_admin --confirm={0}"


class QuorumCore:
    """Keeps what this life of the node has to remember for the two-node rule."""

    def __init__(
        self, me: str, nodes: tuple[str, ...], initdead_ms: int, *, waits_for_all: bool = False, contested: bool = False
    ) -> None:
        """`waits_for_all`: no quorum before this process was in a view with all nodes, or with one that was.

        `contested`: this node was lost while both of two may have gone on.
        """
        self._contested = contested
        self._me = me
        self._nodes = nodes
        self._initdead_ms = initdead_ms
        self._waits_for_all = waits_for_all
        self._view: View | None = None
        self._partners: set[str] = set()
        """Voters that this life was in a quorate view with, and that did not go on without it since."""
        self._goes_on = False
        """It was found that this node may go on without the other of two, until both are in one view."""
        self._left_behind = False
        """A voter went on without this node in this life: it is no node that starts alone."""
        self._complete = False

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes with a vote."""
        return self._nodes

    @property
    def is_complete(self) -> bool:
        """Whether all nodes were together since this process started, or since one started that was met."""
        return self._complete

    def count_by(self, nodes: tuple[str, ...]) -> None:
        """The node list changed. A member that gets its vote now is a partner, as if it had come with it."""
        self._nodes = nodes
        if self._view is not None and self._has_majority(self._view):
            self._partners.update(self._other_voters(self._view))

    def new_life(self) -> None:
        """This node begins a new life: it knows of no partner, as if the machine had been started just now."""
        self._view = None
        self._partners.clear()
        self._goes_on = self._left_behind = False

    def installed(self, view: View, still_heard: tuple[str, ...]) -> None:
        """A view was installed. `still_heard`: members of the one before that went on without this node.

        They do not hear us and are alive, so they keep the quorum of two nodes, and we must not: that decides a link
        that is cut in one direction.
        """
        self._view = view
        if any(name in self._nodes for name in still_heard):
            self._partners.difference_update(still_heard)
            self._goes_on = False
            self._left_behind = True
        if not self._absent_voters(view):
            self._complete = True
        if self._has_majority(view):
            self._partners.update(self._other_voters(view))
            self._goes_on = self._left_behind = False

    def met_complete(self) -> None:
        """A member of the view says that all nodes were together since it started."""
        self._complete = True

    def left_view(self) -> None:
        """This node is in no view: others decide without it from now on."""
        self._view = None
        self._partners.clear()
        self._goes_on = False

    def result(self, silent_since: Milliseconds, now: Milliseconds, known: Evidence = NOTHING) -> Quorum:
        """What the view is worth. `silent_since`: when another voter was heard last, or when this life began."""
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
        # Members without a vote judge as the one voter among them does: a view should be of one mind.
        why = self._objection(absent[0], silent_since, now, known)
        if why:
            return Quorum(False, "none", votes, expected, config_writes=False, why=why)
        self._goes_on = True
        survives = absent[0] in self._partners
        basis: QuorumBasis = "two_node" if survives else "alone"
        return Quorum(True, basis, votes, expected, config_writes=survives, undisputed=known.vote == "given")

    def _objection(self, other: str, silent_since: Milliseconds, now: Milliseconds, known: Evidence) -> str:
        """Why this node may not go on without the other one; empty where it may."""
        way_out = _WAY_OUT.format(other)
        if known.vote == "refused":
            self._goes_on = False
            self._partners.discard(other)  # it has gone on, and may have changed the configuration
            return f"{other} serves: it has the vote of the arbiter {known.arbiter}, which hears it"
        if other in known.down:
            return ""
        if self._left_behind:
            return f"{other} does not hear this node and went on without it; {way_out}"
        if self._goes_on:
            return ""
        if known.vote == "open":
            return (
                f"{other} is not heard, and the arbiter {known.arbiter} has not given its vote to this node; {way_out}"
            )
        if known.vote == "kept" and not known.fencing:
            return f"{other} served last, by the vote of the arbiter {known.arbiter}, and is not heard; {way_out}"
        if other in self._partners:
            if known.vote == "given" or known.survivor_reaches:
                return ""
            self._partners.discard(other)  # it may have gone on: from now on this node is one that starts alone
        if known.vote != "given":
            if self._waits_for_all:
                return _waits_for([other])
            if self._contested and not self._complete:
                return f"{other} has probably had this node reset, and serves; {way_out}"
            if not known.starter_reaches:
                return f"neither {other} nor an address of ping is reached: this node may be cut off; {way_out}"
        if now < self.alone_at(max(silent_since, known.reached_since)):
            return f"{other} is not heard; this node goes on alone when that has lasted for initdead"
        return ""

    def alone_at(self, silent_since: Milliseconds) -> Milliseconds:
        """When a node of two that hears nothing of the other may run resources on its own."""
        return Milliseconds(silent_since + self._initdead_ms)

    def may_become_alone(self, result: Quorum) -> bool:
        """Whether time alone can give this view a quorum."""
        if self._view is None or self._left_behind:
            return False
        return not result.quorate and result.expected == 2 and result.votes == 1

    @property
    def is_left_behind(self) -> bool:
        """Whether a voter that is alive went on without this node, so that this one has no quorum until they meet."""
        return self._left_behind

    def absent_voters(self) -> tuple[str, ...]:
        """The nodes with a vote that are neither this one nor in the view."""
        names = () if self._view is None else self._view.names
        return tuple(name for name in self._nodes if name != self._me and name not in names)

    def _has_majority(self, view: View) -> bool:
        return 2 * sum(name in self._nodes for name in view.names) > len(self._nodes)

    def _absent_voters(self, view: View) -> list[str]:
        return [name for name in self._nodes if name not in view.names]

    def _other_voters(self, view: View) -> list[str]:
        return [name for name in view.names if name != self._me and name in self._nodes]


def _waits_for(absent: list[str]) -> str:
    names = ", ".join(absent)
    way_out = " and ".join(f"stonith_admin --confirm={name}" for name in absent)
    return f"{names} was not seen since this node started (wait_for_all); if it is off for good: {way_out}"
