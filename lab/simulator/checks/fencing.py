"""Checks single-fencing: one node loss causes one fencing, and nothing starts on a node that is being fenced.

It also checks no-mutual-fencing: the nodes of a pair do not switch each other off.

The simulated device reports when it begins, cuts the power and replies. Members are expected to share their knowledge
of a fencing only if they have been in one view under one DC for long enough.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.inspection import MachineView, NodeView, ProcessView
from lab.simulator.scenario import RACE_SEEDS, Scenario
from lab.simulator.world import World

KNOWN_MS = 5_000
"""The time in one view after which the DC must know a member's state and earlier requests must have been executed."""
CHAIN_MAX = 6
"""The most consecutive resets of a node without a resource start in between.

Further faults and DC losses can each add one reset, but a fencing loop exceeds any limit.
"""


@dataclass
class _Reset:
    """A fencing operation that is in progress or complete."""

    by: MachineView
    controller: ProcessView | None
    """The controller that receives the result."""
    executor: ProcessView | None
    """The executor that runs the fence agent."""
    began: int
    boot: int
    """The target's boot count when the operation began."""
    life: ProcessView | None
    """The target's heartbeat process at that time, if it shared a view with the requester."""
    seen: int
    """The target's generation as the controller knew it when it sent the request to its executor."""
    outlived: bool = False
    """Whether the target had rejoined as a new incarnation before the power cut.

    No member can know that the cut also ended that incarnation.
    """
    confirmed: int | None = None

    @property
    def is_awaited(self) -> bool:
        """Whether the controller and executor that began the operation can still receive its result."""
        same = self.controller is self.by.controller and self.executor is self.by.executor
        return same and self.controller is not None and not self.controller.stalled


class FencingWatch(Watch):
    """Checks that one node loss causes only one fencing."""

    def __init__(self, world: World, scenario: Scenario, members: Mapping[str, MachineView]) -> None:
        super().__init__(world, scenario)
        self._members = members
        self._under_way: dict[str, list[_Reset]] = {}
        self._newest: dict[str, _Reset] = {}
        """The newest reset of each node that was confirmed."""
        self._chain: dict[str, tuple[int, int]] = {}
        """For each node, the last boot that a device ended and the number of consecutive resets."""
        self._used: set[tuple[str, int]] = set()
        """The (node, boot count) pairs during which a resource was started."""
        self._seen_at_request: dict[tuple[str, str], int] = {}
        self._cut_short: set[tuple[str, int]] = set()
        """The (node, boot count) pairs that a device ended while the node was running."""
        self._unstable_until = 0

    def link_is_unstable(self, duration_ms: int) -> None:
        """Record that nodes can rejoin and be lost again for a while. Their repeated resets are no fencing loop."""
        self._unstable_until = self.world.now + duration_ms

    def requested(self, by: str, target: str) -> None:
        """Record that a controller asks its executor to fence a node. A stalled executor runs the agent much later."""
        self._seen_at_request[by, target] = _last_seen(self._members[by], target)

    def begins(self, by: MachineView, target: MachineView, *, goes_on: bool = False) -> None:
        """Check a fence action that begins. `goes_on` means that another device has already cut one power supply."""
        done = self._newest.get(target.name)
        if (
            done is not None
            and not goes_on
            and not target.powered
            and done.boot == target.boots
            and self._knows(by, target.name, done)
        ):
            text = f"{by.name} fences {target.name} again, although it has been off since {done.by.name} fenced it"
            self.fail(Invariant.SINGLE_FENCING, text)
        incarnation = target.messaging if _sees(by, target) else None
        seen = self._seen_at_request.pop((by.name, target.name), _last_seen(by, target.name))
        reset = _Reset(by, by.controller, by.executor, self.world.now, target.boots, incarnation, seen)
        self._under_way.setdefault(target.name, []).append(reset)

    def _knows(self, by: MachineView, target: str, done: _Reset) -> bool:
        """Return whether the requester could know that an earlier reset ended the target's latest incarnation.

        A member that never saw the target cannot know this, because a peer's report may concern an older incarnation.
        The same applies to the DC, which requests the fencing wherever the agent runs.
        """
        return (
            done.confirmed is not None
            and _last_seen(by, target) > 0
            and _last_seen(done.by, target) == done.seen
            and not done.outlived
            and self.world.now - done.confirmed >= KNOWN_MS
            and done.controller is done.by.controller
            and _together(by, done.by)
            and _last_seen(self._dc_of(by), target) > 0
        )

    def _dc_of(self, node: MachineView) -> MachineView:
        state = node.controller_state()
        assert state is not None
        return self._members[state.dc]

    def performed(self, target: MachineView) -> None:
        """Record that a device cuts a node's power, and check for a fencing loop."""
        self._check_survivor(target)
        for reset in self._under_way.get(target.name, ()):
            reset.outlived = _sees(reset.by, target) and target.messaging is not reset.life
        before, length = self._chain.get(target.name, (0, 0))
        follows = target.powered and target.boots == before + 1 and (target.name, target.boots) not in self._used
        follows = follows and self.world.now >= self._unstable_until
        self._chain[target.name] = (target.boots, length + 1 if follows else 1)
        if length >= CHAIN_MAX and follows:
            self.fail(
                Invariant.SINGLE_FENCING,
                f"{target.name} was fenced {CHAIN_MAX + 1} times in a row before anything was started there",
            )

    def _check_survivor(self, target: MachineView) -> None:
        """Check that a device does not switch off the last node. Only the race seeds keep within the assumptions."""
        if not target.powered or self.scenario.seed not in RACE_SEEDS:
            return
        self._cut_short.add((target.name, target.boots))
        if all((each.name, each.boots) in self._cut_short for each in self._members.values()):
            self.fail(Invariant.NO_MUTUAL_FENCING, f"{target.name} is switched off while its fenced peer is still down")

    def ended(self, by: MachineView, target: MachineView, *, ok: bool) -> None:
        """Record a device's reply. It confirms nothing if the executor that ran the agent has died."""
        resets = self._under_way.get(target.name, [])
        for reset in [reset for reset in resets if reset.by is by]:
            resets.remove(reset)
            if ok and reset.executor is by.executor:
                reset.confirmed = self.world.now
                self._newest[target.name] = reset

    def ordered(self, dc: MachineView, target: str) -> None:
        """Check that a DC does not request a fencing that one of its members is already executing."""
        for reset in self._under_way.get(target, ()):
            known = self.world.now - reset.began >= KNOWN_MS and reset.is_awaited and _together(dc, reset.by)
            if known and reset.by is not dc:
                self.fail(
                    Invariant.SINGLE_FENCING,
                    f"{dc.name} requests fencing of {target}, which {reset.by.name} has been fencing since "
                    f"{reset.began} ms",
                )

    def start_ordered(self, dc: MachineView, node: MachineView) -> None:
        """Check that a DC starts nothing on a rebooted node that the DC itself is still fencing."""
        for reset in self._under_way.get(node.name, ()):
            if reset.by is dc and reset.is_awaited and reset.boot < node.boots:
                self.fail(
                    Invariant.SINGLE_FENCING,
                    f"{dc.name} requests a start on {node.name}, which it began to fence at {reset.began} ms",
                )

    def started(self, node: NodeView) -> None:
        """Check that no resource starts on a node whose pending fencing the DC could know about."""
        if not self.scenario.is_known_safe:
            return
        self._used.add((node.name, node.boots))
        for reset in self._under_way.get(node.name, ()):
            alive = reset.controller is not None and reset.controller is reset.by.controller
            if alive and self.world.now - reset.began >= KNOWN_MS and _together(node, reset.by):
                text = f"a resource is started on {node.name}, which {reset.by.name} began to fence at {reset.began} ms"
                self.fail(Invariant.SINGLE_FENCING, text)


def target_of(parameters: Mapping[str, str]) -> str:
    """Return the node that a fence agent's parameters name."""
    return next((parameters[name] for name in ("port", "plug", "nodename") if name in parameters), "")


def _last_seen(node: MachineView, other: str) -> int:
    return node.controller.last_seen(other) if node.controller is not None else 0


def _sees(node: MachineView, other: MachineView) -> bool:
    """Return whether `other` is in the view of `node`."""
    state = node.controller_state()
    return state is not None and other.name in state.members


def _together(first: NodeView, second: NodeView) -> bool:
    """Return whether two nodes have the same view and DC."""
    one, other = first.controller_state(), second.controller_state()
    return one is not None and other is not None and bool(one.dc) and (one.dc, one.view) == (other.dc, other.view)
