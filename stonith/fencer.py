"""The fencer, which executes fencing requests and reports success only if the target is confirmed to be down.

- Each job has one target and one action. Identical requests share a job, and each gets exactly one reply.
- A job tries the target's topology levels, or else each capable device, and then the other members in turn.
- A node never runs an agent to fence itself, and a forwarded request is never forwarded again.
- A job for a lost node is withdrawn when the node returns.
- With watchdog fencing, waiting out the target's promised timeout replaces a device's confirmation.

See docs/design/fencing.md.
"""

from typing import assert_never

from msgspec.structs import replace

from heartbeat.lease_terms import STALL_MS
from ipc.log.record import Level as NoteLevel
from ipc.log.record import Note
from ipc.time_units import Milliseconds, WallSeconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from stonith.agent_call_queue import DeviceRun, DeviceRuns
from stonith.agent_metadata import MetadataError
from stonith.attempt_runner import AttemptRunner, Outcome
from stonith.device import DEFAULT_QUERY_TIMEOUT_MS, Chance, Device, FenceAction, is_same_node
from stonith.device_registry import DeviceRegistry
from stonith.device_search import DeviceSearch, fetch_missing_metadata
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
    FencingDone,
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
    WatchdogPromise,
)
from stonith.fence_race import DeviceSpeed
from stonith.fencing_attempt import FencingAttempt
from stonith.fencing_delays import FencingDelays
from stonith.fencing_job import FencingJob, JobStage, LocalWaiter, RemoteWaiter, Waiter
from stonith.history import FencingHistory
from stonith.messages import (
    CLUSTER,
    MANUAL,
    SKIP_DELAYS,
    TIMED_OUT,
    WATCHDOG,
    FenceRecord,
    FencingState,
    ForwardRequest,
    ForwardResult,
    PowerSource,
    ResetYourself,
    ShareRecords,
)
from stonith.power_watch import PowerWatch
from stonith.topology import UnreadableLevel, unreadable
from stonith.watchdog_fencing import NotCertain, WatchdogFencing

MAX_WAITING = 256
"""The maximum number of pending requests. Further requests are rejected."""
MAX_ANSWERED = 64
"""The number of replies to other members that are kept, in case a membership change drops them."""
_RETURNED = "it has rejoined the cluster"
_ANSWERED = "it is reachable again"
_NO_QUORUM = "the partition that requested it has lost quorum"
_REJOINED = "it has restarted and rejoined the cluster"
_ALREADY_FORWARDED = (
    "no device on this node can fence the target, and a fencing request has already been forwarded to other "
    "cluster members"
)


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
        self._incarnation = life
        self._out: list[FencerEffect] = []
        self._history = FencingHistory(node, self._out)
        self._device_registry = DeviceRegistry()
        self._runs = DeviceRuns()
        self._power = PowerWatch(node, self._device_registry, self._runs, self._history, self._out)
        delays = FencingDelays(node, chance, self._device_registry, self._runs, self._power.answers, self._out)
        self._attempts = AttemptRunner(
            self._device_registry, self._runs, delays, self._out,
            lambda job, device: self._record_executor(job, node, device.id),
        )  # fmt: skip
        self._own_resets = WatchdogFencing()
        self._members: tuple[str, ...] = (node,)
        self._introduced = False
        """Whether this fencer has requested the earlier history from the other members."""
        self._generations: dict[str, int] = {}
        """The last known generation of each node."""
        self._first_life = 0
        """This node's first generation since the controller started."""
        self._jobs: dict[int, FencingJob] = {}
        self._last_job = 0
        self._unanswered: dict[int, str] = {}
        """The target of each agent run whose result was lost but whose device may still act.

        A later successful run does not clear the entry, because the orphaned agent may still reach the device.
        """
        self._answered: dict[RemoteWaiter, ForwardResult] = {}
        """The replies to other members' requests, oldest first."""
        self._racing_until: dict[str, int] = {}
        """The time until which an unconfirmed command to each lost node may take effect."""
        self._wall_ahead_ms = 0
        self._now = Milliseconds(0)

    def handle(self, event: FencerEvent, now: Milliseconds) -> list[FencerEffect]:
        """Handle one event and return the effects to perform, in order."""
        self._now = now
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
                self._own_resets.set_promises(nodes)
                for job in [job for job in self._jobs.values() if job.stage is JobStage.OWN_RESET]:
                    self._await_watchdog_reset(job)
            case FenceRequested():
                self._read_wall(event.wall)
                self._requested(event)
            case QuorumLost():
                for job in [job for job in self._jobs.values() if job.for_loss and not job.begun]:
                    self._withdraw(job, _NO_QUORUM)
            case TargetAnswered(target):
                for job in [job for job in self._jobs.values() if job.for_loss and job.target == target]:
                    self._withdraw(job, _ANSWERED)
            case AgentRan():
                self._read_wall(event.wall)
                self._agent_ran(event)
            case ExecutorLost():
                self._executor_lost()
            case FenceConfirmed():
                self._read_wall(event.wall)
                self._confirmed(event)
            case HistoryCleaned():
                self._history.clean_up(event.target)
            case PeerSaid():
                self._on_peer_message(event)
            case TimerFired():
                self._timer_fired(event.name)
            case _:
                assert_never(event)
        self._drop_outdated_power_ons()
        self._start_queued_jobs()
        self._power.advance(
            {job.target for job in self._jobs.values() if job.stage is not JobStage.POWER_ON_PAUSE}, now
        )
        self._start_runs()
        effects = list(self._out)
        self._out.clear()
        return effects

    def records(self, target: str = "") -> tuple[FenceRecord, ...]:
        """Return the fencing history of one target node, or of all nodes, newest first."""
        return tuple(r for r in reversed(self._history.records()) if not target or is_same_node(r.target, target))

    @property
    def node(self) -> str:
        """The name of the local node."""
        return self._node

    @property
    def resets(self) -> tuple[str, ...]:
        """The nodes that may still be rebooted or powered off because of a request handled by this fencer."""
        going_on = {each.target for each in self._jobs.values() if each.action != "on"}
        return tuple(sorted(going_on.union(self._unanswered.values())))

    @property
    def lost_targets(self) -> list[str]:
        """The nodes whose return would withdraw a job."""
        return [job.target for job in self._jobs.values() if job.for_loss and not job.withdrawn]

    @property
    def bars(self) -> tuple[PowerSource, ...]:
        """The devices that are not used for a target, because they have reported it as off while it was running."""
        return self._power.bars.active

    @property
    def configuration(self) -> DevicesChanged:
        """The devices and levels in use."""
        return self._device_registry.configuration

    def speed_of(self, device: Device) -> DeviceSpeed:
        """Return a device's metadata and the duration of its status queries."""
        return DeviceSpeed(self._device_registry.metadata(device), self._power.answers.status_ms(device))

    def is_racing(self, target: str, now: Milliseconds) -> bool:
        """Return whether a node is being fenced for its loss, or an unconfirmed command may still switch it off."""
        jobs = (job for job in self._jobs.values() if job.target == target and not job.is_answered)
        return now < self._racing_until.get(target, 0) or any(job.takes_turn for job in jobs)

    # Configuration, membership and peers

    def _devices_changed(self, event: DevicesChanged) -> None:
        self._device_registry.configure(event)
        self._own_resets.configure(event)
        self._power.devices_changed()
        for problem in unreadable(event.levels):
            self._note(
                "error",
                "fence.level",
                f"{problem}; nodes that the pattern might match cannot be fenced until the pattern is corrected",
            )
        for job in self._jobs.values():
            job.outdated = job.stage is not JobStage.QUEUED
        fetch_missing_metadata(
            self._device_registry, self._runs
        )  # fetch metadata now, so that fencing need not wait for it

    def _members_changed(self, event: FencerMembers) -> None:
        before, self._members = self._members, event.members
        self._generations = dict(event.lives)
        self._history.members_changed(event.members, self._generations.get(self._node))
        self._power.members_changed(event.members, self._generations)
        self._report_pause()
        for job in list(self._jobs.values()):
            if reason := self._why_needless(job.target, job.life, by_people=job.by_people, for_loss=job.for_loss):
                self._withdraw(job, reason)
        gone = [name for name in before if name not in event.members]
        new = tuple(name for name in event.members if name not in before)
        self._repeat_requests(event.members)  # the view change may have dropped requests or replies
        self._forget_members(gone)
        self._history.greet(new, [name for name in event.members if name in before])
        if event.asks:
            self._request_history_once(new)

    def _request_history_once(self, members: tuple[str, ...]) -> None:
        if (others := tuple(name for name in members if name != self._node)) and not self._introduced:
            self._introduced = True
            self._history.request_from(others)

    def _repeat_requests(self, members: tuple[str, ...]) -> None:
        """Resend the unanswered fencing requests that were forwarded to `members`.

        This is safe, because each request has a unique key by which the receiver recognises a duplicate.
        """
        for job in self._jobs.values():
            if job.stage is JobStage.FORWARDED and job.asked[-1] in members:
                self._out.append(SendFencer((job.asked[-1],), self._forward_request(job)))

    def _report_pause(self) -> None:
        """Report to the other members that this node has a new generation without having been reset."""
        life = self._generations.get(self._node, 0)
        self._first_life = self._first_life or life
        if life != self._first_life and len(self._members) > 1:
            self._out.append(SendFencer((), ShareRecords((), first_life=self._first_life)))

    def _extend_to_resumed(self, target: str, first_life: int) -> None:
        """Let the running jobs cover a paused node's new generation. Their reset is evidently still to come."""
        for job in self._jobs.values():
            if job.target == target and job.action != "on" and job.begun and 0 < first_life <= job.life:
                self._begin(job)

    def _has_restarted(self, target: str, life: int) -> bool:
        return target in self._members and self._generations.get(target, life) != life

    def _forget_members(self, gone: list[str]) -> None:
        for name in gone:
            self._history.lose(name, self._wall())
        for job in self._jobs.values():
            job.waiters = [w for w in job.waiters if not (isinstance(w, RemoteWaiter) and w.sender in gone)]
        for job in list(self._jobs.values()):
            if job.stage is JobStage.FORWARDED and job.asked[-1] in gone:
                self._forward_failed(job, f"{job.asked[-1]} left the cluster while handling the fencing request")

    def _on_peer_message(self, event: PeerSaid) -> None:
        match event.message:
            case ShareRecords():
                going_on = {job.record.key for job in self._jobs.values()}
                self._history.merge(event.message, going_on, self._wall())
                self._power.received(event.sender, event.message, self._now)
                self._extend_to_resumed(event.sender, event.message.first_life)
                if event.message.asks:
                    self._history.send_to(event.sender)
                    self._repeat_requests((event.sender,))  # the restarted controller has lost earlier requests
            case ForwardRequest():
                self._on_forwarded_request(RemoteWaiter(event.sender, event.message.key), event.message)
            case ForwardResult():
                key = event.message.key
                job = next((each for each in self._jobs.values() if each.record.key == key), None)
                expected = job is not None and job.stage is JobStage.FORWARDED
                if job is None or not expected or job.asked[-1] != event.sender:
                    self._note(
                        "warning", "fence.late", f"ignoring a fencing result from {event.sender} that came too late"
                    )
                elif event.message.ok:
                    self._finish(job, ok=True, device=event.message.device, by=event.sender, reason="")
                else:
                    self._forward_failed(job, f"on {event.sender}: {event.message.reason}", event.message.cause)
            case ResetYourself(incarnation):
                if incarnation == self._generations.get(self._node):
                    reason = f"{event.sender} asked this node to reset itself, because no device can fence this node"
                    self._out.append(ResetOrdered(reason))

    def _on_forwarded_request(self, waiter: RemoteWaiter, message: ForwardRequest) -> None:
        """Fence on behalf of another member. A repeated request is not executed again, but its reply is resent."""
        if answer := self._answered.get(waiter):
            self._out.append(SendFencer((waiter.sender,), answer))
        elif not any(waiter in job.waiters for job in self._jobs.values()):
            incarnation = max(message.life, self._generations.get(message.target, 0))
            by_people = message.client != CLUSTER
            if reason := self._why_needless(
                message.target, message.life or incarnation, by_people=by_people, for_loss=message.for_loss
            ):
                self._answer(waiter, message.target, message.action, False, "", reason)
                return
            self._enlist(waiter, message, incarnation)

    # Requests

    def _requested(self, event: FenceRequested) -> None:
        job = self._enlist(LocalWaiter(event.id), event, self._generations.get(event.target, 0))
        if job is not None:
            job.race = event.race

    def _enlist(self, waiter: Waiter, request: FenceRequested | ForwardRequest, life: int) -> FencingJob | None:
        """Reject a request, add it to an identical job, or return a new job for it."""
        target, action, client, why = request.target, request.action, request.client, request.why
        if isinstance(waiter, RemoteWaiter) and is_same_node(target, self._node) and action != "on":
            self._answer(waiter, target, action, False, "", "a node cannot fence itself")
            return None
        if sum(len(job.waiters) for job in self._jobs.values()) >= MAX_WAITING:
            self._answer(waiter, target, action, False, "", f"{MAX_WAITING} fencing requests are already pending")
            return None
        for job in self._jobs.values():
            same = is_same_node(job.target, target) and job.action == action and not job.is_answered
            # A job whose device has started may have fenced an earlier incarnation. A later one needs its own job, or a
            # running node would be recorded as fenced.
            if same and not job.withdrawn and (not job.begun or job.life == life):
                if isinstance(waiter, RemoteWaiter) and job.stage is JobStage.FORWARDED:
                    self._answer(waiter, target, action, False, "", _ALREADY_FORWARDED)
                else:
                    job.waiters.append(waiter)
                    job.keys += [waiter.key] if isinstance(waiter, RemoteWaiter) else []
                    job.life = max(job.life, life)
                    job.by_people = job.by_people or client != CLUSTER
                    job.for_loss = job.for_loss and request.for_loss
                    self._note(
                        "notice", "fence.joined", f"{target} is already being fenced",
                        target=target, action=action, client=client,
                    )  # fmt: skip
                return None
        self._last_job += 1
        number = self._last_job
        wall = self._wall()
        record = FenceRecord(
            key=self._key(number), target=target, action=action, state=FencingState.PENDING, origin=self._node,
            client=client, executed_by="", device="", asked_at=wall, completed_at=WallSeconds(0), why=why,
        )  # fmt: skip
        keys = [waiter.key] if isinstance(waiter, RemoteWaiter) else []
        job = FencingJob(number, target, action, request.timeout_ms, request.delay_ms, record, [waiter], keys, life)
        job.for_loss = request.for_loss
        job.grace_ms = request.grace_ms
        job.by_people = client != CLUSTER
        self._jobs[number] = job
        if job.local:
            self._history.publish(record)
        text = f"Fencing of {target} requested{': ' if why else ''}{why}"
        self._note("notice", "fence.asked", text, target=target, action=action, client=client)
        return job

    def _start_queued_jobs(self) -> None:
        """Start queued fencing jobs. Only one job runs per target, or only one in total if concurrent fencing is
        disabled.

        Call this after an event has been fully handled, not while another job is being completed. A new job can finish
        immediately, which would re-enter the completion code.
        """
        while (job := self._startable()) is not None:
            self._start(job)

    def _startable(self) -> FencingJob | None:
        running = [job for job in self._jobs.values() if job.stage is not JobStage.QUEUED]
        if not self._device_registry.configuration.concurrent and not all(job.is_answered for job in running):
            return None
        busy = [job.target.lower() for job in running]
        # Two members that fence each other would both lose power.
        own = (job for job in running if job.stage is JobStage.FORWARDED and self._fences_this_node(job))
        busy += [job.asked[-1].lower() for job in own]
        queued = (job for job in self._jobs.values() if job.stage is JobStage.QUEUED)
        return next((job for job in queued if job.target.lower() not in busy), None)

    def _fences_this_node(self, job: FencingJob) -> bool:
        return is_same_node(job.target, self._node) and job.action != "on"

    def _start(self, job: FencingJob) -> None:
        if self._fences_this_node(job):
            job.problems.append("a node cannot fence itself")
            self._forward(job)
            return
        job.stage = JobStage.GATHERING
        if not self._device_registry.devices:
            job.problems.append("no fencing device is configured")
        reaching = self._power.unanswering_devices(job.target, self._now)
        job.inquiry = DeviceSearch(self._device_registry, self._runs, job.number, job.target, reaching)
        self._inquire(job, job.inquiry)

    def _inquire(self, job: FencingJob, inquiry: DeviceSearch) -> None:
        if inquiry.advance():
            self._plan(job, inquiry.reaching)

    def _plan(self, job: FencingJob, usable: list[Device]) -> None:
        try:
            job.plan = self._device_registry.alternatives(
                job.target,
                job.action,
                usable,
                on_target=is_same_node(job.target, self._node),
                is_up=self._is_member(job.target),
            )
        except UnreadableLevel as error:
            job.record_failure(str(error))
        else:
            if not job.plan and self._device_registry.devices:
                what = "switch on" if job.action == "on" else "fence"
                job.problems.append(f"no device can {what} {job.target}")
        self._next_alternative(job, job.delay_ms)

    def _next_alternative(self, job: FencingJob, delay_ms: int = 0) -> None:
        """Try the next level or device after its delay, to which `delay_ms` is added."""
        if job.action != "on":
            job.plan, bars = self._power.revise_plan(job.plan, job.target, self._now)
            job.problems += bars
        if not job.plan or job.withdrawn:
            self._forward(job)
            return
        self._proceed(job, self._attempts.begin(job, job.plan.pop(0), delay_ms, self._now))

    def _proceed(self, job: FencingJob, outcome: Outcome) -> None:
        """Take the step that follows the outcome of a job's attempt."""
        match outcome:
            case Outcome.PENDING if job.race is not None:
                self._record_wait(job)
            case Outcome.FENCED:
                assert job.attempt is not None
                self._finish(job, ok=True, device=",".join(job.attempt.devices), by=self._node, reason="")
                self._power_on(job, job.attempt)
            case Outcome.FAILED:
                self._next_alternative(job)
            case Outcome.CANCELLED:
                self._finish(job, ok=False, device="", by=self._node, reason=job.withdrawn, needless=True)
                if (attempt := self._attempts.restoring_attempt(job)) is not None:
                    self._power_on(job, attempt)
            case Outcome.ENDED:
                del self._jobs[job.number]

    def _power_on(self, finished: FencingJob, attempt: FencingAttempt) -> None:
        job = self._jobs[finished.number] = finished.power_on(self._now, self.records(finished.target))
        job.attempt = attempt
        self._proceed(job, self._attempts.act(job, self._now))

    # Withdrawal

    def _why_needless(self, target: str, life: int, *, by_people: bool, for_loss: bool) -> str:
        """Return why a fencing is no longer needed, or an empty string.

        The target reports its resources when it joins, and the DC requests fencing again if necessary.
        """
        if for_loss:
            return _RETURNED if self._is_member(target) else ""
        return _REJOINED if not by_people and self._has_restarted(target, life) else ""

    def _withdraw(self, job: FencingJob, reason: str) -> None:
        if job.withdrawn or (job.begun and not job.for_loss):
            return
        job.withdrawn = reason
        self._proceed(job, self._attempts.withdraw(job, self._now))

    # Acting

    def _start_runs(self) -> None:
        """Start the queued fence agent calls whose devices are free.

        The target's current incarnation (run of its cluster software) is recorded in the job. If the target restarts
        later, a successful call does not prove that the new incarnation was fenced.
        """
        runs, effects = self._runs.start(self._now)
        self._out += effects
        for run in runs:
            job = self._jobs.get(run.job)
            if run.purpose == "act" and job is not None and job.attempt is not None:
                job.begun = True
                if job.attempt.started_at is None:
                    job.attempt.started_at = self._now
                    job.attempt.was_on = self._is_on(job, run.device)
                if job.attempt.is_decisive:
                    self._begin(job)

    def _is_on(self, job: FencingJob, device: Device) -> bool:
        """Return whether the target is a member, or was queried and not reported as off."""
        was_queried = job.wait is not None and job.wait.contact is not None
        is_known = was_queried or self._is_member(job.target)
        return is_known and not self._power.answers.is_off(device, job.target, self._now)

    def _begin(self, job: FencingJob) -> None:
        """Mark a fencing job as started, which means that it may reset its target at any time.

        Also record the target's current incarnation (run of its cluster software). A success does not cover a later
        incarnation.
        """
        job.begun = True
        job.life = max(job.life, self._generations.get(job.target, 0))

    def _drop_outdated_power_ons(self) -> None:
        """Stop repeating a power-on that another request, a configuration change or the node's return supersedes."""
        for job in [job for job in self._jobs.values() if job.stage is JobStage.POWER_ON_PAUSE]:
            others = (other for other in self._jobs.values() if other is not job)
            is_requested = any(is_same_node(other.target, job.target) for other in others)
            is_requested_elsewhere = not job.earlier_keys.issuperset(each.key for each in self.records(job.target))
            if is_requested or is_requested_elsewhere or job.outdated or self._has_restarted(job.target, job.life):
                del self._jobs[job.number]
                self._out.append(CancelTimer(job.delay_timer))

    def _forward(self, job: FencingJob) -> None:
        """Forward a fencing job to the next cluster member that has not tried it. If all have tried, use watchdog
        fencing.

        If the fence device configuration has changed in the meantime, retry on this node first.
        """
        job.withdrawn = job.withdrawn or self._why_needless(
            job.target, job.life, by_people=job.by_people, for_loss=job.for_loss
        )
        if job.withdrawn:
            self._proceed(job, self._attempts.cancel(job, self._now))
            return
        if job.outdated:
            job.restart()
            self._start(job)
            return
        others = [
            member
            for member in self._members
            if member not in (self._node, *job.asked) and (job.action == "on" or not is_same_node(member, job.target))
        ]
        others = [name for name in others if job.action == "on" or self._power.bars.are_known_to(name, job.target)]
        if self._fences_this_node(job):
            started = (each for each in self._jobs.values() if each.stage is not JobStage.QUEUED)
            targets = {each.target for each in started if each.action != "on"}
            job.problems += [f"{name} is being fenced itself" for name in others if name in targets]
            others = [name for name in others if name not in targets]
        # Only `on` is ever forwarded to the target. Try it first, because some devices can unfence only from there.
        others.sort(key=lambda member: not is_same_node(member, job.target))
        if not job.local or not others:
            self._fall_back_to_watchdog(job)
            return
        # Reply to forwarded requests first, so that two members never wait for each other.
        for waiter in [waiter for waiter in job.waiters if isinstance(waiter, RemoteWaiter)]:
            job.waiters.remove(waiter)
            self._answer(waiter, job.target, job.action, False, "", "; ".join(job.problems), cause=job.cause)
        job.stage = JobStage.FORWARDED
        self._begin(job)
        job.asked.append(others[0])
        limit = job.timeout_ms * 3 + DEFAULT_QUERY_TIMEOUT_MS * 2 + job.delay_ms
        self._record_executor(job, others[0], "")
        self._out.append(SendFencer((others[0],), self._forward_request(job)))
        self._out.append(SetTimer(job.forward_timer, Milliseconds(self._now + limit)))

    # Watchdog fencing

    def _fall_back_to_watchdog(self, job: FencingJob) -> None:
        """Use watchdog fencing after no member could fence the target with a device. Fail the job if that is
        impossible.

        A job that another member forwarded here also fails, because that member waits for the watchdog itself. The
        exception is a request that came from the target node.
        """
        by_target = any(
            isinstance(each, RemoteWaiter) and is_same_node(each.sender, job.target) for each in job.waiters
        )
        if job.action != "on" and (job.local or by_target):
            try:
                promise = self._own_resets.promised(job.target, job.life)
            except NotCertain as reason:
                job.problems += [str(reason)] if str(reason) else []
            else:
                self._begin_watchdog_fencing(job, promise)
                return
        self._finish(job, ok=False, device="", by=self._node, reason="; ".join(job.problems), cause=job.cause)

    def _begin_watchdog_fencing(self, job: FencingJob, promise: WatchdogPromise) -> None:
        job.stage = JobStage.OWN_RESET
        self._record_executor(job, WATCHDOG, WATCHDOG)
        if self._is_member(job.target):
            # The target is still a member and keeps feeding its watchdog, so ask it to reset.
            self._begin(job)
            limit = Milliseconds(self._now + job.timeout_ms)
            self._out += [SendFencer((job.target,), ResetYourself(job.life)), SetTimer(job.reset_timer, limit)]
            return
        job.begun = False  # all earlier attempts have failed by now
        text = f"Waiting for the lost node {job.target} to be reset by its watchdog"
        if self._own_resets.is_timeout_too_short(promise):
            text += (
                f"; fencing-watchdog-timeout is too short for the node's watchdog timeout of {promise.watchdog_ms} ms"
            )
        self._note("notice", "fence.own_reset", text, target=job.target)
        self._await_watchdog_reset(job)

    def _is_member(self, target: str) -> bool:
        return any(is_same_node(member, target) for member in self._members)

    def _await_watchdog_reset(self, job: FencingJob) -> None:
        """Complete the job if the target's watchdog must have fired by now, or set a timer for that time."""
        if self._is_member(job.target):
            if not job.begun or self._has_restarted(job.target, job.life):
                why = _RETURNED
                if self._has_restarted(job.target, job.life):
                    # A restart of the cluster software looks the same as a reboot, so this is no confirmation.
                    why = (
                        "the node restarted and rejoined before the watchdog timeout, so it is unknown "
                        "whether the watchdog reset it"
                    )
                self._finish(job, ok=False, device="", by=self._node, reason=why, needless=True)
            return
        try:
            at = self._own_resets.down_at(job.target, job.life)
        except NotCertain as reason:
            self._finish(job, ok=False, device="", by=self._node, reason=str(reason))
            return
        if self._now >= at:
            self._finish(job, ok=True, device=WATCHDOG, by=WATCHDOG, reason="")
        else:
            self._out.append(SetTimer(job.reset_timer, at))

    def _record_executor(self, job: FencingJob, by: str, device: str) -> None:
        """Record in the history which node and device are executing the job."""
        if job.local:
            job.record = replace(job.record, executed_by=by, device=device)
            self._history.publish(job.record)

    def _record_wait(self, job: FencingJob) -> None:
        """Record in the history how long a job waits for its turn in a fence race."""
        reason = ""
        if job.stage is JobStage.DELAYING and job.wait is not None and job.wait.until - job.wait.began > job.grace_ms:
            wait_s = (job.wait.until + self._wall_ahead_ms) // 1000 - job.record.asked_at
            reason = f"starts {wait_s} s after the request, so that the nodes cannot power each other off"
        if job.local and bool(reason) != bool(job.record.reason):
            job.record = replace(job.record, reason=reason)
            self._history.publish(job.record)

    def _forward_request(self, job: FencingJob) -> ForwardRequest:
        record = job.record
        client = "tool" if job.by_people and record.client == CLUSTER else record.client
        delay_ms = job.delay_ms if job.attempt is None or job.delay_ms == SKIP_DELAYS else 0
        return ForwardRequest(
            record.key, job.target, job.action, job.timeout_ms, client, job.life, delay_ms, record.why, job.for_loss,
            job.grace_ms,
        )  # fmt: skip

    def _forward_failed(self, job: FencingJob, problem: str, cause: str = "") -> None:
        self._out.append(CancelTimer(job.forward_timer))
        job.record_failure(problem, cause)
        self._forward(job)

    # Agent results

    def _agent_ran(self, event: AgentRan) -> None:
        run, effects = self._runs.end(event.run)
        self._out += effects
        if run is None:
            # The job has already been answered, so a late success must not count. The cluster may have acted on that
            # reply, and the node may have returned since.
            self._note("warning", "fence.late", "ignoring a fence agent's result that came too late")
            return
        self._settle(run, event.exit_code, event.output, event.errors, event.cause)

    def _executor_lost(self) -> None:
        for number in self._runs.started():
            run, effects = self._runs.end(number)
            self._out += effects
            if run is not None:
                self._track_orphaned_run(run)
                self._settle(run, None, "", "the executor that ran the agent died")

    def _track_orphaned_run(self, run: DeviceRun) -> None:
        """Record that the result of a fence agent call was lost.

        The device may still fence the target until the call times out.
        """
        job = self._jobs.get(run.job)
        if run.purpose == "act" and run.action != "on" and run.started is not None and job is not None:
            self._unanswered[run.number] = job.target
            until = Milliseconds(run.started + run.order.timeout_ms)
            self._out.append(SetTimer(f"fence:unanswered:{run.number}", until))

    def _run_expired(self, number: int) -> None:
        run, effects = self._runs.expire(number)
        self._out += effects
        if run is not None:
            self._settle(run, None, "", "the executor did not answer in time", TIMED_OUT)

    def _settle(self, run: DeviceRun, exit_code: int | None, output: str, errors: str, cause: str = "") -> None:
        """Pass the result of an agent run to the jobs that are waiting for it."""
        self._power.run_ended(run, exit_code, output, self._now)
        if run.purpose == "metadata":
            self._on_metadata(run, exit_code, output)
            return
        job = self._jobs.get(run.job)
        if job is None:
            return
        if run.purpose == "query":
            assert job.inquiry is not None
            if problem := job.inquiry.answered(run, exit_code, output, errors):
                job.record_failure(problem, cause)
            self._inquire(job, job.inquiry)
            return
        result = AgentRan(run.number, exit_code, output, errors, self._wall(), cause)
        self._proceed(job, self._attempts.run_ended(job, run, result, self._now))

    def _on_metadata(self, run: DeviceRun, exit_code: int | None, output: str) -> None:
        device = run.device
        try:
            self._device_registry.store_metadata(device, exit_code, output)
        except MetadataError as error:
            text = f"cannot read the metadata of {device.agent}: {error}"
            self._note("warning", "fence.metadata", text, device=device.id, agent=device.agent)
        for waiting in list(self._jobs.values()):
            if waiting.inquiry is not None and waiting.inquiry.run_finished(run.number):
                self._inquire(waiting, waiting.inquiry)

    def _timer_fired(self, name: str) -> None:
        kind, _, number = name.removeprefix("fence:").partition(":")
        if kind == "run":
            self._run_expired(int(number))
            return
        if kind == "unanswered":
            self._unanswered.pop(int(number), None)
            return
        job = self._jobs.get(int(number))
        if job is None:
            return
        if kind in ("delay", "window", "pause") and job.attempt is not None:
            self._proceed(job, self._attempts.timer_fired(job, kind, self._now))
        elif kind == "forward" and job.stage is JobStage.FORWARDED:
            self._forward_failed(job, f"{job.asked[-1]} did not answer in time", TIMED_OUT)
        elif kind == "reset" and job.stage is JobStage.OWN_RESET and self._is_member(job.target):
            self._finish(job, ok=False, device="", by=self._node, reason="the node did not reset itself when requested")
        elif kind == "reset" and job.stage is JobStage.OWN_RESET:
            self._await_watchdog_reset(job)

    # Completion

    def _confirmed(self, event: FenceConfirmed) -> None:
        if any(is_same_node(member, event.target) for member in self._members):
            # A member is certainly up, so the administrator may have confused two names. Accepting this would start its
            # resources a second time.
            reason = "the node is still sending heartbeats. Power it off and retry"
            self._note(
                "warning", "fence.not_confirmed", f"Cannot confirm {event.target} as down: {reason}",
                target=event.target, client=event.client,
            )  # fmt: skip
            self._out.append(FencingDone(event.id, event.target, "off", False, MANUAL, self._node, reason))
            return
        for job in list(self._jobs.values()):
            if is_same_node(job.target, event.target) and job.action != "on":
                job.life = self._generations.get(event.target, 0)
                self._finish(job, ok=True, device=MANUAL, by=event.client, reason="")
        wall, incarnation = self._wall(), self._generations.get(event.target, 0)
        self._last_job += 1
        self._history.publish(
            FenceRecord(
                key=self._key(self._last_job), target=event.target, action="off", state=FencingState.SUCCESS,
                origin=self._node, client=event.client, executed_by=self._node, device=MANUAL, asked_at=wall,
                completed_at=wall, reason="manually confirmed as down", life=incarnation,
            )
        )  # fmt: skip
        self._note(
            "warning", "fence.confirmed", f"{event.target} was manually confirmed as down; no device verified this",
            target=event.target, client=event.client,
        )  # fmt: skip
        self._out.append(FencingDone(event.id, event.target, "off", True, MANUAL, self._node, "", incarnation))

    def _finish(
        self, job: FencingJob, *, ok: bool, device: str, by: str, reason: str, needless: bool = False, cause: str = ""
    ) -> None:
        """Complete a job and reply to all its requesters. `needless` means that fencing is no longer required."""
        del self._jobs[job.number]
        self._out += self._runs.kill(job.number)
        timers = (job.delay_timer, job.window_timer, job.forward_timer, job.reset_timer)
        self._out += map(CancelTimer, timers)
        if job.takes_turn and job.begun and not ok and job.attempt is not None:
            slowest_ms = max(self._attempts.power_off_ms(job, device) for device in job.attempt.way)
            self._racing_until[job.target] = self._now + STALL_MS + slowest_ms
        job.record = replace(job.record, cancelled=needless)
        self._record_result(
            job, ok=ok, device=device, by=by, reason=f"cancelled, because {reason}" if needless else reason
        )
        level: NoteLevel = "notice" if ok or needless else "error"
        what = f"{job.target} was fenced" if ok else f"{job.target} could not be fenced: {reason}"
        if needless:
            what = f"Fencing of {job.target} was cancelled: {reason}"
        self._note(level, "fence.done", what, target=job.target, action=job.action, device=device, by=by)
        for waiter in job.waiters:
            self._answer(waiter, job.target, job.action, ok, device, reason, by, job.life, cause)
        if ok and job.action != "on" and not job.local:
            # Report the result locally too, because the requester may be down. It may even be the target.
            self._out.append(FencingDone(0, job.target, job.action, True, device, by, "", job.life))
        if ok:
            self._satisfy(job, device, by)

    def _record_result(self, job: FencingJob, *, ok: bool, device: str, by: str, reason: str) -> None:
        """Complete the history records of a job.

        Every success is recorded, because a target that survived its fencing reboots when it receives the record.
        """
        wall = self._wall()
        stored = [
            self._history.end(key, ok=ok, by=by, device=device, reason=reason, life=job.life, now=wall)
            for key in job.keys
        ]
        record = replace(
            job.record, state=FencingState.ended(well=ok), executed_by=by, device=device, completed_at=wall,
            reason=reason, life=job.life if ok else 0,
        )  # fmt: skip
        # A local request that joined another member's request shares that request's record.
        if job.local and (not any(stored) or self._history.has(record.key)):
            stored.append(self._history.publish(record))
        if ok and not any(stored) and not self._history.has_success(record):
            self._last_job += 1
            self._history.publish(replace(record, key=self._key(self._last_job)))

    def _satisfy(self, done: FencingJob, device: str, by: str) -> None:
        """After a successful fencing, also complete the queued fencing jobs that it has made unnecessary.

        These are jobs with the same action and target, unless they are for a later incarnation (restart) of the target.
        """
        for other in list(self._jobs.values()):
            same = is_same_node(other.target, done.target) and other.action == done.action != "on"
            if same and not other.begun and 0 < other.life <= done.life:
                other.life = done.life
                self._finish(other, ok=True, device=device, by=by, reason="")

    def _answer(
        self,
        waiter: Waiter,
        target: str,
        action: FenceAction,
        ok: bool,
        device: str,
        reason: str,
        by: str = "",
        life: int = 0,
        cause: str = "",
    ) -> None:
        match waiter:
            case LocalWaiter(request):
                self._out.append(FencingDone(request, target, action, ok, device, by, reason, life, cause))
            case RemoteWaiter(sender, key):
                result = self._answered[waiter] = ForwardResult(key, ok, device, reason, cause)
                if len(self._answered) > MAX_ANSWERED:
                    del self._answered[next(iter(self._answered))]
                self._out.append(SendFencer((sender,), result))

    # Time and notes

    def _read_wall(self, wall: WallSeconds) -> None:
        self._wall_ahead_ms = wall * 1000 - self._now

    def _key(self, number: int) -> str:
        return f"{self._node}.{self._wall()}.{self._incarnation}.{number}"

    def _wall(self) -> WallSeconds:
        return WallSeconds((self._now + self._wall_ahead_ms) // 1000)

    def _note(self, level: NoteLevel, event: str, text: str, **fields: str | int | bool) -> None:
        self._out.append(Note(level, event, text, fields))
