"""Authenticates requests to a node's console by password, session cookie, API token or one-time link."""

from __future__ import annotations

import asyncio
import base64
import hmac
import secrets
import time
from collections.abc import Coroutine
from urllib.parse import quote, urlencode, urlsplit

from msgspec.structs import replace
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response

from console.privileged.client import PrivilegedClient
from console.privileged.messages import LoggedIn, Refused
from console.privileged.sessions import VALID_S
from console.web.cluster_subscriptions import COOKIE, Subscriptions
from console.web.error_responses import API, path_of, problem
from console.web.local_login import ENTER, cookie_of
from console.web.request_bodies import form_of
from console.web.request_context import RequestContext, current_url
from console.web.session_revocation import Revocation
from console.web.template_rendering import render
from ipc import exit_codes

LOGIN, LOGOUT = "/login", "/logout"
LOOK = "/look"
"""The path that turns a session's read-only mode on or off."""
METRICS = "/metrics"
_WITHOUT_TLS = (
    "The proxy reports that this page was requested over http://. Passwords would travel unencrypted, "
    "and the browser would discard the session cookie. Configure a certificate on the proxy and use "
    "https://. If you opened a single-use login link from 'crm console open', this attempt did not use "
    "it up."
)


class NodeAuthenticator:
    """Authenticates each request through the privileged process."""

    def __init__(self, privileged: PrivilegedClient, subjects: Subscriptions) -> None:
        self._privileged, self._subjects = privileged, subjects
        self._programs = ApiSessions(privileged)
        self._farewells = Logouts(privileged)

    async def authenticate(self, request: Request) -> RequestContext | Response:
        path, token = path_of(request), cookie_of(request, COOKIE)
        if (path.startswith(ENTER) or path == LOGIN) and _comes_without_tls(request):
            return problem(path, 403, "Logging in requires HTTPS", _WITHOUT_TLS)
        if path.startswith(ENTER) and request.method == "GET":
            return await self._answered(await self._enter(request, path.removeprefix(ENTER), token), "/")
        if path == LOGIN:
            return await self._log_in(request, token)
        if path == LOGOUT and request.method == "POST":
            await self._log_out(request, token)
            return RedirectResponse(LOGIN, 303, {"set-cookie": _session_cookie("", 0)})
        if path == LOOK and request.method == "POST":
            return await self._switch(request, token)
        if "authorization" in request.headers:
            known = await self._programs.authenticate(request, address_of(request))
            if not isinstance(known, LoggedIn):
                return _refusal(request, known)
            return await self._subjects.request_context(known, known.token, address_of(request))
        found = await self._privileged.check(token) if token else None
        if path == ASKED:
            has_ended = isinstance(found, Refused) and found.reason == "ended"
            return problem(path, 410, "This session was revoked") if has_ended else Response(status_code=204)
        if not isinstance(found, LoggedIn):
            return _refusal(request, None)
        visitor = await self._subjects.request_context(found, found.token or token, address_of(request))
        self._farewells.check_with_peers(found, found.token or token, visitor)
        visitor = replace(visitor, here=current_url(request))
        return replace(visitor, cookie=_session_cookie(found.token, VALID_S)) if found.token else visitor

    async def _enter(self, request: Request, word: str, token: str) -> LoggedIn | Refused:
        looks_only = await self._starts_read_only(request, token, "root")
        return await self._privileged.enter(word, address_of(request), looks_only=looks_only)

    async def _starts_read_only(self, request: Request, token: str, user: str) -> bool:
        """Return whether a new session starts in read-only mode.

        A user who logs in again keeps the previous session's mode. Otherwise sessions on phones start read-only.
        """
        known = await self._privileged.check(token) if token else None
        return known.looks_only if isinstance(known, LoggedIn) and known.user == user else is_phone(request)

    async def _log_in(self, request: Request, token: str) -> Response:
        """Show or process the login form.

        To log in as root, the user pastes the one-time link printed by `crm console open` into the password field.
        """
        if request.method != "POST":
            to = _own_path(request.query_params.get("to", "/"))
            known = await self._privileged.check(token) if token else None
            user = known.user if isinstance(known, LoggedIn) else ""
            return await self._page(to, user)
        form = await _form(request)
        if isinstance(form, Response):
            return form
        user, password = form.get("user", ""), form.get("password", "")
        if user == "root" and ENTER in password:
            answer = await self._enter(request, password.strip().partition(ENTER)[2], token)
        else:
            looks_only = await self._starts_read_only(request, token, user)
            answer = await self._privileged.log_in(user, password, address_of(request), looks_only=looks_only)
        return await self._answered(answer, _own_path(form.get("to", "/")), user)

    async def _log_out(self, request: Request, token: str) -> None:
        known = await self._privileged.check(token)
        if not isinstance(known, LoggedIn):
            return
        visitor = await self._subjects.request_context(known, token, address_of(request))
        await self._privileged.log_out(token)
        self._farewells.broadcast(known, visitor)

    async def _switch(self, request: Request, token: str) -> Response:
        form = await _form(request)
        if isinstance(form, Response):
            return form
        answer = await self._privileged.switch(token, looks_only=form.get("orders") != "yes")
        if isinstance(answer, Refused):
            return _refusal(request, None)
        return await self._answered(answer, _own_path(form.get("to", "/")))

    async def _answered(self, answer: LoggedIn | Refused, to: str, user: str = "") -> Response:
        """Redirect to the requested page after a successful login, or show the form with the error."""
        if isinstance(answer, LoggedIn):
            return RedirectResponse(to, 303, {"set-cookie": _session_cookie(answer.token, VALID_S)})
        page = await self._page(to, user, answer.text, 429 if answer.reason == "wait" else 403)
        if answer.wait_s:
            page.headers["retry-after"] = str(answer.wait_s)
        return page

    async def _page(self, to: str, user: str, text: str = "", status: int = 200) -> Response:
        names = {"cluster": await self._privileged.cluster_name(), "node": self._subjects.node}
        return HTMLResponse(render("login.html", **names, to=to, text=text, user=user), status)


def address_of(request: Request) -> str:
    """Return the client's IP address."""
    return request.client.host.removeprefix("::ffff:") if request.client is not None else ""


def _comes_without_tls(request: Request) -> bool:
    """Return whether the browser uses plain HTTP, and so would discard the `Secure` session cookie.

    This is detected by a missing Sec-Fetch-Site header. Browsers send that header only on connections where they also
    accept `Secure` cookies. The test therefore also works for localhost, and when TLS is terminated before the request
    reaches the reverse proxy.
    """
    headers = request.headers
    return request.scope["scheme"] == "http" and "x-forwarded-proto" in headers and "sec-fetch-site" not in headers


def is_phone(request: Request) -> bool:
    """Return whether the request headers identify a phone. Tablets identify themselves as desktops.

    Sessions on phones start read-only, because scrolling can press a button by accident.
    """
    said = request.headers.get("sec-ch-ua-mobile")
    return said == "?1" if said is not None else "Mobi" in request.headers.get("user-agent", "")


async def _form(request: Request) -> dict[str, str] | Response:
    """Parse the submitted form, or return an HTTP error response if it is invalid.

    The error is returned rather than raised, because login handling runs outside the application's exception handlers.
    """
    try:
        return await form_of(request)
    except HTTPException as error:
        return problem(path_of(request), error.status_code, error.detail)


def _session_cookie(token: str, duration_s: int) -> str:
    """Return the Set-Cookie value for a session. A duration of 0 deletes the cookie."""
    return f"{COOKIE}={token}; Max-Age={duration_s}; Path=/; Secure; HttpOnly; SameSite=Lax"


def _refusal(request: Request, refused: Refused | None) -> Response:
    """Redirect an unauthenticated browser to the login page, or return an error to an API client."""
    path = path_of(request)
    if path.startswith(API) or path == METRICS or refused is not None:
        title = refused.text if refused is not None else "You are not logged in"
        status = 429 if refused is not None and refused.reason == "wait" else 401
        text = (
            "Log in with a browser, or send an Authorization header with a user name and password (Basic) "
            "or an API token (Bearer)."
        )
        answer = problem(path, status, title, text)
        if refused is not None and refused.wait_s:
            answer.headers["retry-after"] = str(refused.wait_s)
        if status == 401:
            answer.headers["www-authenticate"] = 'Basic realm="Pacekeeper", charset="UTF-8"'
        return answer
    asked = request.scope["query_string"].decode("latin-1")
    query = f"?{asked}" if asked else ""
    to = f"{quote(path)}{query}" if request.method == "GET" else _page_before(request)
    return RedirectResponse(f"{LOGIN}?{urlencode({'to': to})}" if to != "/" else LOGIN, 303)


def _page_before(request: Request) -> str:
    """Return the page to go back to after login, when a form was submitted with an expired session.

    This is the form's own page, where the browser restores the user's input.
    """
    before = urlsplit(request.headers.get("referer", ""))
    if before.netloc != request.headers.get("host"):
        return "/"
    return _own_path(f"{before.path}?{before.query}" if before.query else before.path)


def _own_path(to: str) -> str:
    """Return `to` if it is a local path, otherwise "/". This prevents open redirects."""
    return to if to.startswith("/") and not to.startswith(("//", "/\\")) and to.isprintable() else "/"


# API clients send a password or token with every request.


REMEMBERED_MAX = 100
"""The maximum number of cached API client sessions."""


class ApiSessions:
    """Caches the sessions of API clients, so that each request does not need a new login."""

    def __init__(self, privileged: PrivilegedClient) -> None:
        self._privileged = privileged
        self._key = secrets.token_bytes(32)
        self._sessions: dict[bytes, str] = {}
        """Session tokens, keyed by a digest of the Authorization header."""

    async def authenticate(self, request: Request, address: str) -> LoggedIn | Refused | None:
        """Authenticate the Authorization header. Return None if it is malformed or its scheme is unsupported."""
        given = request.headers["authorization"]
        key = hmac.digest(self._key, given.encode(), "sha256")
        session = self._sessions.get(key, "")
        found: LoggedIn | Refused | None = await self._privileged.check(session) if session else None
        if isinstance(found, LoggedIn):
            found = replace(found, token=found.token or session)
        else:
            found = await self._log_in(given, address)
        if not isinstance(found, LoggedIn):
            return found
        self._sessions = dict([*self._sessions.items(), (key, found.token)][-REMEMBERED_MAX:])
        # A request that carries the password counts as a fresh login.
        return found if found.is_program else replace(found, at=int(time.time()))

    async def _log_in(self, given: str, address: str) -> LoggedIn | Refused | None:
        kind, _, rest = given.partition(" ")
        if kind.lower() == "bearer":
            return await self._privileged.use_token(rest.strip(), address)
        if kind.lower() != "basic":
            return None
        try:
            user, _, password = base64.b64decode(rest, validate=True).decode().partition(":")
        except ValueError:
            return None
        return await self._privileged.log_in(user, password, address)


# A logout is forwarded to all reachable nodes, which remember it in memory. A node may have missed a logout while it
# was down, so it checks each new session with its peers. The session remains usable during that check.


ASKED = "/api/v1/access/login"
"""The endpoint that returns 410 for a revoked session."""
SEEN_MAX = 10_000


class Logouts:
    """Propagates logouts between the consoles of a cluster."""

    def __init__(self, privileged: PrivilegedClient) -> None:
        self._privileged = privileged
        self._seen: dict[str, None] = {}
        self._tasks: set[asyncio.Task[object]] = set()

    def check_with_peers(self, known: LoggedIn, token: str, visitor: RequestContext) -> None:
        """Ask the other nodes' consoles, in the background, whether a login session has been revoked.

        This is done only when this node sees the session for the first time.
        """
        if known.session in self._seen or visitor.account is None:
            return
        self._seen[known.session] = None
        for old in list(self._seen)[:-SEEN_MAX]:
            del self._seen[old]
        self._do(self._ask(visitor, token))

    def broadcast(self, known: LoggedIn, visitor: RequestContext) -> None:
        """Forward a logout to the other nodes in the background."""
        if visitor.account is not None:
            self._do(visitor.account.revoke_on_peers(Revocation("session", known.session)))

    async def _ask(self, visitor: RequestContext, token: str) -> None:
        assert visitor.account is not None
        said = await visitor.account.ask_others(ASKED)
        if any(error is not None and error.rc == exit_codes.EXPIRED for error in said.values()):
            await self._privileged.log_out(token)

    def _do(self, work: Coroutine[object, object, object]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
