"""The server-sent event stream that keeps pages up to date.

- `event` immediately reports a failure, a node change or a user's action.
- `state` carries the complete cluster summary, so clients need no earlier events.
- `tick` is a keepalive.
- `reset` tells a reconnecting client that the console has restarted, possibly with a new version.
- `bye` reports that the session has ended.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import StreamingResponse

from console.web.live_status_feed import UserFeed
from console.web.request_context import context_of

TICK_S = 5.0
STREAMS_MAX = 64
"""The maximum number of streams per user."""
_HEADERS = {"x-accel-buffering": "no"}


class Tick(msgspec.Struct, frozen=True):
    """A keepalive event. Times are in seconds since the epoch."""

    now: int
    """The node's current time."""
    seen: int
    """The time of the controller's last response."""
    lost: bool
    """Whether the controller has stopped responding."""


async def stream(request: Request) -> StreamingResponse:
    """Stream cluster events until the client disconnects."""
    visitor = context_of(request)
    if visitor.sight is None:
        raise HTTPException(404, "Events are available only from a running cluster")
    if visitor.sight.streams >= STREAMS_MAX:
        raise HTTPException(429, f"{visitor.user} already has {STREAMS_MAX} open event streams")
    last = request.headers.get("last-event-id", "")
    return StreamingResponse(
        events_of(visitor.sight, last, visitor.still_holds), media_type="text/event-stream", headers=_HEADERS
    )


async def events_of(sight: UserFeed, last: str, holds: Callable[[], Awaitable[bool]]) -> AsyncIterator[bytes]:
    """Yield server-sent events that report cluster changes to a browser.

    `last` is the ID of the last cluster state that the browser received. Stop when the callback `holds` reports that
    the login session is no longer valid.
    """
    sight.streams += 1
    news, told = sight.follower.news, sight.follower.news.count
    state = asyncio.create_task(sight.state())
    try:
        await asyncio.wait((state,), timeout=TICK_S)
        while await holds():
            for each in news.since(told):
                yield _event("event", msgspec.json.encode(each))
            told = news.count
            if state.done():
                found = state.result()
                if found.name and found.name != last:
                    if last and last.partition("-")[0] != found.name.partition("-")[0]:
                        yield _event("reset", b"{}")
                    yield _event("state", found.data, found.name)
                    last = found.name
                state = asyncio.create_task(sight.state(after=found.number))
            yield _event("tick", _tick(sight))
            fresh = asyncio.create_task(sight.follower.wait_for_events(told))
            await asyncio.wait((state, fresh), timeout=TICK_S, return_when=asyncio.FIRST_COMPLETED)
            fresh.cancel()
            sight.used_at = time.monotonic()
        yield _event("bye", msgspec.json.encode({"detail": "Your session has ended"}))
    finally:
        state.cancel()
        sight.streams -= 1


def _tick(sight: UserFeed) -> bytes:
    contact = sight.follower.contact
    return msgspec.json.encode(Tick(int(time.time()), contact.seen, contact.is_lost))


def _event(kind: str, data: bytes, name: str = "") -> bytes:
    """Encode a server-sent event. `data` must not contain newlines, which compact JSON never does."""
    return b"".join((f"id: {name}\n".encode() if name else b"", f"event: {kind}\ndata: ".encode(), data, b"\n\n"))
