"""Fencing history records, and the messages that the fencers of different nodes exchange."""

from enum import StrEnum

import msgspec

from ipc.time_units import WallSeconds
from stonith.device import FenceAction

CLUSTER = "crmd"
"""The client name in a record if the cluster itself requested the fencing."""
WATCHDOG = "watchdog"
"""The device and executor name in a record of watchdog fencing."""
MANUAL = "manual"
"""The device name in a record of a manual confirmation."""
NO_DEVICE = "no-device"
"""The cause of a failure if no device can reach the target, or if the devices' agents are not installed."""
TIMED_OUT = "timeout"
"""The cause of a failure if the last device or member that was tried did not answer in time."""
SKIP_DELAYS = -1
"""The `delay_ms` of a request that also disables the devices' own delays."""


class FencingState(StrEnum):
    """The state of a fencing operation.

    Use the methods and properties to test the state, rather than comparing values.
    """

    FAILED = "failed"
    PENDING = "pending"
    SUCCESS = "success"

    @classmethod
    def ended(cls, *, well: bool) -> FencingState:
        """Return the final state of a fencing operation that succeeded or failed."""
        return cls.SUCCESS if well else cls.FAILED

    @property
    def is_over(self) -> bool:
        """Whether the operation has finished."""
        return self is not FencingState.PENDING

    @property
    def succeeded(self) -> bool:
        return self is FencingState.SUCCESS

    @property
    def failed(self) -> bool:
        return self is FencingState.FAILED

    def has_fenced(self, action: str) -> bool:
        """Return whether the operation fenced its target: it succeeded, and its action was not `on`."""
        return self.succeeded and action != "on"

    @property
    def verb(self) -> str:
        """The verb that expresses this state in a message, such as "was" in "n1 was fenced"."""
        match self:
            case FencingState.FAILED:
                return "could not be"
            case FencingState.PENDING:
                return "is being"
            case FencingState.SUCCESS:
                return "was"

    @property
    def mark(self) -> str:
        """The status class with which the web console displays this state."""
        match self:
            case FencingState.FAILED:
                return "wrong"
            case FencingState.PENDING:
                return "busy"
            case FencingState.SUCCESS:
                return "well"


class FenceRecord(msgspec.Struct, frozen=True):
    """A pending or completed operation in the fencing history."""

    key: str
    """The request's ID, unique across controller restarts. A record replaces an earlier one with the same key."""
    target: str
    action: FenceAction
    state: FencingState
    origin: str
    """The node on which fencing was requested."""
    client: str
    """The requester: crmd or a tool."""
    executed_by: str
    device: str
    asked_at: WallSeconds
    completed_at: WallSeconds
    """The completion time, or 0 while the operation is pending."""
    reason: str = ""
    life: int = 0
    """The target's generation that was fenced, or 0 if unknown."""
    why: str = ""
    """The cluster's reason for fencing. Empty for a manual request."""
    cancelled: bool = False
    """Whether the state is `failed` only because the fencing was no longer needed."""


class DeviceAnswer(msgspec.Struct, frozen=True):
    """The result of one read-only test call to a fence device."""

    device: str
    target: str
    """The node whose status was queried, or an empty string for a test of the device itself."""
    ok: bool
    text: str
    """The reported state, such as `on` or `off`, or an error message."""
    took_ms: int
    worse: bool = False
    """Whether this failure is new: the same test passed last time or had not been run."""


class PowerSource(msgspec.Struct, frozen=True):
    """One device as the source of one node's power status."""

    device: str
    target: str
    digest: int
    """A checksum of the agent and its parameters, so that an answer does not apply to a changed device."""


class PowerState(StrEnum):
    """A node's power state, as one device reported it to a member."""

    ASKED = "asked"
    """The first query about a silent node has started."""
    ON = "on"
    OFF = "off"
    FAILED = "failed"
    CUT = "cut"
    """A fencing has switched off this power supply, and the node may be running on another one."""
    DOWN = "down"
    """The answers of a whole level prove that a silent node is off."""

    @property
    def is_answer(self) -> bool:
        """Whether the device has reported a power status."""
        return self in (PowerState.ON, PowerState.OFF)


class PowerReading(msgspec.Struct, frozen=True):
    """A member's observation of a node's power; see `stonith.power_watch`."""

    source: PowerSource
    life: int
    """The target's generation when the query started."""
    state: PowerState
    took_ms: int = 0


class ShareRecords(msgspec.Struct, frozen=True, tag=True):
    """Replicates changed fencing records to the other members, or the whole history to new members.

    It also carries the power status, because release 1.2 ignores unknown fields but logs unknown messages.
    """

    records: tuple[FenceRecord, ...]
    cleaned: tuple[str, ...] = ()
    """The keys of deleted records."""
    asks: bool = False
    """Whether the sender has just started and requests the receiver's history."""
    fresh: bool = False
    """Whether the records have just changed, as opposed to being a copy of older history."""
    first_life: int = 0
    """The sender's first generation since its controller started, if a pause has given it a new one."""
    power: PowerReading | None = None
    barred: tuple[PowerSource, ...] = ()
    """Devices that the sender does not use for their targets; see `stonith.device_bars`."""


class ForwardRequest(msgspec.Struct, frozen=True, tag=True):
    """A message that asks another member to fence `target`, because the sender is the target or has failed to fence it.

    The request is resent after every membership change until it is answered, because such a change drops undelivered
    messages.
    """

    key: str
    """The key of the request's history record."""
    target: str
    action: FenceAction
    timeout_ms: int
    client: str
    life: int = 0
    """The target's last generation known to the sender."""
    delay_ms: int = 0
    """The priority-fencing-delay, if the sender has not already waited for it, or `SKIP_DELAYS`."""
    why: str = ""
    """The cluster's reason for fencing."""
    for_loss: bool = False
    """See `FenceRequested.for_loss`."""
    grace_ms: int = 0
    """See `FenceRequested.grace_ms`."""


class ForwardResult(msgspec.Struct, frozen=True, tag=True):
    """A member's reply with the result of a fencing request that was forwarded to it (`ForwardRequest`)."""

    key: str
    ok: bool
    device: str
    reason: str
    cause: str = ""
    """See `FencingDone.cause`."""


class ResetYourself(msgspec.Struct, frozen=True, tag=True):
    """Asks a member with watchdog fencing to reset itself now, because no device can fence it."""

    life: int
    """The generation of the target that must reset."""


FencerMessage = ShareRecords | ForwardRequest | ForwardResult | ResetYourself
