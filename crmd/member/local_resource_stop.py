"""Stops the local resources without a DC.

A node outside any view must not keep running resources that other nodes may be recovering. The same procedure is used
if a shutdown request gets no response (`crmd.node_shutdown`). Resources are stopped one at a time in reverse start
order, because later ones may depend on earlier ones. If a stop fails, the node can be made safe only by a reset.
"""

from __future__ import annotations

import msgspec

from crmd.events import ToHeartbeat
from crmd.member.executor_requests import ExecutorRequests
from crmd.outbox import Outbox
from crmd.timers import Timer, TimerOwner
from heartbeat.messages import Reset
from ipc.operation_advice import advised_timeout_ms, parse_advice
from ipc.text.integer_parsing import is_number
from lrmd.action_types import RELOAD_SERVICE, announces_migration
from lrmd.messages import AgentName, Finished, OcfExit, Operation, OrderStamp, ResourceTable
from pengine.graph import MAY_ARRIVE_FROM

LEAVE_TIMER = Timer(TimerOwner.LEAVING, "wish")
LOCAL_STOP_TIMER = Timer(TimerOwner.LEAVING, "view")
DEFAULT_STOP_TIMEOUT_MS = 60_000
LOCAL_STOP_KEY = "0:0:0:stopped-by-its-own-node"
"""The transition key of a local stop. It must give the expected exit code, or the scheduler would see a failure."""


def local_stamp(node: str) -> OrderStamp:
    """Return the identifier that marks an lrmd request as coming from this node itself.

    A request normally identifies the DC that issued it. With this identifier, lrmd accepts only stop operations, but
    accepts them even when the node is not a cluster member.
    """
    return OrderStamp(view=0, round=0, dc=node, transition=0)


class EverythingStopped(msgspec.Struct, frozen=True, tag=True):
    """Signals that this node has finished stopping its resources on its own, without a DC."""

    failed: tuple[str, ...]
    """The resources that could not be stopped."""
    may_go_on: bool
    """Whether the remaining resources may be left running."""


class ActiveResources:
    """The resources that may be running on this node, in start order, with the parameters needed to stop them."""

    def __init__(self) -> None:
        self._operations: dict[str, Operation] = {}
        self._promoted: set[str] = set()
        self._stop_failed: dict[str, None] = {}
        self._awaited: dict[str, None] = {}
        self._inside: dict[str, set[str]] = {}
        """The resources that have run in each container."""
        self._advised_stop_ms: dict[AgentName, int] = {}

    def table(self, table: ResourceTable) -> None:
        """Rebuild the list of active resources from the resource states that lrmd has reported."""
        self._promoted = set()
        for state in table.resources:
            for result in sorted(state.history, key=lambda done: done.call_id):
                self._note_advice(result)
                self._note_role(result)
                self._note_arrival(result)
        newest: dict[str, Operation] = {}
        for state in table.resources:
            runs = [result.operation for result in sorted(state.history, key=lambda done: done.call_id)]
            runs += [*(recurring.operation for recurring in state.recurring), *state.in_flight]
            # Without a history, a placeholder is enough: lrmd stops a resource with its start parameters.
            newest[state.resource] = runs[-1] if runs else Operation(state.resource, state.agent, "monitor", 0, 0, {})
            self._note_container(newest[state.resource])
        order = [name for name in table.active_order if name in newest]
        order += [state.resource for state in table.resources if state.unknown and state.resource not in order]
        self._operations = {name: newest[name] for name in order if name in newest}

    def requested(self, operation: Operation) -> None:
        """Mark a resource as active before an operation that may activate it."""
        if operation.action in ("start", "promote", "migrate_from") and operation.resource not in self._operations:
            self._operations[operation.resource] = operation

    def finished(self, result: Finished) -> None:
        """Update a resource's state from an operation result."""
        self._note_advice(result)
        self._note_role(result)
        self._note_arrival(result)
        operation = result.operation
        name = operation.resource
        self._note_container(operation)
        if operation.action in ("start", "stop"):
            self._stop_failed.pop(name, None)
        if result.says_stopped and announces_migration(operation):
            self._operations[name] = operation
        elif result.says_stopped:
            # A container takes the resources inside it down, even those whose own stop has failed.
            for ended in (name, *self._inside.pop(name, ())):
                self._operations.pop(ended, None)
        elif operation.action == "stop":
            self._stop_failed[name] = None
        elif operation.action in ("start", "promote", "demote", "migrate_from") or (
            operation.action == "monitor" and result.answered(OcfExit.OK, OcfExit.RUNNING_PROMOTED)
        ):
            self._operations.setdefault(name, operation)

    def _note_advice(self, result: Finished) -> None:
        if result.advice is not None:
            self._advised_stop_ms[result.operation.agent] = advised_timeout_ms(parse_advice(result.advice), "stop")

    def _note_container(self, operation: Operation) -> None:
        if operation.container:
            self._inside.setdefault(operation.container, set()).add(operation.resource)

    def _note_arrival(self, result: Finished) -> None:
        operation = result.operation
        if operation.action in ("notify", RELOAD_SERVICE):
            return  # These results do not reflect the state of the local instance.
        if announces_migration(operation) or MAY_ARRIVE_FROM in operation.meta:
            self._awaited[operation.resource] = None
        elif not (operation.interval_ms or result.was_cancelled or operation.transition_key == LOCAL_STOP_KEY):
            self._awaited.pop(operation.resource, None)

    def awaited(self) -> tuple[str, ...]:
        """Return the resources that may be live-migrating to this node, according to the DC's last requests."""
        return tuple(self._awaited)

    def _note_role(self, result: Finished) -> None:
        name, code = result.operation.resource, result.exit_code
        if result.was_cancelled:
            return  # The agent did not run, so the exit code is meaningless.
        match result.operation.action:
            case "promote":
                self._promoted.add(name)  # Even a failed promotion may have taken effect.
            case "demote" | "stop" | "start" if result.succeeded:
                self._promoted.discard(name)
            case "monitor" if code in (OcfExit.RUNNING_PROMOTED, OcfExit.FAILED_PROMOTED, OcfExit.DEGRADED_PROMOTED):
                self._promoted.add(name)
            case "monitor" if code in (OcfExit.OK, OcfExit.NOT_RUNNING, OcfExit.DEGRADED):
                self._promoted.discard(name)

    def forgotten(self, name: str) -> None:
        """Stop tracking a deleted resource that an administrator has cleaned up, even if it is still running."""
        self._operations.pop(name, None)
        self._awaited.pop(name, None)

    def names(self) -> tuple[str, ...]:
        """The resources that may be active, oldest first."""
        return tuple(self._operations)

    def stop_failed(self) -> tuple[str, ...]:
        """Return the resources whose last stop failed. The cluster does not touch them until they are cleaned up."""
        return tuple(name for name in self._stop_failed if name in self._operations)

    def services(self) -> tuple[tuple[str, bool], ...]:
        """Return each active resource except fence devices, together with whether it may be in the promoted role."""
        return tuple(
            (name, name in self._promoted)
            for name, operation in self._operations.items()
            if operation.agent.standard != "stonith"
        )

    def stop_of(self, name: str) -> Operation:
        """Return the stop operation for an active resource, using its recorded parameters."""
        last = self._operations[name]
        timeout, advised_ms = last.meta.get("CRM_meta_timeout", ""), self._advised_stop_ms.get(last.agent, 0)
        return Operation(
            resource=name,
            agent=AgentName(last.agent.standard, last.agent.provider, last.agent.type),
            action="stop",
            interval_ms=0,
            timeout_ms=max(DEFAULT_STOP_TIMEOUT_MS, advised_ms, int(timeout) if is_number(timeout) else 0),
            parameters=last.parameters,
            meta={key: value for key, value in last.meta.items() if key not in ("CRM_meta_interval",)},
            transition_key=LOCAL_STOP_KEY,
            container=last.container,
        )


class LocalStop:
    """Stops all local resources one at a time, in reverse start order."""

    def __init__(
        self, outbox: Outbox[EverythingStopped], node: str, resources: ActiveResources, open_orders: ExecutorRequests
    ) -> None:
        self._outbox = outbox
        self._stamp = local_stamp(node)
        self._resources = resources
        self._open_orders = open_orders
        self._active = False
        self._current = ""
        self._failed: list[str] = []
        self._refused: set[str] = set()
        self._leave: frozenset[str] | None = None
        self._skip: frozenset[str] = frozenset()

    def begin(self, reason: str, leave: frozenset[str] | None = None, *, skip: frozenset[str] = frozenset()) -> None:
        """Start stopping all local resources, unless that is already in progress.

        `leave` names resources to leave running. Passing it also disables the node reset that normally follows a failed
        stop. It is therefore safe only if the other nodes will be informed which resources are still running.
        `skip` leaves resources running without disabling the reset, until a later call no longer lists them.
        """
        self._skip = self._skip & skip if self._active else skip
        if self._active:
            return
        self._active, self._current, self._failed, self._leave = True, "", [], leave
        self._refused.clear()
        if count := len(self._left()):
            text = f"stopping {count} {'resource' if count == 1 else 'resources'} on this node: {reason}"
            self._outbox.note("warning", "node.gives_up", text, resources=count)
        self._advance()

    def _left(self) -> list[str]:
        stay = (*self._failed, *self._skip, *(self._leave or ()))
        return [name for name in self._resources.names() if name not in stay]

    def _advance(self) -> None:
        """Request the next stop if none is running, or finish if no resource is left."""
        if not self._active or self._current:
            return
        if left := self._left():
            self._current = left[-1]
            self._open_orders.local(self._stamp, self._resources.stop_of(self._current))
            return
        self._active = False
        failed = tuple(name for name in self._failed if name in self._resources.names())
        may_go_on = self._leave is not None
        if failed and not may_go_on:
            reason = f"{', '.join(failed)} could not be stopped, but must not keep running on this node"
            if self._refused.issuperset(failed):
                reason = (
                    f"lrmd rejected the stop of {', '.join(failed)}. It may have stopped the resources "
                    "on its own: check the lrmd log"
                )
            self._outbox.note("critical", "node.stop_failed", reason)
            self._outbox.put(ToHeartbeat(Reset(reason)))
        self._outbox.put(EverythingStopped(failed, may_go_on))

    def finished(self, result: Finished) -> None:
        """Stop the next local resource after the previous stop has finished.

        Pass the result to `ActiveResources.finished` first, so that the list of active resources is up to date.
        """
        operation = result.operation
        if self._active and operation.resource == self._current and operation.action == "stop":
            self._finish_current(failed=self._current in self._resources.names())

    def refused(self, resource: str) -> None:
        """Treat a stop that lrmd rejected as failed, and continue."""
        if self._active and resource == self._current:
            self._refused.add(resource)
            self._finish_current(failed=True)

    def _finish_current(self, *, failed: bool) -> None:
        if failed:
            self._failed.append(self._current)
        self._current = ""
        self._advance()

    def retry(self) -> None:
        """Request the current stop again, because a restarted lrmd may have lost it."""
        self._current = ""
        self._advance()

    def cancel(self) -> None:
        """Cancel the remaining stops, because this node has rejoined and a DC manages its resources again."""
        self._active, self._current = False, ""
