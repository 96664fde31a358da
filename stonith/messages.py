"""The history of fencing, and what the fencers of different nodes tell each other."""

from enum import StrEnum

import msgspec

from ipc.units import WallSeconds
from stonith.device import FenceAction

CLUSTER = "crmd"
"""The client that a record names when the cluster itself wanted the node fenced, and no person or tool."""
WATCHDOG = "watchdog"
"""The device, and who used it, where a record is of a node that reset itself."""
MANUAL = "manual"
"""The device that a record names when a person confirmed that the node is down."""


class FencingState(StrEnum):
    """How far a fencing has come, and what follows from that. Nobody else compares these."""

    FAILED = "failed"
    PENDING = "pending"
    SUCCESS = "success"

    @classmethod
    def ended(cls, *, well: bool) -> "FencingState":
        """That of one that is over."""
        return cls.SUCCESS if well else cls.FAILED

    @property
    def is_over(self) -> bool:
        """Whether nothing more comes of it."""
        return self is not FencingState.PENDING

    @property
    def succeeded(self) -> bool:
        """Whether its action was done."""
        return self is FencingState.SUCCESS

    @property
    def failed(self) -> bool:
        """Whether it was tried in vain, which somebody has to look into."""
        return self is FencingState.FAILED

    def has_fenced(self, action: str) -> bool:
        """Whether a node went down by it: `on` lets one in."""
        return self.succeeded and action != "on"

    @property
    def verb(self) -> str:
        """What stands between a node and `fenced` in a sentence."""
        match self:
            case FencingState.FAILED:
                return "could not be"
            case FencingState.PENDING:
                return "is being"
            case FencingState.SUCCESS:
                return "was"

    @property
    def mark(self) -> str:
        """How it is marked for people, in the words that the console has for all that it shows."""
        match self:
            case FencingState.FAILED:
                return "wrong"
            case FencingState.PENDING:
                return "busy"
            case FencingState.SUCCESS:
                return "well"


class FenceRecord(msgspec.Struct, frozen=True):
    """One fencing action: asked for, going on, or over."""

    key: str
    """Unique for every request of every life of the origin's controller; a record replaces an older one of its key."""
    target: str
    action: FenceAction
    state: FencingState
    origin: str
    """The node that asked."""
    client: str
    """Who asked there: crmd, or a tool."""
    executed_by: str
    device: str
    asked_at: WallSeconds
    completed_at: WallSeconds
    """0 while pending."""
    reason: str = ""
    life: int = 0
    """The life of the target that a success has ended; 0: not known."""
    why: str = ""
    """Why the cluster wanted it; empty: a person did, or a node of release 0.1."""


class DeviceAnswer(msgspec.Struct, frozen=True):
    """What came of it when a member asked a device something that changes nothing."""

    device: str
    target: str
    """The node that it was asked about; empty: it was asked whether it is there."""
    ok: bool
    text: str
    """What it said (`on`, `off`), or what is wrong."""
    took_ms: int
    worse: bool = False
    """The same question was answered well the last time, or was never asked."""


class ShareRecords(msgspec.Struct, frozen=True, tag=True):
    """To the other members: records that changed, or the whole history for members that are new."""

    records: tuple[FenceRecord, ...]
    cleaned: tuple[str, ...] = ()
    """Keys of records that somebody cleaned up. A member of a release that does not know this keeps them."""
    asks: bool = False
    """The sender's controller was just started, and wants to know what the others have."""
    fresh: bool = False
    """The records have changed just now, and are no history."""


class ForwardRequest(msgspec.Struct, frozen=True, tag=True):
    """To one member: fence `target` on our behalf (it is us, or no device of ours reaches it).

    It is sent again in every new view until it is answered, since a message ends with the view that it was sent in.
    """

    key: str
    """That of the request's record."""
    target: str
    action: FenceAction
    timeout_ms: int
    client: str
    life: int = 0
    """The life in which the target was last seen where this was asked."""
    delay_ms: int = 0
    """How long the cluster spares the target (priority-fencing-delay), where nobody has waited for that yet."""
    why: str = ""
    """That of the request's record."""


class ForwardResult(msgspec.Struct, frozen=True, tag=True):
    """The answer to ForwardRequest."""

    key: str
    ok: bool
    device: str
    reason: str


class ResetYourself(msgspec.Struct, frozen=True, tag=True):
    """To the target itself, which is heard and has said that it resets itself: do it now, no device can."""

    life: int
    """That of the target which is meant."""


FencerMessage = ShareRecords | ForwardRequest | ForwardResult | ResetYourself
