"""Checks that generations, votes and view ids are used only once, and only after they are stored on disk."""

from __future__ import annotations

from collections import Counter

from heartbeat.events import DurableState
from heartbeat.messages import Member, Quorum, View
from heartbeat.packets import Accept, Packet, Propose, ViewId, view_id
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.scenario import Scenario
from lab.simulator.world import World


class MembershipWatch(Watch):
    """Checks every packet that a node sends and every view that it installs."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        super().__init__(world, scenario)
        self.size = len(scenario.nodes)
        """The length of the node list, which grows when a member joins."""
        self._views: dict[ViewId, View] = {}
        self._by_member: dict[tuple[str, int], View] = {}
        """The views by member and number. They stay valid for the other members if their coordinator is restored."""
        self._view_of: dict[str, View] = {}
        self._newest: dict[str, int] = {}
        self._incarnations: dict[tuple[str, int], int] = {}
        self._votes: dict[tuple[str, int], str] = {}
        self._met_majority: set[Member] = set()
        self._had_quorum: set[View] = set()
        self._wrote: set[Member] = set()
        """On Corosync, the incarnations that have been in a view that could change the configuration."""
        self.restores: Counter[str] = Counter()
        """The number of times that each node's disk was rolled back."""
        self.majorities: list[View] = []
        """The views with more than half of all nodes, in the order of their first installation."""

    def restored(self, node: str) -> None:
        """Forget the generations and view numbers that a node has used, because its disk no longer records them."""
        self.restores[node] += 1
        self._incarnations = {key: pid for key, pid in self._incarnations.items() if key[0] != node}
        self._views = {name: view for name, view in self._views.items() if name.coordinator != node}
        self._votes = {key: voted for key, voted in self._votes.items() if key[0] != node}
        self._newest.pop(node, None)

    def sent(self, node: str, process: int, packet: Packet, on_disk: DurableState) -> None:
        """Check that a packet's generation and vote are on disk and were not used by another process."""
        generation = packet.sender.generation
        if generation > on_disk.generation:
            self.fail(
                Invariant.REPLICA_AGREEMENT,
                f"{node} uses generation {generation}, but has only {on_disk.generation} on disk",
            )
        if self._incarnations.setdefault((node, generation), process) != process:
            self.fail(Invariant.REPLICA_AGREEMENT, f"{node} reuses generation {generation}")
        if isinstance(packet, Accept):
            self._voted(node, packet.view, on_disk)
        elif isinstance(packet, Propose):
            self._voted(node, view_id(packet.view), on_disk)

    def _voted(self, node: str, view: ViewId, on_disk: DurableState) -> None:
        if view.number > on_disk.voted:
            self.fail(
                Invariant.REPLICA_AGREEMENT,
                f"{node} votes for view {view.number}, but has only {on_disk.voted} on disk",
            )
        other = self._votes.setdefault((node, view.number), view.coordinator)
        if other != view.coordinator:
            self.fail(
                Invariant.REPLICA_AGREEMENT,
                f"{node} votes twice for view {view.number}: for {other} and for {view.coordinator}",
            )

    def agreed(self, node: str, view: View) -> None:
        """Check that all members voted for a view. A single-node view needs no vote."""
        silent = [each for each in view.names if self._votes.get((each, view.number)) != view.coordinator]
        if silent and len(view.members) > 1:
            self.fail(
                Invariant.REPLICA_AGREEMENT,
                f"{node} installs {view_id(view)}, for which {', '.join(silent)} did not vote",
            )

    def installed(self, node: str, view: View) -> None:
        """Check that a view id is unique and that a node's view numbers increase, even across restarts.

        Two partitions may use the same number at once, but they have different coordinators and no common member.
        """
        name = view_id(view)
        if name not in self._views:
            self._by_member |= {(member, view.number): view for member in view.names}
            if self.is_majority(view):
                self.majorities.append(view)
        known = self._views.setdefault(name, view)
        if known != view:
            self.fail(Invariant.REPLICA_AGREEMENT, f"two views are called {name}: {known} and {view} (on {node})")
        if node not in view.names:
            self.fail(
                Invariant.REPLICA_AGREEMENT,
                f"{node} installs view {view.number} without being one of its members: {view.names}",
            )
        if self.is_majority(view):
            self._met_majority.update(view.members)
        newest = self._newest.get(node, 0)
        if view.number <= newest:
            self.fail(Invariant.REPLICA_AGREEMENT, f"{node} installs view {view.number} after {newest}")
        self._newest[node] = view.number
        self._view_of[node] = view
        self.world.reached["views"] += 1

    def judged(self, incarnation: Member, quorum: Quorum) -> None:
        """Check a node's quorum state.

        An incarnation that was never in a majority may have missed a change, so it must not write.
        """
        view = self._view_of.get(incarnation.name)
        if quorum.basis == "majority" and (view is None or not self.is_majority(view)):
            self.fail(Invariant.SINGLE_DC, f"{incarnation.name} wrongly treats {view} as a majority")
        if quorum.config_writes and incarnation not in self._met_majority:
            self.fail(
                Invariant.DURABILITY,
                f"{incarnation.name} allows configuration changes, but has not been in a majority since it started",
            )

    def check_corosync_quorum(self, incarnation: Member, quorum: Quorum) -> None:
        """Check a node's quorum state on Corosync.

        A minority must never write. Half of the nodes may write only if one of them was in a view that could.
        """
        view = self._view_of[incarnation.name]
        if quorum.quorate:
            self._had_quorum.add(view)
        if quorum.basis == "majority" and not self.is_majority(view):
            self.fail(Invariant.SINGLE_DC, f"{incarnation.name} wrongly treats {view} as a majority")
        if quorum.config_writes and not self.is_majority(view):
            self.world.reached["halves that could write"] += 1
            if 2 * len(view.members) < self.size or self._wrote.isdisjoint(view.members):
                self.fail(
                    Invariant.DURABILITY,
                    f"{incarnation.name} allows configuration changes in {view}, "
                    "which does not descend from a majority",
                )
        if quorum.config_writes:
            self._wrote.add(incarnation)

    def has_quorum(self, view: View) -> bool:
        """Return whether a view has ever had quorum."""
        return self.is_majority(view) if self.scenario.corosync is None else view in self._had_quorum

    def view_of(self, node: str) -> View | None:
        """Return the view that a node installed last."""
        return self._view_of.get(node)

    def find(self, node: str, number: int) -> View | None:
        """Return the view with this number that contains the node. After a restore, the latest one."""
        return self._by_member.get((node, number))

    def is_majority(self, view: View) -> bool:
        """Return whether a view has more than half of all nodes, counted independently of the cores."""
        return 2 * len(view.members) > self.size
