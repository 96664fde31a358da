"""The executor's sans-I/O core, which runs operations serially per resource and in parallel across resources.

docs/design/executor.md gives the safety argument. The rules are:

- Requests are accepted only from the newest DC, whose stamp is saved first. Without a DC, only stops and cancellations
  are accepted.
- An operation is recorded before its agent runs, and its result is saved before it is reported. After a crash, the next
  executor finds one or the other.
- A result is resent to each new controller until one acknowledges it.
- A resource is stopped and probed with the agent and parameters with which it was started.
- If the messaging layer dies, all possibly active resources are stopped in reverse start order.
"""

from dataclasses import dataclass
from typing import assert_never

from ipc.immediate_monitor import POSTPONE
from ipc.log.record import Level, Note
from ipc.supervision import ExecutorState, StopEverything, ViewState
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from lrmd import assumed_resource_state, immediate_monitors, operation_results, service_reload, start_parameters
from lrmd.action_types import ACTIVATING, CHANGES_STATE, RELOAD_SERVICE, found_stopped, is_probe
from lrmd.agent_timeouts import ProcessRun, ProcessRuns, is_run_timer
from lrmd.emergency_resource_stop import Mode, SelfStop, probe_of, stop_of
from lrmd.events import (
    AgentExited,
    AgentNotRun,
    AgentsFound,
    CrmdConnected,
    CrmdGone,
    CrmdMessage,
    Effect,
    EndExecutor,
    Event,
    FindAgents,
    LeftoverGone,
    RebootNode,
    Recovered,
    ReportResult,
    SavedJob,
    SupervisorConnected,
    SupervisorGone,
    TargetLost,
    TimerFiredWithoutLocks,
    ToSupervisor,
    UnfinishedOperation,
    ViewChanged,
)
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.failure_tolerance import tolerated_after
from lrmd.messages import (
    Accepted,
    Acknowledge,
    Agents,
    Cancel,
    Execute,
    Finished,
    Forget,
    Forgotten,
    Hello,
    KillOnce,
    ListAgents,
    OcfExit,
    Operation,
    OrderStamp,
    Ran,
    Refused,
    ResourceTable,
    RunOnce,
)
from lrmd.one_off_agent_runs import OnceRuns
from lrmd.operation_queue import OperationQueues, is_delay_timer
from lrmd.recurring_operations import RecurringSchedule, is_recurring_timer
from lrmd.resource_registry import Registry
from lrmd.resource_state import HistoryDeletion, JobKind, QueuedOperation, Recurring, ResourceQueue
from lrmd.stale_request_filter import Refusal, RequestGate
from lrmd.start_parameters import ExecutionStep

_GRACE_TIMER = "self-stop"
_LEASE_TIMER = "lease"
_SELF_PROBE_TIMER = "doubt:"


@dataclass(frozen=True, slots=True)
class ExecutorSettings:
    """The executor's timeouts, in milliseconds, and its concurrency limit."""

    kill_grace_ms: int = 2_000
    """The delay between SIGTERM and SIGKILL."""
    stuck_ms: int = 2_000
    """The delay between SIGKILL and reporting an agent as unkillable."""
    self_stop_grace_ms: int = 5_000
    """How long an attached controller may take to stop everything after the messaging layer died."""
    self_stop_timeout_ms: int = 20_000
    """The timeout of a stop during a self-stop, unless an earlier stop request specified one."""
    doubt_ms: int = 20_000
    """How long a possibly active resource stays unknown before the executor probes it itself."""
    max_parallel: int = 64
    """The maximum number of concurrent resource operations. Fence agents and meta-data are not counted."""


class Executor:
    """The executor's state machine.

    It performs no I/O itself. It receives events and returns I/O requests (effects) for the daemon to carry out. Both
    are defined in `lrmd.events`.
    """

    def __init__(self, settings: ExecutorSettings | None = None) -> None:
        self._settings = settings or ExecutorSettings()
        self._gate = RequestGate()
        self._out: list[Effect] = []
        self._registry = Registry(self._out)
        self._runs = ProcessRuns(self._settings.kill_grace_ms, self._settings.stuck_ms)
        self._once = OnceRuns(self._runs)
        self._turns = OperationQueues(self._out, self._registry, self._runs, self._settings.max_parallel)
        self._immediate = immediate_monitors.ImmediateMonitors(self._out, self._turns)
        self._timetable = RecurringSchedule(self._out, self._registry, self._turns, self._immediate, self._report)
        self._leftovers: set[int] = set()
        """The run ids inherited from the previous executor. The set is never iterated, so its order is irrelevant."""
        self._self_stop = SelfStop()
        self._stop_at = 0
        self._exiting = False
        self._supervised = False
        self._attached = False
        self._told: ExecutorState | None = None
        self._wall = 0
        """The latest Unix time from any event. It dates reports that do not come from a process exit."""
        self._now = Milliseconds(0)

    @property
    def active_order(self) -> tuple[str, ...]:
        """Resources that may be active here, oldest start first."""
        return tuple(self._registry.active)

    @property
    def has_finished(self) -> bool:
        """Whether the executor has finished stopping all resources and is exiting."""
        return self._exiting

    def handle(self, event: Event, now: Milliseconds) -> list[Effect]:
        """Update the executor's state for one event.

        Return the I/O requests (effects) that the caller must carry out, in order.
        """
        self._now = now
        match event:
            case AgentExited() | AgentNotRun():
                self._run_ended(event)
            case TimerFired():
                self._timer(event.name)
            case TimerFiredWithoutLocks():
                if renewed := self._runs.renew_monitor_timeout(event.name, now):
                    self._out.append(renewed)
                else:
                    self._timer(event.name)
            case CrmdMessage():
                self._message(event.message)
            case CrmdConnected():
                self._attached = True
                self._disown_requests()
            case CrmdGone():
                self._attached = False
                self._disown_requests()
                if self._self_stop.mode is Mode.GRACE:
                    self._stop_everything(f"{self._self_stop.reason}, and the controller has disconnected")
            case ViewChanged():
                self._view_changed(event.state)
            case SupervisorConnected():
                self._supervised = True
                self._told = None
            case SupervisorGone():
                self._supervisor_gone()
            case StopEverything():
                leave = [name for name in event.leave if not self._registry.is_device(name)]
                leave += [inner.name for name in leave for inner in self._registry.inside(name)]
                self._self_stop.leave = frozenset(leave)
                self._stop_everything(event.reason)
            case AgentsFound():
                self._report(Agents(event.request, event.names))
            case TargetLost():
                self._target_lost(event)
            case Recovered():
                self._recovered(event)
            case LeftoverGone():
                self._wall = max(self._wall, event.at)
                self._leftover_gone(event.run_id)
            case _:
                assert_never(event)
        self._start_ready_jobs()
        self._continue_self_stop()
        self._update_supervisor()
        effects = list(self._out)
        self._out.clear()
        return effects

    # Messages from the controller

    def _message(self, message: object) -> None:
        match message:
            case Hello():
                self._greet(message)
            case Execute():
                self._execute(message)
            case Cancel():
                self._cancel(message)
            case Forget():
                self._forget(message)
            case RunOnce():
                self._out += self._once.begin(message, self._now)
            case KillOnce():
                self._out += self._once.kill(message.request, self._now)
            case Acknowledge():
                self._registry.acknowledge(message.call_id)
            case ListAgents():
                self._out.append(FindAgents(message.request, message.standard, message.provider))
            case _:
                raise AssertionError(f"{type(message).__name__} is not a controller message")

    def _greet(self, hello: Hello) -> None:
        if hello.generation > self._registry.generation:
            self._begin_incarnation(hello.generation)
        self._report(self._registry.table(self._gate.newest))
        for result in self._registry.unacknowledged():
            self._report(operation_results.without_request(result))

    def _admit(self, message: Execute | Cancel | Forget, *, stops: bool) -> bool:
        """Return whether the executor accepts a request from the controller.

        If it does not, send the controller a `Refused` reply.
        """
        refusal = self._refusal(message.stamp, stops=stops)
        if refusal is not None:
            self._report(Refused(message.request, refusal.reason))
            event = "order.stale" if refusal.stale else "order.refused"
            text = f"Rejected a request from {message.stamp.dc or 'the local controller'}: {refusal.reason}"
            self._note("warning", event, text, dc=message.stamp.dc)
            return False
        if self._self_stop.mode is Mode.NORMAL and self._gate.record_accepted(message.stamp):
            self._registry.save_head(self._gate.newest)
        return True

    def _refusal(self, stamp: OrderStamp, *, stops: bool) -> Refusal | None:
        if self._self_stop.mode is Mode.NORMAL:
            return self._gate.refusal(stamp, stops=stops)
        return self._self_stop.refusal(stops=stops)

    def _execute(self, message: Execute) -> None:
        operation = message.operation
        if not self._admit(message, stops=operation.action == "stop"):
            return
        if operation.action == RELOAD_SERVICE:
            self._reload(message)
            return
        call_id = self._registry.new_call_id(self._gate.newest)
        resource = self._registry.require(operation)
        ready_at = Milliseconds(self._now + operation.start_delay_ms)
        if operation.interval_ms:
            recurring = Recurring(call_id, operation, message.stamp, message.request, anchor=ready_at)
            self._timetable.add(resource, recurring, self._now)
        else:
            if operation.action in CHANGES_STATE:
                self._timetable.end_all(resource)
            job = QueuedOperation("order", call_id, operation, message.stamp, message.request, ready_at)
            self._turns.add(resource, job)
        self._registry.save(resource)
        self._report(Accepted(message.request, call_id))

    def _reload(self, message: Execute) -> None:
        resource = self._registry.get(message.operation.resource)
        if resource is None:
            self._report(Refused(message.request, "the executor does not run this resource"))
        elif reason := service_reload.refusal(resource):
            self._report(Refused(message.request, reason))
        else:
            call_id = self._registry.new_call_id(self._gate.newest)
            operation = service_reload.completed(message.operation, resource)
            job = QueuedOperation("order", call_id, operation, message.stamp, message.request, self._now)
            self._turns.add(resource, job)
            self._registry.save(resource)
            self._report(Accepted(message.request, call_id))

    def _cancel(self, message: Cancel) -> None:
        if not self._admit(message, stops=True):
            return
        resource = self._registry.get(message.resource)
        if resource is not None:
            # The scheduler assumes that a recurring operation in the history is still active.
            resource.forget_recurring(message.action, message.interval_ms)
        recurring = resource.recurring.get((message.action, message.interval_ms)) if resource else None
        if resource is None or recurring is None:
            self._report(operation_results.nothing_to_cancel(message, resource.agent if resource else None))
            return
        recurring.cancel = message
        self._timetable.end(resource, recurring)
        if not resource.is_executing(recurring):
            self._answer_cancel(recurring)
        self._registry.save(resource)

    def _forget(self, message: Forget) -> None:
        if not self._admit(message, stops=True):
            return
        resource = self._registry.get(message.resource)
        if resource is None:
            self._report(Forgotten(message.request, message.resource))
            return
        self._timetable.end_all(resource)
        self._turns.add(resource, HistoryDeletion(message.request, message.for_good))

    def _disown_requests(self) -> None:
        """Clear the request numbers of unfinished operations when the controller's connection ends or is replaced.

        The numbers are unique only within one connection, so a new controller could mistake them for its own.
        """
        for resource in self._registry.all():
            resource.disown()
        self._once.disown()

    # Running operations

    def _start_ready_jobs(self) -> None:
        while (turn := self._turns.next(self._now)) is not None:
            resource, job = turn
            if isinstance(job, HistoryDeletion):
                self._drop_history(resource, job)
                continue
            if job.operation.action in ACTIVATING:
                self._registry.record_activation(resource, job.operation, job.call_id)
            self._turns.run(resource, job, start_parameters.first_step(job.operation, resource.started), self._now)

    def _drop_history(self, resource: ResourceQueue, forgetting: HistoryDeletion) -> None:
        if forgetting.with_container:
            self._registry.ended_with_container(resource)
            return
        self._registry.forget(resource, orderer_gone=not forgetting.request, for_good=forgetting.for_good)
        if self._registry.needs_probe(resource):
            self._schedule_self_probe(resource.name)
        if forgetting.request:
            self._report(Forgotten(forgetting.request, resource.name))

    def _run_ended(self, event: AgentExited | AgentNotRun) -> None:
        self._wall = max(self._wall, event.ended_at if isinstance(event, AgentExited) else event.at)
        run, effects = self._runs.end(event.run_id)
        if run is None:
            return
        outcome = operation_results.outcome_of(event, run)
        if (answer := self._once.ended(event, outcome)) is not None:
            self._report(answer)
        if (owner := self._turns.release(event.run_id)) is not None:
            resource, job = owner
            if isinstance(event, AgentNotRun) and not event.is_lost:
                outcome = self._registry.agent_not_run(resource, job, outcome)
            standard = (job.agent or job.operation.agent).standard
            is_active = self._registry.is_active(resource.name)
            outcome = assumed_resource_state.with_assumed_state(job.operation, standard, outcome, is_active=is_active)
            if not job.reported:
                if job.operation.action == RELOAD_SERVICE:
                    step, outcome = service_reload.after_step(job.step, outcome)
                else:
                    step = start_parameters.next_step(job.step, job.operation, resource.started, outcome)
                if step is not None:
                    # Clear this step's record first, so that a new executor never finds two.
                    self._out += effects
                    self._run_next_step(resource, job, step, outcome)
                    return
                self._job_ended(resource, job, job.so_far if job.so_far and outcome.is_known else outcome)
        # Clear the operation's record only after saving its result, so that a crash cannot lose both.
        self._out += effects

    def _run_next_step(
        self, resource: ResourceQueue, job: QueuedOperation, step: ExecutionStep, outcome: ExecutionOutcome
    ) -> None:
        """Run the next step of an operation that needs several agent calls.

        If the operation is a probe, first record the resource state that the previous step found.
        """
        if is_probe(job.operation):
            self._registry.track(resource, job, outcome)
        job.so_far = outcome if step is ExecutionStep.LOOK else None
        self._turns.run(resource, job, step, self._now)

    def _job_ended(self, resource: ResourceQueue, job: QueuedOperation, outcome: ExecutionOutcome) -> None:
        if job.recurring is not None:
            self._recurring_ended(resource, job, job.recurring, outcome)
            return
        if not outcome.is_known:
            self._report_without_result(resource, job, outcome.reason, unknown=True)
            return
        self._registry.track(resource, job, outcome)
        tells_with_what = is_probe(job.operation) or job.operation.action in ("demote", "migrate_from")
        if tells_with_what and job.step is ExecutionStep.STARTED and resource.started is not None:
            job.operation = start_parameters.as_found(job.operation, resource.started)
        if found_stopped(job.operation, outcome.exit_code, outcome.status):
            self._timetable.end_all(resource, but_expecting=OcfExit.NOT_RUNNING)
        if not self._registry.is_active(resource.name):
            self._forget_inside(resource.name)
        if job.kind == "self_probe" and not self._registry.is_active(resource.name):
            resource.history.clear()  # the CIB has only the last role, which this result supersedes
        if job.kind == "self_stop":
            self._self_stop_ended(resource, outcome)
        self._conclude(resource, job, outcome)

    def _forget_inside(self, container: str) -> None:
        """Discard the state of the resources in a stopped container, even if their own stops failed."""
        for inner in self._registry.inside(container):
            self._timetable.end_all(inner)
            self._turns.add(inner, HistoryDeletion(0, with_container=True))
            if inner.name in self._self_stop.failed:
                self._self_stop.failed.remove(inner.name)

    def _target_lost(self, event: TargetLost) -> None:
        if (resource := self._registry.get(event.resource)) is None:
            return
        if event.is_awaited:
            for recurring in resource.recurring.values():
                self._timetable.execute(resource, recurring, self._now)
        else:
            self._immediate.target_lost(resource, event.reason, self._now)

    def _conclude(self, resource: ResourceQueue, job: QueuedOperation, outcome: ExecutionOutcome) -> None:
        """Save a finished operation's result, then report it to the controller."""
        result = operation_results.finished(job, outcome)
        resource.remember(result)
        self._registry.save(resource)
        self._report(result)
        if (note := operation_results.warning(result, job.agent or result.operation.agent)) is not None:
            self._out.append(note)

    def _recurring_ended(
        self, resource: ResourceQueue, job: QueuedOperation, recurring: Recurring, outcome: ExecutionOutcome
    ) -> None:
        if recurring.cancelled:
            self._answer_cancel(recurring)
            return
        if job.event_at is not None and (POSTPONE in outcome.watch_lines or not outcome.is_known):
            self._immediate.postpone(resource, job.event_at, self._now)
            return
        if not outcome.is_known:
            self._timetable.execute(resource, recurring, self._now)  # The result was lost, so run it again.
            return
        self._record_run(resource, job, recurring, outcome)
        self._immediate.run_ended(resource, job, self._now)

    def _record_run(
        self, resource: ResourceQueue, job: QueuedOperation, recurring: Recurring, outcome: ExecutionOutcome
    ) -> None:
        """Update a recurring operation's state with the outcome of a run, and report the result if it has changed."""
        tolerated = tolerated_after(recurring, outcome)
        if job.event_at is not None and tolerated and tolerated.consecutive:
            return  # Only scheduled runs use up the tolerance, which users choose as a number of intervals.
        recurring.last_run = outcome.started_at
        if tolerated and tolerated.consecutive:
            reason = outcome.reason or "the agent returned an error without a reason"
            outcome = outcome._replace(exit_code=recurring.last_exit_code, status=recurring.last_status, reason=reason)
        state = (outcome.exit_code, outcome.status, tolerated)
        is_unchanged = state == (recurring.last_exit_code, recurring.last_status, recurring.tolerated)
        recurring.last_exit_code, recurring.last_status, recurring.tolerated = state
        earlier_targets, recurring.targets = recurring.targets, outcome.watch_lines if recurring.is_healthy else ()
        if is_unchanged and not resource.has_other_advice(recurring, outcome.traits):
            if recurring.targets != earlier_targets:
                self._registry.save(resource)
            return
        if not recurring.is_healthy:
            resource.unqueue(recurring)  # A second run could count the same failure again, with another exit code.
        job.request = recurring.request
        if recurring.last_change and outcome.started_at <= recurring.last_change:
            # Results of a recurring operation share a call id, so only this time orders them. A failure in the same
            # second as the previous success, or after the clock was set back, would otherwise appear to be resolved.
            outcome = outcome._replace(started_at=recurring.last_change + 1)
        recurring.last_change = outcome.started_at
        self._conclude(resource, job, outcome)

    def _answer_cancel(self, recurring: Recurring) -> None:
        if recurring.cancel is not None:
            self._report(operation_results.cancelled(recurring.cancel, recurring.call_id, recurring.operation))

    # timers

    def _timer(self, name: str) -> None:
        if is_run_timer(name):
            run, effects = self._runs.timer(name, self._now)
            self._out += effects
            if run is not None:
                self._report_stuck(run)
        elif is_recurring_timer(name):
            self._timetable.timer(name, self._now)
        elif name.startswith(immediate_monitors.TIMER):
            if (resource := self._registry.get(name.removeprefix(immediate_monitors.TIMER))) is not None:
                self._immediate.run(resource, self._now)
        elif is_delay_timer(name):
            self._turns.timer(name)
        elif name.startswith(_SELF_PROBE_TIMER):
            self._self_probe(name.removeprefix(_SELF_PROBE_TIMER))
        elif name == _LEASE_TIMER:
            self._stop_everything(
                "this remote node's lease (its time-limited permission to run resources) has expired, and "
                "pacekeeper-remoted does not respond"
            )
        elif name == _GRACE_TIMER and self._self_stop.mode is Mode.GRACE:
            self._stop_everything(f"{self._self_stop.reason}, and the controller did not stop everything in time")

    def _schedule_self_probe(self, *names: str) -> None:
        """Schedule a probe, initiated by the executor itself, of the resources whose state is unknown.

        This is needed for resources that were removed from the configuration, which the cluster's scheduler would never
        probe.
        """
        at = Milliseconds(self._now + self._settings.doubt_ms)
        self._out += [SetTimer(_SELF_PROBE_TIMER + name, at) for name in names]

    def _self_probe(self, name: str) -> None:
        resource = self._registry.get(name)
        if resource is None or not self._registry.needs_probe(resource) or self._self_stop.mode is not Mode.NORMAL:
            return
        if not self._attached or resource.busy:
            self._schedule_self_probe(name)
            return
        self._queue_own_operation(resource, "self_probe", probe_of(resource, self._settings.self_stop_timeout_ms))

    def _queue_own_operation(self, resource: ResourceQueue, kind: JobKind, operation: Operation) -> None:
        """Queue an operation that the executor initiates itself."""
        call_id = self._registry.new_call_id(self._gate.newest)
        self._turns.add(resource, QueuedOperation(kind, call_id, operation, None, 0, self._now))

    def _report_stuck(self, run: ProcessRun) -> None:
        """Report a timeout for an agent that survived SIGKILL. Its resource stays blocked until the process exits."""
        operation = run.operation
        text = (
            f"{operation.action} of {operation.resource or operation.agent} is still running after SIGKILL. "
            "Waiting for the process to exit. Check for hung storage or NFS mounts"
        )
        self._note("critical", "agent.stuck", text, resource=operation.resource, run=run.run_id)
        if (owner := self._turns.owner(run.run_id)) is not None:
            resource, job = owner
            if not job.reported:
                self._job_ended(resource, job, operation_results.stuck(run, self._now, job.begun_at, self._wall))
                job.reported = True

    # Recovery after a restart

    def _recovered(self, event: Recovered) -> None:
        self._wall = event.at
        if event.head is not None:
            self._gate.newest = event.head.newest_stamp
        noted = {leftover.call_id for leftover in event.leftovers if leftover.operation.resource}
        pending: dict[int, SavedJob] = {}
        for resource, record in self._registry.restore(event):
            for saved in record.pending:
                pending[saved.call_id] = saved
                if saved.call_id not in noted:
                    job = QueuedOperation("leftover", saved.call_id, saved.operation, saved.stamp, 0, self._now)
                    self._report_without_result(
                        resource, job, "the executor died before the operation started", unknown=True
                    )
        for leftover in event.leftovers:
            self._adopt(leftover, pending.get(leftover.call_id))
        for resource in self._registry.all():
            for recurring in resource.recurring.values():
                self._timetable.resume(resource, recurring, self._now)
        self._schedule_self_probe(*self._registry.needing_probe())

    def _adopt(self, leftover: UnfinishedOperation, saved: SavedJob | None) -> None:
        """Wait for an operation that the previous executor started, or report it as lost if it has already exited."""
        operation = leftover.operation
        self._out += self._runs.adopt(leftover.run_id, operation, leftover.started, self._now)
        self._leftovers.add(leftover.run_id)
        if operation.resource:
            resource = self._registry.get(operation.resource) or self._registry.require(operation)
            recurring = resource.recurring.get((operation.action, operation.interval_ms))
            stamp = saved.stamp if saved else None
            ordered = saved.operation if saved else operation  # The agent may have run with other parameters.
            job = QueuedOperation("leftover", leftover.call_id, ordered, stamp, 0, self._now, recurring=recurring)
            job.begun_at = leftover.started
            # If the result was saved, the executor died just before it cleared the operation's record.
            known = leftover.call_id in {each.call_id for each in resource.history.values()}
            job.reported = known and saved is None and not operation.interval_ms
            self._turns.occupy(resource, job, leftover.run_id)
        if not leftover.alive:
            self._leftover_gone(leftover.run_id)
        elif not operation.resource:
            # Kill an orphaned fence agent, so that it cannot fence a node later.
            self._out += self._runs.give_up(leftover.run_id, self._now)

    def _leftover_gone(self, run_id: int) -> None:
        run, effects = self._runs.end(run_id)
        if run is None:
            return
        self._leftovers.discard(run_id)
        if (owner := self._turns.release(run_id)) is not None:
            resource, job = owner
            if job.reported:
                pass
            elif job.operation.interval_ms == 0:
                self._report_without_result(
                    resource, job, "the executor died while the operation was running", unknown=True
                )
            elif job.recurring is not None and not job.recurring.cancelled:
                self._timetable.execute(resource, job.recurring, self._now)
            elif job.recurring is not None:
                self._answer_cancel(job.recurring)
        self._out += effects

    def _report_without_result(
        self, resource: ResourceQueue, job: QueuedOperation, reason: str, *, unknown: bool
    ) -> None:
        """Report an operation that has no result. With `unknown`, the resource needs a probe to determine its state."""
        result = operation_results.lost(job, reason, self._wall)
        if unknown:
            self._registry.lost(resource, job.operation)
            self._schedule_self_probe(resource.name)
        resource.await_acknowledgement(result)
        self._registry.save(resource)
        self._report(result)
        text = f"{job.operation.action} of {resource.name} has no result: {reason}"
        self._note("warning", "operation.unknown", text, resource=resource.name)

    # The messaging layer and the self-stop

    def _view_changed(self, state: ViewState) -> None:
        self._gate.view = state.number
        if state.stop_at != self._stop_at:
            at = self._stop_at = Milliseconds(state.stop_at)
            self._out.append(SetTimer(_LEASE_TIMER, at) if at else CancelTimer(_LEASE_TIMER))
        if state.generation and state.generation != self._registry.generation:
            self._begin_incarnation(state.generation)

    def _begin_incarnation(self, generation: int) -> None:
        if self._registry.generation:
            self._gate.begin_incarnation()
            self._registry.new_generation()
            self._schedule_self_probe(*self._registry.needing_probe())
        self._registry.generation = generation
        self._registry.save_head(self._gate.newest)

    def _supervisor_gone(self) -> None:
        self._supervised = False
        self._gate.view = 0
        if self._self_stop.mode is not Mode.NORMAL:
            # The node did not leave cleanly, so its peers assume that nothing runs here.
            self._self_stop.leave = frozenset()
            return
        reason = "the messaging layer died"
        self._note(
            "critical", "supervisor.gone", "The messaging layer (heartbeat) died. Stopping all resources on this node"
        )
        if self._attached:
            self._self_stop.grace(reason)
            at = Milliseconds(self._now + self._settings.self_stop_grace_ms)
            self._out.append(SetTimer(_GRACE_TIMER, at))
        else:
            self._stop_everything(reason)

    def _stop_everything(self, reason: str) -> None:
        """Begin stopping all resources without the DC. Queued requests are dropped and reported as not run."""
        if self._self_stop.mode is Mode.STOPPING:
            return
        self._self_stop.begin(reason)
        if self._self_stop.next(self._registry.active) is not None:
            self._note("warning", "self-stop.begin", f"Stopping all resources in reverse start order: {reason}")
        self._out.append(CancelTimer(_GRACE_TIMER))
        for resource in self._registry.all():
            self._timetable.end_all(resource)
            while resource.queue:
                job = resource.queue.popleft()
                if isinstance(job, QueuedOperation):
                    self._report_without_result(
                        resource, job, f"the operation was not started: {reason}", unknown=False
                    )
                elif job.request:
                    self._report(
                        Forgotten(job.request, resource.name, f"the operation history was not cleared: {reason}")
                    )

    def _continue_self_stop(self) -> None:
        """Stop the next resource once the previous stop has finished, and exit when none remain."""
        if self._self_stop.mode is not Mode.STOPPING:
            return
        name = self._self_stop.next(self._registry.active)
        resource = self._registry.get(name) if name is not None else None
        if resource is not None:
            if not resource.busy:
                self._queue_own_operation(resource, "self_stop", stop_of(resource, self._settings.self_stop_timeout_ms))
                self._registry.save(resource)
                self._start_ready_jobs()
        elif not self._exiting and not len(self._once) and self._turns.are_drained:
            self._exiting = True
            self._leave_running()
            left = ", ".join(self._self_stop.failed)
            reason = f"{self._self_stop.reason}; not stopped: {left}" if left else self._self_stop.reason
            self._update_supervisor()
            self._out.append(EndExecutor(1 if left else 0, reason))

    def _leave_running(self) -> None:
        """Before the executor exits with resources left running, mark their state as unknown, so that they are probed
        after it restarts.
        """
        left = [name for name in self._registry.active if name in self._self_stop.leave]
        for name in left:
            self._registry.mark_unknown(name)
        if left:
            text = f"Unmanaged resources are left running: {', '.join(left)}"
            self._note("notice", "self-stop.left", text, resources=", ".join(left))

    def _self_stop_ended(self, resource: ResourceQueue, outcome: ExecutionOutcome) -> None:
        if resource.name not in self._registry.active:
            return
        self._self_stop.failed.append(resource.name)
        resource.unknown = True
        if self._registry.is_active(resource.container):
            return  # Stopping its container stops it too.
        text = f"{resource.name} could not be stopped: {outcome.reason or f'exit code {outcome.exit_code}'}"
        self._note("critical", "self-stop.failed", text, resource=resource.name, rc=outcome.exit_code)
        self._out.append(RebootNode(f"{text} ({self._self_stop.reason})"))

    # Helpers

    def _update_supervisor(self) -> None:
        idle = self._registry.is_idle(self._self_stop.leave)
        settled = not self._leftovers and self._self_stop.mode is Mode.NORMAL
        state = ExecutorState(empty=idle and not self._leftovers, settled=settled)
        if self._supervised and state != self._told:
            self._told = state
            self._out.append(ToSupervisor(state))

    def _report(self, message: Finished | Accepted | Refused | Forgotten | Ran | Agents | ResourceTable) -> None:
        if self._attached:
            self._out.append(ReportResult(message))

    def _note(self, level: Level, event: str, text: str, **fields: str | int | bool) -> None:
        self._out.append(Note(level, event, text, fields))
