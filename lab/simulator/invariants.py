"""All promises of one run together; each kind has a module of its own in `promises`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from lab.simulator.promises.beside import BesideWatch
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
from lab.simulator.promises.rest import RestWatch
from lab.simulator.scenario import configuration

if TYPE_CHECKING:
    from lab.simulator.scenario import Scenario
    from lab.simulator.world import World


class Invariants:
    """Each part is told of what matters to it, and raises InvariantBroken at the step that breaks a promise."""

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"") -> None:
        """`content`: the first cib.xml, where it is not the scenario's."""
        self.membership = MembershipWatch(world, scenario)
        self.resources = ResourceWatch(world, scenario, self.membership)
        self.orders = OrderWatch(world, scenario, self.membership)
        self.cib = CibWatch(world, scenario, self.membership)
        self.rest = RestWatch(world, scenario)
        self.fencing = FencingWatch(world, scenario)
        self.executor = ExecutorWatch(world, scenario)
        self.pair = PairWatch(world, scenario)
        self.private = PrivateWatch(world, scenario)
        self.remotes = RemoteWatch(world, scenario)
        self.interruption = InterruptionWatch(world, scenario)
        self.beside = BesideWatch(world, scenario, content or configuration(scenario))
