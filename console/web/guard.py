"""What every request has to pass, and what every answer carries."""

from __future__ import annotations

import asyncio
import hashlib
import re
import time
from collections.abc import AsyncIterator, Callable, Collection
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from starlette.datastructures import MutableHeaders
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from console.web.bodies import body_of
from console.web.connection_limits import CALLER, Caller
from console.web.problems import API, path_of, problem
from console.web.request_context import Authenticator, RequestContext
from ipc.limits import CONFIGURATION_BYTES_MAX

STATIC = "/static/"
_READING = ("GET", "HEAD")
_HEADERS = {
    "content-security-policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
        "form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
    ),
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    "referrer-policy": "same-origin",
    "x-content-type-options": "nosniff",
}


class RequestGuard:
    """Around the application. `hosts`: the names and ports by which it may be called; empty: any.

    A page of somebody else can have its own name lead to this machine. It is then asked for by that name, and refused.
    Where a certificate and a cookie of one host stand before that, the console has whatever names lead to it.
    """

    def __init__(
        self, application: ASGIApp, hosts: Collection[str], entrance: Authenticator, shares: LoginQuotas | None = None
    ) -> None:
        self._application, self._hosts, self._entrance = application, hosts, entrance
        self._shares, self._once = shares or LoginQuotas(), Idempotency()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer one request."""
        if scope["type"] != "http":
            return

        async def guarded(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                headers.update(_HEADERS)
                headers.setdefault("cache-control", "no-store")
                if cookie:
                    headers.append("set-cookie", cookie)
            await send(message)

        request, cookie = Request(scope, receive), ""
        answer = self._refusal(request)
        if answer is None and not path_of(request).startswith(STATIC):
            found = await self._entrance.let_in(request)
            if isinstance(found, RequestContext):
                cookie = found.cookie
                await self._serve(found, request, guarded)
                return
            answer = found
        await (answer or self._application)(scope, receive, guarded)

    async def _serve(self, visitor: RequestContext, request: Request, send: Send) -> None:
        """Answer somebody who was let in, within what he may have."""
        scope, path = request.scope, path_of(request)
        caller = scope.get("state", {}).get(CALLER)
        if isinstance(caller, Caller):
            caller.is_known()
        request.state.visitor = visitor
        try:
            if not visitor.session:  # one person, who started it for himself
                await self._answer(visitor, request, send)
                return
            async with self._shares.one(visitor.session, path):
                await self._answer(visitor, request, send)
        except TooMuch as error:
            refused = problem(path, 429, str(error), "It goes on in a moment.")
            refused.headers["retry-after"] = str(error.wait_s)
            if request.method == "GET":
                refused.headers["refresh"] = str(error.wait_s)  # browsers do not look at the other one
            await refused(scope, request.receive, send)

    async def _answer(self, visitor: RequestContext, request: Request, send: Send) -> None:
        scope, key = request.scope, request.headers.get("idempotency-key", "")
        if request.method != "POST" or not key or not path_of(request).startswith(API):
            await self._application(scope, request.receive, send)
            return
        try:
            body = await body_of(request, CONFIGURATION_BYTES_MAX)
            await self._once.answer(visitor.user, key, body, self._application, scope, send)
        except HTTPException as error:
            refused = problem(path_of(request), error.status_code, error.detail)
            await refused(scope, request.receive, send)

    def _refusal(self, request: Request) -> Response | None:
        """The answer to what nobody may ask."""
        headers, path = request.headers, path_of(request)
        if self._hosts and headers.getlist("host") not in [[host] for host in self._hosts]:
            return problem(
                path, 421, "This is not the address of this console", f"Its addresses: {', '.join(self._hosts)}"
            )
        if request.method not in _READING and not _is_from_here(request):
            text = "Programs say who they are by 'Authorization', or name the console itself in 'Origin'."
            return problem(path, 403, "Another page can change nothing here", text)
        return None


def _is_from_here(request: Request) -> bool:
    """Whether one of our own pages asks, and not somebody else's that the same browser shows."""
    headers = request.headers
    if "sec-fetch-site" in headers:
        return headers["sec-fetch-site"] == "same-origin"
    if "origin" in headers:
        return headers["origin"] == f"{request.scope['scheme']}://{headers.get('host', '')}"
    return "authorization" in headers


# Requests that may be sent again: the same `Idempotency-Key` gets the same answer, and nothing is done twice.
#
# A phone that has lost its line does not know whether its order arrived.


KEPT_S = 600.0
KEPT_BYTES_MAX = 16 << 20
"""Of all answers; the oldest are forgotten first."""
KEY_MAX = 255


@dataclass
class _Answer:
    """What was answered to one request. `asked`: a digest of that."""

    asked: bytes
    at: float
    messages: list[Message] = field(default_factory=list)
    size: int = 0
    done: asyncio.Event = field(default_factory=asyncio.Event)


class Idempotency:
    """Answers of the last minutes, by user and key."""

    def __init__(self) -> None:
        self._answers: dict[tuple[str, str], _Answer] = {}

    async def answer(self, user: str, key: str, body: bytes, application: ASGIApp, scope: Scope, send: Send) -> None:
        """Have the application answer, or say again what it did. Raises HTTPException."""
        if len(key) > KEY_MAX:
            raise HTTPException(400, f"Idempotency-Key: expected at most {KEY_MAX} characters, found {len(key)}")
        self._forget()
        asked = hashlib.sha256(f"{scope['method']} {scope['path']}\n".encode() + body).digest()
        known = self._answers.get((user, key))
        if known is None:
            await self._first((user, key), _Answer(asked, time.monotonic()), body, application, scope, send)
            return
        if known.asked != asked:
            raise HTTPException(422, "This Idempotency-Key was sent with another request before")
        await known.done.wait()
        if not known.messages:
            raise HTTPException(503, "The same request could not be answered just now: send it again")
        for message in known.messages:
            await send(message)

    async def _first(
        self, name: tuple[str, str], answer: _Answer, body: bytes, application: ASGIApp, scope: Scope, send: Send
    ) -> None:
        messages: list[Message] = []
        bodies = [body]

        async def receive() -> Message:
            if not bodies:
                await asyncio.Event().wait()  # that the browser is gone changes nothing: it asks again
            return {"type": "http.request", "body": bodies.pop(), "more_body": False}

        async def keep(message: Message) -> None:
            messages.append(dict(message))  # it is given headers on its way out
            await send(message)

        self._answers[name] = answer
        try:
            await application(scope, receive, keep)
            if _is_final(messages):
                answer.messages = messages
                answer.size = sum(len(message.get("body", b"")) for message in messages)
        finally:
            answer.done.set()
            if not answer.messages:
                del self._answers[name]

    def _forget(self) -> None:
        now, size = time.monotonic(), 0
        for name, answer in reversed(list(self._answers.items())):
            size += answer.size
            if answer.done.is_set() and (now - answer.at > KEPT_S or size > KEPT_BYTES_MAX):
                del self._answers[name]


def _is_final(messages: list[Message]) -> bool:
    """Whether sending it again would come to nothing else: it was not refused for the time being."""
    status = messages[0].get("status", 500) if messages else 500
    return status < 500 and status not in (408, 429)


# What one login may have at the same time, so that others get their part of the node too.


REQUESTS_PER_S = 20
"""Of one login; as many may come at once."""
STREAMS_MAX = 4
PREVIEWS_MAX = 4
"""Of all; of one login there is one at a time."""
PATIENCE_S = 5.0
"""So long a preview waits for its turn."""
IDLE_S = 60.0
STREAM = "/api/v1/events"
PREVIEWS = re.compile(r"/api/v1/(?:previews|what-if|drafts/[^/]+/effects)")
"""What has a program wait until the policy engine has decided about a copy. Pages are none of them: they answer within
seconds in any case, and nobody who has to act is told to wait.
"""


class TooMuch(Exception):
    """What was asked has to wait. The text says what there is too much of; `wait_s` is when to try again."""

    def __init__(self, text: str, wait_s: int = 1) -> None:
        super().__init__(text)
        self.wait_s = wait_s


@dataclass
class _Login:
    """What one login has. `left`: requests that it may still send at `at`."""

    left: float
    at: float
    streams: int = 0
    open: int = 0
    previewing: asyncio.Lock = field(default_factory=asyncio.Lock)


class LoginQuotas:
    """All logins of a console."""

    def __init__(self, requests_per_s: int = REQUESTS_PER_S, clock: Callable[[], float] = time.monotonic) -> None:
        self._rate, self._clock = requests_per_s, clock
        self._logins: dict[str, _Login] = {}
        self._previews = asyncio.Semaphore(PREVIEWS_MAX)

    @asynccontextmanager
    async def one(self, login: str, path: str) -> AsyncIterator[None]:
        """Answer one request of a login meanwhile. Raises TooMuch."""
        mine = self._taken(login)
        mine.open += 1
        try:
            if path == STREAM:
                async with self._stream(mine):
                    yield
            elif PREVIEWS.fullmatch(path) is not None:
                async with self._preview(mine):
                    yield
            else:
                yield
        finally:
            mine.open -= 1

    def _taken(self, login: str) -> _Login:
        """One request less that this login may send."""
        now = self._clock()
        if login not in self._logins:
            self._logins = {name: one for name, one in self._logins.items() if one.open or now - one.at < IDLE_S}
            self._logins[login] = _Login(self._rate, now)
        mine = self._logins[login]
        mine.left, mine.at = min(self._rate, mine.left + (now - mine.at) * self._rate), now
        if mine.left < 1:
            raise TooMuch(f"More than {self._rate} requests came within a second")
        mine.left -= 1
        return mine

    @asynccontextmanager
    async def _stream(self, mine: _Login) -> AsyncIterator[None]:
        if mine.streams >= STREAMS_MAX:
            raise TooMuch(f"{STREAMS_MAX} pages of this login follow the cluster already", 5)
        mine.streams += 1
        try:
            yield
        finally:
            mine.streams -= 1

    @asynccontextmanager
    async def _preview(self, mine: _Login) -> AsyncIterator[None]:
        turns = (mine.previewing, self._previews)
        taken = 0
        try:
            try:
                async with asyncio.timeout(PATIENCE_S):
                    for turn in turns:
                        await turn.acquire()
                        taken += 1
            except TimeoutError:
                raise TooMuch("Others are being told what an order leads to", 5) from None
            yield
        finally:
            for turn in turns[:taken]:
                turn.release()
