"""The pure core that derives agreed views from a Corosync process group, for one incarnation of a node.

After each change, every member proposes a view number together with the ring and nodes that it sees. Identical
proposals from all those nodes form a view. docs/design/corosync.md gives the rules and the safety argument.
"""

from collections.abc import Callable, Collection

import msgspec

from heartbeat.corosync.events import Departure
from heartbeat.corosync.messages import Companion, Process, Proposal, RingId, Standing
from heartbeat.corosync.timeouts import KEEPALIVES_IN_TOKEN
from heartbeat.messages import Member, View
from ipc.time_units import Milliseconds

SILENT_TURNS = 2 * KEEPALIVES_IN_TOKEN
"""A peer is unresponsive once this node's status messages were delivered for this many intervals without one from it.

That is twice the pause after which the peer rejoins by itself. The count does not advance while the ring stalls.
"""


class Agreed(msgspec.Struct, frozen=True):
    """A cluster membership (view) that is agreed, because all its members have proposed it."""

    view: View
    ring: RingId
    nodes: tuple[int, ...]
    writes: bool
    """Whether any member's previous view allowed configuration changes."""


class Succession(msgspec.Struct, frozen=True):
    """The nodes that dropped out in a membership change, divided into those that left cleanly and those that
    were lost.
    """

    left: tuple[str, ...]
    lost: tuple[str, ...]
    detected_at: Milliseconds


class GroupViews:
    """Agrees on cluster memberships (views) with the other members of the Corosync process group.

    It tracks the group's members, their latest status messages, this node's proposed view and the view in effect.
    """

    def __init__(self, me: Member, node: int, voted: int) -> None:
        """Create this node's membership tracker.

        Successive memberships are numbered. `voted` is the highest number that this node has already proposed, and all
        its new proposals use higher numbers.
        """
        self._me = me
        self._node = node
        self._voted = voted
        self.ring: RingId | None = None
        self.ring_nodes: tuple[int, ...] = ()
        self._ring_formed_at = Milliseconds(0)
        self.nodes: tuple[int, ...] = ()
        """The nodes that belong in the view: those in both the ring and the group. The group can have stale entries."""
        self._turns: dict[Process, float] = {}
        """For each group member, the keepalive intervals for which it has not participated."""
        self._heard_at: dict[Process, Milliseconds] = {}
        self._ignored: set[Process] = set()
        """The group members that were declared unresponsive or have announced that they are leaving."""
        self._said: dict[Process, Standing] = {}
        self._goodbyes: set[Member] = set()
        self._gone_at: dict[Member, Milliseconds] = {}
        self.proposal: Proposal | None = None
        self._is_void = False
        """Whether the view of the current proposal must be replaced."""
        self.view: View | None = None
        self._since: dict[Member, int] = {}

    # the group

    def _count_nodes(self) -> None:
        present = {process.node for process in self._turns if process not in self._ignored}
        self.nodes = tuple(node for node in self.ring_nodes if node in present)

    @property
    def peers(self) -> dict[int, Standing]:
        """The latest status message from each other node. If a node has restarted, only its newest run counts."""
        by_age = sorted(self._said.items(), key=lambda said: said[1].sender.generation)
        return {process.node: standing for process, standing in by_age if process.node != self._node}

    @property
    def ignored(self) -> tuple[Process, ...]:
        """The group members whose messages are ignored."""
        return tuple(sorted(self._ignored))

    def incarnation_of(self, process: Process) -> Member | None:
        """Return which node a process in the Corosync group belongs to, and the generation number that identifies that
        node's current run.

        Return None if the process has sent no status message or is being ignored.
        """
        standing = self._said.get(process)
        return None if standing is None else standing.sender

    def ring_changed(self, ring: RingId, nodes: tuple[int, ...], now: Milliseconds) -> None:
        """Record a new Corosync ring."""
        self.ring, self.ring_nodes, self._ring_formed_at = ring, tuple(sorted(nodes)), now
        self._count_nodes()
        for process, standing in self._said.items():
            if process.node not in nodes:
                self._gone(standing.sender, now)

    def group_changed(self, members: tuple[Process, ...], left: tuple[Departure, ...], now: Milliseconds) -> bool:
        """Record a change in the Corosync process group, and return whether any process joined.

        A process in both `members` and `left` has left and rejoined.
        """
        for process in sorted({each.process for each in left} | (self._turns.keys() - set(members))):
            self.ignore(process, now)
            self._ignored.discard(process)
            self._turns.pop(process, None)
            self._heard_at.pop(process, None)
        come = [process for process in members if process not in self._turns]
        self._turns.update(dict.fromkeys(come, 0))
        self._heard_at.update(dict.fromkeys(come, now))
        self._count_nodes()
        return bool(come)

    def listens_to(self, process: Process) -> bool:
        """Return whether the process is a group member whose messages are accepted."""
        return process in self._turns and process not in self._ignored

    def ignore(self, process: Process, now: Milliseconds) -> None:
        """Discard all messages from a member of the Corosync process group until it has left the group."""
        if process in self._turns:
            self._ignored.add(process)
            self._count_nodes()
        if (standing := self._said.pop(process, None)) is not None:
            self._gone(standing.sender, now)
            if standing.sender in self._since and process.node in self.nodes:
                self.renew()  # a stale group entry keeps its node in `nodes`

    def ignores(self, process: Process) -> bool:
        """Return whether the process is a group member whose messages are ignored."""
        return process in self._ignored

    def record_leave(self, process: Process, incarnation: Member, now: Milliseconds) -> None:
        """Record that a member is leaving cleanly and runs no resources."""
        if incarnation in self._since:
            self._goodbyes.add(incarnation)
        self.ignore(process, now)

    def record_status(self, process: Process, standing: Standing, now: Milliseconds) -> None:
        """Store the latest status message of a process in the Corosync group, which may be this node's own process."""
        self._said[process] = standing
        self.record_activity(process, now)

    def record_activity(self, process: Process, now: Milliseconds, *, is_busy: bool = False) -> None:
        """Record that a member of the Corosync process group sent a message, so that it is not declared unresponsive.

        A member that has not caught up with this node's latest membership proposal still counts as silent. The
        exception is a member that is in the middle of sending a fragmented message (`is_busy`).
        """
        standing = self._said.get(process)
        theirs = standing.proposal.number if standing is not None and standing.proposal is not None else 0
        if is_busy or self.proposal is None or theirs >= self.proposal.number:
            self._turns[process], self._heard_at[process] = 0, now

    @property
    def longest_silence(self) -> float:
        """The most keepalive intervals for which any member of the process group has been silent."""
        return max(self._turns.values(), default=0)

    def complete_round(self, silence_since: Callable[[Milliseconds], float]) -> tuple[Process, ...]:
        """Record that one periodic round of status messages has finished.

        Return the members of the Corosync process group that have now been silent for too long. `silence_since`
        returns the intervals that the round adds for a member that was last heard at a given time.
        """
        for process in self._turns:
            self._turns[process] += silence_since(self._heard_at[process])
        return tuple(
            process
            for process, turns in sorted(self._turns.items())
            if turns >= SILENT_TURNS and process.node != self._node and process not in self._ignored
        )

    def _gone(self, incarnation: Member, now: Milliseconds) -> None:
        if incarnation in self._since:
            self._gone_at.setdefault(incarnation, now)

    # proposals

    def outdated_ms(self, now: Milliseconds) -> int:
        """Return how long the view has included a lost member. A new ring restarts the agreement and this time."""
        lost_at = [at for member, at in self._gone_at.items() if member not in self._goodbyes]
        return now - max(self._ring_formed_at, min(lost_at, default=now))

    @property
    def is_settled(self) -> bool:
        """Whether no membership change is pending, meaning that this node's latest proposed membership is already in
        effect.
        """
        return self.view is not None and self.proposal is not None and self.proposal.number == self.view.number

    @property
    def proposed(self) -> int:
        """The sequence number of the membership that this node currently proposes, or 0 if it proposes none.

        Only that membership can take effect here until the node makes a new proposal.
        """
        return 0 if self.proposal is None else self.proposal.number

    def names_only(self, incarnations: Collection[Member], nodes: tuple[int, ...]) -> bool:
        """Return whether all the Corosync node IDs in `nodes` belong to members listed in `incarnations`.

        A node that has restarted since it was listed does not match.
        """
        there = {node: standing.sender for node, standing in self.peers.items()} | {self._node: self._me}
        return all(there.get(node) in incarnations for node in nodes)

    def renew(self) -> None:
        """Make the nodes agree on a new membership, even if the members stay the same.

        Call this when a guarantee of the current membership, such as reliable message delivery, is broken.
        """
        self._is_void = True

    def number_due(self) -> int | None:
        """Return the sequence number for this node's next membership proposal, or None if no proposal is needed.

        If a peer has proposed a higher number than this node, use that number. Otherwise, if the membership has
        changed, use this node's last number plus one.
        """
        nodes = self.nodes
        if self.ring is None or self._node not in nodes:
            return None
        mine = self.proposal
        last = self._voted if mine is None else mine.number
        highest = max((each.proposal.number for each in self._said.values() if each.proposal is not None), default=0)
        if highest > last:
            return highest
        return last + 1 if mine is None or self._is_void or (mine.ring, mine.nodes) != (self.ring, nodes) else None

    def propose(self, number: int, *, writes: bool) -> None:
        """Propose a new cluster membership with the sequence number `number`.

        The caller must first save the number to disk. From then on, this node accepts no membership with a lower
        number.
        """
        assert self.ring is not None
        companions = tuple(Companion(member, since) for member, since in self._since.items())
        origin = 0 if self.view is None else self.view.number
        self.proposal = Proposal(number, self.ring, self.nodes, origin, companions, writes)
        self._is_void = False

    def agreed(self) -> Agreed | None:
        """Return the next membership view once all its members have proposed it, or None if no new view is agreed."""
        mine = self.proposal
        if mine is None or self.is_settled or self.number_due() is not None:
            return None
        said = self._proposed(mine)
        if len(said) < len(mine.nodes) or len({incarnation.name for incarnation in said}) < len(said):
            return None
        members = tuple(sorted(said))
        writes = any(proposal.writes for proposal in said.values())
        return Agreed(View(mine.number, members[0].name, members), mine.ring, mine.nodes, writes)

    def _proposed(self, mine: Proposal) -> dict[Member, Proposal]:
        return {
            standing.sender: theirs
            for process, standing in self._said.items()
            if (theirs := standing.proposal) is not None
            and (theirs.number, theirs.ring, theirs.nodes) == (mine.number, mine.ring, mine.nodes)
            and process.node in mine.nodes
        }

    def install(self, view: View, now: Milliseconds) -> Succession:
        """Put an agreed membership into effect, and return the members that left or were lost.

        A peer that spent the intervening time in a partition without this node is treated as having been lost and
        having rejoined.
        """
        assert self.proposal is not None
        said = self._proposed(self.proposal)
        stayed = {
            incarnation: since
            for incarnation, since in self._since.items()
            if incarnation in said and self._stayed(said[incarnation])
        }
        gone = [incarnation for incarnation in self._since if incarnation not in stayed]
        lost = [incarnation for incarnation in gone if incarnation not in self._goodbyes]
        succession = Succession(
            left=tuple(incarnation.name for incarnation in gone if incarnation in self._goodbyes),
            lost=tuple(incarnation.name for incarnation in lost),
            detected_at=min((self._gone_at.get(incarnation, now) for incarnation in lost), default=Milliseconds(0)),
        )
        self.view = view
        self._since = {incarnation: stayed.get(incarnation, view.number) for incarnation in view.members}
        self._goodbyes.clear()
        self._gone_at.clear()
        return succession

    def _stayed(self, theirs: Proposal) -> bool:
        """Return whether a peer has counted this node as a member without interruption since this node's current
        membership was formed.
        """
        assert self.view is not None
        number = self.view.number
        return theirs.origin <= number or any(
            each.member == self._me and each.since <= number for each in theirs.companions
        )
