"""Runs service reloads for clients, one at a time and only while the cluster is idle.

A stop that was queued behind a slow reload could miss its deadline and get the node fenced. The DC therefore counts a
reload as an operation in flight, and requests nothing else for its resource until it has ended.
"""

from __future__ import annotations

from typing import NamedTuple

from crmd.dc.action_execution import Execution
from crmd.dc.outbox import DcOutbox
from crmd.messages import Done, Failed, ReloadResource
from crmd.peer_messages import ForwardAnswer, OrderDone, Term
from ipc import exit_codes
from ipc.text.control_characters import printable
from ipc.time_units import Milliseconds
from lrmd.action_types import RELOAD_SERVICE
from lrmd.messages import AgentName, OcfExit, Operation, inner_name

_TIMEOUT_MAX_MS = 3_600_000
_AS_STARTED = AgentName("", "", "")
"""A placeholder. The executor uses the agent and parameters with which it started the resource."""


class _Reload(NamedTuple):
    origin: str
    number: int
    host: str
    """The node whose executor runs the reload."""
    key: str


class ServiceReloads:
    """Tracks the reload in flight, and answers its client."""

    def __init__(self, outbox: DcOutbox, term: Term, execution: Execution) -> None:
        self._outbox = outbox
        self._term = term
        self._execution = execution
        self._current: _Reload | None = None
        self._count = 0

    def submit(self, origin: str, number: int, request: ReloadResource, now: Milliseconds, *, is_idle: bool) -> None:
        """Begin a reload or reject it. It is never queued, so that it cannot run after its client has given up."""
        container = self._execution.routes.container(request.node)
        host = container.host if container else request.node
        if refusal := self._refusal(request, is_idle=is_idle):
            self._outbox.send(origin, ForwardAnswer(number, refusal))
            return
        self._count += 1
        key = f"{self._count}:0:0:reload-{self._term.view}-{self._term.round}"
        self._current = _Reload(origin, number, host, key)
        resource, node = request.resource, request.node
        self._outbox.note("notice", "resource.reload", f"reloading {resource} on {node}", resource=resource, node=node)
        operation = Operation(resource, _AS_STARTED, RELOAD_SERVICE, 0, request.timeout_ms, {}, transition_key=key)
        self._execution.run_outside_transition(node, operation, now)

    def _refusal(self, request: ReloadResource, *, is_idle: bool) -> Failed | None:
        if not request.resource or inner_name(request.resource)[1]:
            return Failed(0, exit_codes.USAGE, "expected the ID of a primitive")
        if not 0 < request.timeout_ms <= _TIMEOUT_MAX_MS:
            return Failed(0, exit_codes.USAGE, f"the timeout is {request.timeout_ms} ms, expected 1 ms to 1 hour")
        if not is_idle or self._current is not None or self._execution.busy:
            return Failed(0, exit_codes.TRY_AGAIN, "the cluster is busy with other actions. Try again later")
        if not self._execution.routes.accepts_requests(request.node):
            return Failed(0, exit_codes.NO_HOST, f"{request.node} is not online")
        return None

    def on_action_reply(self, sender: str, done: OrderDone) -> None:
        """Answer the client if the reply belongs to the reload in flight."""
        current = self._current
        if current is not None and (current.host, current.key) == (sender, done.key):
            code = exit_codes.UNIMPLEMENTED if done.exit_code == OcfExit.UNIMPLEMENTED else exit_codes.ERROR
            self._finish(current, Done(0) if done.outcome == "done" else Failed(0, code, printable(done.reason)))

    def check_lost(self) -> None:
        """Answer the client if the DC has stopped waiting for the reload, because it is overdue or its node is gone."""
        current = self._current
        if current and all(each.operation.transition_key != current.key for each in self._execution.under_way()):
            text = f"no result arrived from {current.host}, so it is unknown whether the service was reloaded"
            self._finish(current, Failed(0, exit_codes.ERROR, text))

    def _finish(self, reload: _Reload, reply: Done | Failed) -> None:
        self._current = None
        self._outbox.send(reload.origin, ForwardAnswer(reload.number, reply))
