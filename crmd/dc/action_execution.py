"""Executes the actions of transitions on the DC and processes their results.

Four rules make this safe:

1. A result is written to the CIB before it confirms an action.
2. An action that requires a node to be down waits until the fencing has succeeded and is recorded.
3. No action starts if it depends on an operation in flight, even one from an aborted transition or an earlier DC.
4. No action starts if it conflicts with a claim, and its own claim is written first (`crmd.claims`).

The DC waits for quick operations. During a slow operation it schedules only the unrelated resources, and it runs the
scheduler again when the operation finishes. It does not wait for the fencing of a lost node.
"""

from __future__ import annotations

from typing import Literal

from cib.requests import Request
from cib.typed_views.claims import ClaimKey
from cib.values.attribute_names import failures_of
from cib.values.scalars import INFINITY
from crmd.claims.gate import Gate
from crmd.claims.ledger import Ledger
from crmd.dc.abort_reasons import Due
from crmd.dc.blocked_actions import BlockedActions
from crmd.dc.claim_upkeep import ClaimUpkeep
from crmd.dc.fencing_requests import FENCE_RETRY_TIMER, FencingRequests
from crmd.dc.fencing_status import ClusterFencingStatus
from crmd.dc.hold_records import HoldRecords
from crmd.dc.in_flight_load import Load
from crmd.dc.join import Join
from crmd.dc.lost_node_stops import LostNodeStops
from crmd.dc.operations_of_previous_dc import InheritedOperations
from crmd.dc.outbox import ActionWritten, ClaimsSaved, ClaimsWritten, DcOutbox, Upkeep
from crmd.dc.pending_operations import InFlightOperation, under_way_since
from crmd.dc.probe_retries import ProbeRetries
from crmd.dc.remote import bundle_node_mapping
from crmd.dc.remote.action_routing import Routes
from crmd.dc.remote.bundle_node_mapping import NodeReport
from crmd.dc.remote.session import LinkLost
from crmd.dc.remote.transition_filter import activates_in_container, changes_connections
from crmd.dc.reprobing import Reprobing
from crmd.dc.result_classification import FailureOffsets, Judgement, describe_result, judge
from crmd.dc.results import ResultIntake
from crmd.dc.start_states import StartStates
from crmd.dc.transition import Completed, Fire, Progress, Transition, TransitionEffect
from crmd.dc.transition_backoff import Repetition
from crmd.dc.transition_log import action_fields, loop_notices, transition_ended
from crmd.member.membership import KnownMembership
from crmd.outbox import Outbox, take
from crmd.peer_messages import (
    CancelOrder,
    ForgetOrder,
    JoinRequest,
    LeaveOrder,
    Order,
    OrderDone,
    Recorded,
    RemoteState,
    Term,
    result_key,
)
from crmd.recorded import remote_node_states
from crmd.recorded.cib_view import CibView
from crmd.recorded.graph_filters import without
from crmd.recorded.inconclusive_probes import is_inconclusive_probe, is_tolerated
from crmd.recorded.remote_node_states import Container
from crmd.recorded.resource_cleanup import clear_last_failure, delete_resource_state
from crmd.recorded.start_retries import allow_start_retry
from crmd.recorded.transition_actions import (
    RSC_OP,
    TransitionKey,
    changes_advice,
    is_cancel,
    is_delete,
    leaves_unmonitored,
    meta,
    operation_of,
    probes_promotable,
)
from crmd.timers import Timer, TimerOwner
from ipc.status_notices import Notices
from ipc.time_units import Milliseconds
from lrmd.action_types import RELOAD_SERVICE
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus, OrderStamp, ResourceTable
from pengine.graph import CRM_EVENT, FREES_RESOURCES, PSEUDO_EVENT, START_RETRY, Action, Busy, Graph

PATIENCE_TIMER = Timer(TimerOwner.DC, "patience")
PATIENCE_MS = 500
"""How long to wait for operations in flight before scheduling around them. Most operations finish sooner."""
_UNANSWERED_PROBE = (
    "; the state of {0} on {1} is unknown, so it is treated as active there. If the resource also runs "
    "elsewhere, it counts as active on multiple nodes"
)


class Execution:
    """Tracks the running transitions and all unfinished operations in the cluster.

    Several transitions can run at once, but only for independent resources. Two transitions never have unfinished
    actions for the same resource. The same holds for resources that were related to each other when the later
    transition was computed.
    """

    def __init__(
        self,
        outbox: DcOutbox,
        term: Term,
        me: str,
        uuid: str,
        cib: CibView,
        first_transition: int,
        resets: ClusterFencingStatus,
        join: Join,
        membership: KnownMembership,
    ) -> None:
        self.ledger = ledger = Ledger(cib)
        self.routes = routes = Routes(outbox, cib, join, ledger)
        self._outbox = outbox
        self._term = term
        self._me = me
        self._uuid = uuid
        self._cib = cib
        self.number = first_transition
        """The number of the newest transition. It keeps increasing across the terms of one controller."""
        self._steps: Outbox[TransitionEffect] = Outbox()
        """The pending effects of the transitions."""
        self._transition: Transition | None = None
        self._older: list[Transition] = []
        """Earlier transitions that are still open: aborted ones with slow operations, and detached ones that
        continue.
        """
        self._load = Load()
        self._patient_until = 0
        """The time for which `PATIENCE_TIMER` is set."""
        self._excluded: frozenset[Busy] = frozenset()
        """The busy resources that were excluded from the last scheduler run."""
        self._offsets = FailureOffsets()
        self._adopted = InheritedOperations(outbox, self._load)
        self.results = ResultIntake(outbox, cib, routes, self)
        self.fencings = FencingRequests(outbox, me, cib, resets, self, join.joined, routes, ledger)
        self._recompute = Due.NOT
        self.disturbed_at: Milliseconds | None = None
        """The time of the first event since the last scheduler run, or None."""
        self.repetition = Repetition()
        self.loops: Notices = {}
        """The notice about the ordering loop that blocked the last transition, if any."""
        self.unfinished = 0
        """The number of actions that the last transition did not complete, except those that a claim blocked."""
        self._join = join
        self.start_states = StartStates(outbox, cib, routes)
        self._gate = Gate(ledger, cib, routes.accepts_requests)
        self.lost_stops = LostNodeStops(outbox, cib, membership, routes, ledger)
        self.claims = ClaimUpkeep(outbox, me, cib, join, routes, ledger, self.lost_stops)
        self.holds = HoldRecords(outbox, cib, join, routes, ledger, self.claims)
        self._reviewed_wait = 0
        """The last transition that was checked for a follow-up while only its fencing remained."""
        self.reprobing = Reprobing(outbox, cib, routes, ledger, self.claims, self.stamp)
        self.probe_retries = ProbeRetries(outbox, cib, ledger, self.reprobing)
        self.blocked = BlockedActions(outbox, cib, routes, ledger, self.reprobing, self.lost_stops)
        self._replan = ""
        """The reason why the results that are being written must abort the transition, if any."""

    def stamp(self) -> OrderStamp:
        """Return the stamp for an action request that is sent now."""
        return OrderStamp(self._term.view, self._term.round, self._me, self.number)

    def set_node_options(self, node: str, report: JoinRequest | RemoteState) -> None:
        """Store the node options that a member or remote node reported in its join."""
        self._load.node_limits[node] = report.action_limit
        self.start_states.reported(node, report.start_state)

    # the transition

    @property
    def busy(self) -> bool:
        """Whether a transition or an earlier DC's operation is still running, or a received result is still
        unprocessed.
        """
        return bool(self._open or self._adopted or self.results.waiting)

    @property
    def _open(self) -> list[Transition]:
        """The unfinished transitions, oldest first."""
        newest = () if self._transition is None else (self._transition,)
        return [each for each in (*self._older, *newest) if not each.over]

    @property
    def busy_resources(self) -> frozenset[Busy] | None:
        """The resources with unfinished actions, which the next scheduler run must leave alone.

        The value is None if the scheduler must not run at all.
        """
        newest = self._transition
        if self.results.waiting or (newest and not (newest.over or newest.aborted or newest.detached is not None)):
            return None
        found = self._adopted.busy
        for transition in self._open:
            resources = transition.busy
            if resources is None:
                return None
            found |= resources
        return found

    def may_compute(self, now: Milliseconds) -> bool:
        """Return whether the scheduler may run now.

        Normally the scheduler waits until all actions have finished. It stops waiting once the only unfinished actions
        are resource operations that have been running for at least PATIENCE_MS.
        """
        if not self.busy:
            return True
        if self.busy_resources is None:
            return False
        newest = self._transition.newest if self._transition is not None and not self._transition.over else 0
        until = max(newest, self._adopted.newest if self._adopted else 0) + PATIENCE_MS
        if now < until != self._patient_until:
            self._patient_until = until
            self._outbox.timer(PATIENCE_TIMER, until)
        return now >= until

    def exclude_busy_resources(self) -> tuple[Busy, ...]:
        """Return and remember the busy resources that the next scheduler run must exclude."""
        self._excluded = self.busy_resources or frozenset()
        return tuple(sorted(self._excluded))

    @property
    def left_out(self) -> str:
        """A log message fragment that names the resources that the scheduler skipped because they had unfinished
        actions.

        The log is needed because the saved scheduler input does not record which resources were skipped.
        """
        names = dict.fromkeys(one.resource for one in sorted(self._excluded))
        return (
            (
                "; actions for these resources and related ones are deferred until pending operations "
                f"finish: {', '.join(names)}"
            )
            if names
            else ""
        )

    @property
    def all_busy_excluded(self) -> bool:
        """Whether the last scheduler run skipped every resource that now has an unfinished action."""
        busy_resources = self.busy_resources
        return busy_resources is not None and busy_resources <= self._excluded

    @property
    def graph(self) -> Graph | None:
        """The graph of the current transition, or of the last transition if none is running."""
        return self._transition.graph if self._transition is not None else None

    def under_way(self, nodes: set[str] | None = None) -> list[InFlightOperation]:
        """Return the running operations on the given nodes or on all nodes, including those that an earlier
        DC started.
        """
        found = [each for each in self._adopted.under_way() if nodes is None or each.node in nodes]
        for transition in self._open:
            for action in transition.in_flight:
                if nodes is not None and action.node_name not in nodes:
                    continue
                if action.resource is not None and action.kind == RSC_OP and not is_cancel(action):
                    operation = operation_of(action, transition.key(action))
                    found.append(
                        InFlightOperation(action.node_name or "", operation, transition.in_flight_since(action))
                    )
        return found

    def check_excluded_resources(self, now: Milliseconds) -> None:
        """Request a scheduler run if a resource that the last run skipped as busy has now finished its actions.

        If possible, the current transition is not aborted. Otherwise two resources with slow actions could keep
        aborting each other's transitions, and neither would get past its first action.
        """
        if not self._excluded:
            return
        left = self._adopted.busy.union(*(each.withheld for each in self._open))
        ended = sorted(self._excluded - left)
        if not ended:
            return
        self._excluded &= left
        if self._transition is None or self._transition.over or not self._transition.detach():
            self.abort(f"the pending operation of {ended[0].resource} finished", now, own=True)
            return
        self.request_scheduler_run(now)

    def request_scheduler_run(self, now: Milliseconds) -> None:
        """Request another scheduler run without aborting the current transition."""
        self._recompute = Due.NOW
        if self.disturbed_at is None:
            self.disturbed_at = now

    def take_recompute(self) -> Due:
        """Return and clear the pending request for a scheduler run."""
        due, self._recompute = self._recompute, Due.NOT
        return due

    def prepare(self, graph: Graph) -> int:
        """Create a transition from `graph` without starting it, and return its number of actions.

        Earlier unfinished transitions keep running.
        """
        assert self.all_busy_excluded, (
            "a new transition must exclude all resources that still have an operation in progress"
        )
        self._older = self._open
        self.number += 1
        limit = self._cib.options().node_action_limit
        self._transition = Transition(self._steps, self.number, graph, self._uuid, self._load, limit, self._admit)
        self._offsets = FailureOffsets(graph.failed_start_offset, graph.failed_stop_offset)
        actions = [action for synapse in graph.synapses for action in synapse.actions]
        self.repetition.decided(actions)
        if not actions:
            # An empty transition is complete at once, and can be neither aborted nor left unfinished.
            self.unfinished, self.loops = 0, {}
            self._transition.over = True
            self.blocked.resolve((), is_busy=False)
        return len(actions)

    def start(self, now: Milliseconds) -> None:
        """Start executing the transition that `prepare` created."""
        assert self._transition is not None
        self.repetition.begins(now)
        self._transition.start(now)
        self._process_effects(now)

    def abort(
        self, reason: str, now: Milliseconds, priority: int = INFINITY, due: Due = Due.NOW, *, own: bool = False
    ) -> None:
        """Abort the unfinished transitions and request a scheduler run. Actions with a priority below `priority` no
        longer start.

        The DC delays a transition that keeps repeating, and an abort normally resets that delay. Set `own` to keep the
        delay when the abort was caused by the transition itself rather than by an external event.
        """
        if not own:
            self.repetition.on_external_event()
        self._recompute = max(self._recompute, due)
        if self.disturbed_at is None:
            self.disturbed_at = now
        newest = self._transition
        for transition in self._open:
            if not transition.aborted:
                self._outbox.note(
                    "notice",
                    "transition.aborted",
                    f"transition {transition.number} aborted: {reason}",
                    transition=transition.number,
                )
            elif transition is not newest:
                continue
            transition.abort(reason, now, priority)
        self._process_effects(now)
        if newest is not None and not newest.over:
            for action in newest.in_flight:
                self._drop_waiting_fencing(action, now)

    def node_unavailable(self, node: str, now: Milliseconds) -> None:
        """Fail the actions in flight on an unavailable node. The node reports their outcome if it rejoins."""
        nodes = (node, *self.routes.bundle_nodes_on(node))
        for each in nodes:
            self._adopted.drop(each)
            if self._join.find(each) is None:
                self.results.drop(each)
        for transition in self._open:
            for action in transition.in_flight:
                if action.node_name in nodes and action.task != "stonith":
                    transition.fail(action.id, now)
                    self._process_effects(now)

    def remote_lost(self, node: str, now: Milliseconds) -> None:
        """Handle a lost connection to a remote node.

        Record which of its resources had an operation in progress, and mark those operations as failed.
        """
        self.routes.apply(node, LinkLost(self.resources_in_flight(node)))
        self.node_unavailable(node, now)

    def resources_in_flight(self, node: str) -> frozenset[str]:
        """Return the resources with an operation in flight on a node or in its containers."""
        return frozenset(each.operation.resource for each in self.under_way({node, *self.routes.bundle_nodes_on(node)}))

    def bundle_node_updates(
        self, host: str, table: ResourceTable | None, parts: dict[str, NodeReport]
    ) -> list[Request]:
        """Return the CIB updates for the bundle nodes whose containers run on `host`, a cluster node that is joining
        the DC.

        `parts` maps node names to the state that `host` reported for them. If a bundle node is known to have moved to
        another host, its entry is deleted from `parts`. The scheduler will find that container active on both hosts and
        stop it.
        """
        requests = self.routes.held_by(table) if table is not None and self._join.find(host) is not None else []
        for node in self.routes.bundle_nodes_on(host) if table is not None else ():
            parts.setdefault(node, NodeReport())
        for node, part in list(parts.items())[1:]:
            known = self.routes.container(node)
            if known is not None and known.host != host and (self.routes.accepts_requests(node) or not part.container):
                del parts[node]
                continue
            if part.container:
                requests += self.routes.found_in(node, Container(host, part.container))
            if (own := part.table(table)) is not None and self.routes.container(node) is not None:
                requests += remote_node_states.history(self._cib, node, own)
        return requests

    def take_over(self, parts: dict[str, NodeReport], table: ResourceTable | None, now: Milliseconds) -> None:
        """Start tracking the operations that were already running on a node when it joined this DC.

        Also write the node's operation results that are not yet in the CIB.
        """
        host = next(iter(parts))
        for node, part in parts.items():
            found = (
                InFlightOperation(node, each, under_way_since(self._cib, node, each, now)) for each in part.in_flight
            )
            self._adopted.adopt(node, found, now)
            if self._runs_on(node, host):
                if (own := part.table(table)) is not None:
                    self.ledger.reported(node, own)
                    self.holds.reported(node, own, self._term.view)
                self.results.missed(node, tuple(part.results), own)
                for operation in part.in_flight:
                    self.ledger.requested(node, operation)
            elif part.results:
                self.routes.send(host, Recorded(tuple(map(result_key, part.results))))

    def _runs_on(self, node: str, host: str) -> bool:
        """Return whether `node` is `host` itself, or a bundle node whose container is running on `host`."""
        return node == host or ((container := self.routes.container(node)) is not None and container.host == host)

    def receive_results(self, host: str, results: tuple[Finished, ...], now: Milliseconds) -> None:
        """Accept operation results from a node that has joined.

        Results from a container that is gone are acknowledged and discarded.
        """
        for node, part in bundle_node_mapping.by_node(host, None, results).items():
            if not self._runs_on(node, host):
                self.routes.send(host, Recorded(tuple(map(result_key, part.results))))
            elif part.results:
                self.results.receive(node, tuple(part.results), now)

    def _process_effects(self, now: Milliseconds) -> None:
        """Carry out the work that the running transitions have queued, such as sending actions to nodes.

        Call this after every change to a transition.
        """
        if self._older:
            for transition in self._open:
                transition.resume(now)
        for effect in take(self._steps):
            match effect:
                case Fire(action, key):
                    self._fire(action, key, now)
                case Completed():
                    self._completed(effect)
                case _:
                    self._outbox.put(effect)

    def _completed(self, effect: Completed) -> None:
        if self._transition is not None and self._transition.number == effect.transition:
            self.repetition.on_transition_end(in_vain=self._transition.in_vain)
            behind_claims = {action.id for action, _ in self._transition.rejected}
            if behind_claims:
                without(self._transition.graph, behind_claims)
            self.unfinished = effect.unfinished - len(behind_claims)
            known, self.loops = self.loops, loop_notices(self._transition.ordering_loop())
            for text in self.loops.keys() - known.keys():
                self._outbox.note("error", "transition.loop", text)
            if not effect.aborted and self.blocked.resolve(self._transition.rejected, is_busy=bool(self._excluded)):
                self._recompute = Due.NOW
        ended = (each for each in (*self._older, self._transition) if each and each.number == effect.transition)
        if any(_needs_follow_up(each) for each in ended):
            self._recompute = Due.NOW
        self._outbox.put(transition_ended(effect))

    # Claims

    def _admit(self, action: Action, key: str, may_delay: bool) -> ClaimKey | None:
        claim = None
        if action.kind == PSEUDO_EVENT and action.task == "stonith":
            claim = self._gate.running_launcher(action.node_name or "")
        elif action.kind == RSC_OP and action.resource is not None:
            claim = self._gate.admit(action, operation_of(action, key), may_delay=may_delay or bool(self._excluded))
        return claim.key if claim else None

    def update_claim(self, node: str, result: Finished) -> list[Request]:
        """Apply a result to the claim ledger, and return further requests to write together with the result."""
        name = result.operation.resource
        if result.operation.action == "stop" and (claim := self.ledger.get(node, name)):
            for twin in self.ledger.twins_of(claim):
                self.reprobing.request(*twin.key)
                self._replan = f"the stop of {name} may also have stopped {twin.resource} on {node}"
        if self.graph is not None and changes_advice(self.graph, result):
            self._replan = f"{name} on {node} has reported the timeouts that its agent advises"
        self.ledger.finished(node, result)
        if requests := self.reprobing.settle_erased_failure(node, result):
            self._replan = f"the probe of {name} on {node} has decided whether its last failure still applies"
        return requests

    def claims_written(self, purpose: ClaimsWritten, ok: bool, now: Milliseconds) -> None:
        """Send the requests whose claims are now in the CIB, and retry the actions that the changed claims blocked."""
        if not ok:
            self.claims.write_failed()
        for node, order in purpose.orders:
            key = TransitionKey.parse(order.operation.transition_key)
            action = self.in_flight(key.transition, key.action) if key else None
            if action is not None and ok:
                self.routes.send(node, order)
            elif action is not None:
                self._failed(action, order.operation.transition_key, "its claim could not be written to the CIB", now)
        for transition in self._open:
            transition.claims_changed(purpose.changed, now)
        self._process_effects(now)
        if not self.blocked.claims.isdisjoint(purpose.changed) or self.probe_retries.needs_review:
            self.request_scheduler_run(now)

    # Executing actions

    def run_outside_transition(self, node: str, operation: Operation, now: Milliseconds) -> None:
        """Request an operation outside a transition. Its resource is not scheduled until the operation ends."""
        self._adopted.add(node, (InFlightOperation(node, operation, now),), now)
        self.routes.send(node, Order(self.stamp(), operation))
        self.request_scheduler_run(now)  # The DC is no longer idle.

    def _fire(self, action: Action, key: str, now: Milliseconds) -> None:
        node = action.node_name or ""
        stamp = self.stamp()
        if action.kind == CRM_EVENT:
            self._fire_event(action, key, stamp, now)
        elif action.kind == PSEUDO_EVENT:
            self._outbox.note(
                "notice",
                "guest.down",
                f"{node} is considered fenced because its virtual machine or container is down",
                node=node,
            )
            self._outbox.write(Upkeep("record that a guest node is down"), self.routes.mark_down(node, fenced=True))
            self.node_unavailable(node, now)
        elif not self.routes.accepts_requests(node):
            self._failed(action, key, f"{node or 'its node'} is not available to run actions", now)
        elif is_cancel(action):
            resource = action.resource.id if action.resource else ""
            interval = int(meta(action, "interval", "0") or "0")
            self.routes.send(node, CancelOrder(stamp, key, resource, meta(action, "operation", "monitor"), interval))
        elif is_delete(action):
            self.routes.send(node, ForgetOrder(stamp, key, action.resource.id if action.resource else ""))
        else:
            self._log_request(action, key, node)
            order = Order(stamp, self.probe_retries.mark(node, operation_of(action, key), self.graph, now))
            has_claim = self.ledger.unanswered.get((node, order.operation.resource)) == key
            (self.claims.send_after_write if has_claim else self.routes.send)(node, order)

    def _log_request(self, action: Action, key: str, node: str) -> None:
        """Log that the DC has asked a node to run an action.

        The logged transition number is taken from the transition key `key`, because several transitions can run at
        once.
        """
        parsed = TransitionKey.parse(key)
        number = self.number if parsed is None else parsed.transition
        self._outbox.note(
            "notice",
            "order",
            f"{action.task_key} on {node}",
            transition=number,
            action=action.id,
            **action_fields(action),
        )

    def _fire_event(self, action: Action, key: str, stamp: OrderStamp, now: Milliseconds) -> None:
        node = action.node_name or ""
        resource = action.resource.id if action.resource else ""
        match action.task:
            case "stonith":
                self.fencings.fire(action, now)
            case "do_shutdown":
                self._outbox.note(
                    "notice", "order.leave", f"{node} can now shut down: its managed resources have stopped", node=node
                )
                order = LeaveOrder(stamp, key, self._join.all_reported)
                if not self._join.joined(node):
                    self._failed(action, key, f"{node} is not available to run actions", now)
                elif requests := self.claims.before_shutdown(node):
                    self._outbox.write(ClaimsSaved((node, order)), requests, force=True)
                else:
                    self._outbox.send(node, order)
            case "clear_failcount" if meta(action, START_RETRY):
                # The executor would report the failure to the next DC, and a hard error would then stop the resource.
                if self.routes.accepts_requests(node):
                    self.routes.send(node, ForgetOrder(stamp, START_RETRY, resource))
                self._outbox.write(Upkeep("retrying a failed start"), allow_start_retry(self._cib, node, resource))
                self._recompute = Due.NOW
            case "clear_failcount":
                names = failures_of(self._cib.transient(node), resource)
                recorded = clear_last_failure(self._cib, node, resource)
                self._outbox.write(
                    Upkeep("clearing a fail count"), [*self._cib.delete_transient(node, names), *recorded]
                )
                if recorded:
                    # The transition was computed with this failure, so clearing it may allow further actions.
                    self._recompute = Due.NOW
            case "lrm_delete":
                self._outbox.write(Upkeep("removing a history"), self._cib.delete_resource_history(node, resource))
            case _:
                self._failed(action, key, f"unknown action type {action.task}", now)

    def _failed(self, action: Action, key: str, why: str, now: Milliseconds) -> None:
        self._outbox.note(
            "warning", "transition.action_failed", f"cannot execute {action.task_key}: {why}", **action_fields(action)
        )
        self.repetition.failed(action, why)
        parsed = TransitionKey.parse(key)
        transition = self._transition_of(parsed.transition) if parsed is not None else None
        if transition is not None:
            transition.fail(action.id, now)
        self._process_effects(now)
        self.abort(f"{action.task_key}: {why}", now, own=True)

    def lost(self, number: int, identity: int, now: Milliseconds) -> None:
        """Fail an action whose result did not arrive in time, and abort the transition."""
        transition, action = self._transition_of(number), self.in_flight(number, identity)
        if transition is None or action is None:
            return
        self._outbox.note(
            "error",
            "action.lost",
            f"no result of {action.task_key} on {action.node_name} arrived in time; treating the action as failed",
            **action_fields(action),
            reason="did not return a result in time",
        )
        if action.resource is not None and not is_cancel(action) and not is_delete(action):
            self._record_lost(action.node_name or "", operation_of(action, transition.key(action)))
        self.repetition.failed(action, "no result received")
        transition.fail(identity, now)
        self._process_effects(now)
        self.abort(f"{action.task_key} returned no result", now, own=True)

    def expire_inherited(self, now: Milliseconds) -> None:
        """Record a failure for each operation that an earlier DC started and whose result is overdue."""
        for node, operation in self._adopted.lost(now):
            if operation.action != RELOAD_SERVICE:
                self._record_lost(node, operation)

    def fence_again(self, number: int, identity: int, now: Milliseconds) -> None:
        """Retry a fencing action after the backoff that follows a failure."""
        if action := self.in_flight(number, identity):
            self.fencings.retry(action, now)

    def _record_lost(self, node: str, operation: Operation) -> None:
        """Record a timeout for an operation whose result was lost, so that the scheduler recovers the resource."""
        why = "no result came back from the node"
        self._record(node, operation, OcfExit.GENERIC, OperationStatus.TIMEOUT, why, operation.timeout_ms)

    def _record(
        self, node: str, operation: Operation, code: OcfExit, status: OperationStatus, why: str, took_ms: int
    ) -> None:
        wall = self._cib.wall
        call_id = self._cib.newest_call_id(node, operation.resource) + 1
        result = Finished(0, call_id, operation, None, int(code), status, why, "", wall, wall, took_ms, 0)
        self.results.write(node, (result,))

    def _transition_of(self, number: int) -> Transition | None:
        """Return the transition with this number. Return None if it has finished and a newer transition exists."""
        newest = self._transition
        if newest is not None and newest.number == number:
            return newest
        return next((each for each in self._older if each.number == number and not each.over), None)

    def _transition_for_result(self, result: Finished) -> Transition | None:
        """Return the tracked transition that requested a result's operation, or None."""
        key = TransitionKey.parse(result.operation.transition_key)
        return self._transition_of(key.transition) if key is not None and key.uuid == self._uuid else None

    # results

    def judge(self, node: str, result: Finished) -> Judgement:
        """Determine whether an operation result is the one that its transition expected.

        A result completes an action only if it comes from the node on which the action was scheduled.
        """
        judgement = judge(result, transition := self._transition_for_result(result), self._uuid, self._offsets)
        action = transition.action(judgement.action) if transition and judgement.action is not None else None
        if action is not None and action.node_name != node:
            return judge(result, None, self._uuid, self._offsets)
        return judgement

    def result_recorded(self, node: str, result: Finished) -> None:
        """Stop waiting for an operation that an earlier DC started, now that its result is in the CIB."""
        self._adopted.ended(node, result.operation.transition_key, result.operation.resource)

    def apply_result(self, node: str, result: Finished, judgement: Judgement, now: Milliseconds) -> None:
        """Update a transition with an operation result that has been written to the CIB.

        An expected result completes the action. A failure is logged and aborts the transition.
        """
        operation = result.operation
        what = f"{operation.resource}_{operation.action}_{operation.interval_ms} on {node}"
        if reason := self._replan:
            self._replan = ""
            self.abort(reason, now)
        if (retry := self.probe_retries.after_result(node, result, now)) and self.routes.accepts_requests(node):
            self.run_outside_transition(node, retry, now)
            if judgement.action is None:
                return
        if judgement.verdict == "known":
            return
        transition = self._transition_for_result(result)
        if judgement.verdict == "expected" and transition is not None and judgement.action is not None:
            transition.confirm(judgement.action, now)
            self._process_effects(now)
            return
        is_failed_probe = is_inconclusive_probe(result) and not is_tolerated(result)
        follows = _UNANSWERED_PROBE.format(operation.resource, node) if is_failed_probe else ""
        level: Literal["warning", "info"] = "warning" if judgement.count or follows else "info"
        self._outbox.note(
            level,
            f"result.{judgement.verdict}",
            f"{what} {describe_result(result)}{follows}",
            node=node,
            resource=operation.resource,
            operation=operation.action,
            interval_ms=operation.interval_ms,
            rc=int(result.exit_code),
            reason=f"{describe_result(result)}{follows}",
        )
        own = judgement.action is not None and transition is not None
        if judgement.action is not None and transition is not None:
            if action := transition.action(judgement.action):
                self.repetition.failed(action, describe_result(result))
            transition.fail(judgement.action, now)
            self._process_effects(now)
        self.abort(f"{what}: {judgement.verdict} result {result.exit_code}", now, own=own)

    def on_action_reply(self, node: str, done: OrderDone, now: Milliseconds) -> None:
        """Handle a node's reply for a transition action that finished without a resource agent result to record in the
        CIB.
        """
        for each in (node, *self.routes.bundle_nodes_on(node)) if self._adopted else ():
            for operation in self._adopted.ended(each, done.key):
                self._delete_pending_entry(each, operation.resource, done.key)
        transition, action = self._action_of(done.key)
        if transition is None or action is None:
            return
        container = self.routes.container(action.node_name or "") if action.node_name != node else None
        if action.node_name != node and (container is None or container.host != node):
            return  # A remote node must not answer for another node.
        node = action.node_name or ""
        if action.resource is not None:
            self._delete_pending_entry(node, action.resource.id, done.key)
        if done.outcome == "refused" or (done.outcome == "failed" and not is_delete(action)):
            self._failed(action, done.key, f"{node}: {done.reason or done.outcome}", now)
            return
        written = ActionWritten(transition.number, action.id)
        resource = action.resource.id if action.resource else ""
        if is_cancel(action):
            interval = int(meta(action, "interval", "0") or "0")
            task = meta(action, "operation", "monitor")
            self._outbox.write(written, self._cib.delete_operation(node, resource, task, interval))
        elif is_delete(action):
            self._outbox.write(written, delete_resource_state(self._cib, node, resource))
        elif action.task == "do_shutdown":
            self._outbox.write(written, self._cib.expect_down(node))
        else:
            transition.confirm(action.id, now)
            self._process_effects(now)

    def _delete_pending_entry(self, node: str, resource: str, key: str) -> None:
        """Delete an operation's "pending" entry from the CIB history, when the operation ended without a result."""
        if requests := self._cib.delete_pending(node, resource, key):
            self._outbox.write(Upkeep("delete a pending operation"), requests)

    def _action_of(self, key: str) -> tuple[Transition | None, Action | None]:
        for transition in self._open:
            for action in transition.in_flight:
                if transition.key(action) == key:
                    return transition, action
        return None, None

    def action_written(self, purpose: ActionWritten, ok: bool, now: Milliseconds) -> None:
        """Confirm or fail an action after its CIB update has finished."""
        transition = self._transition_of(purpose.transition)
        if transition is not None:
            end = transition.confirm if ok else transition.fail
            end(purpose.action, now)
            self._process_effects(now)

    # fencing

    @property
    def stonith_timeout_ms(self) -> int:
        """The current transition's timeout for each action on each fence device."""
        assert self._transition is not None
        return self._transition.graph.stonith_timeout_ms

    def in_flight(self, transition: int, identity: int) -> Action | None:
        """Return the given action if it is waiting for its result, or None."""
        ordered = self._transition_of(transition)
        waits = ordered is not None and ordered.progress(identity) is Progress.IN_FLIGHT
        return ordered.action(identity) if ordered is not None and waits else None

    def end(self, action: Action, now: Milliseconds, *, done: bool) -> None:
        """Mark a running action of the newest transition as completed or, if `done` is false, as failed."""
        assert self._transition is not None
        end = self._transition.confirm if done else self._transition.fail
        end(action.id, now)
        self._process_effects(now)

    def detach_fencings(self, now: Milliseconds, *, is_run_due: bool) -> None:
        """End a transition's wait for the fencing of lost nodes, if the scheduler has to run again.

        The fencing itself continues. The next transition takes the request over, and waits for the same result.
        """
        transition = self._transition
        if transition is None or transition.over or not self.fencings.targets:
            return
        in_flight = transition.in_flight
        fencings = [each for each in in_flight if self._fences_lost_node(each)]
        if fencings and not transition.aborted and len(fencings) == len(in_flight):
            is_reviewed, self._reviewed_wait = self._reviewed_wait == transition.number, transition.number
            if is_run_due or self._recompute or (not is_reviewed and _needs_run_before_fencing(transition, fencings)):
                self.abort("other resources must be scheduled before the fencing has finished", now)
        for action in fencings if transition.aborted else ():
            self.end(action, now, done=False)

    def _fences_lost_node(self, action: Action) -> bool:
        node = action.node_name or ""
        is_fencing = action.task == "stonith" and meta(action, "stonith_action") != "on"
        return is_fencing and self._join.find(node) is None and not self.routes.accepts_requests(node)

    def _drop_waiting_fencing(self, action: Action, now: Milliseconds) -> None:
        """Fail a fencing action that is only waiting for a retry, so that it does not delay an abort."""
        is_fencing = action.task == "stonith" and action.kind == CRM_EVENT
        if is_fencing and not self.fencings.is_in_progress(self.number, action):
            self._outbox.cancel(FENCE_RETRY_TIMER.of(self.number, action.id))
            self.end(action, now, done=False)


def _needs_run_before_fencing(transition: Transition, fencings: list[Action]) -> bool:
    """Return whether the finished part of a transition calls for a scheduler run, while only `fencings` remain."""
    actions = (each for synapse in transition.graph.synapses for each in synapse.actions if each.kind == RSC_OP)
    done = {each.task for each in actions if transition.progress(each.id) is Progress.CONFIRMED}
    is_restricted = any(FREES_RESOURCES in (each.attributes or {}) for each in fencings)
    return bool(done) and (
        (is_restricted and not done.isdisjoint(("start", "promote"))) or _needs_follow_up(transition)
    )


def _needs_follow_up(transition: Transition) -> bool:
    """Return whether the scheduler must run again after this transition, because further steps depend on its results.

    Examples are restarting missing monitors, probing a guest node that has come up, and starting a relocated bundle
    replica. Actions that could never start do not count, because the next run would only plan them again.
    """
    graph = transition.graph
    if not transition.aborted and (blocked := transition.not_started):
        graph = without(graph, blocked)
    return (
        leaves_unmonitored(graph)
        or changes_connections(graph)
        or activates_in_container(graph)
        or probes_promotable(graph)
        or any(action.resolves_migration for synapse in graph.synapses for action in synapse.actions)
    )
