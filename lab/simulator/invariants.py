"""Creates the invariant checkers of one simulation."""

from __future__ import annotations

from lab.simulator.inspection import MachineView
from lab.simulator.promises.beside import BesideWatch
from lab.simulator.promises.broken import Watch
from lab.simulator.promises.cib import CibWatch
from lab.simulator.promises.executor import ExecutorWatch
from lab.simulator.promises.fencing import FencingWatch
from lab.simulator.promises.interruption import InterruptionWatch
from lab.simulator.promises.membership import MembershipWatch
from lab.simulator.promises.orders import OrderWatch
from lab.simulator.promises.pair import PairWatch
from lab.simulator.promises.private import PrivateWatch
from lab.simulator.promises.remotes import RemoteWatch
from lab.simulator.promises.resources import ResourceWatch
from lab.simulator.scenario import Scenario, configuration
from lab.simulator.world import World


class Invariants(Watch):
    """The checkers to which the simulated nodes report. Each raises `InvariantBroken` on a violation."""

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"") -> None:
        """`content` is the initial cib.xml, and defaults to the scenario's configuration."""
        super().__init__(world, scenario)
        self.members: dict[str, MachineView] = {}
        """The members' machines, which the cluster adds once it has created them."""
        self.membership = MembershipWatch(world, scenario)
        self.resources = ResourceWatch(world, scenario, self.membership)
        self.orders = OrderWatch(world, scenario, self.membership)
        self.cib = CibWatch(world, scenario, self.membership)
        self.fencing = FencingWatch(world, scenario, self.members)
        self.executor = ExecutorWatch(world, scenario)
        self.pair = PairWatch(world, scenario)
        self.private = PrivateWatch(world, scenario, self.members)
        self.remotes = RemoteWatch(world, scenario)
        self.interruption = InterruptionWatch(world, scenario)
        self.beside = BesideWatch(world, scenario, content or configuration(scenario))
