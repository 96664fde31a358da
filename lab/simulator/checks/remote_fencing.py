"""Checks justified-remote-fencing: a remote node is fenced only if it was unreachable or failed to stop a resource."""

from __future__ import annotations

from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.inspection import MachineView
from lab.simulator.scenario import FAULTS_BEGIN_MS, Scenario
from lab.simulator.world import World
from lrmd.messages import Finished

NEWS_MS = 5_000
"""How long a report that a remote node is unreachable may be in transit while the node joins through another member."""


class RemoteWatch(Watch):
    """Tracks which members can reach each remote node, and checks fencing requests against that record."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        super().__init__(world, scenario)
        self._reached_by: dict[str, dict[frozenset[str], int]] = {name: {} for name in scenario.remotes}
        """For each remote node and set of members, the last time at which exactly those members could reach it."""
        self._joined_at: dict[tuple[str, str], int] = {}
        """The time of the latest join, by remote node and DC."""
        self._stop_failed: set[str] = set()

    def reachable(self, node: str, members: frozenset[str]) -> None:
        """Record which members can currently reach a remote node."""
        self._reached_by[node][members] = self.world.now

    def last_missed(self, node: str) -> int:
        """Return the last time at which any member could not reach the remote node."""
        return max((at for who, at in self._reached_by[node].items() if len(who) < len(self.scenario.nodes)), default=0)

    def joined(self, dc: str, node: str) -> None:
        """Record that a remote node has joined a DC, after which earlier outages no longer justify fencing."""
        self._joined_at[node, dc] = self.world.now

    def reported(self, node: str, result: Finished) -> None:
        """Record a result if it is a failed stop."""
        if result.operation.action == "stop" and not result.succeeded:
            self._stop_failed.add(node)

    def lost(self, node: str, operation: str) -> None:
        """Record that a DC received no result for an operation in time."""
        if operation == "stop" and node in self._reached_by:
            self._stop_failed.add(node)

    def fencing_ordered(self, dc: MachineView, target: str) -> None:
        """Check that at some time since the remote node joined, none of the DC's members could reach it."""
        if not self.scenario.is_known_safe:
            return
        state, seen = dc.controller_state(), self._reached_by.get(target)
        if state is None or not seen or target in self._stop_failed:
            return
        self.world.reached["fencings of remote nodes"] += 1
        since = max(
            FAULTS_BEGIN_MS * (self.world.now > FAULTS_BEGIN_MS), self._joined_at.get((target, dc.name), 0) - NEWS_MS
        )
        if not any(at >= since and who.isdisjoint(state.members) for who, at in seen.items()):
            self.fail(
                Invariant.JUSTIFIED_REMOTE_FENCING,
                f"{dc.name} requests fencing of {target}, which has been reachable since {since} ms",
            )
