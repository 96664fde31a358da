"""Checks corosync-contract: the guarantees for views, messages and quorum in docs/design/messaging.md."""

from __future__ import annotations

from collections import deque

from heartbeat.corosync.events import CorosyncEffect, CorosyncEvent, GroupDelivered, Multicast, QuorumSaid, RingChanged
from heartbeat.corosync.messages import Goodbye, Proposal, RingId, Standing
from heartbeat.events import ControllerSaid, DurableState
from heartbeat.messages import (
    NO_QUORUM,
    Delivered,
    Member,
    Quorum,
    QuorumChanged,
    Transmit,
    View,
    ViewInstalled,
    ViewLost,
)
from heartbeat.supervision.events import TellExecutor, ToController
from ipc.supervision import ViewState
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.checks.membership import MembershipWatch
from lab.simulator.inspection import ProcessView
from lab.simulator.scenario import Scenario
from lab.simulator.world import World

STAYS_MS = 1_000


class GroupWatch(Watch):
    """Tracks the proposals, views and messages of all nodes on the Corosync stack."""

    def __init__(self, world: World, scenario: Scenario, membership: MembershipWatch) -> None:
        super().__init__(world, scenario)
        self.membership = membership
        self.nodes: dict[str, NodeWatch] = {}
        self.proposals: dict[tuple[str, int, int], tuple[Member, Proposal]] = {}
        self.lives: dict[Member, NodeWatch] = {}
        self.installed: dict[Member, list[View]] = {}
        self.goodbyes: set[Member] = set()
        self.under_way: dict[tuple[Member, Member, int], deque[tuple[int, bytes]]] = {}
        """The send time and payload of each undelivered message, by sender, receiver and view."""
        self.changed_at = 0
        assert scenario.corosync is not None
        self.node_ids = dict(zip(scenario.nodes, scenario.corosync.node_ids, strict=True))
        self.dropped_ms = 2 * scenario.deadtime_ms + scenario.corosync.device_ms
        """How long a node may keep a view after its peers have excluded it (bounded-exclusion)."""
        world.after(STAYS_MS, self._check_deliveries)

    def watch_process(self, process: ProcessView, name: str) -> NodeWatch:
        """Create the checker for a new heartbeat process."""
        watch = self.nodes[name] = NodeWatch(self, process, name)
        return watch

    def unsettled(self) -> str:
        """Return the reason why the nodes are not in one stable view (view-stability), or an empty string."""
        if len({watch.view for watch in self.nodes.values()}) > 1:
            return "the nodes are not in one view"
        if any(watch.proposed > watch.newest for watch in self.nodes.values()):
            return "a proposed view has not been agreed"
        return "a view has just been installed" if self.world.now - self.changed_at < STAYS_MS else ""

    def _check_deliveries(self) -> None:
        self.world.after(STAYS_MS, self._check_deliveries)
        bound = 2 * self.dropped_ms
        for key, waiting in list(self.under_way.items()):
            sender, receiver, number = key
            one, other = self.lives[sender], self.lives[receiver]
            if not one.holds(number) and (not other.process.alive or other.newest > number):
                del self.under_way[key]
            elif waiting and one.holds(number) and other.holds(number):
                since = max(waiting[0][0], one.runs_since, other.runs_since)
                if self.world.now - since > bound:
                    text = f"delivery-or-view-change: a message from {sender.name} to {receiver.name}"
                    self.fail(
                        Invariant.COROSYNC_CONTRACT,
                        f"{text} has been pending since {since} ms, but view {number} continues",
                    )


class NodeWatch:
    """Checks the events and effects of one heartbeat process on the Corosync stack."""

    def __init__(self, all_nodes: GroupWatch, process: ProcessView, name: str) -> None:
        self.process = process
        self.view: View | None = None
        self.newest = 0
        self.proposed = 0
        self._all = all_nodes
        self._world = all_nodes.world
        self._name = name
        self._quorum = NO_QUORUM
        """The quorum state that was last reported to the controller."""
        self._me = Member(name, 0)
        self._told_executor = 0
        self._resumed_at = 0
        self._ringed_at = 0
        self._agreeing_since = 0
        """The start of the last ring in which the node made progress towards a new view."""
        self._awaits_echo = False
        """Corosync has delivered no message of this node since the last ring was formed."""
        self.restores = self._all.membership.restores[self._name]
        """The number of rollbacks of the node's disk before this process started."""
        self._over = 0
        """The highest generation that a pause has ended."""
        self._granted: set[RingId] = set()
        self._refused: QuorumSaid | None = None
        """The latest votequorum notification, if it denied quorum."""

    @property
    def runs_since(self) -> int:
        """The time at which the process last resumed from a pause."""
        return self._world.now if self.process.stalled else self._resumed_at

    def holds(self, number: int) -> bool:
        """Return whether the node is in the view with this number."""
        return self.process.alive and self.view is not None and self.view.number == number

    def _fail(self, rule: str, text: str) -> None:
        self._all.fail(Invariant.COROSYNC_CONTRACT, f"{rule}: {self._name} {text}")

    def resumed(self, duration_ms: int) -> None:
        """Check that a long pause has ended the node's view before any other event is handled."""
        self._resumed_at, conf = self._world.now, self._all.scenario.corosync
        if conf is not None and duration_ms > conf.token_ms and self._me not in self._all.goodbyes:
            self._over = self._me.generation
            if self.view is not None and self.process.alive:
                self._fail("pause-detection", f"is still in view {self.view.number} after a pause of {duration_ms} ms")

    def record_event(self, event: CorosyncEvent) -> None:
        """Record an event before the core receives it."""
        if isinstance(event, QuorumSaid):
            self._refused = None if event.quorate else event
            (self._granted.add if event.quorate else self._granted.discard)(event.ring)
        elif isinstance(event, RingChanged):
            self._ringed_at = self._world.now
            if not self._awaits_echo:
                self._agreeing_since, self._awaits_echo = self._ringed_at, True
        elif isinstance(event, GroupDelivered) and event.sender.node == self._all.node_ids[self._name]:
            self._agreeing_since, self._awaits_echo = self._ringed_at, False
        elif isinstance(event, ControllerSaid) and isinstance(sent := event.message, Transmit):
            for member in self.view.members if self.view is not None and self.view.number == sent.view else ():
                if member != self._me and (not sent.to or member.name in sent.to):
                    waiting = self._all.under_way.setdefault((self._me, member, sent.view), deque())
                    waiting.append((self._world.now, sent.payload))

    def check_effect(self, effect: CorosyncEffect, on_disk: DurableState) -> None:
        """Check an effect before it is performed."""
        match effect:
            case Multicast(Standing() as standing):
                self._check_status(standing, on_disk)
            case Multicast(Goodbye(incarnation)):
                self._all.goodbyes.add(incarnation)
            case TellExecutor(ViewState() as state):
                self._told_executor = state.number
            case ToController(Delivered() as message):
                self._delivers(message)
            case ToController(ViewInstalled() as message):
                self._installs(message)
            case ToController(ViewLost()):
                self._holds(None)
            case ToController(QuorumChanged(quorum)):
                self._check_quorum(quorum)

    def handled(self, event: CorosyncEvent) -> None:
        """Check that a loss of quorum was reported.

        A node that has announced its leave has no executor and is exempt.
        """
        if isinstance(event, QuorumSaid) and not event.quorate and self._me not in self._all.goodbyes:
            self._check_quorum(self._quorum)

    def _check_status(self, standing: Standing, on_disk: DurableState) -> None:
        incarnation = self._me = standing.sender
        first_user = self._all.lives.setdefault(incarnation, self)
        if incarnation.generation > on_disk.generation or (
            first_user is not self and first_user.restores == self.restores
        ):
            self._fail(
                "unique-incarnation",
                f"uses generation {incarnation.generation}, which is not on its disk or was used before",
            )
        if incarnation.generation <= self._over:
            self._fail("pause-detection", f"uses generation {incarnation.generation}, which a pause has ended")
        if (proposal := standing.proposal) is not None:
            self.proposed = proposal.number
            first = self._all.proposals.setdefault(
                (self._name, self.restores, proposal.number), (incarnation, proposal)
            )
            if proposal.number > on_disk.voted or first != (incarnation, proposal):
                self._fail(
                    "monotonic-views",
                    f"proposes view {proposal.number}, which is not on its disk or was proposed before",
                )

    def _holds(self, view: View | None) -> None:
        if self._told_executor != (number := 0 if view is None else view.number):
            self._fail("executor-first", f"reports view {number} to its controller before its executor")
        self.view, self.newest, self._all.changed_at = view, max(self.newest, number), self._world.now

    def _installs(self, message: ViewInstalled) -> None:
        view, before = message.view, self.view
        said = [self._all.proposals.get((name, self._all.nodes[name].restores, view.number)) for name in view.names]
        terms = {(each[1].ring, each[1].nodes) for each in said if each is not None}
        if tuple(each and each[0] for each in said) != view.members or len(terms) > 1:
            self._fail("view-agreement", f"installs {view}, which not all its members have proposed: {said}")
        self._all.membership.installed(self._name, view)
        self._all.installed.setdefault(self._me, []).append(view)
        self._holds(view)
        for member in before.members if before is not None else ():
            assert before is not None
            self._accounts_for(member, before, message)
        self._check_quorum(message.quorum)

    def _accounts_for(self, member: Member, before: View, message: ViewInstalled) -> None:
        view = message.view
        between = [each for each in self._all.installed.get(member, ()) if before.number < each.number < view.number]
        was_away = member not in view.members or any(self._me not in each.members for each in between)
        if was_away and member.name not in (*message.left, *message.lost):
            self._fail(
                "rejoin-after-partition", f"installs view {view.number} without reporting the absence of {member.name}"
            )
        if member.name in message.left and member not in self._all.goodbyes:
            self._fail(
                "clean-leave", f"reports that {member.name} left cleanly, although it sent no leave announcement"
            )
        if member not in view.members and member not in self._all.goodbyes:
            other = self._all.lives[member]
            if other.view is not None and {member, self._me} <= set(other.view.members):
                other.is_dropped(other.view.number, self._name, self._world.now)

    def is_dropped(self, number: int, by: str, at: int) -> None:
        """Check that the node leaves its view in time after the member `by` has excluded it.

        A new ring interrupts the agreement that would end the view, so the time limit starts again. A series of rings
        that deliver nothing is a stall, which the node must end by itself within the limit.
        """
        if not self.holds(number) or self._me in self._all.goodbyes:
            return
        left_ms = max(at, self.runs_since, self._agreeing_since) + self._all.dropped_ms - self._world.now
        if left_ms < 0:
            self._fail("bounded-exclusion", f"is still in view {number}, although {by} excluded it at {at} ms")
        self._world.after(left_ms + 1, lambda: self.is_dropped(number, by, at))

    def _check_quorum(self, quorum: Quorum) -> None:
        self._quorum = quorum
        if self.view is None:
            return
        ring = self._all.proposals[self._name, self.restores, self.view.number][1].ring
        if quorum.quorate and (ring not in self._granted or (self._refused and self._refused.ring >= ring)):
            self._fail(
                "quorum-with-view", f"has quorum in view {self.view.number}, which votequorum does not give to {ring}"
            )
        self._all.membership.check_corosync_quorum(self._me, quorum)

    def _delivers(self, message: Delivered) -> None:
        if self.view is None or message.view != self.view.number or message.sender not in self.view.members:
            self._fail(
                "same-view-delivery",
                f"receives a message from {message.sender} for view {message.view} while in {self.view}",
            )
        waiting = self._all.under_way.get((message.sender, self._me, message.view))
        if not waiting or waiting.popleft()[1] != message.payload:
            self._fail("fifo-delivery", f"receives a message from {message.sender} out of order in view {message.view}")
