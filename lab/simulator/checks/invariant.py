"""The names of the invariants, and the exception that reports a violation."""

from __future__ import annotations

from enum import IntEnum
from typing import NoReturn

from lab.simulator.scenario import Scenario
from lab.simulator.world import World


class Invariant(IntEnum):
    """The invariants in docs/design/simulator.md. Their numbers appear in JSON output and must not change."""

    SINGLE_ACTIVE = 1
    SINGLE_DC = 2
    REPLICA_AGREEMENT = 3
    DURABILITY = 4
    EXCLUSIVE_CLAIM = 5
    EXACTLY_ONCE = 6
    CONVERGENCE = 7
    LEFT_RUNNING = 8
    SINGLE_FENCING = 9
    TRANSITION_ISOLATION = 10
    SINGLE_SURVIVOR = 11
    PRIVATE_ATTRIBUTES = 12
    EXECUTOR_RESULTS = 13
    CURRENT_VIEW = 14
    GRAPH_ORDER = 15
    REMOTE_SINGLE_ACTIVE = 16
    JUSTIFIED_REMOTE_FENCING = 17
    CONNECTION_FAILOVER = 18
    COROSYNC_CONTRACT = 19
    LINEARIZABILITY = 20
    READ_YOUR_WRITES = 21
    NO_NEEDLESS_INTERRUPTION = 22
    NO_MUTUAL_FENCING = 23

    @property
    def label(self) -> str:
        """The name that messages and documents use, such as `single-active`."""
        return self.name.lower().replace("_", "-")


class InvariantBroken(AssertionError):
    """Raised at the simulation step that violates an invariant."""

    def __init__(self, number: int, at_ms: int, text: str) -> None:
        super().__init__(f"invariant {Invariant(number).label} violated at {at_ms / 1000:.3f} s: {text}")
        self.number = int(number)


class Watch:
    """The base class of the invariant checkers."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        self.world = world
        self.scenario = scenario

    def fail(self, invariant: Invariant, text: str) -> NoReturn:
        """End the run by raising `InvariantBroken`."""
        raise InvariantBroken(invariant, self.world.now, text)
