"""State and helpers shared by all draft routes."""

from __future__ import annotations

import hashlib
from collections.abc import Awaitable, Callable, Iterable, Mapping
from functools import wraps
from typing import NamedTuple
from weakref import WeakKeyDictionary

from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from cib.tree.xml import Element
from console.web.action_confirmation import ConfirmationFlow
from console.web.error_responses import path_of, problem
from console.web.page_layout_context import Head
from console.web.page_snapshots import snapshot_for
from console.web.request_context import context_of
from console.web.template_rendering import render
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.configuration.language.parsed_objects import AgentSpec
from manage.frontend.actions.action_queue import ActionQueue, Shown
from manage.frontend.actions.definitions import Order
from manage.frontend.actions.preview import review_of
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.drafts.draft import Draft, DraftedConfiguration, Submission
from manage.frontend.drafts.problems import DraftProblem, agents_in, problems_of
from manage.frontend.drafts.seen_versions import SeenVersions
from manage.frontend.drafts.store import Drafts, apply_request
from manage.frontend.drafts.views import DraftView, build_draft_view
from manage.frontend.page_render_thread import PageThread

STATUS = {exit_codes.NO_SUCH: 404, exit_codes.USAGE: 400, exit_codes.INSUFFICIENT_PRIVILEGES: 403}
"""HTTP statuses by exit code. Other errors map to 422."""
PLACE = "/drafts"


class _Validation(NamedTuple):
    """The last validation of a draft."""

    inputs: tuple[DraftedConfiguration, float]
    status: tuple[int, int, int] | None
    """The version of the CIB, if the result depends on its status."""
    problems: list[DraftProblem]


class DraftContext:
    """Gives draft routes access to the draft store, agent metadata and action confirmation."""

    def __init__(self, engine: PageThread, head: Head, drafts: Drafts, order_queue: ActionQueue) -> None:
        self.engine, self.head, self.drafts = engine, head, drafts
        self.order_queue = order_queue
        self.agreeing = ConfirmationFlow(engine, order_queue)
        self.agents = drafts.agents
        self._versions = SeenVersions()
        self._checked: WeakKeyDictionary[Draft, _Validation] = WeakKeyDictionary()

    def route(self, address: str, work: Callable[[Request], Awaitable[Response]], *methods: str) -> Route:
        """Return a route that converts expected errors to error responses. The default method is GET."""

        @wraps(work)
        async def answer(request: Request) -> Response:
            try:
                return await work(request)
            except Failure as error:
                if error.rc == exit_codes.DISCONNECT:
                    raise  # The application's handler reports an unavailable cluster.
                first, *more = reasons(error)
                return problem(path_of(request), status_of(error), first[:1].upper() + first[1:], "\n".join(more))

        return Route(address, answer, methods=methods or ["GET"])

    async def run[Result](self, request: Request, work: Callable[[Snapshot], Result]) -> Result:
        """Call `work` in the page rendering thread, passing it the cluster state that the user may see."""
        return await self.engine.run(lambda: work(snapshot_for(request)))

    async def preload_agents(self, request: Request, wanted: Callable[[Snapshot], Iterable[AgentSpec]]) -> None:
        """Preload the metadata of the agents that `wanted` returns."""
        await self.agents.preload(await self.run(request, wanted), context_of(request).connect)

    async def preload_draft_agents(self, request: Request) -> None:
        """Preload the metadata of all agents in the requested draft."""
        await self.preload_agents(request, lambda snapshot: agents_in(self.view(request, snapshot)[1]))

    def remember_version(self, request: Request, snapshot: Snapshot) -> str:
        """Keep the configuration that a response shows, and return the key for `seen_version`."""
        return self._versions.remember(context_of(request).user, snapshot.copy.base)

    def seen_version(self, request: Request, snapshot: Snapshot, key: str) -> Element | None:
        """Return a CIB that the user has seen, or None if it is no longer known."""
        return self._versions.find(context_of(request).user, key, snapshot.copy.base)

    def draft(self, request: Request) -> Draft:
        """Return the draft named in the URL. Raises Failure."""
        return self.drafts.find(request.path_params["draft"], context_of(request).user)

    def view(self, request: Request, snapshot: Snapshot) -> tuple[Draft, DraftedConfiguration]:
        """Return the requested draft and the result of merging it into the active configuration."""
        draft = self.draft(request)
        return draft, draft.view(snapshot.copy.base)

    def view_model(self, request: Request, snapshot: Snapshot) -> DraftView:
        """Return the view model of the requested draft."""
        draft, view = self.view(request, snapshot)
        return build_draft_view(draft, view, self.problems(request, snapshot), self.drafts.others(draft.user))

    def problems(self, request: Request, snapshot: Snapshot) -> list[DraftProblem]:
        """Return the validation problems of the requested draft, errors first."""
        draft, view = self.view(request, snapshot)
        inputs = view, self.agents.since
        status = snapshot.reading.document.version
        known = self._checked.get(draft)
        if known is None or known.inputs != inputs or known.status not in (None, status):
            review = review_of(snapshot, view.copy.cib, self.agents)
            found = problems_of(review) if view.names else []
            known = self._checked[draft] = _Validation(inputs, status if review.is_predicted else None, found)
        return known.problems

    async def effects(self, request: Request, within_s: float) -> Shown | None:
        """Return the draft's preview, or None if it is not ready in time.

        Raise Failure if the draft cannot be applied.
        """
        await self.preload_draft_agents(request)
        order = await self.run(request, lambda snapshot: self._order(request, snapshot))
        return await self.agreeing.preview(context_of(request), order, within_s)

    def _order(self, request: Request, snapshot: Snapshot) -> Order:
        draft, view = self.view(request, snapshot)
        if view.clashes:
            names = ", ".join(clash.name for clash in view.clashes)
            raise Failure(exit_codes.TRY_AGAIN, f"another user has also changed {names}: resolve the conflict first")
        if not view.names:
            raise Failure(exit_codes.USAGE, "the draft does not differ from the active configuration")
        return apply_request(draft)

    def page(
        self, request: Request, snapshot: Snapshot, template: str, status: int = 200, **values: object
    ) -> HTMLResponse:
        """Render a page in the Configuration section."""
        return HTMLResponse(render(template, place=PLACE, **self.head(snapshot, request), **values), status)


def submission_of(given: Mapping[str, str]) -> Submission:
    """Return the identity of a submitted form."""
    return Submission(given.get("once", "")[:64], hashlib.sha256(ascii(sorted(given.items())).encode()).hexdigest())


def reasons(error: Failure) -> list[str]:
    """Return an error's message followed by its details."""
    return [error.text, *error.details]


def status_of(error: Failure) -> int:
    """Return the HTTP status for an error."""
    return STATUS.get(error.rc, 422)
