"""Middleware for authentication, CSRF protection, rate limits, idempotency and security headers."""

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

from console.web.connection_limits import CALLER, Caller
from console.web.error_responses import API, path_of, problem
from console.web.request_bodies import body_of
from console.web.request_context import Authenticator, RequestContext
from ipc.size_limits import CONFIGURATION_BYTES_MAX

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
    """ASGI middleware that applies security checks to every request before it reaches the application.

    `hosts` lists the accepted Host headers, as a protection against DNS rebinding. An empty list accepts any host,
    which is safe if the console uses TLS and a host-only session cookie.
    """

    def __init__(
        self, application: ASGIApp, hosts: Collection[str], entrance: Authenticator, shares: LoginQuotas | None = None
    ) -> None:
        self._application, self._hosts, self._entrance = application, hosts, entrance
        self._shares, self._once = shares or LoginQuotas(), Idempotency()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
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
            found = await self._entrance.authenticate(request)
            if isinstance(found, RequestContext):
                cookie = found.cookie
                await self._serve(found, request, guarded)
                return
            answer = found
        await (answer or self._application)(scope, receive, guarded)

    async def _serve(self, visitor: RequestContext, request: Request, send: Send) -> None:
        """Serve an authenticated request within the session's quotas."""
        scope, path = request.scope, path_of(request)
        caller = scope.get("state", {}).get(CALLER)
        if isinstance(caller, Caller):
            caller.mark_authenticated()
        request.state.visitor = visitor
        try:
            if not visitor.session:  # The single-user console has no quotas.
                await self._answer(visitor, request, send)
                return
            async with self._shares.reserve(visitor.session, path):
                await self._answer(visitor, request, send)
        except QuotaExceeded as error:
            refused = problem(path, 429, str(error), "Try again in a moment.")
            refused.headers["retry-after"] = str(error.wait_s)
            if request.method == "GET":
                refused.headers["refresh"] = str(error.wait_s)  # Browsers ignore Retry-After.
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
        """Return an error response for a wrong Host header or a cross-origin write, otherwise None."""
        headers, path = request.headers, path_of(request)
        if self._hosts and headers.getlist("host") not in [[host] for host in self._hosts]:
            return problem(
                path,
                421,
                "This console does not accept the requested host name",
                f"Use one of these addresses: {', '.join(self._hosts)}",
            )
        if request.method not in _READING and not _is_same_origin(request):
            text = "API clients must send an 'Authorization' header, or an 'Origin' header with the console's URL."
            return problem(path, 403, "Cross-origin request rejected", text)
        return None


def _is_same_origin(request: Request) -> bool:
    """Return whether a request comes from the console's own pages or from an API client with credentials."""
    headers = request.headers
    if "sec-fetch-site" in headers:
        return headers["sec-fetch-site"] == "same-origin"
    if "origin" in headers:
        return headers["origin"] == f"{request.scope['scheme']}://{headers.get('host', '')}"
    return "authorization" in headers


# A request that is repeated with the same `Idempotency-Key` gets the stored response and does not run again. A client
# that lost its connection can therefore retry safely.


KEPT_S = 600.0
KEPT_BYTES_MAX = 16 << 20
"""The total size limit of stored responses. The oldest are evicted first."""
KEY_MAX = 255


@dataclass
class _Answer:
    """An HTTP response that is stored for replay if the request is retried. `asked` is a digest of the request."""

    asked: bytes
    at: float
    messages: list[Message] = field(default_factory=list)
    size: int = 0
    done: asyncio.Event = field(default_factory=asyncio.Event)


class Idempotency:
    """Stores recent responses by user and idempotency key."""

    def __init__(self) -> None:
        self._answers: dict[tuple[str, str], _Answer] = {}

    async def answer(self, user: str, key: str, body: bytes, application: ASGIApp, scope: Scope, send: Send) -> None:
        """Run a request, or resend the stored response if the user has already used this idempotency key.

        Raises HTTPException.
        """
        if len(key) > KEY_MAX:
            raise HTTPException(400, f"Idempotency-Key: expected at most {KEY_MAX} characters, found {len(key)}")
        self._forget()
        asked = hashlib.sha256(f"{scope['method']} {scope['path']}\n".encode() + body).digest()
        known = self._answers.get((user, key))
        if known is None:
            await self._first((user, key), _Answer(asked, time.monotonic()), body, application, scope, send)
            return
        if known.asked != asked:
            raise HTTPException(422, "This Idempotency-Key was already used for a different request")
        await known.done.wait()
        if not known.messages:
            raise HTTPException(
                503, "A concurrent request with the same Idempotency-Key failed: send the request again"
            )
        for message in known.messages:
            await send(message)

    async def _first(
        self, name: tuple[str, str], answer: _Answer, body: bytes, application: ASGIApp, scope: Scope, send: Send
    ) -> None:
        messages: list[Message] = []
        bodies = [body]

        async def receive() -> Message:
            if not bodies:
                await asyncio.Event().wait()  # Ignore disconnects, because the client will retry.
            return {"type": "http.request", "body": bodies.pop(), "more_body": False}

        async def keep(message: Message) -> None:
            messages.append(dict(message))  # Copy it, because outer layers add headers.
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
    """Return whether a response is final, rather than a temporary error that a retry could resolve."""
    status = messages[0].get("status", 500) if messages else 500
    return status < 500 and status not in (408, 429)


# Per-session quotas, which prevent one session from monopolising the console.


REQUESTS_PER_S = 20
"""The request rate and burst size per session."""
STREAMS_MAX = 4
PREVIEWS_MAX = 4
"""The limit on concurrent previews across all sessions. Each session may run one."""
PATIENCE_S = 5.0
"""How long a preview waits for a free slot."""
IDLE_S = 60.0
STREAM = "/api/v1/events"
PREVIEWS = re.compile(r"/api/v1/(?:previews|what-if|drafts/[^/]+/effects)")
"""The API paths that block on a simulation.

Pages are exempt, because they always respond within seconds and must not delay an urgent action.
"""


class QuotaExceeded(Exception):
    """Raised when a quota is exceeded. `wait_s` is the suggested retry delay."""

    def __init__(self, text: str, wait_s: int = 1) -> None:
        super().__init__(text)
        self.wait_s = wait_s


@dataclass
class _Login:
    """One session's quota usage. `left` is the number of requests that it could still send at time `at`."""

    left: float
    at: float
    streams: int = 0
    open: int = 0
    previewing: asyncio.Lock = field(default_factory=asyncio.Lock)


class LoginQuotas:
    """Limits each login session's request rate, event streams and action previews."""

    def __init__(self, requests_per_s: int = REQUESTS_PER_S, clock: Callable[[], float] = time.monotonic) -> None:
        self._rate, self._clock = requests_per_s, clock
        self._logins: dict[str, _Login] = {}
        self._previews = asyncio.Semaphore(PREVIEWS_MAX)

    @asynccontextmanager
    async def reserve(self, login: str, path: str) -> AsyncIterator[None]:
        """Reserve quota for the duration of one request. Raises `QuotaExceeded`."""
        mine = self._charge(login)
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

    def _charge(self, login: str) -> _Login:
        """Charge one request to a session's rate limit and return its usage record."""
        now = self._clock()
        if login not in self._logins:
            self._logins = {name: one for name, one in self._logins.items() if one.open or now - one.at < IDLE_S}
            self._logins[login] = _Login(self._rate, now)
        mine = self._logins[login]
        mine.left, mine.at = min(self._rate, mine.left + (now - mine.at) * self._rate), now
        if mine.left < 1:
            raise QuotaExceeded(f"Rate limit exceeded: more than {self._rate} requests per second")
        mine.left -= 1
        return mine

    @asynccontextmanager
    async def _stream(self, mine: _Login) -> AsyncIterator[None]:
        if mine.streams >= STREAMS_MAX:
            raise QuotaExceeded(f"This session already has {STREAMS_MAX} open event streams", 5)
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
                raise QuotaExceeded("Too many previews are running", 5) from None
            yield
        finally:
            for turn in turns[:taken]:
                turn.release()
