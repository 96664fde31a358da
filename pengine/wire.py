"""The messages between the controller and the scheduler's worker, each sent as one MessagePack frame.

Requests are handled in order. `LoadDocument` and `ApplyPatch` have no reply. If one of them fails, every `Schedule` is
refused with that error until a document is loaded. Each `Schedule` gets exactly one `Outcome` or `Refused`. Each `Look`
and `Trace` gets a `Seen`.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from cib.patches.patch import Patch
from ipc.status_notices import Notices
from ipc.transport.safe_decoding import msgpack_decoder
from pengine.causes.incident_events import Cause, Interruption, Result
from pengine.explain.availability_types import Service
from pengine.graph import Busy, Graph


class LoadDocument(msgspec.Struct, frozen=True, tag="load"):
    """A request to replace the worker's CIB with this complete XML document."""

    data: bytes
    at_ms: int = 0
    """The time of the change, as in `ApplyPatch.at_ms`."""


class ApplyPatch(msgspec.Struct, frozen=True, tag="patch"):
    """A request to apply a patch to the worker's CIB."""

    patch: Patch
    at_ms: int = 0
    """The time of the change in milliseconds since the epoch, or 0 if it need not be recorded for incidents."""


class Schedule(msgspec.Struct, frozen=True, tag="schedule"):
    """A request from the controller to run the scheduler. `now` is in seconds since the epoch.

    The optional fields `version` (admin_epoch, epoch, num_updates) and `configuration`
    (`Document.configuration_digest`) identify the controller's CIB. The scheduler worker rejects the request if its own
    CIB is older, or has the same configuration version but different content.

    `busy` lists the operations that are still in progress. Actions that must wait for them are left out of the
    transition (see `pengine.in_flight_action_filter`). `lost` lists the resources on lost nodes for which the
    controller needs `Graph.stop_times`.
    """

    request: int
    now: int
    version: tuple[int, int, int] = (0, 0, 0)
    configuration: str = ""
    busy: tuple[Busy, ...] = ()
    lost: tuple[Busy, ...] = ()


class Outcome(msgspec.Struct, frozen=True, tag="outcome"):
    """The reply to a successful `Schedule`: the transition graph and notices for the administrator."""

    request: int
    graph: Graph
    notes: tuple[str, ...] = ()
    """Human-readable warnings, such as why a resource cannot start."""
    plans: tuple[str, ...] = ()
    """Human-readable notices that apply until the graph has been executed."""
    topics: Notices = {}
    """The topics of `notes` and `plans`."""


class Refused(msgspec.Struct, frozen=True, tag="refused"):
    """The reply to a `Schedule` that failed because the CIB or a patch was unusable. The CIB must be reloaded."""

    request: int
    reason: str
    is_invalid: bool = False
    """The worker has the right document, but its configuration cannot be scheduled."""


class Look(msgspec.Struct, frozen=True, tag="look"):
    """A request for the current state of all services. `now` is in seconds since the epoch."""

    now: int


class Trace(msgspec.Struct, frozen=True, tag="trace"):
    """A request to the scheduler worker to find out why resources were stopped or demoted, or nodes fenced.

    The search can take several scheduler runs, but the worker performs at most one per request. The controller
    therefore repeats the request until the reply contains the causes.
    """

    interruptions: tuple[Interruption, ...]
    forget_before: int = 0
    """No later request concerns a change before this time, in milliseconds since the epoch."""


class Seen(msgspec.Struct, frozen=True, tag="seen"):
    """The scheduler worker's reply to a request for service states (`Look`) or for causes of interruptions (`Trace`).

    It contains the service states and the operation results since the last `Look`. `state` is the CIB version.
    """

    state: str = ""
    services: tuple[Service, ...] = ()
    results: tuple[Result, ...] = ()
    trouble: str = ""
    """An error message, if the request failed."""
    causes: tuple[Cause | None, ...] = ()
    """The causes of the first or all interruptions in a `Trace`, with None if unknown. Empty while searching."""


WorkerRequest = LoadDocument | ApplyPatch | Schedule | Look | Trace
WorkerReply = Outcome | Refused | Seen


_encoder = msgspec.msgpack.Encoder()
_decode_request: Callable[[bytes], WorkerRequest] = msgpack_decoder(WorkerRequest)
_decode_reply: Callable[[bytes], WorkerReply] = msgpack_decoder(WorkerReply)


class WireError(ValueError):
    """A message could not be decoded."""


def encode_request(message: WorkerRequest) -> bytes:
    """Encode a request as MessagePack."""
    return _encoder.encode(message)


def decode_request(data: bytes) -> WorkerRequest:
    """Decode a request. Raise `WireError` if it is malformed."""
    try:
        return _decode_request(data)
    except msgspec.MsgspecError as error:
        raise WireError(f"invalid scheduler request: {error}") from error


def encode_reply(message: WorkerReply) -> bytes:
    """Encode a reply as MessagePack."""
    return _encoder.encode(message)


def decode_reply(data: bytes) -> WorkerReply:
    """Decode a reply. Raise `WireError` if it is malformed."""
    try:
        return _decode_reply(data)
    except msgspec.MsgspecError as error:
        raise WireError(f"invalid scheduler reply: {error}") from error
