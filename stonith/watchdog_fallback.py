"""The last stage of a fencing job: waiting for the target's watchdog, after all devices have failed on all members."""

from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from stonith.device import is_same_node
from stonith.events import FencerEffect, SendFencer, WatchdogPromise
from stonith.fencing_job import FencingJob, JobResult, JobStage, RemoteWaiter
from stonith.job_reporter import JobReporter
from stonith.membership import TARGET_REJOINED, Membership
from stonith.messages import WATCHDOG, ResetYourself
from stonith.watchdog_fencing import NotCertain, WatchdogFencing

_RESTARTED_EARLY = (
    "the node restarted and rejoined before the watchdog timeout, so it is unknown whether the watchdog reset it"
)


class WatchdogFallback:
    """Runs the stage OWN_RESET of all jobs. Each method returns the job's result, or None if the job keeps waiting."""

    def __init__(
        self, watchdogs: WatchdogFencing, membership: Membership, reporter: JobReporter, out: list[FencerEffect]
    ) -> None:
        self._watchdogs = watchdogs
        self._membership = membership
        self._node = membership.local_node
        self._reporter = reporter
        self._out = out

    def begin_wait(self, job: FencingJob, now: Milliseconds) -> JobResult | None:
        """Begin to wait for the target's watchdog, or fail the job if it cannot be relied on."""
        # For a forwarded job, the requesting member still has others to ask, and then waits for the watchdog itself.
        # The exception is a request from the target, which cannot witness its own reset.
        by_target = any(
            isinstance(each, RemoteWaiter) and is_same_node(each.sender, job.target) for each in job.waiters
        )
        if job.action != "on" and (job.local or by_target):
            try:
                promise = self._watchdogs.promised(job.target, job.life)
            except NotCertain as reason:
                job.problems += [str(reason)] if str(reason) else []
            else:
                return self._rely_on_promise(job, promise, now)
        return JobResult(ok=False, by=self._node, reason="; ".join(job.problems), cause=job.cause)

    def _rely_on_promise(self, job: FencingJob, promise: WatchdogPromise, now: Milliseconds) -> JobResult | None:
        job.stage = JobStage.OWN_RESET
        self._reporter.report_executor(job, WATCHDOG, WATCHDOG)
        if self._membership.is_member(job.target):
            # The target is still a member and keeps feeding its watchdog, so ask it to reset.
            job.mark_begun(self._membership.generation_of(job.target))
            limit = Milliseconds(now + job.timeout_ms)
            self._out += [SendFencer((job.target,), ResetYourself(job.life)), SetTimer(job.reset_timer, limit)]
            return None
        # All earlier attempts have failed by now, and waiting sends no command. The job can be withdrawn again.
        job.begun = False
        text = f"Waiting for the lost node {job.target} to be reset by its watchdog"
        if self._watchdogs.is_timeout_too_short(promise):
            text += (
                f"; fencing-watchdog-timeout is too short for the node's watchdog timeout of {promise.watchdog_ms} ms"
            )
        self._out.append(Note("notice", "fence.own_reset", text, {"target": job.target}))
        return self.check_deadline(job, now)

    def check_deadline(self, job: FencingJob, now: Milliseconds) -> JobResult | None:
        """Return a success if the target's watchdog must have fired by now, or set a timer for that time."""
        if self._membership.is_member(job.target):
            if self._membership.has_restarted(job.target, job.life):
                # A restart of the cluster software looks the same as a reboot, so this is no confirmation.
                return JobResult(ok=False, by=self._node, reason=_RESTARTED_EARLY, cancelled=True)
            if not job.begun:
                return JobResult(ok=False, by=self._node, reason=TARGET_REJOINED, cancelled=True)
            return None  # The target was asked to reset, and has not left the view yet.
        # Recalculate the deadline each time. It moves if a node from another partition joins, because that node may
        # have acknowledged the target's heartbeats until then.
        try:
            down_at = self._watchdogs.down_at(job.target, job.life)
        except NotCertain as reason:
            return JobResult(ok=False, by=self._node, reason=str(reason))
        if now >= down_at:
            return JobResult(ok=True, by=WATCHDOG, device=WATCHDOG)
        self._out.append(SetTimer(job.reset_timer, down_at))
        return None

    def timer_fired(self, job: FencingJob, now: Milliseconds) -> JobResult | None:
        """Handle the job's `reset_timer`. Its expiry alone never proves a reset."""
        if self._membership.is_member(job.target):
            return JobResult(ok=False, by=self._node, reason="the node did not reset itself when requested")
        return self.check_deadline(job, now)
