"""The fencer, which executes fencing requests and reports success only if the target is confirmed to be down.

- Each job has one target and one action. Identical requests share a job, and each gets exactly one reply.
- A job tries the target's topology levels, or else each capable device, and then the other members in turn.
- A node never runs an agent to fence itself, and a forwarded request is never forwarded again.
- A job for a lost node is withdrawn when the node returns.
- With watchdog fencing, waiting out the target's promised timeout replaces a device's confirmation.

This module dispatches the events and connects the parts, which the package's docstring lists. See
docs/design/fencing.md.
"""

from typing import assert_never

from ipc.log.record import Level, Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer, TimerFired
from stonith.agent_call_queue import DeviceRun, DeviceRuns
from stonith.agent_metadata import MetadataError
from stonith.attempt_runner import AttemptRunner
from stonith.device import Chance, Device
from stonith.device_registry import DeviceRegistry
from stonith.device_search import fetch_missing_metadata
from stonith.events import (
    AgentRan,
    BarsRestored,
    DevicesChanged,
    ExecutorLost,
    FenceConfirmed,
    FencerEffect,
    FenceRequested,
    FencerEvent,
    FencerMembers,
    HistoryCleaned,
    HistoryWanted,
    OwnResetsKnown,
    PeerSaid,
    PowerTested,
    QuorumLost,
    ResetOrdered,
    SendFencer,
    SilenceChanged,
    TargetAnswered,
)
from stonith.fence_race import DeviceSpeed
from stonith.fencer_clock import FencerClock
from stonith.fencing_delays import FencingDelays
from stonith.fencing_job import JobResult, JobStage, RemoteWaiter
from stonith.history import FencingHistory
from stonith.job_queue import JobQueue
from stonith.job_reporter import JobReporter
from stonith.job_runner import JobRunner
from stonith.membership import Membership
from stonith.messages import (
    MANUAL,
    TIMED_OUT,
    FenceRecord,
    ForwardRequest,
    ForwardResult,
    PowerSource,
    ResetYourself,
    ShareRecords,
)
from stonith.power_watch import PowerWatch
from stonith.request_admission import RequestAdmission
from stonith.request_forwarder import RequestForwarder
from stonith.topology import unreadable
from stonith.watchdog_fallback import WatchdogFallback
from stonith.watchdog_fencing import WatchdogFencing

_TARGET_REACHABLE = "it is reachable again"
_NO_QUORUM = "the partition that requested it has lost quorum"


class Fencer:
    """The fencing state machine of one node. It performs no I/O, and all input goes through `handle`.

    Every `FenceRequested` and `ForwardRequest` gets exactly one reply.

    Fencing is reported as successful in only three cases: (1) all mandatory agent calls of one fencing level or device
    exited with status 0 before the fencer gave up on them; (2) the target's watchdog must have fired by now; (3) an
    administrator confirmed that the target is down.
    """

    def __init__(self, node: str, chance: Chance, life: int = 0) -> None:
        """Create the fencer of the local node.

        `life` is a number that differs for each start of this node's controller.
        """
        self._node = node
        self._out: list[FencerEffect] = []
        """The effects of the current event. All parts append to this one list, which preserves their order."""
        self._clock = FencerClock()
        self._membership = Membership(node)
        self._history = FencingHistory(node, self._out)
        self._registry = DeviceRegistry()
        self._runs = DeviceRuns()
        self._power = PowerWatch(node, self._registry, self._runs, self._history, self._out)
        self._watchdogs = WatchdogFencing()
        self._queue = JobQueue(node)
        self._reporter = JobReporter(node, life, self._history, self._clock, self._out)
        self._admission = RequestAdmission(self._membership, self._queue, self._reporter)
        self._forwarder = RequestForwarder(self._membership, self._queue, self._power.bars, self._reporter, self._out)
        delays = FencingDelays(node, chance, self._registry, self._runs, self._power.answers, self._out)
        attempts = AttemptRunner(
            self._registry, self._runs, delays, self._out,
            lambda job, device: self._reporter.report_executor(job, node, device.id),
        )  # fmt: skip
        self._runner = JobRunner(
            queue=self._queue,
            membership=self._membership,
            registry=self._registry,
            runs=self._runs,
            power=self._power,
            attempts=attempts,
            forwarder=self._forwarder,
            watchdog=WatchdogFallback(self._watchdogs, self._membership, self._reporter, self._out),
            reporter=self._reporter,
            history=self._history,
            clock=self._clock,
            out=self._out,
        )
        self._has_requested_history = False
        self._first_life = 0
        """This node's first generation since the controller started."""
        self._orphaned_runs: dict[int, str] = {}
        """The target of each agent run whose result was lost but whose device may still act.

        A later successful run does not clear the entry, because the orphaned agent may still reach the device.
        """

    def handle(self, event: FencerEvent, now: Milliseconds) -> list[FencerEffect]:
        """Handle one event and return the effects to perform, in order."""
        self._clock.now = now
        self._dispatch_event(event, now)
        # A superseded power-on goes first, because it would keep the next job for its target queued.
        self._runner.drop_outdated_power_ons()
        self._runner.start_queued_jobs()
        # Polls make way for the jobs before any call starts, because most devices support only one session.
        targets = {job.target for job in self._queue.all_jobs() if job.stage is not JobStage.POWER_ON_PAUSE}
        self._power.advance(targets, now)
        self._start_queued_runs()
        effects = list(self._out)
        self._out.clear()
        return effects

    def records(self, target: str = "") -> tuple[FenceRecord, ...]:
        """Return the fencing history of one target node, or of all nodes, newest first."""
        return self._history.newest_first(target)

    @property
    def node(self) -> str:
        """The name of the local node."""
        return self._node

    @property
    def resets(self) -> tuple[str, ...]:
        """The nodes that may still be rebooted or powered off because of a request handled by this fencer."""
        going_on = {each.target for each in self._queue.all_jobs() if each.action != "on"}
        return tuple(sorted(going_on.union(self._orphaned_runs.values())))

    @property
    def lost_targets(self) -> list[str]:
        """The nodes whose return would withdraw a job."""
        return [job.target for job in self._queue.all_jobs() if job.for_loss and not job.withdrawn]

    @property
    def bars(self) -> tuple[PowerSource, ...]:
        """The devices that are not used for a target, because they have reported it as off while it was running."""
        return self._power.bars.active

    @property
    def configuration(self) -> DevicesChanged:
        """The devices and levels in use."""
        return self._registry.configuration

    def speed_of(self, device: Device) -> DeviceSpeed:
        """Return a device's metadata and the duration of its status queries."""
        return DeviceSpeed(self._registry.metadata(device), self._power.answers.status_ms(device))

    def is_racing(self, target: str, now: Milliseconds) -> bool:
        """Return whether a node is being fenced for its loss, or an unconfirmed command may still switch it off."""
        jobs = (job for job in self._queue.all_jobs() if job.target == target and not job.is_answered)
        return now < self._runner.racing_until.get(target, 0) or any(job.takes_turn for job in jobs)

    def _dispatch_event(self, event: FencerEvent, now: Milliseconds) -> None:
        match event:
            case DevicesChanged():
                self._devices_changed(event)
            case FencerMembers():
                self._members_changed(event)
            case SilenceChanged(silent):
                self._power.silence_changed(silent)
            case PowerTested():
                self._power.tested(event, now)
            case BarsRestored(bars):
                self._power.add_bars(bars, self._node)
            case HistoryWanted(members):
                self._request_history_once(members)
            case OwnResetsKnown(nodes):
                self._watchdogs.set_promises(nodes)
                self._runner.check_watchdog_deadlines()
            case FenceRequested():
                self._clock.set_wall_time(event.wall)
                self._admission.admit_local_request(event)
            case QuorumLost():
                # The lost node may now belong to the partition with quorum, and be running the resources.
                for job in [job for job in self._queue.all_jobs() if job.for_loss and not job.begun]:
                    self._runner.withdraw_job(job, _NO_QUORUM)
            case TargetAnswered(target):
                # An answer refutes only the loss. It does not repair a failed stop or cancel a user's request.
                for job in [job for job in self._queue.all_jobs() if job.for_loss and job.target == target]:
                    self._runner.withdraw_job(job, _TARGET_REACHABLE)
            case AgentRan():
                self._clock.set_wall_time(event.wall)
                self._agent_ran(event)
            case ExecutorLost():
                self._executor_lost()
            case FenceConfirmed():
                self._clock.set_wall_time(event.wall)
                self._confirm_manually(event)
            case HistoryCleaned():
                self._history.clean_up(event.target)
            case PeerSaid():
                self._on_peer_message(event)
            case TimerFired():
                self._timer_fired(event.name)
            case _:
                assert_never(event)

    def _timer_fired(self, name: str) -> None:
        kind, _, number = name.removeprefix("fence:").partition(":")
        if kind == "run":
            self._run_expired(int(number))
        elif kind == "unanswered":
            self._orphaned_runs.pop(int(number), None)
        elif (job := self._queue.get(int(number))) is not None:
            self._runner.timer_fired(job, kind)

    def _devices_changed(self, event: DevicesChanged) -> None:
        self._registry.configure(event)
        self._watchdogs.configure(event)
        self._power.devices_changed()
        for problem in unreadable(event.levels):
            text = f"{problem}; nodes that the pattern might match cannot be fenced until the pattern is corrected"
            self._log("error", "fence.level", text)
        # A started job keeps its plan, so that no level is left half done. It uses the new devices only if it fails.
        for job in self._queue.all_jobs():
            job.outdated = job.stage is not JobStage.QUEUED
        # Fetch the metadata now, so that fencing need not wait for it.
        fetch_missing_metadata(self._registry, self._runs)

    def _confirm_manually(self, event: FenceConfirmed) -> None:
        if self._membership.is_member(event.target):
            # A member is certainly up, so the administrator may have confused two names. Accepting this would start its
            # resources a second time.
            self._reporter.reject_confirmation(event, "the node is still sending heartbeats. Power it off and retry")
            return
        # The administrator vouches for the machine as it is now, which covers its latest generation.
        life = self._membership.generation_of(event.target)
        for job in self._queue.all_jobs():
            if job.fences(event.target):
                job.life = life
                self._runner.finish_job(job, JobResult(ok=True, by=event.client, device=MANUAL))
        self._reporter.report_confirmation(event, life)

    # Membership and peers

    def _members_changed(self, event: FencerMembers) -> None:
        before = self._membership.members
        self._membership.update(event)
        self._history.members_changed(event.members, self._membership.generations.get(self._node))
        self._power.members_changed(event.members, self._membership.generations)
        self._report_pause()
        self._runner.withdraw_needless_jobs()
        self._forwarder.resend_requests(event.members)  # The view change may have dropped requests or replies.
        self._forget_members([name for name in before if name not in event.members])
        new = tuple(name for name in event.members if name not in before)
        self._history.greet(new, [name for name in event.members if name in before])
        if event.asks:
            self._request_history_once(new)

    def _request_history_once(self, members: tuple[str, ...]) -> None:
        if (others := tuple(name for name in members if name != self._node)) and not self._has_requested_history:
            self._has_requested_history = True
            self._history.request_from(others)

    def _report_pause(self) -> None:
        """Report to the other members that this node has a new generation without having been reset."""
        life = self._membership.generation_of(self._node)
        self._first_life = self._first_life or life
        if life != self._first_life and len(self._membership.members) > 1:
            self._out.append(SendFencer((), ShareRecords((), first_life=self._first_life)))

    def _extend_to_resumed(self, target: str, first_life: int) -> None:
        """Let the running jobs cover a paused node's new generation. Their reset is evidently still to come."""
        for job in self._queue.all_jobs():
            # A controller that started after the job's generation may be the result of the reset. It is not covered.
            if job.target == target and job.action != "on" and job.begun and 0 < first_life <= job.life:
                job.mark_begun(self._membership.generation_of(target))

    def _forget_members(self, gone: list[str]) -> None:
        for name in gone:
            self._history.lose(name, self._clock.wall_time)
        # A job continues without its requester, because its device may have started and a success must be recorded.
        for job in self._queue.all_jobs():
            job.waiters = [w for w in job.waiters if not (isinstance(w, RemoteWaiter) and w.sender in gone)]
        self._runner.members_left(gone)

    def _on_peer_message(self, event: PeerSaid) -> None:
        match event.message:
            case ShareRecords():
                self._on_shared_records(event.sender, event.message)
            case ForwardRequest():
                self._admission.admit_forwarded_request(event.sender, event.message)
            case ForwardResult():
                self._runner.forward_answered(event.sender, event.message)
            case ResetYourself(incarnation):
                # A delayed request for an earlier incarnation must not reset this node again.
                if incarnation == self._membership.generations.get(self._node):
                    reason = f"{event.sender} asked this node to reset itself, because no device can fence this node"
                    self._out.append(ResetOrdered(reason))

    def _on_shared_records(self, sender: str, message: ShareRecords) -> None:
        going_on = {job.record.key for job in self._queue.all_jobs()}
        self._history.merge(message, going_on, self._clock.wall_time)
        self._power.received(sender, message, self._clock.now)
        self._extend_to_resumed(sender, message.first_life)
        if message.asks:
            self._history.send_to(sender)
            self._forwarder.resend_requests((sender,))  # The restarted controller has lost earlier requests.

    # Agent calls

    def _start_queued_runs(self) -> None:
        """Start the queued fence agent calls whose devices are free."""
        runs, effects = self._runs.start(self._clock.now)
        self._out += effects
        for run in runs:
            if (job := self._queue.get(run.job)) is not None:
                self._runner.run_started(job, run)

    def _agent_ran(self, event: AgentRan) -> None:
        run, effects = self._runs.end(event.run)
        self._out += effects
        if run is None:
            # The job has already been answered, so a late success must not count. The cluster may have acted on that
            # reply, and the node may have returned since.
            self._log("warning", "fence.late", "ignoring a fence agent's result that came too late")
            return
        self._deliver_run_result(run, event)

    def _executor_lost(self) -> None:
        for number in self._runs.started():
            run, effects = self._runs.end(number)
            self._out += effects
            if run is not None:  # The failure of an earlier call may have ended its job and killed this call.
                self._track_orphaned_run(run)
                self._fail_run(run, "the executor that ran the agent died")

    def _track_orphaned_run(self, run: DeviceRun) -> None:
        """Record that the result of a fence agent call was lost.

        The device may still fence the target until the call times out.
        """
        job = self._queue.get(run.job)
        if run.purpose == "act" and run.action != "on" and run.started is not None and job is not None:
            self._orphaned_runs[run.number] = job.target
            until = Milliseconds(run.started + run.order.timeout_ms)
            self._out.append(SetTimer(f"fence:unanswered:{run.number}", until))

    def _run_expired(self, number: int) -> None:
        run, effects = self._runs.expire(number)
        self._out += effects
        if run is not None:
            self._fail_run(run, "the executor did not answer in time", TIMED_OUT)

    def _fail_run(self, run: DeviceRun, problem: str, cause: str = "") -> None:
        """Treat a call without a result as failed, because only exit status 0 shows that the target is down."""
        self._deliver_run_result(run, AgentRan(run.number, None, "", problem, self._clock.wall_time, cause))

    def _deliver_run_result(self, run: DeviceRun, result: AgentRan) -> None:
        """Pass the result of an agent run to the jobs that are waiting for it."""
        # The power watch comes first, because a job's next step depends on the device's latest answer.
        self._power.run_ended(run, result.exit_code, result.output, self._clock.now)
        if run.purpose == "metadata":
            self._store_metadata(run.device, result)
            self._runner.metadata_run_ended(run)
        elif (job := self._queue.get(run.job)) is not None:
            self._runner.run_ended(job, run, result)

    def _store_metadata(self, device: Device, result: AgentRan) -> None:
        try:
            self._registry.store_metadata(device, result.exit_code, result.output)
        except MetadataError as error:
            text = f"cannot read the metadata of {device.agent}: {error}"
            self._log("warning", "fence.metadata", text, device=device.id, agent=device.agent)

    def _log(self, level: Level, event: str, text: str, **fields: str | int | bool) -> None:
        self._out.append(Note(level, event, text, fields))
