"""Runs many lightweight remote nodes in one process, each with a real TLS listener and core on its own port.

They have no executor, so every operation succeeds immediately. Run this on a lab node with a remote node's certificate.

usage: python -m bench.light_machines FIRST_PORT COUNT
"""

import asyncio
import itertools
import sys
import time
from collections import deque
from collections.abc import Iterator
from functools import partial

from crmd.daemon.remote_node_stream import LinkStream
from crmd.events import ExecutorConnected, FromExecutor, ToExecutor
from crmd.remote_access.remote_node_certificates import machine_context
from crmd.remote_messages import Inspect, Secrets, ToolBytes, Trust
from ipc.files.node_directories import NodeDirectories
from ipc.system.boot_clock import boot_clock
from lrmd.messages import (
    Accepted,
    AgentTraits,
    ControllerToExecutor,
    Execute,
    ExecutorToController,
    Finished,
    Hello,
    OcfExit,
    OperationStatus,
    RecurringState,
    ResourceState,
    ResourceTable,
)
from remoted.events import EndLink, Event, FromMember, LifeBegan, MemberGone, ToMember
from remoted.machine import RemoteMachine
from remoted.tls_listener import IncomingMessage, MemberListener, bind

READY = "all listen"


class InstantExecutor:
    """A fake executor that completes operations immediately and keeps their history for joins."""

    def __init__(self) -> None:
        self._calls = itertools.count(1)
        self._history: dict[str, list[Finished]] = {}
        self._active: list[str] = []

    def answers(self, message: ControllerToExecutor) -> Iterator[ExecutorToController]:
        """Yield the replies to a `Hello` or `Execute` message."""
        if isinstance(message, Hello):
            yield ResourceTable(tuple(map(_state, self._history.values())), tuple(self._active), None)
        elif isinstance(message, Execute):
            result = self._executed(message)
            yield Accepted(message.request, result.call_id)
            yield result

    def _executed(self, order: Execute) -> Finished:
        operation, now = order.operation, int(time.time())
        if operation.action in ("start", "stop"):
            self._active = [name for name in self._active if name != operation.resource]
        if operation.action == "start":
            self._active.append(operation.resource)
        code = OcfExit.OK if operation.action == "stop" or operation.resource in self._active else OcfExit.NOT_RUNNING
        call, done = next(self._calls), OperationStatus.DONE
        result = Finished(
            order.request, call, operation, order.stamp, code, done, "", "", now, now, 0, 0, AgentTraits()
        )
        self._history.setdefault(operation.resource, []).append(result)
        return result


def _state(history: list[Finished]) -> ResourceState:
    recurring = (
        RecurringState(r.call_id, r.operation, r.exit_code, r.status) for r in history if r.operation.interval_ms
    )
    operation = history[0].operation
    return ResourceState(operation.resource, operation.agent, tuple(history), tuple(recurring), (), unknown=False)


class LightMachine:
    """A minimal I/O shell for a remote node's core.

    It ignores timers, which a healthy cluster with fencing never needs.
    """

    def __init__(self) -> None:
        self._core = RemoteMachine()
        self._executor = InstantExecutor()
        self._links: dict[int, LinkStream[IncomingMessage]] = {}
        self._numbers = itertools.count(1)
        self._handle(LifeBegan(1))
        self._handle(ExecutorConnected())

    def linked(self, stream: LinkStream[IncomingMessage]) -> None:
        """Start serving an authenticated member's connection."""
        link = next(self._numbers)
        self._links[link] = stream
        stream.begin(partial(self._heard, link), lambda _reason: self._handle(MemberGone(link)))

    def _heard(self, link: int, message: IncomingMessage) -> None:
        if not isinstance(message, ToolBytes | Secrets | Trust | Inspect):
            self._handle(FromMember(link, message))

    def _handle(self, event: Event) -> None:
        events = deque([event])
        while events:
            for effect in self._core.handle(events.popleft(), boot_clock()):
                match effect:
                    case ToMember(link, message) if link in self._links:
                        self._links[link].send(message)
                    case EndLink(link) if link in self._links:
                        self._links.pop(link).close()
                    case ToExecutor(order):
                        events.extend(map(FromExecutor, self._executor.answers(order)))


async def _serve(first_port: int, count: int) -> None:
    context = machine_context(NodeDirectories.from_environment().config)
    ports = [bind(port) for port in range(first_port, first_port + count)]
    print(READY, flush=True)  # noqa: T201
    await asyncio.gather(*(MemberListener(context, LightMachine().linked, lambda _: None).run(port) for port in ports))


if __name__ == "__main__":
    asyncio.run(_serve(int(sys.argv[1]), int(sys.argv[2])))
