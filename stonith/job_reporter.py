"""Reports the progress and the result of fencing jobs to their requesters, the history and the log."""

from msgspec.structs import replace

from ipc.log.record import Level, Note
from ipc.time_units import WallSeconds
from stonith.events import FenceConfirmed, FencerEffect, FenceRequested, FencingDone, SendFencer
from stonith.fencer_clock import FencerClock
from stonith.fencing_job import FencingJob, JobResult, JobStage, LocalWaiter, RemoteWaiter, Waiter
from stonith.history import FencingHistory
from stonith.messages import MANUAL, FenceRecord, FencingState, ForwardRequest, ForwardResult

MAX_KEPT_REPLIES = 64
"""The number of replies to other members that are kept, in case a membership change drops them."""


class JobReporter:
    """Sends all replies to fencing requests, and writes the history records of this node's jobs.

    It makes no decision about a job. A record belongs to the node where the request was made, so only local jobs
    publish their progress.
    """

    def __init__(
        self, node: str, controller_life: int, history: FencingHistory, clock: FencerClock, out: list[FencerEffect]
    ) -> None:
        self._node = node
        self._controller_life = controller_life
        self._history = history
        self._clock = clock
        self._out = out
        self._last_number = 0
        self._replies: dict[RemoteWaiter, ForwardResult] = {}
        """The replies to other members' requests, oldest first."""

    # Progress

    def next_number(self) -> int:
        """Return an unused number for a job or a history record."""
        self._last_number += 1
        return self._last_number

    def pending_record(self, number: int, request: FenceRequested | ForwardRequest) -> FenceRecord:
        """Return the first history record of a new job."""
        return FenceRecord(
            key=self._record_key(number), target=request.target, action=request.action, state=FencingState.PENDING,
            origin=self._node, client=request.client, executed_by="", device="", asked_at=self._clock.wall_time,
            completed_at=WallSeconds(0), why=request.why,
        )  # fmt: skip

    def report_new_job(self, job: FencingJob) -> None:
        """Publish and log a new job. A new DC finds the pending record, and waits instead of fencing again."""
        record = job.record
        if job.local:
            self._history.publish(record)
        text = f"Fencing of {job.target} requested{': ' if record.why else ''}{record.why}"
        self._log("notice", "fence.asked", text, target=job.target, action=job.action, client=record.client)

    def report_shared_job(self, request: FenceRequested | ForwardRequest) -> None:
        """Log that a request was added to an existing job."""
        self._log(
            "notice", "fence.joined", f"{request.target} is already being fenced",
            target=request.target, action=request.action, client=request.client,
        )  # fmt: skip

    def report_executor(self, job: FencingJob, by: str, device: str) -> None:
        """Record in the history which node and device are executing the job."""
        if job.local:
            job.record = replace(job.record, executed_by=by, device=device)
            self._history.publish(job.record)

    def report_race_wait(self, job: FencingJob) -> None:
        """Record in the history how long a job waits for its turn in a fence race."""
        reason = ""
        if job.stage is JobStage.DELAYING and job.wait is not None and job.wait.until - job.wait.began > job.grace_ms:
            wait_s = self._clock.wall_time_at(job.wait.until) - job.record.asked_at
            reason = f"starts {wait_s} s after the request, so that the nodes cannot power each other off"
        # Each publication is sent to all members, so publish only the beginning and the end of the wait.
        if job.local and bool(reason) != bool(job.record.reason):
            job.record = replace(job.record, reason=reason)
            self._history.publish(job.record)

    # Results

    def report_result(self, job: FencingJob, result: JobResult) -> None:
        """Record and log the result of a job, and reply to all its requesters."""
        self._record_result(job, result)
        level: Level = "notice" if result.ok or result.cancelled else "error"
        text = f"{job.target} was fenced" if result.ok else f"{job.target} could not be fenced: {result.reason}"
        if result.cancelled:
            text = f"Fencing of {job.target} was cancelled: {result.reason}"
        self._log(level, "fence.done", text, target=job.target, action=job.action, device=result.device, by=result.by)
        for waiter in job.waiters:
            self._reply(waiter, job, result, job.life)
        if result.ok and job.action != "on" and not job.local:
            # Report the result locally too, because the requester may be down. It may even be the target.
            self._out.append(FencingDone(0, job.target, job.action, True, result.device, result.by, "", job.life))

    def _record_result(self, job: FencingJob, result: JobResult) -> None:
        """Complete the history records of a job.

        Every success is recorded, because a target that survived its fencing reboots when it receives the record.
        """
        wall = self._clock.wall_time
        reason = f"cancelled, because {result.reason}" if result.cancelled else result.reason
        job.record = replace(job.record, cancelled=result.cancelled)
        stored = [
            self._history.end(
                key, ok=result.ok, by=result.by, device=result.device, reason=reason, life=job.life, now=wall
            )
            for key in job.keys
        ]
        record = replace(
            job.record, state=FencingState.ended(well=result.ok), executed_by=result.by, device=result.device,
            completed_at=wall, reason=reason, life=job.life if result.ok else 0,
        )  # fmt: skip
        # A local request that joined another member's request shares that request's record.
        if job.local and (not any(stored) or self._history.has(record.key)):
            stored.append(self._history.publish(record))
        # The original record may have been deleted. A deleted key stays deleted, so the success needs a new key.
        if result.ok and not any(stored) and not self._history.has_success(record):
            self._history.publish(replace(record, key=self._record_key(self.next_number())))

    def reject_request(
        self, waiter: Waiter, request: FenceRequested | ForwardRequest | FencingJob, reason: str, cause: str = ""
    ) -> None:
        """Reply to one requester with a failure, without ending a job or writing a record."""
        self._reply(waiter, request, JobResult(ok=False, by="", reason=reason, cause=cause), life=0)

    def resend_reply(self, waiter: RemoteWaiter) -> bool:
        """Resend the reply to another member's request, if there was one. Return whether it was resent."""
        if reply := self._replies.get(waiter):
            self._out.append(SendFencer((waiter.sender,), reply))
        return reply is not None

    def _reply(
        self, waiter: Waiter, request: FenceRequested | ForwardRequest | FencingJob, result: JobResult, life: int
    ) -> None:
        match waiter:
            case LocalWaiter(request_id):
                done = FencingDone(
                    request_id, request.target, request.action, result.ok, result.device, result.by, result.reason,
                    life, result.cause,
                )  # fmt: skip
                self._out.append(done)
            case RemoteWaiter(sender, key):
                reply = ForwardResult(key, result.ok, result.device, result.reason, result.cause)
                self._replies[waiter] = reply
                if len(self._replies) > MAX_KEPT_REPLIES:
                    del self._replies[next(iter(self._replies))]
                self._out.append(SendFencer((sender,), reply))

    # Manual confirmation

    def report_confirmation(self, event: FenceConfirmed, life: int) -> None:
        """Record that an administrator has confirmed the generation `life` of a node as down, and reply."""
        wall = self._clock.wall_time
        self._history.publish(
            FenceRecord(
                key=self._record_key(self.next_number()), target=event.target, action="off",
                state=FencingState.SUCCESS, origin=self._node, client=event.client, executed_by=self._node,
                device=MANUAL, asked_at=wall, completed_at=wall, reason="manually confirmed as down", life=life,
            )
        )  # fmt: skip
        self._log(
            "warning", "fence.confirmed", f"{event.target} was manually confirmed as down; no device verified this",
            target=event.target, client=event.client,
        )  # fmt: skip
        self._out.append(FencingDone(event.id, event.target, "off", True, MANUAL, self._node, "", life))

    def reject_confirmation(self, event: FenceConfirmed, reason: str) -> None:
        """Log that a manual confirmation was not accepted, and reply."""
        self._log(
            "warning", "fence.not_confirmed", f"Cannot confirm {event.target} as down: {reason}",
            target=event.target, client=event.client,
        )  # fmt: skip
        self._out.append(FencingDone(event.id, event.target, "off", False, MANUAL, self._node, reason))

    def _record_key(self, number: int) -> str:
        # Members recognise a repeated request by its key. The numbers begin again with each start of the controller, so
        # the key also identifies that start.
        return f"{self._node}.{self._clock.wall_time}.{self._controller_life}.{number}"

    def _log(self, level: Level, event: str, text: str, **fields: str | int | bool) -> None:
        self._out.append(Note(level, event, text, fields))
