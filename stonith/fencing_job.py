"""The state of a fencing job, which performs one action on one target."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Self

import msgspec

from ipc.time_units import Milliseconds
from stonith.device import Device, FenceAction, is_same_node
from stonith.device_search import DeviceSearch
from stonith.events import Race
from stonith.fencing_attempt import FencingAttempt
from stonith.fencing_plan import Alternative
from stonith.messages import NO_DEVICE, FenceRecord
from stonith.rejoin_wait import DeviceContact


class JobStage(Enum):
    """The stages of a fencing job, in their usual order.

    A job can go to FORWARDED from any earlier stage. DELAYING and ACTING can repeat for each fencing level or device
    that is tried.
    """

    QUEUED = "queued"
    """Waiting for another job on the same target, or for any other job if fencing is not concurrent."""
    GATHERING = "gathering"
    """Querying the agents for their metadata and targets."""
    DELAYING = "delaying"
    """Waiting for the device's or the request's delay, for the target to rejoin, or for a window of the lease."""
    ACTING = "acting"
    """Running a fence agent."""
    FOLLOWING = "following"
    """Polling the power status, because an agent that failed or was killed may have sent its command."""
    FORWARDED = "forwarded"
    """Waiting for another member to fence the target."""
    OWN_RESET = "own reset"
    """Waiting for the target's watchdog, because no device could fence it."""
    POWERING_ON = "powering on"
    """Switching the target on again, after its fencing was reported as successful."""
    POWER_ON_PAUSE = "power-on pause"
    """Waiting to repeat a failed power-on."""


class LocalWaiter(msgspec.Struct, frozen=True):
    """A local request that is waiting for a fencing job."""

    id: int


class RemoteWaiter(msgspec.Struct, frozen=True):
    """Another member's request that is waiting for a fencing job."""

    sender: str
    key: str


Waiter = LocalWaiter | RemoteWaiter


class JobResult(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a fencing job."""

    ok: bool
    by: str
    """The node that executed the job, the client that confirmed it, or `WATCHDOG`."""
    device: str = ""
    reason: str = ""
    """Why the job failed or was cancelled."""
    cancelled: bool = False
    """Whether the job ended because fencing is no longer required."""
    cause: str = ""
    """See `FencingDone.cause`."""


@dataclass(slots=True)
class TurnWait:
    """The wait of one attempt to fence a lost node."""

    began: Milliseconds
    delayed_until: Milliseconds
    """The end of the configured delays."""
    contact: DeviceContact | None
    """None if no device of the attempt can be queried."""
    until: int = 0
    """The expected end of the wait."""


@dataclass(frozen=True, slots=True)
class SentCommand:
    """A command that may have been sent, and whose effect would show in the device's power status."""

    attempt: FencingAttempt
    device: Device
    until: Milliseconds
    """The time until which it may take effect."""


@dataclass(slots=True)
class FencingJob:
    """One fencing action on one target, with all requests that are waiting for it."""

    number: int
    target: str
    action: FenceAction
    timeout_ms: int
    delay_ms: int
    record: FenceRecord
    waiters: list[Waiter]
    keys: list[str] = field(default_factory=list)
    """The record keys of other members' requests. They are kept even if the requester leaves."""
    life: int = 0
    """The target's latest generation that was known before the device started."""
    begun: bool = False
    """Whether a device may have started, on this node or on a member that the job was forwarded to."""
    by_people: bool = False
    """Whether a user or tool requested the job, as opposed to only the cluster."""
    stage: JobStage = JobStage.QUEUED
    inquiry: DeviceSearch | None = None
    """The search for devices that can fence the target, or None before it starts."""
    plan: list[Alternative] = field(default_factory=list)
    attempt: FencingAttempt | None = None
    """The alternative that is being tried; None before the first one."""
    asked: list[str] = field(default_factory=list)
    """The members that the job was forwarded to. The last one is currently handling it."""
    for_loss: bool = False
    """Whether the target's loss is the only reason for the job."""
    grace_ms: int = 0
    """See `FenceRequested.grace_ms`."""
    withdrawn: str = ""
    """Why the job is no longer needed. It then starts no further attempt."""
    sent: SentCommand | None = None
    """The last power-off command that has not been confirmed."""
    fenced_at: Milliseconds | None = None
    """When the success was reported."""
    earlier_keys: frozenset[str] = frozenset()
    """The keys of the target's history records at that time."""
    race: Race | None = None
    wait: TurnWait | None = None
    window_closes: Milliseconds | None = None
    """When the lease stops allowing commands, or None if the attempt needs no lease."""
    has_read_own_slot: bool = False
    """Whether this node has checked its own SBD slot after the delay."""
    outdated: bool = False
    """Whether the devices or levels have changed since the job was planned."""
    problems: list[str] = field(default_factory=list)
    """The errors of the failed attempts, which together form the failure reason."""
    cause: str = NO_DEVICE
    """The cause to report if no attempt succeeds; see `FencingDone.cause`."""

    def record_failure(self, problem: str, cause: str = "") -> None:
        """Record a failed attempt. A missing device does not hide the failure of a device that was tried earlier."""
        self.problems.append(problem)
        if cause != NO_DEVICE:
            self.cause = cause

    def fences(self, node: str) -> bool:
        """Return whether the job reboots or powers off `node`."""
        return is_same_node(self.target, node) and self.action != "on"

    def mark_begun(self, target_life: int) -> None:
        """Record that the target, whose current generation is `target_life`, may be reset at any time from now on.

        A success does not cover a later generation.
        """
        self.begun = True
        self.life = max(self.life, target_life)

    def restart(self) -> None:
        """Reset the job after a configuration change, so that all devices and members are tried again."""
        self.outdated = False
        self.asked.clear()

    def power_on(self, now: Milliseconds, history: Iterable[FenceRecord]) -> Self:
        """Return the job that runs the remaining, optional steps of this successful job."""
        return replace(
            self, action="on", stage=JobStage.POWERING_ON, waiters=[], keys=[], for_loss=False, fenced_at=now,
            race=None, wait=None, window_closes=None, withdrawn="",
            earlier_keys=frozenset((*self.keys, *(each.key for each in history))),
        )  # fmt: skip

    @property
    def takes_turn(self) -> bool:
        """Whether the job is for a lost node, and so starts an agent only after the device has answered a query."""
        return self.for_loss or self.race is not None or self.grace_ms > 0

    @property
    def is_answered(self) -> bool:
        """Whether the result has been reported, so that no further request may share the job."""
        return self.fenced_at is not None

    @property
    def delay_timer(self) -> str:
        """The name of the timer that ends the job's fencing delay."""
        return f"fence:delay:{self.number}"

    @property
    def window_timer(self) -> str:
        """The name of the timer for `window_closes`."""
        return f"fence:window:{self.number}"

    @property
    def pause_timer(self) -> str:
        """The name of the timer for `FencingAttempt.pause_ms`."""
        return f"fence:pause:{self.number}"

    @property
    def forward_timer(self) -> str:
        """Name of the timer that limits the wait for a forwarded request."""
        return f"fence:forward:{self.number}"

    @property
    def reset_timer(self) -> str:
        """The name of the timer that expires when the target's watchdog must have reset it."""
        return f"fence:reset:{self.number}"

    @property
    def local(self) -> bool:
        """Whether a request from this node is waiting for the job.

        Only such a job may be forwarded to another member.
        """
        return any(isinstance(waiter, LocalWaiter) for waiter in self.waiters)
