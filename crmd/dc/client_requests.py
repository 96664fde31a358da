"""Handles the client requests that need the DC, such as waiting for idle, resource cleanup and fencing."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from msgspec import structs

from cib.status import is_recorded_failure
from cib.typed_views.status_view import HistoryEntryView
from cib.typed_views.status_view import remote_states as recorded_states
from cib.values.attribute_names import FailureName, base_name, failures_of, scores_of
from crmd.claims import storage
from crmd.dc.action_execution import Execution
from crmd.dc.attribute_dampening import Dampening
from crmd.dc.ha_cf_rollout import FileChanges
from crmd.dc.join import Join
from crmd.dc.outbox import CleanedUp, DcOutbox, FenceForTool, Upkeep
from crmd.dc.service_reloads import ServiceReloads
from crmd.messages import (
    ChangeFiles,
    CleanupResource,
    ClusterState,
    ConfirmFenced,
    Done,
    Failed,
    Fence,
    UpdateAttribute,
    WaitIdle,
)
from crmd.peer_messages import ForgetOrder, Forward, ForwardAnswer, OrderDone, Term
from crmd.recorded import remote_node_states, shutdown_locks
from crmd.recorded.cib_view import CibView
from crmd.recorded.live_migrations import may_arrive
from crmd.recorded.operation_history import has_failed_stop, runs
from crmd.recorded.resource_cleanup import configured_names, connection_placeholder, delete_resource_state, names_within
from ipc.time_units import Milliseconds
from lrmd.action_types import announces_migration
from pengine.graph import MAY_ARRIVE_FROM
from stonith.device import FenceAction
from stonith.events import FencingDone
from stonith.messages import SKIP_DELAYS

CLEANUP = "cleanup."
"""The key prefix of cleanup requests to executors, which belong to no transition."""


@dataclass(slots=True)
class _Cleanup:
    """A pending cleanup of one resource on one node."""

    origin: str
    number: int
    node: str
    resource: str
    request: CleanupResource
    for_good: bool
    """Whether the cluster abandons this deleted resource, even if it is active."""


@dataclass(slots=True)
class _CleanupExceptions:
    """The resources that need a remark in the reply to a cleanup, because they were skipped or are no longer
    configured.
    """

    names: dict[str, None] = field(default_factory=dict)
    may_run: list[str] = field(default_factory=list)
    """Deleted resources that were cleaned up but may still be running, as `RESOURCE on NODE`."""
    kept: list[str] = field(default_factory=list)
    """Deleted resources that may be active, and that the cluster still has to stop."""
    unstopped: list[str] = field(default_factory=list)
    """Deleted resources that may be active, and that `stop-removed-resources=false` leaves running."""
    awaited: list[str] = field(default_factory=list)
    """Resources that were skipped because they may be migrating to the node, where a probe would be premature."""
    left_running: list[str] = field(default_factory=list)
    """Resources that were skipped because they may be active on a node that cannot be probed."""


class DcClients:
    """Serves the client requests that members forward to the DC."""

    def __init__(self, outbox: DcOutbox, term: Term, cib: CibView, join: Join, execution: Execution) -> None:
        self._outbox = outbox
        self._term = term
        self._cib = cib
        self._execution = execution
        self.dampening = Dampening(outbox, term, cib, join, execution)
        self.files = FileChanges(outbox, term, cib, join)
        self.reloads = ServiceReloads(outbox, term, execution)
        self._queue: list[tuple[str, Forward]] = []
        self._waiting: dict[tuple[str, int], None] = {}
        self._cleanups: dict[str, _Cleanup] = {}
        self._gone: dict[tuple[str, int], _CleanupExceptions] = {}
        self._last = 0

    def submit(self, origin: str, message: Forward) -> None:
        """Queue a request from a client on node `origin`. It is served once all members have joined."""
        self._queue.append((origin, message))

    def unserved_fencings(self) -> list[tuple[str, int]]:
        """Return (requesting node, request number) for each client fencing request that the DC has not started yet."""
        return [(origin, message.number) for origin, message in self._queue if isinstance(message.request, Fence)]

    def serve(self, now: Milliseconds) -> None:
        """Process the queued requests. Call this only after all members have joined."""
        queue, self._queue = self._queue, []
        for origin, message in queue:
            self._serve(origin, message, now)

    def _serve(self, origin: str, message: Forward, now: Milliseconds) -> None:
        request = message.request
        match request:
            case WaitIdle():
                self._waiting[origin, message.number] = None
            case CleanupResource():
                self._clean_up(origin, message, request, now)
            case Fence():
                delay_ms = SKIP_DELAYS if request.skip_delays else 0
                self._fence(origin, message, request.target, request.action, request.timeout_ms, delay_ms=delay_ms)
            case ConfirmFenced():
                self._fence(origin, message, request.target, "off", 0, confirmed=True)
            case ChangeFiles():
                self.files.submit(origin, message, request, now)
            case UpdateAttribute():
                self.dampening.changed(origin, message.number, request, now)
            case _:
                self._answer(
                    origin, message.number, Failed(request.id, 76, "the DC does not handle this type of request")
                )

    def _fence(
        self,
        origin: str,
        message: Forward,
        target: str,
        action: FenceAction,
        timeout_ms: int,
        *,
        confirmed: bool = False,
        delay_ms: int = 0,
    ) -> None:
        self._outbox.put(
            FenceForTool(origin, message.number, target, action, timeout_ms, confirmed, message.asker, delay_ms)
        )

    def _answer(self, origin: str, number: int, reply: Done | Failed | ClusterState) -> None:
        self._outbox.send(origin, ForwardAnswer(number, reply))

    @property
    def waiting(self) -> bool:
        """Whether any client is waiting for the cluster to become idle."""
        return bool(self._waiting)

    def idle(self, state: ClusterState) -> None:
        """Reply to the clients that are waiting for the cluster to become idle, unless a fencing is in progress."""
        if self._execution.fencings.is_busy:
            return
        for origin, number in self._waiting:
            self._answer(origin, number, state)
        self._waiting.clear()

    # fencing

    def fenced(self, origin: str, number: int, done: FencingDone, now: Milliseconds) -> None:
        """Record the result of a fencing that a client requested, and reply to the client."""
        if done.ok:
            self._execution.fencings.known_down(done.target, done.action, done.life, now)
        self._answer(origin, number, fencing_reply(done))

    # cleaning up

    def _clean_up(self, origin: str, message: Forward, request: CleanupResource, now: Milliseconds) -> None:
        number = message.number
        what = request.resource or "all resources"
        asker = message.asker or f"a tool on {origin}"
        self._outbox.note(
            "notice", "cleanup", f"cleaning up {what} on {request.node or 'all nodes'}, requested by {asker}"
        )
        found = 0
        configured = configured_names(self._cib)
        remotes = [each.name for each in recorded_states(self._cib.document)]
        for node in remotes:
            if request.resource in ("", node) and (requests := remote_node_states.allow_attempt(self._cib, node)):
                self._outbox.write(Upkeep("allow another connection attempt to a remote node"), requests)
                self._execution.abort(f"retrying the connection to {node}", now)
        for node in (*self._cib.node_rows(), *remotes):
            if request.node and node != request.node:
                continue
            for resource in self._resources_on(node, request, configured):
                is_deleted = base_name(resource) not in configured
                if cleanup := self._plan(_Cleanup(origin, number, node, resource, request, is_deleted)):
                    found += 1
                    self._start_cleanup(cleanup)
        if not found:
            text = f"nothing to clean up for {request.resource or 'any resource'}"
            gone = self._gone.pop((origin, number), _CleanupExceptions())
            self._answer(origin, number, Done(request.id, text + _describe_skipped(gone)))

    def _plan(self, cleanup: _Cleanup) -> _Cleanup | None:
        """Return the cleanup to perform, or None if the history must be kept. Exceptions are noted for the reply."""
        node, resource = cleanup.node, cleanup.resource
        remarks = self._gone.setdefault((cleanup.origin, cleanup.number), _CleanupExceptions())
        claim, place = self._execution.ledger.get(node, resource), f"{resource} on {node}"
        history = self._cib.history(node, resource)
        if claim is not None and not self._execution.routes.accepts_requests(node):
            remarks.left_running.append(place)
            return None
        if self._is_awaited(node, resource):
            remarks.awaited.append(place)
            return None
        if not cleanup.for_good:
            return cleanup
        if claim is not None or runs(history):  # A deleted connection or fence device has no claim.
            is_busy = resource in self._execution.resources_in_flight(node)
            stop_failed = has_failed_stop(history) and not is_busy
            options = self._cib.options()
            will_stop = options.stop_removed_resources and not options.maintenance_mode and not stop_failed
            if is_busy or will_stop or not (cleanup.request.resource and cleanup.request.abandon):
                (remarks.kept if options.stop_removed_resources else remarks.unstopped).append(place)
                # Clearing only the failure makes the scheduler retry the stop.
                return replace(cleanup, for_good=False) if stop_failed else None
            remarks.may_run.append(place)
        remarks.names[resource] = None
        return cleanup

    def _is_awaited(self, node: str, resource: str) -> bool:
        """Return whether a live migration of the resource to `node` may be in progress.

        A cleanup must then keep the resource's operation history on `node`. If the source node fails, that history is
        the only record of the migration. The resource is still probed afterwards.
        """
        return may_arrive(self._cib.history(node, resource)) or any(
            (each.node, each.operation.resource) == (node, resource)
            and (announces_migration(each.operation) or MAY_ARRIVE_FROM in each.operation.meta)
            for each in self._execution.under_way()
        )

    def _resources_on(self, node: str, request: CleanupResource, configured: set[str]) -> list[str]:
        wanted = self._names(request.resource)
        entries, attributes = self._cib.history(node), self._cib.transient(node)
        names = dict.fromkeys((*(entry.resource for entry in entries), *shutdown_locks.locked(self._cib, node)))
        counted = failures_of(attributes, "", request.operation, request.interval_ms)
        failed = {parsed.resource for parsed in map(FailureName.parse, counted) if parsed is not None}
        if wanted is not None and not wanted & configured:
            # Remove all state of a deleted resource, because no later result will replace it.
            failed |= {name for name in wanted if scores_of(attributes, name)}
            failed |= {each.resource for each in self._execution.ledger.on_node(node) if not each.abandoned}
        elif not request.refresh:
            failed |= {base_name(entry.resource) for entry in entries if _is_selected_failure(entry, request)}
            names = dict.fromkeys(name for name in names if base_name(name) in failed)
        names.update(dict.fromkeys(sorted(failed - set(names))))
        return [name for name in names if wanted is None or base_name(name) in wanted]

    def _names(self, resource: str) -> set[str] | None:
        """Return a resource's name and the names of all resources inside it.

        Return None for an empty name, which means all resources.
        """
        return {base_name(resource), *names_within(self._cib, base_name(resource))} if resource else None

    def _start_cleanup(self, cleanup: _Cleanup) -> None:
        self._last += 1
        key = f"{CLEANUP}{self._term.view}.{self._term.round}.{self._last}"
        self._cleanups[key] = cleanup
        if self._execution.routes.accepts_requests(cleanup.node):
            stamp = self._execution.stamp()
            self._execution.routes.send(
                cleanup.node, ForgetOrder(stamp, key, cleanup.resource, for_good=cleanup.for_good)
            )
        else:
            self._write(key, cleanup)

    def on_action_reply(self, done: OrderDone) -> bool:
        """Update the CIB after an executor has cleaned up a resource.

        Return False if the reply is not for a cleanup.
        """
        cleanup = self._cleanups.get(done.key)
        if cleanup is None:
            return False
        self._write(done.key, cleanup)
        return True

    def _write(self, key: str, cleanup: _Cleanup) -> None:
        request = cleanup.request
        requests = self._cib.clear_failures(cleanup.node, cleanup.resource, request.operation, request.interval_ms)
        claim = self._execution.ledger.get(cleanup.node, cleanup.resource)
        self._execution.reprobing.cleaned_up(cleanup.node, cleanup.resource)
        if cleanup.for_good:
            requests += delete_resource_state(self._cib, cleanup.node, cleanup.resource)
            if claim is not None:
                self._execution.ledger.put(structs.replace(claim, abandoned=True))
        else:
            requests += self._cib.delete_resource_history(cleanup.node, cleanup.resource)
            requests += storage.placeholder(self._cib.id_of(cleanup.node), claim)
            requests += connection_placeholder(self._cib, cleanup.node, cleanup.resource)
        if not (request.refresh and request.node):
            requests += shutdown_locks.kept(self._cib, cleanup.node, cleanup.resource)
        self._outbox.write(CleanedUp(cleanup.origin, cleanup.number, key), requests)

    def cleaned_up(self, purpose: CleanedUp, ok: bool, now: Milliseconds) -> None:
        """Finish the cleanup of one resource on one node, and reply to the client if it was the request's last one."""
        cleanup = self._cleanups.pop(purpose.key, None)
        if cleanup is None:
            return
        self._execution.abort(f"{cleanup.resource} was cleaned up on {cleanup.node}", now)
        same = (purpose.origin, purpose.number)
        if all((entry.origin, entry.number) != same for entry in self._cleanups.values()):
            text = _outcome(cleanup.request.resource, self._gone.pop(same, None))
            self._answer(
                *same, Done(0, text) if ok else Failed(0, 1, "the cleanup failed because the CIB could not be updated")
            )


def fencing_reply(done: FencingDone) -> Done | Failed:
    """Return the reply to a client's fencing request."""
    if done.ok:
        return Done(0, f"{done.target} was fenced ({done.action}) by {done.device}")
    return Failed(0, 1, f"{done.target} could not be fenced: {done.reason}", cause=done.cause)


def _is_selected_failure(entry: HistoryEntryView, request: CleanupResource) -> bool:
    """Return whether an operation history entry is a failure that matches a cleanup request's optional filters for
    operation and interval.
    """
    return (
        request.operation in ("", entry.operation)
        and (request.interval_ms < 0 or request.interval_ms == entry.interval_ms)
        and is_recorded_failure(entry.entry, entry.operation, entry.interval_ms, entry.rc, entry.status)
    )


def _describe_skipped(gone: _CleanupExceptions) -> str:
    told = {
        "no longer configured, and will be stopped as soon as possible": gone.kept,
        "no longer configured but may be active, so only a forced cleanup by name forgets it": gone.unstopped,
        "skipped because a live migration may be in progress": gone.awaited,
        "skipped because the node is disconnected and may still run the resource": gone.left_running,
    }
    return "".join(f"; {words}: {', '.join(names)}" for words, names in told.items() if names)


def _outcome(resource: str, gone: _CleanupExceptions | None) -> str:
    """Return the message that reports a finished cleanup."""
    if gone is None or not gone.names:
        text = f"{resource or 'everything'} was cleaned up; it will be probed again"
        return text if gone is None else text + _describe_skipped(gone)
    names = ", ".join(gone.names)
    text = f"cleared the state of {names}, which {'is' if len(gone.names) == 1 else 'are'} no longer configured"
    if not resource:
        text = f"everything was cleaned up and will be probed again; {text}"
    if gone.may_run:
        text += f"; these resources may still be running and must be stopped by hand: {', '.join(gone.may_run)}"
    return text + _describe_skipped(gone)
