"""The stage that makes views of a closed process group (pure core), for one life: one stay in the group.

After each change every member proposes one number, with the ring and the nodes that it sees. Equal proposals of all
those nodes are a view. docs/design/corosync.md has the rules, and why they are safe.
"""

from collections.abc import Collection

import msgspec

from heartbeat.corosync.events import Departure
from heartbeat.corosync.messages import Companion, Process, Proposal, RingId, Standing
from heartbeat.corosync.timeouts import KEEPALIVES_IN_TOKEN
from heartbeat.messages import Member, View
from ipc.units import Milliseconds

SILENT_TURNS = 2 * KEEPALIVES_IN_TOKEN
"""Who says nothing while so many of our own standings go round is silent. That is twice the pause after which it begins
a new life by itself, and it does not pass while the ring delivers nothing."""


class Agreed(msgspec.Struct, frozen=True):
    """A view that all its members have proposed."""

    view: View
    ring: RingId
    nodes: tuple[int, ...]
    writes: bool
    """A member comes from a view in which the configuration could be written."""


class Succession(msgspec.Struct, frozen=True):
    """What became of the members of the view before."""

    left: tuple[str, ...]
    lost: tuple[str, ...]
    detected_at: Milliseconds


class GroupViews:
    """Owns who is in the group, what each said last, this node's proposal and the installed view."""

    def __init__(self, me: Member, node: int, voted: int) -> None:
        """`voted`: no number up to this one may be proposed."""
        self._me = me
        self._node = node
        self._voted = voted
        self.ring: RingId | None = None
        self.ring_nodes: tuple[int, ...] = ()
        self.nodes: tuple[int, ...] = ()
        """Who should be in the view. The group may keep a member that the ring has lost."""
        self._turns: dict[Process, int] = {}
        """The group's members, with the turns that went by since each took part."""
        self._ignored: set[Process] = set()
        """Those of them that were declared silent, or have said goodbye."""
        self._said: dict[Process, Standing] = {}
        self._goodbyes: set[Member] = set()
        self._gone_at: dict[Member, Milliseconds] = {}
        self.proposal: Proposal | None = None
        self._is_void = False
        """The proposal's view must not go on."""
        self.view: View | None = None
        self._since: dict[Member, int] = {}

    # the group

    def _count_nodes(self) -> None:
        present = {process.node for process in self._turns if process not in self._ignored}
        self.nodes = tuple(node for node in self.ring_nodes if node in present)

    @property
    def peers(self) -> dict[int, Standing]:
        """What the newest life on each other node said last."""
        by_age = sorted(self._said.items(), key=lambda said: said[1].sender.generation)
        return {process.node: standing for process, standing in by_age if process.node != self._node}

    @property
    def ignored(self) -> tuple[Process, ...]:
        """The members that nobody listens to."""
        return tuple(sorted(self._ignored))

    def life_of(self, process: Process) -> Member | None:
        """Who this process is; None: it has not said so, or is not listened to."""
        standing = self._said.get(process)
        return None if standing is None else standing.sender

    def ring_changed(self, ring: RingId, nodes: tuple[int, ...], now: Milliseconds) -> None:
        """Corosync has another membership."""
        self.ring, self.ring_nodes = ring, tuple(sorted(nodes))
        self._count_nodes()
        for process, standing in self._said.items():
            if process.node not in nodes:
                self._gone(standing.sender, now)

    def group_changed(self, members: tuple[Process, ...], left: tuple[Departure, ...], now: Milliseconds) -> bool:
        """Returns whether somebody has come. One that is in both lists has left and come again."""
        for process in sorted({each.process for each in left} | (self._turns.keys() - set(members))):
            self.ignore(process, now)
            self._ignored.discard(process)
            self._turns.pop(process, None)
        come = [process for process in members if process not in self._turns]
        self._turns.update(dict.fromkeys(come, 0))
        self._count_nodes()
        return bool(come)

    def listens_to(self, process: Process) -> bool:
        """Whether what this process says counts."""
        return process in self._turns and process not in self._ignored

    def ignore(self, process: Process, now: Milliseconds) -> None:
        """It takes no part until it has left the group."""
        if process in self._turns:
            self._ignored.add(process)
            self._count_nodes()
        if (standing := self._said.pop(process, None)) is not None:
            self._gone(standing.sender, now)
            if standing.sender in self._since and process.node in self.nodes:
                self.renew()  # a ghost stands for its node

    def ignores(self, process: Process) -> bool:
        """Whether it is in the group, and what it says does not count."""
        return process in self._ignored

    def said_goodbye(self, process: Process, life: Member, now: Milliseconds) -> None:
        """Nothing runs there."""
        if life in self._since:
            self._goodbyes.add(life)
        self.ignore(process, now)

    def heard(self, process: Process, standing: Standing) -> None:
        """A standing, also our own."""
        self._said[process] = standing
        self.took_part(process)

    def took_part(self, process: Process, *, is_busy: bool = False) -> None:
        """It said something. That is not enough of one that owes a proposal, unless that waits behind much else."""
        standing = self._said.get(process)
        theirs = standing.proposal.number if standing is not None and standing.proposal is not None else 0
        if is_busy or self.proposal is None or theirs >= self.proposal.number:
            self._turns[process] = 0

    def turn(self) -> tuple[Process, ...]:
        """A keepalive has passed and our standing has gone round. Returns who is silent by now."""
        for process in self._turns:
            self._turns[process] += 1
        return tuple(
            process
            for process, turns in sorted(self._turns.items())
            if turns > SILENT_TURNS and process.node != self._node and process not in self._ignored
        )

    def _gone(self, life: Member, now: Milliseconds) -> None:
        if life in self._since:
            self._gone_at.setdefault(life, now)

    # proposals

    @property
    def is_settled(self) -> bool:
        """Whether the installed view is the last one that this node has proposed."""
        return self.view is not None and self.proposal is not None and self.proposal.number == self.view.number

    @property
    def proposed(self) -> int:
        """The number of the only view that may still be installed without another proposal; 0: none."""
        return 0 if self.proposal is None else self.proposal.number

    def names_only(self, lives: Collection[Member], nodes: tuple[int, ...]) -> bool:
        """Whether no other life than these is on one of these nodes."""
        there = {node: standing.sender for node, standing in self.peers.items()} | {self._node: self._me}
        return all(there.get(node) in lives for node in nodes)

    def renew(self) -> None:
        """The view can't keep its promises: another one is needed, be it with the same members."""
        self._is_void = True

    def number_due(self) -> int | None:
        """The number that has to be proposed now: the highest that anybody has, or after a change the next one."""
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
        """This number is due, and on disk. No view below it is installed from now on."""
        assert self.ring is not None
        companions = tuple(Companion(member, since) for member, since in self._since.items())
        origin = 0 if self.view is None else self.view.number
        self.proposal = Proposal(number, self.ring, self.nodes, origin, companions, writes)
        self._is_void = False

    def agreed(self) -> Agreed | None:
        """The view that waits to be installed."""
        mine = self.proposal
        if mine is None or self.is_settled or self.number_due() is not None:
            return None
        said = self._proposed(mine)
        if len(said) < len(mine.nodes) or len({life.name for life in said}) < len(said):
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
        """The agreed view holds. Who was in a view without this node in between is lost, and joins again."""
        assert self.proposal is not None
        said = self._proposed(self.proposal)
        stayed = {life: since for life, since in self._since.items() if life in said and self._stayed(said[life])}
        gone = [life for life in self._since if life not in stayed]
        lost = [life for life in gone if life not in self._goodbyes]
        succession = Succession(
            left=tuple(life.name for life in gone if life in self._goodbyes),
            lost=tuple(life.name for life in lost),
            detected_at=min((self._gone_at.get(life, now) for life in lost), default=Milliseconds(0)),
        )
        self.view = view
        self._since = {life: stayed.get(life, view.number) for life in view.members}
        self._goodbyes.clear()
        self._gone_at.clear()
        return succession

    def _stayed(self, theirs: Proposal) -> bool:
        """It has installed no view after ours, or only such that named us, which we had no time to install."""
        assert self.view is not None
        number = self.view.number
        return theirs.origin <= number or any(
            each.member == self._me and each.since <= number for each in theirs.companions
        )
