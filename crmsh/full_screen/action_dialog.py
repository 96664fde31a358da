"""Leads from the action menu through a preview and a typed confirmation to the result."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from typing import Literal, NamedTuple

from crmsh.full_screen.connection import UserConnector
from crmsh.full_screen.pages import section
from crmsh.full_screen.text import Span
from crmsh.full_screen.views import TableRow, TableView, TextView, View
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.actions.action_queue import DONE, WORKING, ActionQueue, Job, Shown
from manage.frontend.actions.catalogue import KINDS, Order, title_of
from manage.frontend.actions.move_destinations import MOVES, node_alternatives
from manage.frontend.actions.preview_validation import checked
from manage.frontend.cluster_snapshot import Snapshot, SnapshotCache
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.action_buttons import for_node, for_resource, is_possible
from manage.frontend.view_models.resources import failures_by_resource
from manage.health.findings.health_finding import RISK, WELL, WRONG
from manage.state.status.display_words import BUSY
from manage.state.status.resource_location import find_views

_OFFERED = ("resource.cleanup", *MOVES, "resource.clear", "node.standby", "node.online")
"""The actions of the menu, in its order."""
_CHECK_S = 10.0
_PROGRESS_S = 0.25
_ASKED_AGAIN = {
    "more": "Nothing was done. The cluster has changed, and the action would now interrupt more. Confirm it again.",
    "changed": "Nothing was done, because the configuration has changed since the preview. Confirm this new preview.",
    "late": "Nothing was done, because the preview was too old. Confirm this new preview.",
}


class Target(NamedTuple):
    kind: Literal["resource", "node"]
    name: str


def menu_orders(snapshot: Snapshot, target: Target) -> list[Order]:
    """Return the actions that the user may request. Raise Failure if the user cannot change the cluster at all."""
    if snapshot.read_only:
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, f"changes are not possible: {snapshot.read_only}")
    if target.kind == "node":
        orders = [each for node in snapshot.listing.nodes if node.name == target.name for each in for_node(node)]
    else:
        orders = list(dict.fromkeys(_resource_orders(snapshot, target.name)))
    return [each for action in _OFFERED for each in orders if each.action == action and is_possible(snapshot, each)]


def _resource_orders(snapshot: Snapshot, name: str) -> Iterator[Order]:
    status = snapshot.brief_status
    failed = {*failures_by_resource(status), *(each.resource for each in status.failures)}
    service = next((each for each in status.services if each.name == name), None)
    names = service.resources if service else (name,)
    for view in (view for each in names for view in find_views(status.resources, each)):
        for order in for_resource(snapshot, view, has_failed=any(each.id in failed for each in view.primitives())):
            if order.action not in MOVES:
                yield order
            elif view.id == name:
                yield from (order, *node_alternatives(snapshot, order))
        yield from (order for node in view.places() for order in for_node(node))


def _label(order: Order) -> str:
    return title_of(order, KINDS[order.action]) + " to the best other node" * (order.action in MOVES and not order.node)


def preview_page(shown: Shown) -> list[Span]:
    preview = shown.preview
    page = [Span(_ASKED_AGAIN[shown.why], WRONG)] if shown.why else []
    if preview.is_partial:
        page.append(Span("Resources that your ACL hides may be interrupted. They are not listed.", RISK))
    elif not (preview.interrupts or preview.stays_down or preview.is_unseen):
        page.append(Span("No running resources will be interrupted.", WELL))
    interruptions = [Span(each, WRONG) for each in preview.interrupts]
    return [
        *page,
        *section("These resources will stay down", [Span(each, WRONG) for each in preview.stays_down.values()]),
        *map(Span, preview.notes),
        *section(f"This will interrupt running resources ({len(interruptions)})", interruptions),
        *section("The cluster will also" if interruptions else "The cluster will", preview.will),
        *section("The cluster will no longer", preview.no_longer),
        *section("Configuration diff", preview.changes),
        *section("Equivalent command", [preview.command]),
    ]


def job_state(job: Job) -> Span:
    if job.state == WORKING:
        return Span(f"Running: {job.title}", BUSY)
    if job.state == DONE:
        return Span(f"Done: {job.title}", WELL)
    return Span(f"{'Failed' if job.is_known else 'Result unknown'}: {job.title}", WRONG)


def job_page(job: Job) -> list[Span]:
    remains = job.written and job.state not in (WORKING, DONE)
    note = [Span("The cluster accepted the request, which remains in effect.", RISK)] if remains else []
    return [job_state(job), *(Span(f"  {each}") for each in job.told), *note]


class Actions:
    """Previews and starts the user's actions. All methods can raise Failure."""

    def __init__(self, connector: UserConnector, snapshots: SnapshotCache, worker: PageThread) -> None:
        self._connector, self._snapshots, self._worker = connector, connector.restricted(snapshots), worker
        self._queue = ActionQueue(say=lambda note: None)  # The controller logs each change with its user.
        self._started: list[str] = []

    def job(self, identifier: str) -> Job:
        """Return the current state of a started action."""
        return self._queue.job(identifier, self._connector.user)

    @property
    def jobs(self) -> list[Job]:
        """The last action, preceded by those that were still running when it started."""
        return [self.job(each) for each in self._started]

    async def menu(self, target: Target) -> list[Order]:
        return await self._worker.run(lambda: menu_orders(self._snapshots.snapshot(), target))

    async def preview(self, order: Order) -> Shown:
        user = self._connector.user
        result = await self._worker.run(lambda: self._queue.dry_run(self._snapshots.snapshot(), order, user))
        return await checked(result, self._connector.backend, _CHECK_S)

    async def start(self, shown: Shown) -> Job | Shown:
        """Start a confirmed action. Return a new preview instead if the user must confirm again."""
        queue, user = self._queue, self._connector.user
        current = await self.preview(shown.preview.order)
        agreed = queue.compare_with_preview(queue.verify_token(shown.expect, user), current)
        if isinstance(agreed, Shown):
            return agreed
        job = queue.begin(agreed, await self._connector.backend())
        self._started = [*(each.id for each in self.jobs if each.state == WORKING), job.id]
        return job


class ActionDialog:
    """The dialog for one action. Closing it before the confirmation changes nothing."""

    def __init__(self, actions: Actions, target: Target, redraw: Callable[[], None]) -> None:
        self._actions, self._redraw = actions, redraw
        self.view: View = TextView(f"Actions for {target.name}", "Esc Cancel")
        self.answer: str | None = None
        """The confirmation as typed so far, or None if none is being requested."""
        self._entered = asyncio.Event()
        self._is_starting = False
        self._task = asyncio.create_task(self._run(target))

    def enter(self) -> None:
        """Accept the selected menu entry or the typed answer."""
        self._entered.set()

    def close(self) -> bool:
        """Close the dialog, and return whether that was possible. A started action continues."""
        if not self._is_starting:
            self._task.cancel()
        return not self._is_starting

    def _show(self, title: str, hints: str, paragraphs: list[Span]) -> TextView:
        self.view = view = TextView(title, hints)
        view.show(paragraphs)
        self._redraw()
        return view

    async def _wait_for_enter(self) -> None:
        self._entered.clear()  # Keys that were pressed before the question do not answer it.
        self._redraw()
        await self._entered.wait()

    async def _run(self, target: Target) -> None:
        try:
            order = await self._choose(target)
            self._show(title_of(order, KINDS[order.action]), "Esc Cancel", [Span("Computing the preview...")])
            step: Job | Shown = await self._actions.preview(order)
            while isinstance(step, Shown):
                step = await self._confirm(step)
            view = self._show("", "Esc Back (the action continues)", [])
            while (step := self._actions.job(step.id)).state == WORKING:
                view.show(job_page(step))
                self._redraw()
                await asyncio.sleep(_PROGRESS_S)
            self._show("", "Esc Back", job_page(step))
        except Failure as error:
            self._show("Nothing was changed", "Esc Back", [Span(error.text, WRONG), *map(Span, error.details)])

    async def _choose(self, target: Target) -> Order:
        orders = {_label(each): each for each in await self._actions.menu(target)}
        empty = "No action applies in this state, or your ACL allows none."
        self.view = menu = TableView((f"Actions for {target.name}",), "Enter Preview  Esc Cancel", empty)
        menu.show([TableRow(title, target.name, (Span(title),)) for title in orders])
        while True:
            await self._wait_for_enter()
            if menu.selected is not None:
                return orders[menu.selected.key]

    async def _confirm(self, shown: Shown) -> Job | Shown:
        self._show(f"{shown.preview.title}?", "", preview_page(shown))
        while self.answer != "yes":
            self.answer = ""
            await self._wait_for_enter()
        self.answer, self._is_starting = None, True
        self._show(shown.preview.title, "", [Span("Checking that the preview still applies...")])
        try:
            return await self._actions.start(shown)
        finally:
            self._is_starting = False
