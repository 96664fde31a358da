"""Remote nodes: fenced only when nobody reaches them, and left in peace by what happens to members."""

from __future__ import annotations

from typing import TYPE_CHECKING

from lab.simulator.promises.broken import Watch
from lab.simulator.scenario import FAULTS_BEGIN_MS

if TYPE_CHECKING:
    from lab.simulator.cluster import SimulatedCluster
    from lab.simulator.machine import SimulatedMachine
    from lab.simulator.scenario import Scenario
    from lab.simulator.world import World
    from lrmd.messages import Finished

LOOK_MS = 100
NEWS_MS = 5_000
"""What a member has found of a machine may be on its way, or wait for a DC, while that joins by another."""


class RemoteWatch(Watch):
    """Looks all the time who could reach each machine."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        super().__init__(world, scenario)
        self._reached_by: dict[str, dict[frozenset[str], int]] = {name: {} for name in scenario.remotes}
        """By machine: when it was last so that just these members could reach it."""
        self._joined_at: dict[tuple[str, str], int] = {}
        """By machine and DC."""
        self._stop_failed: set[str] = set()

    def look(self, cluster: SimulatedCluster) -> None:
        """Now, and from now on."""
        passes = cluster.network.stream_passes
        awake = [name for name, each in cluster.machines.items() if each.controller and not each.controller.stalled]
        for name, remote in cluster.remotes.items():
            answers = remote.daemon is not None and remote.daemon.answers and cluster.network.weather.loss < 0.1
            members = frozenset(each for each in awake if answers and passes(each, name) and passes(name, each))
            self._reached_by[name][members] = self.world.now
        self.world.after(LOOK_MS, lambda: self.look(cluster))

    def last_missed(self, node: str) -> int:
        """When some member could not reach a machine, for the last time."""
        return max((at for who, at in self._reached_by[node].items() if len(who) < len(self.scenario.nodes)), default=0)

    def joined(self, dc: str, node: str) -> None:
        """A DC has heard of a machine: what was before is no reason any more."""
        self._joined_at[node, dc] = self.world.now

    def reported(self, node: str, result: Finished) -> None:
        """An executor tells a result."""
        if result.operation.action == "stop" and not result.succeeded:
            self._stop_failed.add(node)

    def lost(self, node: str, operation: str) -> None:
        """Record that a DC received no result for an operation in time."""
        if operation == "stop" and node in self._reached_by:
            self._stop_failed.add(node)

    def fencing_ordered(self, dc: SimulatedMachine, target: str) -> None:
        """Since the machine joined there was a moment in which none of the DC's members reached it."""
        state, seen = dc.controller_state(), self._reached_by.get(target)
        if state is None or not seen or target in self._stop_failed:
            return
        self.world.reached["fencings of remote nodes"] += 1
        since = max(
            FAULTS_BEGIN_MS * (self.world.now > FAULTS_BEGIN_MS), self._joined_at.get((target, dc.name), 0) - NEWS_MS
        )
        if not any(at >= since and who.isdisjoint(state.members) for who, at in seen.items()):
            self.fail(17, f"{dc.name} has {target} fenced, which its members have reached ever since {since} ms")
