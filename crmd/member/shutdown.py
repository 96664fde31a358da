"""How a node gives up what runs on it by its own decision, and how it leaves in good order.

Stopping by itself: outside any view a node must not go on with resources that others may be recovering. The resources
are stopped one after the other, the one started last first, because what was started later may rest on what was
started before. A stop that fails means that this node cannot be made safe from inside.

Leaving: the wish to leave is a node attribute, so the policy engine moves everything away and then says do_shutdown.
Without a DC that hears of it within a bound, the node stops its resources itself.
"""

from __future__ import annotations

import msgspec

from crmd.events import ToHeartbeat
from crmd.member.open_orders import OpenOrders
from crmd.outbox import Outbox
from crmd.timers import Timer, Whose
from heartbeat.messages import Reset
from ipc.digits import is_number
from lrmd.actions import announces_migration
from lrmd.messages import AgentName, Finished, OcfExit, Operation, OrderStamp, ResourceTable
from pengine.graph import MAY_ARRIVE_FROM

LEAVE_TIMER = Timer(Whose.LEAVING, "wish")
LOCAL_STOP_TIMER = Timer(Whose.LEAVING, "view")
DEFAULT_STOP_TIMEOUT_MS = 60_000
LOCAL_STOP_KEY = "0:0:0:stopped-by-its-own-node"
"""The transition key of such a stop: no transition's, but what was expected (0) has to be told, because the policy
engine takes a result without an expectation for a failure."""


def local_stamp(node: str) -> OrderStamp:
    """The stamp of what a node orders itself; lrmd takes it for stops only, in or out of a view."""
    return OrderStamp(view=0, round=0, dc=node, transition=0)


class EverythingStopped(msgspec.Struct, frozen=True, tag=True):
    """Effect: giving up is over."""

    failed: tuple[str, ...]
    """What could not be stopped."""
    may_go_on: bool
    """What still runs may be left so."""


class ActiveResources:
    """What may be running on this node, in the order of start, with what is needed to stop it."""

    def __init__(self) -> None:
        self._operations: dict[str, Operation] = {}
        self._promoted: set[str] = set()
        self._stop_failed: dict[str, None] = {}
        self._awaited: dict[str, None] = {}
        self._inside: dict[str, set[str]] = {}
        """The resources that have run in each container."""

    def table(self, table: ResourceTable) -> None:
        """lrmd says what it has."""
        self._promoted = set()
        for state in table.resources:
            for result in sorted(state.history, key=lambda done: done.call_id):
                self._note_role(result)
                self._note_arrival(result)
        newest: dict[str, Operation] = {}
        for state in table.resources:
            runs = [result.operation for result in sorted(state.history, key=lambda done: done.call_id)]
            runs += [*(recurring.operation for recurring in state.recurring), *state.in_flight]
            # Of one without a history lrmd knows the rest by itself: it stops with what it started with.
            newest[state.resource] = runs[-1] if runs else Operation(state.resource, state.agent, "monitor", 0, 0, {})
            self._note_container(newest[state.resource])
        order = [name for name in table.active_order if name in newest]
        order += [state.resource for state in table.resources if state.unknown and state.resource not in order]
        self._operations = {name: newest[name] for name in order if name in newest}

    def ordered(self, operation: Operation) -> None:
        """An operation is about to run here that may make a resource active."""
        if operation.action in ("start", "promote", "migrate_from") and operation.resource not in self._operations:
            self._operations[operation.resource] = operation

    def finished(self, result: Finished) -> None:
        """An operation ended."""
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

    def _note_container(self, operation: Operation) -> None:
        if operation.container:
            self._inside.setdefault(operation.container, set()).add(operation.resource)

    def _note_arrival(self, result: Finished) -> None:
        operation = result.operation
        if operation.action == "notify":
            return  # it says nothing of this node's instance
        if announces_migration(operation) or MAY_ARRIVE_FROM in operation.meta:
            self._awaited[operation.resource] = None
        elif not (operation.interval_ms or result.was_cancelled or operation.transition_key == LOCAL_STOP_KEY):
            self._awaited.pop(operation.resource, None)

    def awaited(self) -> tuple[str, ...]:
        """The guests that may migrate here at any moment, by the last that a DC has ordered of them."""
        return tuple(self._awaited)

    def _note_role(self, result: Finished) -> None:
        name, code = result.operation.resource, result.exit_code
        if result.was_cancelled:
            return  # nothing was executed: its exit code is no answer of the agent
        match result.operation.action:
            case "promote":
                self._promoted.add(name)  # one that failed may have done it all the same
            case "demote" | "stop" | "start" if result.succeeded:
                self._promoted.discard(name)
            case "monitor" if code in (OcfExit.RUNNING_PROMOTED, OcfExit.FAILED_PROMOTED, OcfExit.DEGRADED_PROMOTED):
                self._promoted.add(name)
            case "monitor" if code in (OcfExit.OK, OcfExit.NOT_RUNNING, OcfExit.DEGRADED):
                self._promoted.discard(name)

    def forgotten(self, name: str) -> None:
        """A person had it forgotten for good, whatever it does."""
        self._operations.pop(name, None)
        self._awaited.pop(name, None)

    def names(self) -> tuple[str, ...]:
        """The resources that may be active, oldest first."""
        return tuple(self._operations)

    def stop_failed(self) -> tuple[str, ...]:
        """Those whose last stop failed: the cluster leaves them alone until they are cleaned up."""
        return tuple(name for name in self._stop_failed if name in self._operations)

    def services(self) -> tuple[tuple[str, bool], ...]:
        """The same without fence devices, which have no process, and whether each may be promoted."""
        return tuple(
            (name, name in self._promoted)
            for name, operation in self._operations.items()
            if operation.agent.standard != "stonith"
        )

    def stop_of(self, name: str) -> Operation:
        """The stop of an active resource, with the parameters of its last operation."""
        last = self._operations[name]
        timeout = last.meta.get("CRM_meta_timeout", "")
        return Operation(
            resource=name,
            agent=AgentName(last.agent.standard, last.agent.provider, last.agent.type),
            action="stop",
            interval_ms=0,
            timeout_ms=max(DEFAULT_STOP_TIMEOUT_MS, int(timeout) if is_number(timeout) else 0),
            parameters=last.parameters,
            meta={key: value for key, value in last.meta.items() if key not in ("CRM_meta_interval",)},
            transition_key=LOCAL_STOP_KEY,
            container=last.container,
        )


class LocalStop:
    """One run of stopping everything, newest first, one at a time."""

    def __init__(
        self, outbox: Outbox[EverythingStopped], node: str, resources: ActiveResources, open_orders: OpenOrders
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

    def begin(self, reason: str, leave: frozenset[str] | None = None) -> None:
        """Stop everything here, unless that is going on already.

        `leave` is given where others know what goes on here: these are not stopped, and what can't be is no reason to
        reset the node.
        """
        if self._active:
            return
        self._active, self._current, self._failed, self._leave = True, "", [], leave
        self._refused.clear()
        if count := len(self._left()):
            text = f"stopping {count} resources here: {reason}"
            self._outbox.note("warning", "node.gives_up", text, resources=count)
        self._advance()

    def _left(self) -> list[str]:
        stay = (*self._failed, *(self._leave or ()))
        return [name for name in self._resources.names() if name not in stay]

    def _advance(self) -> None:
        """Order the next stop when none is running."""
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
            reason = f"{', '.join(failed)} could not be stopped on a node that must not run it"
            if self._refused.issuperset(failed):
                reason = f"lrmd rejected the stop of {', '.join(failed)}. See its log for its own stop"
            self._outbox.note("critical", "node.stop_failed", reason)
            self._outbox.put(ToHeartbeat(Reset(reason)))
        self._outbox.put(EverythingStopped(failed, may_go_on))

    def finished(self, result: Finished) -> None:
        """A stop that this ordered ended; the active resources have taken the result in already."""
        operation = result.operation
        if self._active and operation.resource == self._current and operation.action == "stop":
            self._over(failed=self._current in self._resources.names())

    def refused(self, resource: str) -> None:
        """lrmd did not take a stop."""
        if self._active and resource == self._current:
            self._refused.add(resource)
            self._over(failed=True)

    def _over(self, *, failed: bool) -> None:
        if failed:
            self._failed.append(self._current)
        self._current = ""
        self._advance()

    def again(self) -> None:
        """lrmd was restarted: order the stop that it may have lost once more."""
        self._current = ""
        self._advance()

    def cancel(self) -> None:
        """This node obeys a DC again; what runs is the DC's matter."""
        self._active, self._current = False, ""
