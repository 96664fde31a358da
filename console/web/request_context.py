"""Who asks, and what he sees."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Protocol
from urllib.parse import quote

from msgspec import Struct
from starlette.requests import Request
from starlette.responses import Response

from console.picture import Watcher
from console.web.account import AccountRoutes
from console.web.user_feed import UserFeed
from manage.backend import Backend


async def _always() -> bool:
    return True


class RequestContext(Struct, frozen=True):
    """Somebody who was let in."""

    watcher: Watcher
    user: str = ""
    """Empty: nobody has to log in."""
    session: str = ""
    """The name of his login, the same for as long as it lasts; empty: nobody has to log in."""
    sight: UserFeed | None = None
    """The same, as it changes; None where no cluster is behind it."""
    connect: Callable[[], Awaitable[Backend]] | None = None
    """Makes what carries out an order of his. Raises Failure. None: he can change nothing."""
    cookie: str = ""
    """What his browser is to keep from now on; empty: what it has."""
    still_holds: Callable[[], Awaitable[bool]] = _always
    """Whether he would be let in now."""
    logged_in_at: int = 0
    """When he gave a password or a word last, in seconds since the epoch; 0: nobody has to log in."""
    looks_only: bool = False
    """He has put orders out of his own reach: `connect` refuses them until he takes that back."""
    read: Callable[[str, str], Awaitable[int]] | None = None
    """Opens what only root may read of this node, by kind and name; the descriptor is the caller's to close.

    The kinds are `log`, `input` (of the policy engine) and `archive` (of the CIB); `list` with one of them as name has
    a JSON array of `console.privileged.root_files.ListedFile`. Raises Failure. None: no node is behind it.
    """
    ask: Callable[[str, str], Awaitable[bytes]] | None = None
    """What the console of another node answers him: its name, and a path as /api/v1/health. Raises Failure."""
    here: str = "/"
    """The page that he asks for: where a form leads back to that all pages have."""
    account: AccountRoutes | None = None
    """What he may know and end of who gets in. None: nobody has to log in."""


class Authenticator(Protocol):
    """Decides who is let in."""

    async def let_in(self, request: Request) -> RequestContext | Response:
        """Whoever asks, or what he is told instead."""


def place_of(request: Request) -> str:
    """The page that is asked for, within this console: where a form that belongs to every page leads back to."""
    query = request.scope["query_string"].decode("latin-1")
    path = quote(str(request.scope["path"]))
    return f"{path}?{query}" if query and request.method == "GET" else path


def context_of(request: Request) -> RequestContext:
    """Whom the entrance has let in."""
    visitor = request.state.visitor
    assert isinstance(visitor, RequestContext)
    return visitor
