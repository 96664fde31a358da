"""Creates the invariant checkers of one simulation."""

from __future__ import annotations

from typing import Any, Self

from lab.simulator.checks.cib import CibWatch
from lab.simulator.checks.executor import ExecutorWatch
from lab.simulator.checks.fencing import FencingWatch
from lab.simulator.checks.interruption import InterruptionWatch
from lab.simulator.checks.invariant import Watch
from lab.simulator.checks.membership import MembershipWatch
from lab.simulator.checks.private_attributes import PrivateWatch
from lab.simulator.checks.remote_fencing import RemoteWatch
from lab.simulator.checks.resources import ResourceWatch
from lab.simulator.checks.single_dc import SingleDcWatch
from lab.simulator.checks.single_survivor import SingleSurvivorWatch
from lab.simulator.checks.transition_isolation import IsolationWatch
from lab.simulator.inspection import MachineView
from lab.simulator.scenario import Scenario, configuration
from lab.simulator.world import World


class _Unchecked:
    def __getattr__(self, name: str) -> object:
        setattr(self, name, self._ignore)
        return self._ignore

    def _ignore(self, *_arguments: object, **_options: object) -> Self:
        return self


UNCHECKED: Any = _Unchecked()
"""A substitute for any checker. It ignores all reports."""


class Invariants(Watch):
    """The checkers to which the simulated nodes report. Each raises `InvariantBroken` on a violation."""

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"") -> None:
        """`content` is the initial cib.xml, and defaults to the scenario's configuration."""
        super().__init__(world, scenario)
        self.enabled = True
        self.members: dict[str, MachineView] = {}
        """The members' machines, which the cluster adds once it has created them."""
        self.membership = MembershipWatch(world, scenario)
        self.resources = ResourceWatch(world, scenario, self.membership)
        self.orders = SingleDcWatch(world, scenario, self.membership)
        self.cib = CibWatch(world, scenario, self.membership)
        self.fencing = FencingWatch(world, scenario, self.members)
        self.executor = ExecutorWatch(world, scenario)
        self.pair = SingleSurvivorWatch(world, scenario)
        self.private = PrivateWatch(world, scenario, self.members)
        self.remotes = RemoteWatch(world, scenario)
        self.interruption = InterruptionWatch(world, scenario)
        self.isolation = IsolationWatch(world, scenario, content or configuration(scenario))

    def disable(self) -> None:
        """Turn these checkers off, for a program that has its own checks. Call this before any machine boots."""
        self.enabled = False
        for name, checker in vars(self).items():
            if isinstance(checker, Watch):
                setattr(self, name, UNCHECKED)
