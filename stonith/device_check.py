"""Test all fence devices from this node without fencing anything.

Each device gets a `monitor` call and a `status` call for every node that it can fence. Devices are tested in parallel,
but each gets one call at a time, because most support only one session.
"""

from __future__ import annotations

from collections.abc import Generator, Iterable
from dataclasses import dataclass

from ipc.time_units import Milliseconds
from stonith.agent_call_queue import describe_end
from stonith.agent_metadata import MetadataError
from stonith.device import DEFAULT_QUERY_TIMEOUT_MS, Device, QueryAction, is_same_node
from stonith.device_registry import DeviceRegistry
from stonith.events import AgentRan, DevicesChanged, RunAgent
from stonith.host_mapping import may_fence
from stonith.messages import DeviceAnswer
from stonith.power_agents import OFF


@dataclass(frozen=True, slots=True)
class _Question:
    action: QueryAction
    target: str | None = None


@dataclass(frozen=True, slots=True)
class _Reply:
    exit_code: int | None
    output: str
    errors: str
    took_ms: int

    @property
    def problem(self) -> str:
        """A description of why the agent call failed."""
        if self.exit_code is None:
            return self.errors.strip() or "no answer in time"
        return describe_end(self.exit_code, self.errors or self.output)


_Talk = Generator[_Question, _Reply]


@dataclass(slots=True)
class _Open:
    """A pending call to a device."""

    device: Device
    talk: _Talk
    since: Milliseconds


class Checkup:
    """A running test of all fence devices, with its pending calls and results."""

    def __init__(self, configured: DevicesChanged, me: str, nodes: Iterable[str], members: Iterable[str]) -> None:
        """Prepare a test of all configured fence devices from the node `me`.

        `nodes` are the possible fencing targets, and `members` are the nodes known to be up.
        """
        self._registry = DeviceRegistry()
        self._registry.configure(configured)
        self._nodes = tuple(node for node in nodes if not is_same_node(node, me))
        """The targets to test. The local node is excluded because a node never fences itself with a device."""
        self._members = tuple(members)
        self._open: dict[int, _Open] = {}
        self._last = 0
        self.answers: dict[tuple[str, str], DeviceAnswer] = {}
        """The results by device and target node."""
        self.statuses: list[tuple[Device, str, bool]] = []
        """The power statuses that the caller has not taken yet: the device, the node and whether it is on."""

    def begin(self, now: Milliseconds) -> list[RunAgent]:
        """Return the first agent call for each device."""
        return [
            order
            for device in self._registry.devices
            for order in self._next_call(device, self._test_device(device), None, now)
        ]

    def ran(self, event: AgentRan, now: Milliseconds) -> list[RunAgent]:
        """Process an agent's result and return the next call for its device."""
        asked = self._open.pop(event.run)
        reply = _Reply(event.exit_code, event.output, event.errors, now - asked.since)
        return self._next_call(asked.device, asked.talk, reply, now)

    @property
    def is_over(self) -> bool:
        """Whether all devices have been tested."""
        return not self._open

    @property
    def open_runs(self) -> tuple[int, ...]:
        """The numbers of the pending agent calls."""
        return tuple(self._open)

    def _next_call(self, device: Device, talk: _Talk, reply: _Reply | None, now: Milliseconds) -> list[RunAgent]:
        try:
            question = next(talk) if reply is None else talk.send(reply)
        except StopIteration:
            return []
        self._last += 1
        self._open[self._last] = _Open(device, talk, now)
        parameters = self._registry.parameters(device, question.action, question.target)
        timeout_ms = device.timeout_ms(question.action, DEFAULT_QUERY_TIMEOUT_MS)
        command = device.command(question.action)
        return [RunAgent(self._last, device.id, device.agent, command, parameters, timeout_ms)]

    def _record(self, device: Device, target: str, text: str, took_ms: int, *, ok: bool) -> None:
        self.answers[device.id, target] = DeviceAnswer(device.id, target, ok, text, took_ms)

    def _test_device(self, device: Device) -> _Talk:
        """Yield the calls that test one device, and record their results."""
        reply = yield _Question("metadata")
        try:
            self._registry.store_metadata(device, reply.exit_code, reply.output)
        except MetadataError as error:
            problem = reply.problem if reply.exit_code is None else str(error)
            self._record(device, "", f"cannot read the agent's metadata: {problem}", reply.took_ms, ok=False)
            return
        reply = yield _Question("monitor")
        is_there = reply.exit_code == 0
        self._record(device, "", "answers" if is_there else reply.problem, reply.took_ms, ok=is_there)
        if reply.exit_code is None:
            return  # querying each node would only time out again
        listed = None
        if self._registry.check(device) == "dynamic-list":
            listed = yield _Question("list")
        for node in self._nodes:
            reaches = self._reaches(device, node, listed)
            if reaches is False:
                continue
            if not self._registry.supports_status(device):
                text = "the agent does not report power status" if is_there else "the device does not answer"
                self._record(device, node, text, 0, ok=is_there)
                continue
            reply = yield _Question("status", node)
            if self._registry.reaches_by_status(reply.exit_code) or reaches:
                self._record_status(device, node, reply)

    def _reaches(self, device: Device, node: str, listed: _Reply | None) -> bool | None:
        """Return whether a fence device can fence a node, or None if the agent's `status` action must be run to find
        out.
        """
        if not may_fence(device, node):
            return False
        if listed is not None:
            return self._registry.reaches_by_list(device, node, listed.exit_code, listed.output)
        return True if self._registry.check(device) in ("none", "static-list") else None

    def _record_status(self, device: Device, node: str, reply: _Reply) -> None:
        if self._registry.reaches_by_status(reply.exit_code):
            self.statuses.append((device, node, reply.exit_code != OFF))
        if not self._registry.reaches_by_status(reply.exit_code):
            self._record(device, node, reply.problem, reply.took_ms, ok=False)
        elif reply.exit_code == OFF and any(is_same_node(node, member) for member in self._members):
            text = (
                f"the fence device reports that {node} is off although {node} is up, so it would fence the "
                "wrong machine"
            )
            self._record(device, node, text, reply.took_ms, ok=False)
        else:
            self._record(device, node, "off" if reply.exit_code == OFF else "on", reply.took_ms, ok=True)
