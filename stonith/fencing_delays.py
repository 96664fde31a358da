"""Holds a fencing job back until its delays have passed and, in a fence race, until it is this node's turn."""

from __future__ import annotations

from collections.abc import Collection

from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from stonith.agent_call_queue import DeviceRun, DeviceRuns
from stonith.device import Chance, Device
from stonith.device_check import OFF
from stonith.device_registry import DeviceRegistry
from stonith.events import FencerEffect, Race
from stonith.fence_race import RaceWait, Turn, turn_in_race
from stonith.fencing_attempt import FencingAttempt
from stonith.fencing_job import FencingJob, JobStage
from stonith.messages import SKIP_DELAYS
from stonith.timeline import OWN_SLOT_MS


class DeviceUnreachable(Exception):
    """The device answered no query in a fence race, so it must not be used."""


class FencingDelays:
    """Runs the stage DELAYING of all jobs. `begin`, `timer_fired` and `query_ended` return whether the job may act."""

    def __init__(
        self, node: str, chance: Chance, registry: DeviceRegistry, runs: DeviceRuns, out: list[FencerEffect]
    ) -> None:
        self._node = node
        self._chance = chance
        self._registry = registry
        self._runs = runs
        self._out = out
        self._races: dict[str, tuple[Race, Milliseconds]] = {}
        """The race with each lost node, and when it began or a device last answered."""

    def enter_race(self, job: FencingJob, race: Race, now: Milliseconds) -> None:
        """Make a new job wait for its turn. A retry keeps the order of the first request."""
        job.is_retry = job.target in self._races
        job.race, job.unanswered_since = self._races.setdefault(job.target, (race, now))

    def members_changed(self, members: Collection[str]) -> None:
        """End the races with the nodes that are members again."""
        self._races = {name: race for name, race in self._races.items() if name not in members}

    def devices_changed(self, now: Milliseconds) -> None:
        """Stop counting earlier failures as an outage, because an administrator may have corrected a device."""
        self._races = {name: (race, now) for name, (race, _) in self._races.items()}

    def begin(self, job: FencingJob, attempt: FencingAttempt, requested_ms: int, now: Milliseconds) -> bool:
        """Begin the wait before an attempt. Outside a race, `requested_ms` is added to the device's delay."""
        way = attempt.way
        has_delay = job.action != "on" and job.delay_ms != SKIP_DELAYS
        drawn_ms = way[0].delay_ms(job.target, self._chance) if has_delay else 0
        since = now if job.unanswered_since is None else job.unanswered_since
        if not job.is_retry:
            job.unanswered_since = None  # The device of the next level has not been tried yet.
        job.wait = None
        if not job.takes_turn:
            return self._wait(job, requested_ms + drawn_ms, now)
        if way[0].only_listens:
            return self._wait(job, drawn_ms, now)
        turn = self._turn(job, way, drawn_ms)
        device = next((each for each in way if self._registry.supports_status(each) and not each.is_sbd), None)
        if device is None:
            return self._wait(job, turn.wait_ms, now)
        job.wait = RaceWait(turn, device, attempt.left_ms, since, now, is_alone=len(way) == 1)
        self._enter_stage(job, turn.wait_ms, f", which begins when {device.id} answers")
        self._query(job, job.wait)
        return False

    def _turn(self, job: FencingJob, way: list[Device], drawn_ms: int) -> Turn:
        if job.race is None:
            configured_ms = job.delay_ms + drawn_ms + sum(each.agent_delay_ms for each in way)
            grace_ms = 0 if all(each.is_sbd for each in way) else job.grace_ms
            return Turn(True, max(configured_ms, grace_ms), configured_ms)
        return turn_in_race(job.race, self._registry.configuration, self._node, job.target, way, drawn_ms, job.delay_ms)

    def timer_fired(self, job: FencingJob, attempt: FencingAttempt, now: Milliseconds) -> bool:
        """Continue a delayed job. With SBD, first check whether the target has already fenced this node.

        sbd polls its slot and flushes all filesystems before it resets the node, which can outlast the delay.
        """
        if job.wait is not None and now < job.wait.until:
            self._query(job, job.wait)
            return False
        device = attempt.way[0]
        if device.agent != "fence_sbd" or job.has_read_own_slot:
            return True
        job.has_read_own_slot = True
        parameters = self._registry.parameters(device, "status", self._node)
        self._runs.begin(job.number, "own slot", device, "status", parameters, OWN_SLOT_MS)
        return False

    def query_ended(self, job: FencingJob, run: DeviceRun, exit_code: int | None, now: Milliseconds) -> bool:
        """Handle the result of a query that this class started. Raises DeviceUnreachable."""
        if run.purpose == "own slot":
            return exit_code != OFF or self._await_own_reset(job, now)
        assert job.wait is not None
        is_off = exit_code == OFF and run.action == "status"
        if exit_code != 0 and not is_off:
            if not job.wait.failed(run, now):
                raise DeviceUnreachable
            self._query(job, job.wait)
            return False
        job.unanswered_since = None
        if job.target in self._races:
            self._races[job.target] = (self._races[job.target][0], now)
        at = job.wait.answered(run, now, is_off=is_off)
        if at > now:
            self._out.append(SetTimer(job.delay_timer, at))
        return at <= now

    def _await_own_reset(self, job: FencingJob, now: Milliseconds) -> bool:
        """Wait for sbd to reset this node. The wait ends, because the message may be stale."""
        text = f"Fencing of {job.target} is postponed, because this node's own SBD slot contains a fencing message"
        self._out.append(Note("warning", "fence.race_lost", text, {"target": job.target}))
        return self._wait(job, job.timeout_ms, now)

    def _wait(self, job: FencingJob, delay_ms: int, now: Milliseconds) -> bool:
        if delay_ms > 0:
            self._enter_stage(job, delay_ms)
            self._out.append(SetTimer(job.delay_timer, Milliseconds(now + delay_ms)))
        return delay_ms <= 0

    def _enter_stage(self, job: FencingJob, delay_ms: int, condition: str = "") -> None:
        job.stage = JobStage.DELAYING
        text = f"fencing of {job.target} starts after the fencing delay{condition}"
        self._out.append(Note("info", "fence.delay", text, {"delay_ms": delay_ms}))

    def _query(self, job: FencingJob, wait: RaceWait) -> None:
        target = job.target if wait.action == "status" else None
        parameters = self._registry.parameters(wait.device, wait.action, target)
        self._runs.begin(job.number, "race", wait.device, wait.action, parameters, wait.timeout_ms)
