"""The fencer's unfinished jobs, and the rules for which of them may run at the same time."""

from stonith.device import FenceAction, is_same_node
from stonith.fencing_job import FencingJob, JobStage


class JobQueue:
    """The queued and running fencing jobs of one node, oldest first."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._jobs: dict[int, FencingJob] = {}

    def add(self, job: FencingJob) -> None:
        """Append a job."""
        self._jobs[job.number] = job

    def remove(self, job: FencingJob) -> None:
        """Remove a job that has ended."""
        del self._jobs[job.number]

    def get(self, number: int) -> FencingJob | None:
        """Return a job by its number, or None if it has ended."""
        return self._jobs.get(number)

    def all_jobs(self) -> list[FencingJob]:
        """Return all jobs as a new list, so that the caller may end jobs while iterating."""
        return list(self._jobs.values())

    def jobs_in(self, stage: JobStage) -> list[FencingJob]:
        """Return the jobs that are in a stage."""
        return [job for job in self._jobs.values() if job.stage is stage]

    def started_jobs(self) -> list[FencingJob]:
        """Return the jobs that are no longer queued."""
        return [job for job in self._jobs.values() if job.stage is not JobStage.QUEUED]

    def shareable_job(self, target: str, action: FenceAction, life: int) -> FencingJob | None:
        """Return a job whose result would also answer a new request for the generation `life` of `target`."""
        for job in self._jobs.values():
            same = is_same_node(job.target, target) and job.action == action and not job.is_answered
            # A job whose device has started may have fenced an earlier incarnation. A later one needs its own job, or a
            # running node would be recorded as fenced.
            if same and not job.withdrawn and (not job.begun or job.life == life):
                return job
        return None

    def next_startable_job(self, *, concurrent: bool) -> FencingJob | None:
        """Return the oldest queued job that may start.

        Only one job runs per target, so that the commands of two jobs cannot interleave and undo a power-off. Without
        `concurrent`, a job also waits until all other started jobs have reported their result.
        """
        running = self.started_jobs()
        if not concurrent and not all(job.is_answered for job in running):
            return None
        busy = [job.target.lower() for job in running]
        # Two members that fence each other would both lose power.
        own = (job for job in running if job.stage is JobStage.FORWARDED and job.fences(self._node))
        busy += [job.asked[-1].lower() for job in own]
        return next((job for job in self.jobs_in(JobStage.QUEUED) if job.target.lower() not in busy), None)
