"""What the worker is asked and what it answers, as MessagePack in one frame each.

Requests are taken in order. `LoadDocument` and `ApplyPatch` are not answered; what goes wrong with them is told
in answer to the next `Schedule`, and every further one until a document is loaded. Each `Schedule` gets exactly
one answer: `Outcome` or `Refused`. Each `Look` and `Trace` gets a `Seen`.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from cib.patches.patch import Patch
from ipc.decoding import msgpack_decoder
from ipc.notice import Notices
from pengine.causes.occurrence import Cause, Interruption, Result
from pengine.explain.service_values import Service
from pengine.graph import Busy, Graph


class LoadDocument(msgspec.Struct, frozen=True, tag="load"):
    """Work on this document from now on (XML of a whole CIB)."""

    data: bytes
    at_ms: int = 0
    """See `ApplyPatch`."""


class ApplyPatch(msgspec.Struct, frozen=True, tag="patch"):
    """The document changed by this patch."""

    patch: Patch
    at_ms: int = 0
    """When, since the epoch; 0: nobody will ask what was in it."""


class Schedule(msgspec.Struct, frozen=True, tag="schedule"):
    """Decide; `now` is in seconds since the epoch.

    `version` (admin_epoch, epoch, num_updates) and `configuration` (`Document.configuration_digest`) are those of the
    document that the asker means. The worker refuses where its own is older, or is the same configuration version
    with another content. Where they are left out nothing is compared.

    `busy`: what is in flight. The graph has nothing that depends on it (`pengine.beside`).
    """

    request: int
    now: int
    version: tuple[int, int, int] = (0, 0, 0)
    configuration: str = ""
    busy: tuple[Busy, ...] = ()


class Outcome(msgspec.Struct, frozen=True, tag="outcome"):
    """What was decided."""

    request: int
    graph: Graph
    notes: tuple[str, ...] = ()
    """Sentences for people: what can't be done and why."""
    plans: tuple[str, ...] = ()
    """Sentences for people that hold until the graph is carried out."""
    topics: Notices = {}
    """The topics of `notes` and `plans`."""


class Refused(msgspec.Struct, frozen=True, tag="refused"):
    """There is no decision: the document or a patch could not be used. A document must be loaded anew."""

    request: int
    reason: str
    is_invalid: bool = False
    """The worker has the right document, but its configuration cannot be scheduled."""


class Look(msgspec.Struct, frozen=True, tag="look"):
    """Say how the services are; `now` is in seconds since the epoch."""

    now: int


class Trace(msgspec.Struct, frozen=True, tag="trace"):
    """Find the causes of interruptions. Each request runs the scheduler at most once: repeat it until it succeeds."""

    interruptions: tuple[Interruption, ...]
    forget_before: int = 0
    """No later request concerns a change before this time, in milliseconds since the epoch."""


class Seen(msgspec.Struct, frozen=True, tag="seen"):
    """The services, and the results in the patches since the last time. `state`: the document's version."""

    state: str = ""
    services: tuple[Service, ...] = ()
    results: tuple[Result, ...] = ()
    trouble: str = ""
    """Why there is nothing."""
    causes: tuple[Cause | None, ...] = ()
    """The answer to a `Trace`, with None for an unknown cause. Empty until the search is complete."""


WorkerRequest = LoadDocument | ApplyPatch | Schedule | Look | Trace
WorkerReply = Outcome | Refused | Seen


_encoder = msgspec.msgpack.Encoder()
_decode_graph: Callable[[bytes], Graph] = msgpack_decoder(Graph)
_decode_request: Callable[[bytes], WorkerRequest] = msgpack_decoder(WorkerRequest)
_decode_reply: Callable[[bytes], WorkerReply] = msgpack_decoder(WorkerReply)


class WireError(ValueError):
    """Bytes that are not what they should be."""


def encode_request(message: WorkerRequest) -> bytes:
    """Return a request as bytes."""
    return _encoder.encode(message)


def decode_request(data: bytes) -> WorkerRequest:
    """Return the request that `encode_request` made; raises `WireError`."""
    try:
        return _decode_request(data)
    except msgspec.MsgspecError as error:
        raise WireError(f"not a request to the policy engine: {error}") from error


def encode_reply(message: WorkerReply) -> bytes:
    """Return an answer as bytes."""
    return _encoder.encode(message)


def decode_reply(data: bytes) -> WorkerReply:
    """Return the answer that `encode_reply` made; raises `WireError`."""
    try:
        return _decode_reply(data)
    except msgspec.MsgspecError as error:
        raise WireError(f"not an answer of the policy engine: {error}") from error


def encode_graph(graph: Graph) -> bytes:
    """Return the graph as bytes."""
    return _encoder.encode(graph)


def decode_graph(data: bytes) -> Graph:
    """Return the graph that `encode_graph` made; raises `WireError`."""
    try:
        return _decode_graph(data)
    except msgspec.MsgspecError as error:
        raise WireError(f"not a transition graph: {error}") from error
