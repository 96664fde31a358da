"""How often a node is fenced, and what is done on it meanwhile.

The watch is told by the power switch when a device begins, when the node loses its power, and when the device has
answered. What members can't know is not asked of them: only such as are in one view, under one DC, and have been for a
moment, have to act on each other's knowledge.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from lab.simulator.promises.broken import Watch

if TYPE_CHECKING:
    from lab.simulator.machine import SimulatedMachine
    from lab.simulator.process import SimulatedProcess
    from lab.simulator.scenario import Scenario
    from lab.simulator.world import World

KNOWN_MS = 5_000
"""After so long in one view a member's knowledge is the DC's, and what was ordered before is carried out."""
CHAIN_MAX = 6
"""Resets in a row that may each end the life after the reset before, in which nothing was started. Further faults and
the loss of a DC may each cost one more; a loop has no end."""


@dataclass
class _Reset:
    """A device is at work, or was."""

    by: SimulatedMachine
    controller: SimulatedProcess | None
    """The one that is told the outcome."""
    executor: SimulatedProcess | None
    """The one that runs the agent."""
    began: int
    boot: int
    """The target's boots when the device began."""
    life: SimulatedProcess | None
    """The target's messaging layer then, if it was in a view with who asked: a new life needs no boot."""
    seen: int
    """The life in which who asked had seen it last, then. Views that piled up in a pause may tell of a later one."""
    outlived: bool = False
    """Whether it was in a view in a later life when the power was cut. Nobody can know that this one is over, too."""
    confirmed: int | None = None

    @property
    def is_awaited(self) -> bool:
        """Whether those who had it begun are still there to hear the outcome."""
        same = self.controller is self.by.controller and self.executor is self.by.executor
        return same and self.controller is not None and not self.controller.stalled


class FencingWatch(Watch):
    """One loss, one fencing."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        super().__init__(world, scenario)
        self._under_way: dict[str, list[_Reset]] = {}
        self._newest: dict[str, _Reset] = {}
        """The newest reset of each node that was confirmed."""
        self._chain: dict[str, tuple[int, int]] = {}
        """By node: which of its boots a device ended last, and how many such resets followed each other."""
        self._used: set[tuple[str, int]] = set()
        """Nodes, with the boot since which something was started there."""

    def begins(self, by: SimulatedMachine, target: SimulatedMachine, *, goes_on: bool = False) -> None:
        """A device begins; `goes_on`: another one has switched off a part already."""
        done = self._newest.get(target.name)
        if (
            done is not None
            and not goes_on
            and not target.powered
            and done.boot == target.boots
            and self._knows(by, target.name, done)
        ):
            text = f"{by.name} has {target.name} fenced again, which {done.by.name} had fenced, and which is off since"
            self.fail(9, text)
        life = target.messaging if _sees(by, target) else None
        reset = _Reset(by, by.controller, by.executor, self.world.now, target.boots, life, _last_seen(by, target.name))
        self._under_way.setdefault(target.name, []).append(reset)

    def _knows(self, by: SimulatedMachine, target: str, done: _Reset) -> bool:
        """Whether whoever has a node fenced could have heard of the reset before, and that it ended the last life.

        Who has not seen the node himself can't know that: another one's word may be about an earlier life.
        It is the DC that asks, whoever runs the agent.
        """
        return (
            done.confirmed is not None
            and _last_seen(by, target) > 0
            and _last_seen(done.by, target) == done.seen
            and not done.outlived
            and self.world.now - done.confirmed >= KNOWN_MS
            and done.controller is done.by.controller
            and _together(by, done.by)
            and _last_seen(_dc_of(by), target) > 0
        )

    def performed(self, target: SimulatedMachine) -> None:
        """The device cuts the power."""
        for reset in self._under_way.get(target.name, ()):
            reset.outlived = _sees(reset.by, target) and target.messaging is not reset.life
        before, length = self._chain.get(target.name, (0, 0))
        follows = target.powered and target.boots == before + 1 and (target.name, target.boots) not in self._used
        self._chain[target.name] = (target.boots, length + 1 if follows else 1)
        if length >= CHAIN_MAX and follows:
            self.fail(9, f"{target.name} was fenced {CHAIN_MAX + 1} times in a row before anything was started there")

    def ended(self, by: SimulatedMachine, target: SimulatedMachine, *, ok: bool) -> None:
        """The device answers; to nobody, where the executor that ran its agent has died."""
        resets = self._under_way.get(target.name, [])
        for reset in [reset for reset in resets if reset.by is by]:
            resets.remove(reset)
            if ok and reset.executor is by.executor:
                reset.confirmed = self.world.now
                self._newest[target.name] = reset

    def ordered(self, dc: SimulatedMachine, target: str) -> None:
        """A DC has a node fenced: not one at which a device is at work for another of its members."""
        for reset in self._under_way.get(target, ()):
            known = self.world.now - reset.began >= KNOWN_MS and reset.is_awaited and _together(dc, reset.by)
            if known and reset.by is not dc and self.tells_of_resets(reset.by):
                self.fail(9, f"{dc.name} has {target} fenced, at which {reset.by.name} has been since {reset.began} ms")

    def start_ordered(self, dc: SimulatedMachine, node: SimulatedMachine) -> None:
        """A DC orders a start. That its own device was at the node before that came back it knows at once."""
        for reset in self._under_way.get(node.name, ()):
            if reset.by is dc and reset.is_awaited and reset.boot < node.boots and self.tells_of_resets(dc):
                self.fail(9, f"{dc.name} orders a start on {node.name}, whose reset it began at {reset.began} ms")

    def tells_of_resets(self, _machine: SimulatedMachine) -> bool:
        """Whether a member says in its join what its fencer is at; one of release 0.1 does not, even to itself."""
        return True

    def started(self, node: SimulatedMachine) -> None:
        """A resource is started on a node: not where a device is at work on it, and its DC could know."""
        self._used.add((node.name, node.boots))
        for reset in self._under_way.get(node.name, ()):
            alive = reset.controller is not None and reset.controller is reset.by.controller
            if alive and self.world.now - reset.began >= KNOWN_MS and _together(node, reset.by):
                text = f"something is started on {node.name}, whose reset by {reset.by.name} began at {reset.began} ms"
                self.fail(9, text)


def _last_seen(node: SimulatedMachine, other: str) -> int:
    return node.controller.last_seen(other) if node.controller is not None else 0


def _dc_of(node: SimulatedMachine) -> SimulatedMachine:
    state = node.controller_state()
    assert state is not None
    return node.cluster.machines[state.dc]


def _sees(node: SimulatedMachine, other: SimulatedMachine) -> bool:
    """Whether another node is in the view that a node has."""
    state = node.controller_state()
    return state is not None and other.name in state.members


def _together(first: SimulatedMachine, second: SimulatedMachine) -> bool:
    """Whether two nodes are in one view and serve one DC."""
    one, other = first.controller_state(), second.controller_state()
    return one is not None and other is not None and bool(one.dc) and (one.dc, one.view) == (other.dc, other.view)
