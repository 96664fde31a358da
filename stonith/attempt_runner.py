"""Runs the agents of one fencing attempt within the windows of the lease, and follows commands with unknown results."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto

from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer
from stonith.agent_call_queue import DeviceRun, DeviceRuns, describe_end
from stonith.device import DEFAULT_QUERY_TIMEOUT_MS, Device
from stonith.device_registry import DeviceRegistry
from stonith.events import AgentRan, FencerEffect, PowerOffMeasured
from stonith.fence_race import DeviceSpeed, assumed_power_off_ms
from stonith.fencing_attempt import FencingAttempt
from stonith.fencing_delays import DeviceUnreachable, FencingDelays
from stonith.fencing_job import FencingJob, JobStage, SentCommand
from stonith.fencing_plan import Alternative, DeviceStep, with_separate_off
from stonith.messages import TIMED_OUT
from stonith.power_agents import OFF

POWER_ON_PERIOD_MS = 600_000
"""How long after a fencing a failed power-on is repeated. Later, an administrator may be working on the machine."""
_POWER_ON_PAUSE_MS = 20_000
_POLL_MS = 500
_ALREADY_OFF = "Already OFF"
"""The output with which the agents' common library reports that it sent no command."""


class Outcome(Enum):
    """The state of a job after an event of its attempt."""

    PENDING = auto()
    FENCED = auto()
    """All mandatory steps have succeeded; see `FencingAttempt`."""
    FAILED = auto()
    CANCELLED = auto()
    """The job was withdrawn, and no command is unaccounted for."""
    ENDED = auto()
    """The power-on after the job's result has ended."""


class AttemptRunner:
    """Runs the stages from DELAYING to FOLLOWING, and the power-on, of all jobs."""

    def __init__(
        self,
        registry: DeviceRegistry,
        runs: DeviceRuns,
        delays: FencingDelays,
        out: list[FencerEffect],
        on_device: Callable[[FencingJob, Device], None],
    ) -> None:
        """Create the runner. It calls `on_device` whenever a job begins to use a device."""
        self._registry = registry
        self._runs = runs
        self._delays = delays
        self._out = out
        self._on_device = on_device

    def begin(self, job: FencingJob, alternative: Alternative, delay_ms: int, now: Milliseconds) -> Outcome:
        """Begin an attempt after its device's delay, to which `delay_ms` is added."""
        if job.race is not None:
            alternative = with_separate_off(alternative, self._registry.metadata(alternative[0].device))
        attempt = job.attempt = FencingAttempt(alternative, job.timeout_ms)
        return self._act_after_delay(job, attempt, now, delay_ms)

    def _act_after_delay(
        self, job: FencingJob, attempt: FencingAttempt, now: Milliseconds, delay_ms: int = 0
    ) -> Outcome:
        if self._delays.begin(job, attempt, delay_ms, now):
            return self.act(job, now)
        if job.wait is not None and job.wait.contact is not None:
            self._on_device(job, job.wait.contact.device)
        return Outcome.PENDING

    def act(self, job: FencingJob, now: Milliseconds) -> Outcome:
        """Run the next step. A user's request waits for the optional power-on, but a failover does not."""
        attempt = job.attempt
        assert attempt is not None
        step = attempt.step
        if not job.is_answered and (step is None or (step.may_fail and not job.by_people)):
            return Outcome.FENCED
        if step is None:
            return self._repeat_power_on(job, attempt, now)
        if step.may_fail and attempt.pause_ms:
            self._out.append(SetTimer(job.pause_timer, Milliseconds(now + attempt.pause_ms)))
            attempt.pause_ms = 0
            return Outcome.PENDING
        if job.withdrawn and not step.may_fail and self._is_reversible(attempt):
            return self.cancel(job, now)
        if step.may_fail or job.withdrawn or job.window_closes is None or now < job.window_closes:
            return self._run_step(job, attempt, now)
        return self._act_after_delay(job, attempt, now)

    def _run_step(self, job: FencingJob, attempt: FencingAttempt, now: Milliseconds) -> Outcome:
        step = attempt.step
        assert step is not None
        if not job.is_answered:
            job.stage = JobStage.ACTING
        timeout_ms = attempt.left_ms
        if job.window_closes is not None and now < job.window_closes and self._is_killable(step):
            self._out.append(SetTimer(job.window_timer, job.window_closes))
            timeout_ms = min(timeout_ms, job.window_closes - now)  # This applies even if the controller fails.
        parameters = self._registry.parameters(step.device, step.action, job.target)
        if (job.wait is not None or step.may_fail) and step.device.agent_delay_ms:
            parameters["delay"] = "0"  # The wait included the agent's delay.
        if self._registry.deferred_power_wait_ms(step):
            parameters["power_wait"] = "0"
        if attempt.uses_full_timeout:
            parameters |= self._registry.timeout_parameters(step.device, attempt.left_ms)
        self._runs.begin(job.number, "act", step.device, step.action, parameters, timeout_ms)
        self._on_device(job, step.device)
        return Outcome.PENDING

    def _repeat_power_on(self, job: FencingJob, attempt: FencingAttempt, now: Milliseconds) -> Outcome:
        """Repeat a failed power-on later, because the device's outage may be brief."""
        assert job.fenced_at is not None
        repeatable = tuple(step for step in attempt.skipped if step.action == "on")
        if not repeatable or now >= job.fenced_at + POWER_ON_PERIOD_MS:
            return Outcome.ENDED
        job.stage = JobStage.POWER_ON_PAUSE
        job.attempt = FencingAttempt(repeatable, job.timeout_ms)
        self._out.append(SetTimer(job.delay_timer, Milliseconds(now + _POWER_ON_PAUSE_MS)))
        return Outcome.PENDING

    def timer_fired(self, job: FencingJob, kind: str, now: Milliseconds) -> Outcome:
        """Handle a job's timer of the kind `delay`, `window` or `pause`."""
        attempt = job.attempt
        assert attempt is not None
        match kind, job.stage:
            case "delay", JobStage.DELAYING if self._delays.timer_fired(job, attempt, now):
                return self.act(job, now)
            case "delay", JobStage.FOLLOWING:
                self._query_followed(job)
            case "delay", JobStage.POWER_ON_PAUSE:
                job.stage = JobStage.POWERING_ON
                return self.act(job, now)
            case "window", JobStage.ACTING if job.window_closes is not None:
                self._window_closed(job, attempt, now)
            case "pause", _:
                return self.act(job, now)
        return Outcome.PENDING

    # Results

    def run_ended(self, job: FencingJob, run: DeviceRun, result: AgentRan, now: Milliseconds) -> Outcome:
        """Handle the result of an agent call of the job's attempt."""
        attempt = job.attempt
        assert attempt is not None
        if job.stage is JobStage.DELAYING:
            try:
                may_act = self._delays.query_ended(job, attempt, run, result.exit_code, now)
            except DeviceUnreachable:
                job.record_failure(self._log_failure(job, run, result, attempt.tries, again=False), result.cause)
                return Outcome.FAILED
            return self.act(job, now) if may_act else Outcome.PENDING
        if run.purpose == "follow":
            return self._followed(job, now, is_off=result.exit_code == OFF)
        if result.exit_code == 0:
            return self._step_succeeded(job, attempt, result.output, now)
        return self._step_failed(job, attempt, run, result, now)

    def _step_succeeded(self, job: FencingJob, attempt: FencingAttempt, output: str, now: Milliseconds) -> Outcome:
        step = attempt.step
        assert step is not None
        assert attempt.started_at is not None
        if not step.may_fail and (attempt.tries > 1 or _ALREADY_OFF not in output):
            attempt.pause_ms = max(attempt.pause_ms, self._registry.deferred_power_wait_ms(step))
            if attempt.was_on and self._registry.shows_in_status(step):
                self._out.append(PowerOffMeasured(step.device, job.target, now - attempt.started_at))
        job.sent = None
        attempt.succeeded()
        return self.act(job, now)

    def _step_failed(
        self, job: FencingJob, attempt: FencingAttempt, run: DeviceRun, result: AgentRan, now: Milliseconds
    ) -> Outcome:
        step = attempt.step
        if step is not None and not step.may_fail and self._registry.shows_in_status(step):
            self._record_command(job, attempt, step, now)
        tries = attempt.tries
        again = attempt.failed(run.took_ms(now)) and not (job.withdrawn and self._is_reversible(attempt))
        text = self._log_failure(job, run, result, tries, again=again)
        if again and job.wait is not None and not attempt.done:
            return self._act_after_delay(job, attempt, now)
        if again or attempt.skip():
            return self.act(job, now)
        job.record_failure(text, result.cause)
        return Outcome.FAILED

    def _log_failure(self, job: FencingJob, run: DeviceRun, result: AgentRan, tries: int, *, again: bool) -> str:
        """Log a failed agent call, and return its description."""
        text = f"{run.action} by {run.device.id}: {describe_end(result.exit_code, result.errors or result.output)}"
        what = (
            f"{job.target} was fenced, but did not power on" if job.is_answered else f"fencing of {job.target} failed"
        )
        fields: dict[str, str | int | bool] = {
            "target": job.target, "device": run.device.id, "attempt": tries, "again": again
        }  # fmt: skip
        self._out.append(Note("warning", "fence.attempt_failed", f"{what}, {text}", fields))
        return text

    # Withdrawal

    def withdraw(self, job: FencingJob, now: Milliseconds) -> Outcome:
        """End a withdrawn job as soon as that leaves no device half done and no command unaccounted for."""
        attempt = job.attempt
        if attempt is not None and job.stage is JobStage.DELAYING and not self._is_reversible(attempt):
            self._stop_waiting(job)
            return self.act(job, now)
        is_under_way = job.begun and job.stage in (JobStage.ACTING, JobStage.FOLLOWING, JobStage.FORWARDED)
        only_listens = job.stage is JobStage.ACTING and attempt is not None and attempt.way[0].only_listens
        return Outcome.PENDING if is_under_way and not only_listens else self.cancel(job, now)

    def cancel(self, job: FencingJob, now: Milliseconds) -> Outcome:
        """End a withdrawn job, unless its last command may still switch the target off."""
        if job.sent is None or now >= job.sent.until:
            return Outcome.CANCELLED
        self._follow(job, job.withdrawn)
        return Outcome.PENDING

    def restoring_attempt(self, job: FencingJob) -> FencingAttempt | None:
        """Return an attempt that switches on the power supplies that a cancelled job has switched off, if any."""
        attempt = job.attempt
        if attempt is None or not attempt.done or not self._is_reversible(attempt):
            return None
        steps = tuple(DeviceStep(step.device, "on", may_fail=True) for step in attempt.done)
        return FencingAttempt(steps, job.timeout_ms)

    def _is_reversible(self, attempt: FencingAttempt) -> bool:
        """Return whether the completed steps, if any, have only switched off power supplies."""
        return all(map(self._registry.shows_in_status, attempt.done))

    def _stop_waiting(self, job: FencingJob) -> None:
        self._out += [*self._runs.kill(job.number), CancelTimer(job.delay_timer)]

    # Commands whose result is unknown

    def power_off_ms(self, job: FencingJob, device: Device) -> int:
        """Return how long a command of a job may take effect if the device has not been measured."""
        return assumed_power_off_ms(device, DeviceSpeed(self._registry.metadata(device)), job.timeout_ms)

    def _window_closed(self, job: FencingJob, attempt: FencingAttempt, now: Milliseconds) -> None:
        """Kill an agent that could otherwise send its command while the peer's window is open."""
        step = attempt.step
        if step is not None and self._is_killable(step):
            self._record_command(job, attempt, step, now)
            self._follow(job, "this node's time to send a power command has ended")

    def _is_killable(self, step: DeviceStep) -> bool:
        """Return whether `status` would reveal the result of a killed agent. Any other agent must finish."""
        return step.action == "off" and self._registry.shows_in_status(step)

    def _record_command(self, job: FencingJob, attempt: FencingAttempt, step: DeviceStep, now: Milliseconds) -> None:
        """Record that the agent of a step ends now without having confirmed its command."""
        timeout_ms = step.device.timeout_ms(step.part_of or step.action, job.timeout_ms)
        until = max(now + self.power_off_ms(job, step.device), (attempt.started_at or now) + timeout_ms)
        job.sent = SentCommand(attempt, step.device, Milliseconds(until))

    def _follow(self, job: FencingJob, reason: str) -> None:
        self._stop_waiting(job)
        job.stage = JobStage.FOLLOWING
        text = f"Checking whether {job.target} loses power. No further command is sent, because {reason}"
        self._out.append(Note("notice", "fence.following", text, {"target": job.target}))
        self._query_followed(job)

    def _query_followed(self, job: FencingJob) -> None:
        assert job.sent is not None
        device = job.sent.device
        parameters = self._registry.parameters(device, "status", job.target)
        timeout_ms = device.timeout_ms("status", DEFAULT_QUERY_TIMEOUT_MS)
        self._runs.begin(job.number, "follow", device, "status", parameters, timeout_ms)

    def _followed(self, job: FencingJob, now: Milliseconds, *, is_off: bool) -> Outcome:
        """Complete the step if its command took effect, because the target would otherwise stay off."""
        sent = job.sent
        assert sent is not None
        if not is_off and now < sent.until:
            self._out.append(SetTimer(job.delay_timer, Milliseconds(now + _POLL_MS)))
            return Outcome.PENDING
        job.sent = None
        if not is_off:
            job.record_failure(f"{sent.device.id} did not report that {job.target} is off", TIMED_OUT)
            return Outcome.FAILED
        attempt = job.attempt = sent.attempt
        if job.withdrawn and not attempt.is_decisive:
            attempt.succeeded()
            return self.act(job, now)
        job.for_loss = job.for_loss and not job.withdrawn
        job.withdrawn = ""
        attempt.tries += 1
        return self._run_step(job, attempt, now)
