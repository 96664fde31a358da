"""Forwards a fencing job to the other members in turn, after this node could not fence the target."""

from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from stonith.device import DEFAULT_QUERY_TIMEOUT_MS, is_same_node
from stonith.device_bars import DeviceBars
from stonith.events import FencerEffect, SendFencer
from stonith.fencing_job import FencingJob, JobStage, RemoteWaiter
from stonith.job_queue import JobQueue
from stonith.job_reporter import JobReporter
from stonith.membership import Membership
from stonith.messages import CLUSTER, SKIP_DELAYS, ForwardRequest


class RequestForwarder:
    """Chooses the member that tries a job next, and sends it the request. A job waits for one member at a time."""

    def __init__(
        self, membership: Membership, queue: JobQueue, bars: DeviceBars, reporter: JobReporter, out: list[FencerEffect]
    ) -> None:
        self._membership = membership
        self._queue = queue
        self._bars = bars
        self._reporter = reporter
        self._out = out

    def forward_to_next_member(self, job: FencingJob, now: Milliseconds) -> bool:
        """Forward a job to a member that has not tried it. Return False if it cannot be forwarded."""
        candidates = self._candidates_for(job)
        # Only the node where the request was made forwards it, so a request cannot circulate among the members.
        if not job.local or not candidates:
            return False
        # Reply to forwarded requests first, so that two members never wait for each other.
        for waiter in [waiter for waiter in job.waiters if isinstance(waiter, RemoteWaiter)]:
            job.waiters.remove(waiter)
            self._reporter.reject_request(waiter, job, "; ".join(job.problems), job.cause)
        job.stage = JobStage.FORWARDED
        # The member does not report when its device starts, so assume that it starts at once.
        job.mark_begun(self._membership.generation_of(job.target))
        job.asked.append(candidates[0])
        self._reporter.report_executor(job, candidates[0], "")
        self._send_request(job)
        # The member queries its devices before it acts, and may then have to try several of them.
        limit_ms = job.timeout_ms * 3 + DEFAULT_QUERY_TIMEOUT_MS * 2 + job.delay_ms
        self._out.append(SetTimer(job.forward_timer, Milliseconds(now + limit_ms)))
        return True

    def resend_requests(self, members: tuple[str, ...]) -> None:
        """Resend the unanswered fencing requests that were forwarded to `members`.

        This is safe, because each request has a unique key by which the receiver recognises a duplicate.
        """
        for job in self._queue.jobs_in(JobStage.FORWARDED):
            if job.asked[-1] in members:
                self._send_request(job)

    def job_awaiting_reply(self, sender: str, key: str) -> FencingJob | None:
        """Return the job that a member's reply answers, or None if the job no longer waits for that member."""
        job = next((each for each in self._queue.all_jobs() if each.record.key == key), None)
        return job if job is not None and job.stage is JobStage.FORWARDED and job.asked[-1] == sender else None

    def _candidates_for(self, job: FencingJob) -> list[str]:
        """Return the members that may try a job, best first."""
        node = self._membership.local_node
        others = [member for member in self._membership.members if member not in (node, *job.asked)]
        if job.action == "on":
            # Only `on` is ever forwarded to the target. Try it first, because some devices can unfence only from there.
            return sorted(others, key=lambda member: not is_same_node(member, job.target))
        others = [name for name in others if not is_same_node(name, job.target)]
        # A member that lacks a bar could use a device that wrongly says "off", and confirm a running node as fenced.
        others = [name for name in others if self._bars.are_known_to(name, job.target)]
        if job.fences(node):
            # Two members that fence each other would both lose power.
            targets = {each.target for each in self._queue.started_jobs() if each.action != "on"}
            job.problems += [f"{name} is being fenced itself" for name in others if name in targets]
            others = [name for name in others if name not in targets]
        return others

    def _send_request(self, job: FencingJob) -> None:
        record = job.record
        # If a user shares the cluster's job, the member must not withdraw it as if only the cluster had requested it.
        client = "tool" if job.by_people and record.client == CLUSTER else record.client
        # The request's delay applies once, and a local attempt has already included it.
        delay_ms = job.delay_ms if job.attempt is None or job.delay_ms == SKIP_DELAYS else 0
        request = ForwardRequest(
            record.key, job.target, job.action, job.timeout_ms, client, job.life, delay_ms, record.why, job.for_loss,
            job.grace_ms,
        )  # fmt: skip
        self._out.append(SendFencer((job.asked[-1],), request))
