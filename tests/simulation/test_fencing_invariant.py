"""Minimal event sequences that satisfy or violate the single-fencing invariant."""

from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest

from ipc.time_units import Milliseconds
from lab.simulator.checks.fencing import CHAIN_MAX, KNOWN_MS, FencingWatch
from lab.simulator.checks.invariant import InvariantBroken
from lab.simulator.scenario import Scenario
from lab.simulator.world import World

NODES = ("n1", "n2", "n3")


class Controller:
    stalled = False
    life = 1

    def __init__(self, *strangers: str) -> None:
        self.strangers = strangers

    def last_seen(self, node: str) -> int:
        return 0 if node in self.strangers else self.life


@dataclass(eq=False)
class Node:
    """As much of a machine as the watch looks at."""

    name: str
    members: tuple[str, ...] = NODES
    powered: bool = True
    boots: int = 1
    controller: Controller = field(default_factory=Controller)
    executor: object = field(default_factory=object)
    messaging: object = field(default_factory=object)
    dc: str = "n1"

    def controller_state(self) -> object:
        return SimpleNamespace(dc=self.dc, view=4, members=self.members)

    def lose_power(self) -> None:
        self.powered = False

    def boot(self) -> None:
        self.powered, self.boots, self.messaging = True, self.boots + 1, object()


class History:
    def __init__(self) -> None:
        self.world = World(1)
        self.n1, self.n2, self.n3 = nodes = [Node(name) for name in NODES]
        self.watch = FencingWatch(self.world, Scenario(1, NODES, True, ()), {each.name: each for each in nodes})

    def wait(self, duration_ms: int) -> None:
        self.world.now = Milliseconds(self.world.now + duration_ms)

    def reset(self, target: Node) -> None:
        self.watch.begins(self.n1, target)
        self.watch.performed(target)
        target.lose_power()
        self.watch.ended(self.n1, target, ok=True)


def test_fencing_a_node_that_is_still_off_is_a_violation() -> None:
    history = History()
    history.reset(history.n3)
    history.wait(KNOWN_MS)
    with pytest.raises(InvariantBroken, match="fences n3 again"):
        history.watch.begins(history.n2, history.n3)


@pytest.mark.parametrize("why", ["it was on", "who knew it is gone", "it had a later life", "the other never saw it"])
def test_a_second_fencing_is_allowed_if_the_first_may_be_outdated_or_unknown(why: str) -> None:
    history = History()
    if why == "it had a later life":
        history.n1.members = ("n1", "n2")
        history.watch.begins(history.n1, history.n3)
        history.n1.members = NODES
        history.watch.performed(history.n3)
        history.n3.lose_power()
        history.watch.ended(history.n1, history.n3, ok=True)
    else:
        history.reset(history.n3)
    if why == "it was on":
        history.n3.boot()
        history.n3.lose_power()
    if why == "who knew it is gone":
        history.n1.controller = Controller()
    if why == "the other never saw it":
        history.n2.controller = Controller("n3")
    history.wait(KNOWN_MS)
    history.watch.begins(history.n2, history.n3)


def test_a_second_fencing_is_allowed_if_a_later_incarnation_is_seen_after_a_pause() -> None:
    history = History()
    history.reset(history.n3)
    history.n1.controller.life = 2
    history.wait(KNOWN_MS)
    history.watch.begins(history.n1, history.n3)


def test_a_second_fencing_is_allowed_if_the_dc_never_saw_the_node() -> None:
    history = History()
    history.reset(history.n3)
    history.n1.dc = history.n2.dc = "n2"
    history.n2.controller = Controller("n3")
    history.wait(KNOWN_MS)
    history.watch.begins(history.n1, history.n3)


def test_a_second_fencing_is_allowed_if_the_executor_died_before_the_reply() -> None:
    history = History()
    history.watch.begins(history.n1, history.n3)
    history.n1.executor = object()
    history.n3.lose_power()
    history.watch.ended(history.n1, history.n3, ok=True)
    history.wait(KNOWN_MS)
    history.watch.begins(history.n1, history.n3)
    history.watch.ended(history.n1, history.n3, ok=True)
    history.wait(KNOWN_MS)
    with pytest.raises(InvariantBroken, match="fences n3 again"):
        history.watch.begins(history.n1, history.n3)


def test_a_fencing_loop_is_a_violation() -> None:
    history = History()
    for _ in range(CHAIN_MAX):
        history.reset(history.n3)
        history.n3.boot()
    with pytest.raises(InvariantBroken, match="in a row"):
        history.reset(history.n3)


def test_a_node_that_ran_resources_may_be_fenced_after_every_loss() -> None:
    history = History()
    for _ in range(2 * CHAIN_MAX):
        history.watch.started(history.n3)
        history.reset(history.n3)
        history.n3.boot()


def test_a_concurrent_fencing_is_a_violation_once_the_dc_could_know() -> None:
    history = History()
    history.watch.begins(history.n2, history.n3)
    history.watch.ordered(history.n1, "n3")
    history.wait(KNOWN_MS)
    with pytest.raises(InvariantBroken, match="which n2 has been fencing"):
        history.watch.ordered(history.n1, "n3")
    history.n2.executor = object()
    history.watch.ordered(history.n1, "n3")


def test_a_dc_must_not_use_a_rebooted_node_that_it_is_still_fencing() -> None:
    history = History()
    history.watch.begins(history.n1, history.n3)
    history.n3.boot()
    history.watch.start_ordered(history.n2, history.n3)
    with pytest.raises(InvariantBroken, match="which it began to fence"):
        history.watch.start_ordered(history.n1, history.n3)


def test_a_start_during_fencing_is_a_violation_once_the_dc_could_know() -> None:
    history = History()
    history.watch.begins(history.n1, history.n3)
    history.watch.started(history.n3)
    history.wait(KNOWN_MS)
    with pytest.raises(InvariantBroken, match="a resource is started on n3"):
        history.watch.started(history.n3)
