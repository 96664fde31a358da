"""Decides whether a fencing request is rejected, shares an existing job or gets a new job."""

from stonith.events import FenceRequested
from stonith.fencing_job import FencingJob, JobStage, LocalWaiter, RemoteWaiter, Waiter
from stonith.job_queue import JobQueue
from stonith.job_reporter import JobReporter
from stonith.membership import Membership
from stonith.messages import CLUSTER, ForwardRequest

MAX_WAITING = 256
"""The maximum number of pending requests. Further requests are rejected."""
_ALREADY_FORWARDED = (
    "no device on this node can fence the target, and a fencing request has already been forwarded to other "
    "cluster members"
)


class RequestAdmission:
    """Admits local and forwarded requests to the job queue. It never starts a job.

    Each new request is either rejected at once or waits for exactly one job, and so gets exactly one reply.
    """

    def __init__(self, membership: Membership, queue: JobQueue, reporter: JobReporter) -> None:
        self._membership = membership
        self._queue = queue
        self._reporter = reporter

    def admit_local_request(self, event: FenceRequested) -> None:
        """Admit a request from this node's controller."""
        job = self._admit_request(LocalWaiter(event.id), event, self._membership.generation_of(event.target))
        if job is not None:
            job.race = event.race

    def admit_forwarded_request(self, sender: str, request: ForwardRequest) -> None:
        """Admit a request from another member."""
        waiter = RemoteWaiter(sender, request.key)
        # The sender repeats its request in each new view. Executing it again would reset the target twice.
        if self._reporter.resend_reply(waiter) or any(waiter in job.waiters for job in self._queue.all_jobs()):
            return
        # Either node may have seen the later generation of the target. The job is for that generation, but whether the
        # target has restarted since the request depends on the generation that the sender knew.
        life = max(request.life, self._membership.generation_of(request.target))
        if reason := self._membership.reason_to_withdraw(
            request.target, request.life or life, by_people=request.client != CLUSTER, for_loss=request.for_loss
        ):
            self._reporter.reject_request(waiter, request, reason)
        elif self._membership.is_local_node(request.target) and request.action != "on":
            # This node could not report the result of its own fencing, and may not forward the request again.
            self._reporter.reject_request(waiter, request, "a node cannot fence itself")
        else:
            self._admit_request(waiter, request, life)

    def _admit_request(self, waiter: Waiter, request: FenceRequested | ForwardRequest, life: int) -> FencingJob | None:
        """Reject a request, add it to an identical job, or return a new job for it."""
        if sum(len(job.waiters) for job in self._queue.all_jobs()) >= MAX_WAITING:
            self._reporter.reject_request(waiter, request, f"{MAX_WAITING} fencing requests are already pending")
            return None
        job = self._queue.shareable_job(request.target, request.action, life)
        if job is None:
            return self._create_job(waiter, request, life)
        if isinstance(waiter, RemoteWaiter) and job.stage is JobStage.FORWARDED:
            # The job may be waiting for the sender, and the two members would then wait for each other.
            self._reporter.reject_request(waiter, request, _ALREADY_FORWARDED)
        else:
            self._share_job(job, waiter, request, life)
        return None

    def _share_job(self, job: FencingJob, waiter: Waiter, request: FenceRequested | ForwardRequest, life: int) -> None:
        job.waiters.append(waiter)
        if isinstance(waiter, RemoteWaiter):
            job.keys.append(waiter.key)
        job.life = max(job.life, life)
        # A shared job may be withdrawn only if that is right for all its requests.
        job.by_people = job.by_people or request.client != CLUSTER
        job.for_loss = job.for_loss and request.for_loss
        self._reporter.report_shared_job(request)

    def _create_job(self, waiter: Waiter, request: FenceRequested | ForwardRequest, life: int) -> FencingJob:
        number = self._reporter.next_number()
        job = FencingJob(
            number=number,
            target=request.target,
            action=request.action,
            timeout_ms=request.timeout_ms,
            delay_ms=request.delay_ms,
            record=self._reporter.pending_record(number, request),
            waiters=[waiter],
            keys=[waiter.key] if isinstance(waiter, RemoteWaiter) else [],
            life=life,
            by_people=request.client != CLUSTER,
            for_loss=request.for_loss,
            grace_ms=request.grace_ms,
        )
        self._queue.add(job)
        self._reporter.report_new_job(job)
        return job
