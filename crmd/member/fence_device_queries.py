"""Runs local clients' queries of fence devices through lrmd."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Never

from cib.access.acls import Subject, may_change_status
from crmd.events import ClientAsked, ToClient, ToExecutor
from crmd.member.executor_requests import ExecutorRequests
from crmd.messages import ClientReply, DevicesQueried, Failed, QueryDevices
from crmd.outbox import Outbox
from crmd.recorded.cib_view import CibView
from crmd.recorded.fencer_adapter import AgentRuns, device_query
from ipc import exit_codes
from ipc.time_units import Milliseconds
from lrmd.messages import KillOnce, Ran
from stonith.device_query import DeviceQuery
from stonith.events import RunAgent


@dataclass(slots=True, eq=False)
class _Open:
    event: ClientAsked
    query: DeviceQuery
    agents: AgentRuns = field(default_factory=AgentRuns)
    running: dict[int, RunAgent] = field(default_factory=dict)
    """The agent calls in progress, by lrmd's request number."""


class DeviceQueries:
    """Runs clients' queries of fence devices.

    Most devices accept one session at a time, so no query may use a device while a node is being fenced.
    """

    def __init__(self, outbox: Outbox[Never], me: str, cib: CibView, open_orders: ExecutorRequests) -> None:
        self._outbox = outbox
        self._me = me
        self._cib = cib
        self._open_orders = open_orders
        self._open: list[_Open] = []
        self._resets: tuple[str, ...] = ()

    def submit(self, event: ClientAsked, request: QueryDevices, now: Milliseconds, *, has_executor: bool) -> None:
        """Start a client's query of the fence devices.

        The user needs the same permission as for a fence device test.
        """
        document = self._cib.document
        entry = _Open(event, device_query(document, request.question, request.name, max(0, request.timeout_ms)))
        self._open.append(entry)
        if not may_change_status(document, Subject.of(event.user), self._me):
            self._fail(entry, exit_codes.INSUFFICIENT_PRIVILEGES, "the ACLs do not allow you to query fencing devices")
        elif not has_executor:
            self._fail(entry, exit_codes.TRY_AGAIN, f"lrmd is not running on {self._me}. Try again.")
        else:
            self._run(entry, entry.query.begin(now))

    def ran(self, answer: Ran, now: Milliseconds) -> bool:
        """Handle the result of a fence agent call. Return False if the call was not made for a device query."""
        for entry in self._open:
            if (event := entry.agents.ran(answer, self._cib.wall)) is not None:
                del entry.running[answer.request]
                self._run(entry, entry.query.ran(event, now))
                return True
        return False

    def yield_to_fencing(self, resets: tuple[str, ...]) -> None:
        """Cancel the client queries that are using a fence device, so that the device is free to fence the nodes in
        `resets`.
        """
        self._resets = resets
        for entry in list(self._open):
            self._run(entry, [])

    def executor_gone(self) -> None:
        """Fail all running fence device queries because lrmd has died.

        The fence agents that lrmd was running for them have died too.
        """
        for entry in list(self._open):
            self._fail(
                entry, exit_codes.TRY_AGAIN, f"lrmd on {self._me} exited during the fence device query. Try again."
            )

    def _run(self, entry: _Open, orders: list[RunAgent]) -> None:
        if self._resets and any(order.action != "metadata" for order in (*entry.running.values(), *orders)):
            for request in entry.running:
                self._outbox.put(ToExecutor(KillOnce(request)))
            text = f"the devices are busy fencing {', '.join(self._resets)}. Try again afterwards."
            self._fail(entry, exit_codes.TRY_AGAIN, text)
            return
        for order in orders:
            request = self._open_orders.next_request()
            entry.running[request] = order
            self._outbox.put(ToExecutor(entry.agents.begin(request, order)))
        if entry.query.is_over:
            self._close(entry, DevicesQueried(entry.event.request.id, entry.query.names, tuple(entry.query.problems)))

    def _fail(self, entry: _Open, rc: int, text: str) -> None:
        self._close(entry, Failed(entry.event.request.id, rc, text))

    def _close(self, entry: _Open, reply: ClientReply) -> None:
        self._open.remove(entry)
        self._outbox.put(ToClient(entry.event.client, reply))
