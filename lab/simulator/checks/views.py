"""Checks current-view: a node waits for initdead, reports its previous view correctly, and leaves an outdated view."""

from __future__ import annotations

from heartbeat.messages import Member, View
from heartbeat.packets import Accept, Heartbeat, Packet, Propose, ViewId, view_id
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.scenario import Scenario
from lab.simulator.world import World


class ViewWatch(Watch):
    """Compares one heartbeat process's views with the packets that it sends and receives."""

    def __init__(self, world: World, scenario: Scenario, node: str) -> None:
        super().__init__(world, scenario)
        self._node = node
        self._view: View | None = None
        self._waits_until = world.now + scenario.initdead_ms
        """The earliest time at which the node may start alone. Starting sooner could fence peers that are booting."""
        self._proposals: dict[ViewId, Propose] = {}
        self._heard_at: dict[Member, int] = {}
        """The time of the last heartbeat from each other member."""
        self._over: tuple[int, str] | None = None
        """The time and reason of the first evidence that the view is outdated."""

    def holds(self, view: View | None, *, is_only_voter: bool = False) -> None:
        """Record the node's new view, or None if it has lost its view."""
        if view is not None:
            if len(view.members) == 1 and self.world.now < self._waits_until and not is_only_voter:
                self.fail(Invariant.CURRENT_VIEW, f"{self._node} starts alone before initdead has passed")
            self._waits_until = 0
        self._view, self._over = view, None
        members = view.members if view is not None else ()
        self._heard_at = {member: self.world.now for member in members if member.name != self._node}

    def resumed(self) -> None:
        """Restart the time limits after a pause."""
        self.holds(self._view)

    def received(self, packet: Packet) -> None:
        """Record a packet that the node receives."""
        if isinstance(packet, Propose):
            self._proposals[view_id(packet.view)] = packet
        if not isinstance(packet, Heartbeat) or self._view is None:
            return
        sender = packet.sender
        if sender in self._heard_at:
            self._heard_at[sender] = self.world.now
            if packet.installed >= self._view.number and packet.view != view_id(self._view):
                self._mark_outdated(f"{sender.name} has left it")
        elif any(member.name == sender.name and member < sender for member in self._heard_at):
            self._mark_outdated(f"{sender.name} has restarted")

    def _mark_outdated(self, why: str) -> None:
        self._over = self._over or (self.world.now, why)

    def sent(self, packet: Packet) -> None:
        """Check a packet that the node sends."""
        if isinstance(packet, Accept):
            self._voted(packet)
        elif isinstance(packet, Heartbeat) and packet.view is not None:
            self._check_still_current(packet.view)

    def _voted(self, vote: Accept) -> None:
        """Check that a proposal names the voter's previous view correctly. Peers use this to detect missed views."""
        proposal = self._proposals[vote.view]
        said = proposal.origins[proposal.view.members.index(vote.sender)]
        true = self._view.number if self._view is not None else 0
        if said != true:
            self.fail(
                Invariant.CURRENT_VIEW,
                f"{self._node} votes for {vote.view}, which lists its previous view as {said} instead of {true}",
            )

    def _check_still_current(self, view: ViewId) -> None:
        """Check that the node keeps a view for at most deadtime after it could know that the view is outdated."""
        deadtime = self.scenario.deadtime_ms
        signs = [(at + deadtime, f"{member.name} is silent") for member, at in self._heard_at.items()]
        for since, why in (*signs, *([self._over] if self._over else ())):
            if self.world.now - since > deadtime:
                self.fail(
                    Invariant.CURRENT_VIEW,
                    f"{self._node} is still in {view}, and has known since {since} ms that {why}",
                )
