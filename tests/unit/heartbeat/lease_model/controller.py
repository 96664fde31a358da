"""An abstract controller. Its fencer records every period in which it could decide to send a power command."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from heartbeat.lease_terms import Lease, LeaseRequest, Window
from heartbeat.messages import NO_QUORUM, Quorum, View
from tests.unit.heartbeat.lease_model.processes import Clock, EventLoop, Process

FOREVER = 10**12
_VOTE_MS = 2000


@dataclass(slots=True)
class Job:
    """The fencing of the lost peer, in true time. Without a lease, the node has the arbiter's vote."""

    clock: Clock
    lease: Lease | None
    begins: int
    ends: int = FOREVER

    def windows(self, since: int, until: int) -> Iterator[Window]:
        """Yield the periods within the given one in which the job may send a command."""
        since = max(since, self.begins)
        until = min(until, self.ends)
        if self.lease is None:
            yield from [Window(since, until)] if since < until else []
            return
        window = self.lease.window_after(self.clock.local(since))
        while (opens := self.clock.true(window.opens)) < until:
            yield Window(opens, min(until, self.clock.true(window.closes)))
            window = self.lease.window_after(window.closes)


class Controller(Process):
    """Follows the rules of `crmd.member.lease_requests` and `stonith.fencing_delays`."""

    def __init__(
        self, loop: EventLoop, clock: Clock, request: LeaseRequest, send: Callable[[LeaseRequest, int], None]
    ) -> None:
        super().__init__(loop)
        self.jobs: list[Job] = []
        self.job: Job | None = None
        self.request = request
        self.vote_wait_ms = 0
        """The peer's window and gap, which a node waits for if its vote is late or its lease is not renewed."""
        self._clock = clock
        self._send = send
        self._view: View | None = None
        self._installed_at = 0
        self._lease: Lease | None = None
        self._quorum = NO_QUORUM
        self._may_fence = False
        """Whether the peer has been a member since this node booted, and is not known to be down."""
        self._racing_until = 0
        self.post(0, self._report)

    def change_request(self, request: LeaseRequest) -> None:
        """Request other terms."""
        self.request = request
        self._report()

    def view_installed(self, view: View, quorum: Quorum, lease: Lease | None, sent_at: int) -> None:
        """Start a job if the view lacks the peer, and withdraw the job otherwise."""
        self._view = view
        self._installed_at = self.loop.now
        self._lease = lease
        if len(view.members) == 2:
            self._may_fence = True
            job = self.job
            self.end_job()
            if job is not None and job.lease is None:
                job.ends = min(job.ends, sent_at)  # The view's delay is a stall, which the check already adds once.
        self.quorum_changed(quorum)
        self._report()

    def quorum_changed(self, quorum: Quorum) -> None:
        """Start a job if the quorum allows one. A job that has already started an agent outlasts the quorum."""
        self._quorum = quorum
        if not quorum.quorate and self.loop.random.random() < 0.5:
            self.end_job()
        if self.job is None and quorum.quorate and self._may_fence and self._view and len(self._view.members) == 1:
            self._start_job()

    def peer_is_off(self) -> None:
        """Complete the fencing without a window, because the device has reported that the peer is off."""
        self._may_fence = False
        self.end_job()

    def _start_job(self) -> None:
        now = self.loop.now
        if self._quorum.undisputed:
            is_prompt = self._lease is not None and self._lease.is_renewed and now <= self._installed_at + _VOTE_MS
            self.job = Job(self._clock, None, now if is_prompt else now + self.vote_wait_ms)
        elif self._lease is not None:
            self.job = Job(self._clock, self._lease, now)
        else:
            return
        self.jobs.append(self.job)

    def end_job(self) -> None:
        """End the job. Either it has used its last window, or its device was unreachable for the last gap."""
        job = self.job
        if job is None:
            return
        self.job = None
        now = self.loop.now
        gap_ms = self.request.needs.gap_ms
        job.ends = now - self.loop.random.choice((0, gap_ms))
        for window in job.windows(now - gap_ms, now):
            self._racing_until = max(self._racing_until, window.closes + gap_ms)
        self.post(max(0, self._racing_until - now), self._report)

    def _report(self) -> None:
        is_racing = self.job is not None or self.loop.now < self._racing_until
        self._send(self.request, 0 if is_racing or self._view is None else self._view.number)
