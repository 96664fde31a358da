"""Holds a fencing job back until its delays have passed and, in a fence race, until the lease allows a command."""

from __future__ import annotations

from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from stonith.agent_call_queue import DeviceRun, DeviceRuns
from stonith.device import Chance, Device
from stonith.device_registry import DeviceRegistry
from stonith.events import FencerEffect
from stonith.fence_race import delay_range_ms
from stonith.fencing_attempt import FencingAttempt
from stonith.fencing_job import FencingJob, JobStage, TurnWait
from stonith.messages import SKIP_DELAYS
from stonith.power_agents import OFF
from stonith.power_answers import PowerAnswers
from stonith.rejoin_wait import REJOIN_MS, DeviceContact, slow_ports_ms
from stonith.timeline import OWN_SLOT_MS

_YIELD_PER_OUTAGE = 5
_YIELD_FOR_OUTAGE_MS_MAX = 140_000
"""After an outage of its device, release 1.2 retries up to 60 s late and then adds up to 80 s to its turn."""


class DeviceUnreachable(Exception):
    """The device of a lost node answered no query, so it must not be used."""


class FencingDelays:
    """Runs the stage DELAYING of all jobs. `begin`, `timer_fired` and `query_ended` return whether the job may act."""

    def __init__(
        self,
        node: str,
        chance: Chance,
        registry: DeviceRegistry,
        runs: DeviceRuns,
        answers: PowerAnswers,
        out: list[FencerEffect],
    ) -> None:
        self._node = node
        self._chance = chance
        self._registry = registry
        self._runs = runs
        self._answers = answers
        self._out = out

    def begin(self, job: FencingJob, attempt: FencingAttempt, requested_ms: int, now: Milliseconds) -> bool:
        """Begin the wait before an attempt. `requested_ms` is added to the device's delay."""
        way = attempt.way
        has_delay = job.action != "on" and job.delay_ms != SKIP_DELAYS
        drawn_ms = way[0].delay_ms(job.target, self._chance) if has_delay else 0
        job.wait = None
        job.window_closes = None
        if not job.takes_turn:
            return self._pause(job, requested_ms + drawn_ms, now)
        if way[0].only_listens:
            return self._pause(job, drawn_ms, now)
        if job.race is not None and job.race.is_first and not job.delay_ms:
            delay_ms = delay_range_ms(way, job.target)[0]  # A random part would only put the window at risk.
        else:
            requested_ms = job.delay_ms if job.race is not None else requested_ms
            delay_ms = requested_ms + drawn_ms + sum(each.agent_delay_ms for each in way)
        job.wait = TurnWait(now, Milliseconds(now + delay_ms), self._contact(job, attempt, now))
        return self._advance(job, attempt, job.wait, now)

    def _contact(self, job: FencingJob, attempt: FencingAttempt, now: Milliseconds) -> DeviceContact | None:
        """Return the contact with the first device that can be queried, including its answers during the silence."""
        device = next((each for each in attempt.way if self._can_query(each)), None)
        if device is None:
            return None
        since = now - (job.race.absent_ms if job.race is not None else 0)
        contact = DeviceContact(device, attempt.left_ms, self._answers.status_ms(device) or 0, since, now)
        answering_since = self._answers.answering_since(device, job.target, now)
        if answering_since is not None and not job.begun:
            contact.resume(answering_since)
        return contact

    def _can_query(self, device: Device) -> bool:
        return self._registry.supports_status(device) and not device.is_sbd

    def timer_fired(self, job: FencingJob, attempt: FencingAttempt, now: Milliseconds) -> bool:
        """Continue a delayed job."""
        wait = job.wait
        if wait is not None and wait.contact is not None and now < wait.until:
            self._query(job, wait.contact)
            return False
        return not self._reads_own_slot(job, attempt) and self._continue(job, attempt, now)

    def query_ended(
        self, job: FencingJob, attempt: FencingAttempt, run: DeviceRun, exit_code: int | None, now: Milliseconds
    ) -> bool:
        """Handle the result of a query that this class started. Raises DeviceUnreachable."""
        if run.purpose == "own slot":
            return self._await_own_reset(job, now) if exit_code == OFF else self._continue(job, attempt, now)
        assert job.wait is not None
        contact = job.wait.contact
        assert contact is not None
        if exit_code == 0 or (exit_code == OFF and run.action == "status"):
            contact.answered(run, now, is_off=exit_code == OFF)
        elif not contact.failed(run, now):
            raise DeviceUnreachable
        return self._advance(job, attempt, job.wait, now)

    def _continue(self, job: FencingJob, attempt: FencingAttempt, now: Milliseconds) -> bool:
        return job.wait is None or self._advance(job, attempt, job.wait, now)

    def _advance(self, job: FencingJob, attempt: FencingAttempt, wait: TurnWait, now: Milliseconds) -> bool:
        """Return whether the job may act now. Otherwise query the device, or set the timer."""
        contact = wait.contact
        said_off = contact.device if contact is not None and contact.says_off else None
        if all(each is said_off or self._answers.is_off(each, job.target, now) for each in attempt.way):
            return True  # The agents check the status again, and send no command to a node that is off.
        if contact is not None and contact.answering_since is None:
            job.stage = JobStage.DELAYING
            self._query(job, contact)
            return False
        opens = max(now, wait.delayed_until, self._earliest_command(job, attempt, wait))
        if job.race is not None and job.race.lease is not None:
            opens, closes = map(Milliseconds, job.race.lease.window_after(opens))
            job.window_closes = closes
        if opens <= now:
            return job.race is None or job.race.is_first or not self._reads_own_slot(job, attempt)
        if opens != wait.until:
            wait.until = opens
            self._announce(job, opens - now)
        at = contact and contact.next_query_at(opens, now)
        self._out.append(SetTimer(job.delay_timer, at or opens))
        return False

    def _earliest_command(self, job: FencingJob, attempt: FencingAttempt, wait: TurnWait) -> Milliseconds:
        """Return when the target has had time to rejoin and, in a race without a lease, to take its own turn."""
        answered_at = wait.began
        outage_ms = 0
        if wait.contact is not None and wait.contact.answering_since is not None:
            answered_at = wait.contact.answering_since
            outage_ms = wait.contact.outage_ms
        rejoin_ms = max(job.grace_ms, REJOIN_MS if outage_ms else 0) + slow_ports_ms(outage_ms)
        at = answered_at + (0 if all(each.is_sbd for each in attempt.way) else rejoin_ms)
        if job.race is not None and job.race.lease is None and (job.delay_ms or not job.race.is_first):
            extra_ms = min(_YIELD_PER_OUTAGE * outage_ms, _YIELD_FOR_OUTAGE_MS_MAX)
            at = max(at, wait.began) + job.race.yield_ms + extra_ms
        return Milliseconds(at)

    def _reads_own_slot(self, job: FencingJob, attempt: FencingAttempt) -> bool:
        """With SBD, begin to check whether the target has already fenced this node.

        sbd polls its slot and flushes all filesystems before it resets the node, which can outlast the delay.
        """
        device = attempt.way[0]
        if device.agent != "fence_sbd" or job.has_read_own_slot:
            return False
        job.has_read_own_slot = True
        job.stage = JobStage.DELAYING
        parameters = self._registry.parameters(device, "status", self._node)
        self._runs.begin(job.number, "own slot", device, "status", parameters, OWN_SLOT_MS)
        return True

    def _await_own_reset(self, job: FencingJob, now: Milliseconds) -> bool:
        """Wait for sbd to reset this node. The wait ends, because the message may be stale."""
        text = f"Fencing of {job.target} is postponed, because this node's own SBD slot contains a fencing message"
        self._out.append(Note("warning", "fence.race_lost", text, {"target": job.target}))
        return self._pause(job, job.timeout_ms, now)

    def _pause(self, job: FencingJob, delay_ms: int, now: Milliseconds) -> bool:
        if delay_ms > 0:
            self._announce(job, delay_ms)
            self._out.append(SetTimer(job.delay_timer, Milliseconds(now + delay_ms)))
        return delay_ms <= 0

    def _announce(self, job: FencingJob, delay_ms: int) -> None:
        job.stage = JobStage.DELAYING
        text = f"Fencing of {job.target} starts in {-(-delay_ms // 1000)} s"
        is_race = job.race is not None and delay_ms > job.grace_ms
        if is_race:
            text += f", so that this node and {job.target} cannot power each other off"
        self._out.append(Note("notice" if is_race else "info", "fence.delay", text, {"delay_ms": delay_ms}))

    def _query(self, job: FencingJob, contact: DeviceContact) -> None:
        target = job.target if contact.action == "status" else None
        parameters = self._registry.parameters(contact.device, contact.action, target)
        self._runs.begin(job.number, "race", contact.device, contact.action, parameters, contact.timeout_ms)
