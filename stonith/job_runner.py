"""Takes each fencing job through its stages: the local devices, the other members and the target's watchdog."""

from heartbeat.lease_terms import STALL_MS
from ipc.log.record import Note
from ipc.timers import CancelTimer
from stonith.agent_call_queue import DeviceRun, DeviceRuns
from stonith.attempt_runner import AttemptRunner, Outcome
from stonith.device import Device, is_same_node
from stonith.device_registry import DeviceRegistry
from stonith.device_search import DeviceSearch
from stonith.events import AgentRan, FencerEffect
from stonith.fencer_clock import FencerClock
from stonith.fencing_attempt import FencingAttempt
from stonith.fencing_job import FencingJob, JobResult, JobStage
from stonith.history import FencingHistory
from stonith.job_queue import JobQueue
from stonith.job_reporter import JobReporter
from stonith.membership import Membership
from stonith.messages import TIMED_OUT, ForwardResult
from stonith.power_watch import PowerWatch
from stonith.request_forwarder import RequestForwarder
from stonith.topology import UnreadableLevel
from stonith.watchdog_fallback import WatchdogFallback


class JobRunner:
    """Decides which stage of a job follows, and when the job ends.

    `AttemptRunner`, `RequestForwarder` and `WatchdogFallback` run the stages and return their outcome. They never end a
    job, so every result passes through `finish_job`.
    """

    def __init__(
        self,
        *,
        queue: JobQueue,
        membership: Membership,
        registry: DeviceRegistry,
        runs: DeviceRuns,
        power: PowerWatch,
        attempts: AttemptRunner,
        forwarder: RequestForwarder,
        watchdog: WatchdogFallback,
        reporter: JobReporter,
        history: FencingHistory,
        clock: FencerClock,
        out: list[FencerEffect],
    ) -> None:
        self._node = membership.local_node
        self._queue = queue
        self._membership = membership
        self._registry = registry
        self._runs = runs
        self._power = power
        self._attempts = attempts
        self._forwarder = forwarder
        self._watchdog = watchdog
        self._reporter = reporter
        self._history = history
        self._clock = clock
        self._out = out
        self.racing_until: dict[str, int] = {}
        """The time until which an unconfirmed command to each lost node may take effect."""

    def start_queued_jobs(self) -> None:
        """Start the queued jobs that may run.

        Call this after an event has been fully handled, not while another job is being completed. A new job can finish
        immediately, which would re-enter the completion code.
        """
        while (job := self._queue.next_startable_job(concurrent=self._registry.configuration.concurrent)) is not None:
            self._start_job(job)

    def timer_fired(self, job: FencingJob, kind: str) -> None:
        """Handle a timer of a job. A timer of a stage that the job has left is ignored."""
        if kind in ("delay", "window", "pause") and job.attempt is not None:
            self._apply_outcome(job, self._attempts.timer_fired(job, kind, self._clock.now))
        elif kind == "forward" and job.stage is JobStage.FORWARDED:
            self._forward_failed(job, f"{job.asked[-1]} did not answer in time", TIMED_OUT)
        elif kind == "reset" and job.stage is JobStage.OWN_RESET:
            self._finish_if_decided(job, self._watchdog.timer_fired(job, self._clock.now))

    # The local devices

    def _start_job(self, job: FencingJob) -> None:
        if job.fences(self._node):
            # This node could not report the result of its own fencing.
            job.problems.append("a node cannot fence itself")
            self._try_elsewhere(job)
            return
        job.stage = JobStage.GATHERING
        if not self._registry.devices:
            job.problems.append("no fencing device is configured")
        unanswering = self._power.unanswering_devices(job.target, self._clock.now)
        job.inquiry = DeviceSearch(self._registry, self._runs, job.number, job.target, unanswering)
        self._continue_search(job, job.inquiry)

    def _continue_search(self, job: FencingJob, search: DeviceSearch) -> None:
        if search.advance():
            self._plan_alternatives(job, search.reaching)

    def _plan_alternatives(self, job: FencingJob, usable: list[Device]) -> None:
        try:
            job.plan = self._registry.alternatives(
                job.target,
                job.action,
                usable,
                on_target=self._membership.is_local_node(job.target),
                is_up=self._membership.is_member(job.target),
            )
        except UnreadableLevel as error:
            # The level might require several devices for this target. One device alone could leave it running.
            job.record_failure(str(error))
        else:
            if not job.plan and self._registry.devices:
                what = "switch on" if job.action == "on" else "fence"
                job.problems.append(f"no device can {what} {job.target}")
        self._try_next_alternative(job, job.delay_ms)

    def _try_next_alternative(self, job: FencingJob, delay_ms: int = 0) -> None:
        """Try the next level or device after its delay, to which `delay_ms` is added."""
        if job.action != "on":
            # Revise before each alternative, because a device may have been barred while the previous one ran.
            job.plan, bars = self._power.revise_plan(job.plan, job.target, self._clock.now)
            job.problems += bars
        if not job.plan or job.withdrawn:
            self._try_elsewhere(job)
            return
        self._apply_outcome(job, self._attempts.begin(job, job.plan.pop(0), delay_ms, self._clock.now))

    def _apply_outcome(self, job: FencingJob, outcome: Outcome) -> None:
        """Take the step that follows the outcome of a job's attempt."""
        match outcome:
            case Outcome.PENDING if job.race is not None:
                self._reporter.report_race_wait(job)
            case Outcome.FENCED:
                assert job.attempt is not None
                # Report before the power-on, which can take 20 s or more and would only delay the failover.
                self.finish_job(job, JobResult(ok=True, by=self._node, device=",".join(job.attempt.devices)))
                self._begin_power_on(job, job.attempt)
            case Outcome.FAILED:
                self._try_next_alternative(job)
            case Outcome.CANCELLED:
                self.finish_job(job, JobResult(ok=False, by=self._node, reason=job.withdrawn, cancelled=True))
                # The target keeps running, so it must not be left with only some of its power supplies.
                if (attempt := self._attempts.restoring_attempt(job)) is not None:
                    self._begin_power_on(job, attempt)
            case Outcome.ENDED:
                self._queue.remove(job)

    def run_started(self, job: FencingJob, run: DeviceRun) -> None:
        """Record that an agent call of a job has left its device's queue."""
        if run.purpose != "act" or job.attempt is None:
            return
        job.begun = True
        if job.attempt.started_at is None:
            job.attempt.started_at = self._clock.now
            job.attempt.was_on = self._is_target_on(job, run.device)
        # The last mandatory device takes the target down, so a success covers the incarnation that exists now. It
        # proves nothing about an incarnation that starts later.
        if job.attempt.is_decisive:
            job.mark_begun(self._membership.generation_of(job.target))

    def _is_target_on(self, job: FencingJob, device: Device) -> bool:
        """Return whether the target is a member, or was queried and not reported as off."""
        was_queried = job.wait is not None and job.wait.contact is not None
        is_known = was_queried or self._membership.is_member(job.target)
        return is_known and not self._power.answers.is_off(device, job.target, self._clock.now)

    def run_ended(self, job: FencingJob, run: DeviceRun, result: AgentRan) -> None:
        """Handle the result of an agent call of a job."""
        if run.purpose == "query":
            assert job.inquiry is not None
            if problem := job.inquiry.answered(run, result.exit_code, result.output, result.errors):
                job.record_failure(problem, result.cause)
            self._continue_search(job, job.inquiry)
        else:
            self._apply_outcome(job, self._attempts.run_ended(job, run, result, self._clock.now))

    def metadata_run_ended(self, run: DeviceRun) -> None:
        """Continue the device searches that were waiting for a metadata call, which all jobs share."""
        for job in self._queue.all_jobs():
            if job.inquiry is not None and job.inquiry.run_finished(run.number):
                self._continue_search(job, job.inquiry)

    # The other members and the watchdog

    def _try_elsewhere(self, job: FencingJob) -> None:
        """Forward a job to the next member that has not tried it. If all have tried, use watchdog fencing."""
        # A job that had begun could not be withdrawn when its target returned. No attempt is running now, so it can.
        job.withdrawn = job.withdrawn or self._reason_to_withdraw(job)
        if job.withdrawn:
            self._apply_outcome(job, self._attempts.cancel(job, self._clock.now))
        elif job.outdated:
            # An administrator may just have corrected the device that failed, so try this node again first.
            job.restart()
            self._start_job(job)
        elif not self._forwarder.forward_to_next_member(job, self._clock.now):
            self._finish_if_decided(job, self._watchdog.begin_wait(job, self._clock.now))

    def forward_answered(self, sender: str, reply: ForwardResult) -> None:
        """Handle a member's reply to a forwarded request."""
        job = self._forwarder.job_awaiting_reply(sender, reply.key)
        if job is None:
            # The job has moved on, and may by now be for a later incarnation than the one that the sender fenced.
            text = f"ignoring a fencing result from {sender} that came too late"
            self._out.append(Note("warning", "fence.late", text, {}))
        elif reply.ok:
            self.finish_job(job, JobResult(ok=True, by=sender, device=reply.device))
        else:
            self._forward_failed(job, f"on {sender}: {reply.reason}", reply.cause)

    def members_left(self, gone: list[str]) -> None:
        """Stop waiting for members that have left. Their silence is a failure, even if their device has acted."""
        for job in self._queue.all_jobs():
            if job.stage is JobStage.FORWARDED and job.asked[-1] in gone:
                self._forward_failed(job, f"{job.asked[-1]} left the cluster while handling the fencing request")

    def _forward_failed(self, job: FencingJob, problem: str, cause: str = "") -> None:
        self._out.append(CancelTimer(job.forward_timer))
        job.record_failure(problem, cause)
        self._try_elsewhere(job)

    def check_watchdog_deadlines(self) -> None:
        """Check the jobs that are waiting for a watchdog, after the nodes' reset promises have changed."""
        for job in self._queue.jobs_in(JobStage.OWN_RESET):
            self._finish_if_decided(job, self._watchdog.check_deadline(job, self._clock.now))

    # Withdrawal

    def withdraw_needless_jobs(self) -> None:
        """Withdraw the jobs whose target has returned in the current view."""
        for job in self._queue.all_jobs():
            if reason := self._reason_to_withdraw(job):
                self.withdraw_job(job, reason)

    def _reason_to_withdraw(self, job: FencingJob) -> str:
        return self._membership.reason_to_withdraw(job.target, job.life, by_people=job.by_people, for_loss=job.for_loss)

    def withdraw_job(self, job: FencingJob, reason: str) -> None:
        """Cancel a job as soon as none of its commands is unaccounted for.

        Once a device may have started, only a job for a lost node is withdrawn. Any other job completes its attempt.
        """
        if job.withdrawn or (job.begun and not job.for_loss):
            return
        job.withdrawn = reason
        self._apply_outcome(job, self._attempts.withdraw(job, self._clock.now))

    # Completion

    def _finish_if_decided(self, job: FencingJob, result: JobResult | None) -> None:
        if result is not None:
            self.finish_job(job, result)

    def finish_job(self, job: FencingJob, result: JobResult) -> None:
        """End a job and report its result."""
        self._queue.remove(job)
        # Kill the agents before reporting, because the cluster acts on the result and expects no further command.
        self._out += self._runs.kill(job.number)
        self._out += map(CancelTimer, (job.delay_timer, job.window_timer, job.forward_timer, job.reset_timer))
        if job.takes_turn and job.begun and not result.ok and job.attempt is not None:
            # A failed agent may still have sent its command. The lease must stay in use until that can no longer take
            # effect, or both nodes of a pair could lose power.
            slowest_ms = max(self._attempts.power_off_ms(job, device) for device in job.attempt.way)
            self.racing_until[job.target] = self._clock.now + STALL_MS + slowest_ms
        self._reporter.report_result(job, result)
        if result.ok:
            self._finish_covered_jobs(job, result)

    def _finish_covered_jobs(self, done: FencingJob, result: JobResult) -> None:
        """After a successful fencing, also complete the waiting jobs that would fence the same incarnation again."""
        for other in self._queue.all_jobs():
            same = is_same_node(other.target, done.target) and other.action == done.action != "on"
            # A job for a later or an unknown generation needs its own fencing.
            if same and not other.begun and 0 < other.life <= done.life:
                other.life = done.life
                self.finish_job(other, result)

    # The power-on after the result

    def _begin_power_on(self, finished: FencingJob, attempt: FencingAttempt) -> None:
        # The power-on stays in the queue as a job, so that another job for the target waits for it.
        job = finished.power_on(self._clock.now, self._history.newest_first(finished.target))
        job.attempt = attempt
        self._queue.add(job)
        self._apply_outcome(job, self._attempts.act(job, self._clock.now))

    def drop_outdated_power_ons(self) -> None:
        """Stop repeating a power-on that another request, a configuration change or the node's return supersedes.

        A later request may be meant to keep the node off, and a repeated power-on would undo it.
        """
        for job in self._queue.jobs_in(JobStage.POWER_ON_PAUSE):
            others = (other for other in self._queue.all_jobs() if other is not job)
            is_requested = any(is_same_node(other.target, job.target) for other in others)
            keys = (record.key for record in self._history.newest_first(job.target))
            is_requested_elsewhere = not job.earlier_keys.issuperset(keys)
            has_returned = self._membership.has_restarted(job.target, job.life)
            if is_requested or is_requested_elsewhere or job.outdated or has_returned:
                self._queue.remove(job)
                self._out.append(CancelTimer(job.delay_timer))
