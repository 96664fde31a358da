"""Between an order and its beginning: what it leads to is known, its user agrees, and has said so where a mistake does
damage. Nobody who has to act waits for a simulation."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace
from starlette.requests import Request

from console.actions.audit_log import OrderGiver
from console.actions.confirmation import Confirmation
from console.actions.controller_check import checked
from console.actions.kinds import Order
from console.actions.order_queue import UNKNOWN, ConfirmedOrder, Job, OrderQueue, Rehearsed, Shown, version_of
from console.actions.slow_answers import Asking
from console.page_thread import Engine
from console.web.request_context import RequestContext, context_of
from ipc import exit_codes
from manage.ground.failure import Failure

PATIENCE_S = 3.0
"""A page waits no longer for what an order would lead to."""
CHECK_S = 10.0
"""The longest wait for the controller's verdict on a preview."""
FRESH_LOGIN_S = 600
"""What does damage by mistake needs a login that is no older."""


class NotConfirmed(Exception):
    """Something is missing before an order that can do damage: the name (`name`), or a new login (`login`)."""

    def __init__(self, agreement: Confirmation, why: str) -> None:
        super().__init__(why)
        self.order, self.why = agreement.order, why
        self.text = {
            "name": f"to confirm it, send '{agreement.confirm}' as 'confirm'",
            "login": f"this needs a login that is not older than {FRESH_LOGIN_S // 60} minutes",
        }[why]


class Confirming:
    """For one console."""

    def __init__(self, engine: Engine, order_queue: OrderQueue) -> None:
        self._engine, self._order_queue = engine, order_queue
        self._asking = Asking(engine, Rehearsed)

    async def shown(self, visitor: RequestContext, order: Order, within_s: float) -> Shown | None:
        """What an order would lead to; None: that is not known yet. Raises Failure where it can't be carried out."""
        found = await self._rehearsed(visitor, order, within_s)
        if found is None:
            return None
        return found.shown if visitor.connect is None else await checked(found, visitor.connect, min(within_s, CHECK_S))

    async def _rehearsed(self, visitor: RequestContext, order: Order, within_s: float) -> Rehearsed | None:
        def prepare() -> Callable[[], Rehearsed]:
            return partial(self._order_queue.rehearsed, visitor.watcher.picture(), order, visitor.user)

        return await self._asking.find((visitor.user, order), prepare, within_s)

    async def is_found(self, visitor: RequestContext, order: Order) -> bool:
        """Whether `shown` would not keep anybody waiting for what was asked before."""
        return await self._asking.is_found((visitor.user, order), PATIENCE_S)

    async def give(self, request: Request, expect: str, confirm: str, within_s: float) -> Job | Shown:
        """Begin what was agreed to, or ask again. Raises Failure where it can't be, and NotConfirmed."""
        visitor = context_of(request)
        agreement = self._order_queue.agreement(expect, visitor.user)
        known = self._order_queue.begun(agreement)
        if known is not None:
            return known
        if agreement.confirm:
            if _is_old(visitor):
                raise NotConfirmed(agreement, "login")
            if confirm.strip().casefold() != agreement.confirm.casefold():
                raise NotConfirmed(agreement, "name")
        found = self._order_queue.settled(agreement, UNKNOWN) or await self._look_again(visitor, agreement, within_s)
        if not isinstance(found, ConfirmedOrder):
            return found
        if visitor.connect is None:
            raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, "nothing can be changed from here")
        address = request.client.host.removeprefix("::ffff:") if request.client is not None else ""
        return self._order_queue.begin(
            found, await visitor.connect(), OrderGiver(visitor.user, address, visitor.session)
        )

    async def _look_again(
        self, visitor: RequestContext, agreement: Confirmation, within_s: float
    ) -> ConfirmedOrder | Shown:
        """Whether it would interrupt more by now; where that takes too long whoever agreed is asked again."""
        began = time.monotonic()
        reading = asyncio.ensure_future(self._engine.run(lambda: version_of(visitor.watcher.picture())))
        await asyncio.wait((reading,), timeout=within_s)
        settled = self._order_queue.settled(agreement, reading.result()) if reading.done() else None
        if settled is not None:
            return settled
        found = await self._rehearsed(visitor, agreement.order, max(0.0, within_s - (time.monotonic() - began)))
        if found is None:
            return replace(self._order_queue.unseen(agreement.order, visitor.user), why="slow")
        return self._order_queue.judged(agreement, found.shown)


def needs_login(visitor: RequestContext, shown: Shown) -> bool:
    """Whether somebody has to log in again before he can agree to that."""
    return bool(shown.preview.damage) and _is_old(visitor)


def _is_old(visitor: RequestContext) -> bool:
    """Where nobody has to log in, nothing is too old."""
    return bool(visitor.logged_in_at) and time.time() - visitor.logged_in_at > FRESH_LOGIN_S
