"""What every request has to pass, and what every answer carries."""

from __future__ import annotations

from collections.abc import Collection

from starlette.datastructures import MutableHeaders
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from console.web.bodies import body_of
from console.web.connection_limits import CALLER, Caller
from console.web.idempotency import Idempotency
from console.web.problems import API, path_of, problem
from console.web.quotas import LoginQuotas, TooMuch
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
