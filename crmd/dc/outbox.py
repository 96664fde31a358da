"""The effects that only the DC's components produce. `crmd.dc_term` performs them after each event."""

from __future__ import annotations

import msgspec

from cib.replica_messages import Settled
from cib.replication.version_history import HistoryPoint
from cib.requests import Request
from cib.typed_views.claims import ClaimKey
from crmd.dc.result_classification import Judgement
from crmd.outbox import Outbox
from crmd.peer_messages import LeaveOrder, Order
from crmd.states import FsaInput
from lrmd.messages import Finished
from pengine.graph import Busy
from stonith.device import FenceAction

# Write purposes. A purpose is returned with the write's result, to route it to the right component.


class JoinRecorded(msgspec.Struct, frozen=True, tag=True):
    """Identifies a CIB write that records the state of the named members."""

    names: tuple[str, ...]


class ResultsRecorded(msgspec.Struct, frozen=True, tag=True):
    """Identifies a CIB write that records a node's operation results.

    It also holds each result's classification, such as expected or failed.
    """

    node: str
    judged: tuple[tuple[Finished, Judgement], ...]


class ActionWritten(msgspec.Struct, frozen=True, tag=True):
    """Identifies a CIB write that completes an action of a transition."""

    transition: int
    action: int


class FencedRecorded(msgspec.Struct, frozen=True, tag=True):
    """Identifies a CIB write that records a node as fenced."""

    target: str


class CleanedUp(msgspec.Struct, frozen=True, tag=True):
    """Identifies a CIB write that cleans up one resource on one node for a client."""

    origin: str
    number: int
    key: str


class NodesEntered(msgspec.Struct, frozen=True, tag=True):
    """Identifies the DC's CIB write that adds the cluster nodes and the `dc-version` property to the configuration.

    The DC continues without waiting for this write to be stored on disk. Later writes are still applied after it.
    """


class StartStateWritten(msgspec.Struct, frozen=True, tag=True):
    """Identifies the CIB write that stores a node's start state. The scheduler does not wait for this write."""

    node: str


class ClaimsWritten(msgspec.Struct, frozen=True, tag=True):
    """Identifies a CIB write of the claim ledger. `orders` holds the action requests that wait for it, by node."""

    changed: tuple[ClaimKey, ...]
    orders: tuple[tuple[str, Order], ...]


class ClaimsSaved(msgspec.Struct, frozen=True, tag=True):
    """Identifies a write of claims to the configuration. A member's shutdown may wait for it, but not the scheduler."""

    leaving: tuple[str, LeaveOrder] | None = None


class Upkeep(msgspec.Struct, frozen=True, tag=True):
    """Identifies a housekeeping CIB write whose result no component needs. `what` is a label for debugging."""

    what: str


Purpose = (
    JoinRecorded | ResultsRecorded | ActionWritten | FencedRecorded | CleanedUp | NodesEntered | Upkeep
    | StartStateWritten | ClaimsWritten | ClaimsSaved
)  # fmt: skip


# effects


class Write(msgspec.Struct, frozen=True, tag=True):
    """A request from the DC to write to the CIB. `purpose` is returned with the result, to identify the write."""

    purpose: Purpose
    requests: tuple[Request, ...]
    force: bool = False


class AskSchedule(msgspec.Struct, frozen=True, tag=True):
    """A request to run the scheduler once the DC's earlier CIB writes have been applied.

    The scheduler must skip the resources in `busy`, which have unfinished actions.
    """

    request: int
    busy: tuple[Busy, ...]
    lost: tuple[Busy, ...] = ()
    """The resources on lost nodes whose stop times are needed."""


class FenceTarget(msgspec.Struct, frozen=True, tag=True):
    """Ask the fencer to fence or unfence a node for a transition."""

    id: int
    target: str
    action: FenceAction
    timeout_ms: int
    delay_ms: int
    why: str = ""


class FenceForTool(msgspec.Struct, frozen=True, tag=True):
    """A request to fence a node on behalf of a command-line tool on the node `origin`.

    If `confirmed` is set, no fence device is used, because the administrator has confirmed that the target is down.
    """

    origin: str
    number: int
    target: str
    action: FenceAction
    timeout_ms: int
    confirmed: bool
    asker: str = ""
    """A description of the client, if its node supplied one."""
    delay_ms: int = 0


class Happened(msgspec.Struct, frozen=True, tag=True):
    """A request from the DC to pass an event to the controller's state machine."""

    input: FsaInput


class AskOwnTable(msgspec.Struct, frozen=True, tag=True):
    """Asks the local executor for the state of all its resources, which the DC needs for its own node's join."""


class TakeRole(msgspec.Struct, frozen=True, tag=True):
    """Makes the local CIB replica the authoritative one, from which `members` replicate."""

    members: tuple[str, ...]


class AdoptCib(msgspec.Struct, frozen=True, tag=True):
    """Replace the local CIB with the one that was chosen during the join."""

    document: bytes
    point: HistoryPoint
    settled: tuple[Settled, ...]


DcEffect = Write | AskSchedule | FenceTarget | FenceForTool | Happened | AskOwnTable | TakeRole | AdoptCib


class DcOutbox(Outbox[DcEffect]):
    """The queue of messages, CIB writes and other effects that the DC has requested.

    It is discarded when this node's term as DC ends.
    """

    def write(self, purpose: Purpose, requests: list[Request], *, force: bool = False) -> None:
        """Queue a CIB write.

        The write is queued even if `requests` is empty, so that the caller always receives a result.
        """
        self.put(Write(purpose, tuple(requests), force))
