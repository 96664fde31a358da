"""Logins that end on one node end on all: those that are there are told, and who was away asks.

Each node keeps in memory which sessions were ended before their time. One that it sees for the first time may have been
ended elsewhere while it was away, so it shows it to the others; whoever has it goes on meanwhile.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine

from console.privileged.client import PrivilegedClient
from console.privileged.messages import LoggedIn
from console.web.account import Revocation
from console.web.request_context import RequestContext
from ipc import exit_codes

ASKED = "/api/v1/access/login"
"""Answers 410 where a login was ended."""
SEEN_MAX = 10_000


class Logouts:
    """Of one console."""

    def __init__(self, privileged: PrivilegedClient) -> None:
        self._privileged = privileged
        self._seen: dict[str, None] = {}
        self._tasks: set[asyncio.Task[object]] = set()

    def meet(self, known: LoggedIn, token: str, visitor: RequestContext) -> None:
        """Somebody is in: ask the others, if he comes for the first time."""
        if known.session in self._seen or visitor.account is None:
            return
        self._seen[known.session] = None
        for old in list(self._seen)[:-SEEN_MAX]:
            del self._seen[old]
        self._do(self._ask(visitor, token))

    def leave(self, known: LoggedIn, visitor: RequestContext) -> None:
        """Somebody has logged out here: tell the others, and wait for nobody."""
        if visitor.account is not None:
            self._do(visitor.account.tell_others(Revocation("session", known.session)))

    async def _ask(self, visitor: RequestContext, token: str) -> None:
        assert visitor.account is not None
        said = await visitor.account.ask_others(ASKED)
        if any(error is not None and error.rc == exit_codes.EXPIRED for error in said.values()):
            await self._privileged.log_out(token)

    def _do(self, work: Coroutine[object, object, object]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
