"""Tests the fence devices from this node on request, and remembers the last result."""

from __future__ import annotations

from collections.abc import Callable
from typing import Never

from msgspec.structs import replace

from cib.configuration import fenceable_nodes
from crmd.events import ToExecutor
from crmd.member.executor_requests import ExecutorRequests
from crmd.member.membership import KnownMembership
from crmd.messages import CheckFencing, ClientReply, Failed, FencingChecked
from crmd.outbox import Outbox
from crmd.peer_messages import ForwardAnswer
from crmd.recorded.cib_view import CibView
from crmd.recorded.fencer_adapter import AgentRuns, devices_of
from ipc import exit_codes
from ipc.time_units import Milliseconds
from lrmd.messages import KillOnce, Ran
from stonith.device import Device
from stonith.device_check import Checkup
from stonith.events import PowerTested, RunAgent
from stonith.messages import DeviceAnswer


class FencingChecks:
    """Runs one fence device test at a time, and answers each request exactly once.

    Real fencing takes priority, because most devices allow only one session at a time.
    """

    def __init__(
        self,
        outbox: Outbox[Never],
        me: str,
        cib: CibView,
        membership: KnownMembership,
        open_orders: ExecutorRequests,
        power_tested: Callable[[PowerTested, Milliseconds], None],
    ) -> None:
        self._power_tested = power_tested
        self._lives: dict[str, int] = {}
        """The generation of each member when the test began."""
        self._outbox = outbox
        self._me = me
        self._cib = cib
        self._membership = membership
        self._open_orders = open_orders
        self._checkup: Checkup | None = None
        self._devices: tuple[Device, ...] = ()
        """The devices in the current or most recent test."""
        self._nodes: frozenset[str] = frozenset()
        """The nodes that were configured when that test began."""
        self._agents = AgentRuns()
        self._waiting: list[tuple[str, int]] = []
        """The member and request number of each request that is waiting for the test."""
        self._answers: tuple[DeviceAnswer, ...] = ()
        self._checked_at = 0
        self._connected = False

    def submit(
        self, sender: str, number: int, request: CheckFencing, resets: tuple[str, ...], now: Milliseconds
    ) -> None:
        """Handle a member's request for a fence device test.

        Start a test, share the one in progress, or reply with the last result. `resets` lists the nodes being fenced.
        """
        if request.last:
            self._outbox.send(sender, ForwardAnswer(number, self._last()))
            return
        self._waiting.append((sender, number))
        if resets:
            self.yield_to_fencing(resets)
        elif not self._connected:
            self._give_up("cannot test the fencing devices because lrmd is not running")
        elif self._checkup is None:
            self._begin(now)

    def ran(self, answer: Ran, now: Milliseconds) -> bool:
        """Handle the result of a fence agent call. Return False if the call was not made for a fence device test."""
        event = self._agents.ran(answer, self._cib.wall)
        if event is None:
            return False
        if self._checkup is not None:
            self._run_agents(self._checkup.ran(event, now))
            while self._checkup.statuses:
                device, node, is_on = self._checkup.statuses.pop(0)
                self._power_tested(PowerTested(device, node, self._lives.get(node, 0), is_on), now)
            self._end_if_over(self._checkup)
        return True

    def yield_to_fencing(self, resets: tuple[str, ...]) -> None:
        """Abort the fence device test if any node is being fenced, so that the test does not occupy a device."""
        if not resets or not (self._waiting or self._checkup):
            return
        for run in self._checkup.open_runs if self._checkup is not None else ():
            request = self._agents.request_of(run)
            if request is not None:
                self._outbox.put(ToExecutor(KillOnce(request)))
        self._give_up(f"the test was cancelled because {', '.join(resets)} is being fenced; try again afterwards")

    @property
    def has_executor(self) -> bool:
        """Whether lrmd is connected, so that agents can run."""
        return self._connected

    def executor_connected(self) -> None:
        """Allow fence device tests to run now that lrmd is connected."""
        self._connected = True

    def executor_gone(self) -> None:
        """Fail the running fence device test, because lrmd died while it was running the test's fence agents."""
        self._connected = False
        self._agents.lost()
        if self._waiting:
            self._give_up("the executor died during the test of the fencing devices")

    def _begin(self, now: Milliseconds) -> None:
        configured = devices_of(self._cib.document, concurrent=True)
        before, self._devices = self._devices, configured.devices
        same = {device.id for device in configured.devices if device in before}
        self._answers = tuple(answer for answer in self._answers if answer.device in same)
        names = fenceable_nodes(self._cib.document)
        self._nodes = frozenset(names)
        self._lives = {name: self._membership.last_seen(name) for name in self._membership.names}
        self._checkup = Checkup(configured, self._me, names, self._membership.names)
        self._run_agents(self._checkup.begin(now))
        self._end_if_over(self._checkup)

    def _run_agents(self, orders: list[RunAgent]) -> None:
        for order in orders:
            self._outbox.put(ToExecutor(self._agents.begin(self._open_orders.next_request(), order)))

    def _end_if_over(self, checkup: Checkup) -> None:
        if not checkup.is_over:
            return
        was_good = {(answer.device, answer.target): answer.ok for answer in self._answers}
        self._answers = tuple(
            replace(answer, worse=not answer.ok and was_good.get(key, True))
            for device in self._devices
            for key, answer in checkup.answers.items()
            if answer.device == device.id
        )
        self._checked_at = self._cib.wall
        self._checkup = None
        self._reply(FencingChecked(0, self._me, self._answers, self._checked_at))

    def _last(self) -> FencingChecked:
        """Return the last fence device test result, omitting devices that have since been changed or removed."""
        same = {each.id for each in devices_of(self._cib.document, concurrent=True).devices if each in self._devices}
        if not self._nodes.issuperset(fenceable_nodes(self._cib.document)):
            # No device was tested for the new node. Known failures stay visible.
            same &= {answer.device for answer in self._answers if not answer.ok}
        answers = tuple(answer for answer in self._answers if answer.device in same)
        return FencingChecked(0, self._me, answers, self._checked_at)

    def _give_up(self, text: str) -> None:
        self._checkup = None
        self._reply(Failed(0, exit_codes.TRY_AGAIN, f"{self._me}: {text}"))

    def _reply(self, reply: ClientReply) -> None:
        for sender, number in self._waiting:
            self._outbox.send(sender, ForwardAnswer(number, reply))
        self._waiting.clear()
