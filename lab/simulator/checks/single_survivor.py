"""Checks single-survivor: of two nodes with an arbiter, at most one continues without the other."""

from __future__ import annotations

from collections.abc import Iterable

from heartbeat.node import HeartbeatNode
from heartbeat.packets import WITHOUT_ARBITER
from lab.simulator.checks.invariant import Invariant, Watch


class SingleSurvivorWatch(Watch):
    """Checks a two-node cluster with an arbiter whenever a node's quorum changes."""

    def check_quorum(self, cores: Iterable[HeartbeatNode]) -> None:
        """Check the running cores. Both may continue alone only if both had agreed to work without the arbiter."""
        if self.scenario.third_party != "arbiter":
            return
        alone = [core for core in cores if core.quorum.quorate and core.quorum.votes == 1]
        if self.scenario.fencing and any(core.quorum.basis == "alone" for core in alone):
            return  # A node that starts alone fences its unreachable peer before it starts any resource.
        if len(alone) == 2 and any(core.arbiter_stance != WITHOUT_ARBITER for core in alone):
            self.fail(Invariant.SINGLE_SURVIVOR, "both nodes have quorum without each other")
        self.world.reached["nodes that went on alone"] += len(alone) == 1
