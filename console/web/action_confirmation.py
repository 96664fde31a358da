"""The checks before an action starts: preview, confirmation and, for dangerous actions, a typed name and recent login.

A slow simulation never blocks an urgent action, because the user can skip the preview.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace
from starlette.requests import Request

from console.background_computations import BackgroundResults
from console.web.request_context import RequestContext, context_of
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.actions.action_queue import (
    UNKNOWN,
    ActionQueue,
    ConfirmedAction,
    DryRunResult,
    Job,
    Shown,
    version_of,
)
from manage.frontend.actions.audit_log import Requester
from manage.frontend.actions.confirmation import Confirmation
from manage.frontend.actions.definitions import Order
from manage.frontend.actions.preview_validation import checked
from manage.frontend.page_render_thread import PageThread

PATIENCE_S = 3.0
"""How long a page waits for a preview."""
CHECK_S = 10.0
"""The longest wait for the controller's verdict on a preview."""
FRESH_LOGIN_S = 600
"""The maximum age of a login that may confirm a dangerous action."""


class NotConfirmed(Exception):
    """Raised when a dangerous action is not properly confirmed.

    The reason is `name` if the user did not type the required name, or `login` if the user must log in again.
    """

    def __init__(self, agreement: Confirmation, why: str) -> None:
        super().__init__(why)
        self.order, self.why = agreement.order, why
        self.text = {
            "name": f"this action requires confirmation: set the request's 'confirm' field to '{agreement.confirm}'",
            "login": f"this action requires a login within the last {FRESH_LOGIN_S // 60} minutes: log in again",
        }[why]


class ConfirmationFlow:
    """Computes previews in the background and starts confirmed actions."""

    def __init__(self, engine: PageThread, order_queue: ActionQueue) -> None:
        self._engine, self._order_queue = engine, order_queue
        self._asking = BackgroundResults(engine, DryRunResult)

    async def preview(self, visitor: RequestContext, order: Order, within_s: float) -> Shown | None:
        """Return an action's preview, or None if it is not ready in time. Raise Failure if the action cannot run."""
        found = await self._rehearsed(visitor, order, within_s)
        if found is None:
            return None
        return found.shown if visitor.connect is None else await checked(found, visitor.connect, min(within_s, CHECK_S))

    async def _rehearsed(self, visitor: RequestContext, order: Order, within_s: float) -> DryRunResult | None:
        def prepare() -> Callable[[], DryRunResult]:
            return partial(self._order_queue.dry_run, visitor.watcher.snapshot(), order, visitor.user)

        return await self._asking.find((visitor.user, order), prepare, within_s)

    async def is_found(self, visitor: RequestContext, order: Order) -> bool:
        """Wait briefly for a previously requested preview, and return whether it is ready."""
        return await self._asking.is_found((visitor.user, order), PATIENCE_S)

    async def submit(self, request: Request, expect: str, confirm: str, within_s: float) -> Job | Shown:
        """Start a confirmed action, or return a new preview to confirm. Raises Failure or NotConfirmed."""
        visitor = context_of(request)
        agreement = self._order_queue.verify_token(expect, visitor.user)
        known = self._order_queue.existing_job(agreement)
        if known is not None:
            return known
        if agreement.confirm:
            if _is_old(visitor):
                raise NotConfirmed(agreement, "login")
            if confirm.strip().casefold() != agreement.confirm.casefold():
                raise NotConfirmed(agreement, "name")
        found = self._order_queue.confirm_if_unchanged(agreement, UNKNOWN) or await self._recheck(
            visitor, agreement, within_s
        )
        if not isinstance(found, ConfirmedAction):
            return found
        if visitor.connect is None:
            raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, "this console is read-only")
        address = request.client.host.removeprefix("::ffff:") if request.client is not None else ""
        return self._order_queue.begin(
            found, await visitor.connect(), Requester(visitor.user, address, visitor.session)
        )

    async def _recheck(
        self, visitor: RequestContext, agreement: Confirmation, within_s: float
    ) -> ConfirmedAction | Shown:
        """Check that an action would still do only what the user agreed to.

        If the check is too slow, require a new confirmation.
        """
        began = time.monotonic()
        reading = asyncio.ensure_future(self._engine.run(lambda: version_of(visitor.watcher.snapshot())))
        await asyncio.wait((reading,), timeout=within_s)
        settled = self._order_queue.confirm_if_unchanged(agreement, reading.result()) if reading.done() else None
        if settled is not None:
            return settled
        found = await self._rehearsed(visitor, agreement.order, max(0.0, within_s - (time.monotonic() - began)))
        if found is None:
            return replace(self._order_queue.skip_preview(agreement.order, visitor.user), why="slow")
        return self._order_queue.compare_with_preview(agreement, found.shown)


def needs_login(visitor: RequestContext, shown: Shown) -> bool:
    """Return whether the user must log in again before confirming an action."""
    return bool(shown.preview.damage) and _is_old(visitor)


def _is_old(visitor: RequestContext) -> bool:
    """Return whether the user logged in so long ago that a dangerous action requires a new login.

    The result is always False on a console without user accounts.
    """
    return bool(visitor.logged_in_at) and time.time() - visitor.logged_in_at > FRESH_LOGIN_S
