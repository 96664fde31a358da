"""Routes for the Access page, which shows permissions and revokes sessions and tokens.

Users, passwords and tokens can be created only in a shell on a node. An attacker who controls the web process or an
unattended browser therefore cannot create credentials.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from console.privileged.accounts import AccessRegister
from console.view_models.users_and_roles import AccessScreen, access_screen, acl_users, members, rights
from console.view_models.users_and_roles import Groups as GroupsOf
from console.web.error_responses import API
from console.web.page_layout_context import Head
from console.web.page_snapshots import snapshot_for
from console.web.request_bodies import body_of, decode_json, form_of
from console.web.request_context import context_of
from console.web.session_revocation import END, AccountOperations, Revocation
from console.web.template_rendering import render
from console.web.user_groups import Groups
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.page_render_thread import PageThread

PLACE = "/access"
_ORDER_BYTES_MAX = 4096


class EndResult(msgspec.Struct, frozen=True):
    """The result of revoking a session or token."""

    ended: Revocation
    not_told: dict[str, str]
    """The nodes on which it may still be valid, each with the reason."""


class AccessRoutes:
    """The pages and API endpoints for users, sessions and tokens."""

    def __init__(self, engine: PageThread, head: Head) -> None:
        self._engine, self._head, self._groups = engine, head, Groups()

    def routes(self) -> list[Route]:
        return [
            Route(PLACE, self._show),
            Route(f"{PLACE}/end", self._ask, methods=["GET"]),
            Route(f"{PLACE}/end", self._end, methods=["POST"]),
            Route(f"{PLACE}/users/{{name}}", self._user),
            Route(f"{API}v1{PLACE}", self._get_json),
            Route(END, self._end_for_program, methods=["POST"]),
            Route(f"{API}v1{PLACE}/users/{{name}}", self._get_user_json),
        ]

    # --- pages

    async def _show(self, request: Request) -> Response:
        return await self._page(request, "access.html", lambda snapshot, found: {"who": found})

    async def _user(self, request: Request) -> Response:
        """Show a user's permissions and the roles that can be assigned."""
        name = request.path_params["name"]
        return await self._page(
            request,
            "access_user.html",
            lambda snapshot, found: {"who": found, "it": rights(snapshot, found, name)},
        )

    async def _ask(self, request: Request) -> Response:
        """Show the confirmation page for revoking a session or token."""
        ending = _ending(dict(request.query_params))
        return await self._page(request, "access_end.html", lambda snapshot, found: {"who": found, "ending": ending})

    async def _end(self, request: Request) -> Response:
        ended = await _end_now(request, _ending(await form_of(request)))
        return await self._page(request, "access_end.html", lambda snapshot, found: {"who": found, "ended": ended})

    async def _page(
        self, request: Request, template: str, values: Callable[[Snapshot, AccessScreen], dict[str, object]]
    ) -> Response:
        register, groups, user = *await self._known(request), context_of(request).user

        def make() -> str:
            # One user's page evaluates ACLs, which may refer to operation histories.
            snapshot = snapshot_for(request, lambda _: "name" not in request.path_params)
            found = access_screen(snapshot, register, user, groups)
            given: dict[str, object] = {"ending": None, "ended": None, "place": PLACE}
            given["visitor"] = context_of(request)
            return render(template, **(self._head(snapshot, request) | given | values(snapshot, found)))

        return HTMLResponse(await self._engine.run(make))

    async def _known(self, request: Request) -> tuple[AccessRegister, GroupsOf]:
        """Return the users and login sessions that the requesting user may see, and the Unix groups of those users."""
        register, visitor = await _account(request).register(), context_of(request)
        names = {visitor.user, *(person.name for person in register.people)}
        if register.whole:
            names |= {*await self._engine.run(lambda: acl_users(snapshot_for(request)))}
            names |= {*await asyncio.to_thread(members)}
        return register, await self._groups.lookup(names - {"root"})

    # --- API

    async def _get_json(self, request: Request) -> Response:
        return await self._data(request, lambda snapshot, found: found)

    async def _get_user_json(self, request: Request) -> Response:
        name = request.path_params["name"]
        return await self._data(request, lambda snapshot, found: rights(snapshot, found, name))

    async def _end_for_program(self, request: Request) -> Response:
        ending = decode_json(await body_of(request, _ORDER_BYTES_MAX), Revocation)
        return Response(msgspec.json.encode(await _end_now(request, ending)), media_type="application/json")

    async def _data(self, request: Request, answer: Callable[[Snapshot, AccessScreen], object]) -> Response:
        register, groups, user = *await self._known(request), context_of(request).user

        def make() -> bytes:
            snapshot = context_of(request).watcher.snapshot()
            return msgspec.json.encode(answer(snapshot, access_screen(snapshot, register, user, groups)))

        return Response(await self._engine.run(make), media_type="application/json")


def _account(request: Request) -> AccountOperations:
    """Return the object through which this request can list and revoke sessions and API tokens.

    Raise HTTPException if this console has no user accounts.
    """
    account = context_of(request).account
    if account is None:
        raise HTTPException(404, "This console has no user accounts. Manage access in the console of a cluster node")
    return account


async def _end_now(request: Request, ending: Revocation) -> EndResult:
    """Revoke a session or token. Raise HTTPException if it is unknown or permission is denied."""
    try:
        return EndResult(ending, await _account(request).end(ending))
    except Failure as error:
        status = 403 if error.rc == exit_codes.INSUFFICIENT_PRIVILEGES else 404
        raise HTTPException(status, error.text) from None


def _ending(given: dict[str, str]) -> Revocation:
    """Parse the request parameters that identify the session or API token to revoke. Raises HTTPException."""
    try:
        return msgspec.convert(given, Revocation)
    except msgspec.ValidationError as error:
        raise HTTPException(400, f"Invalid revocation request: {error}") from None
