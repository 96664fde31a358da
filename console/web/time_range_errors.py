"""The response to an invalid time range on a History page."""

from __future__ import annotations

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response

from console.web.error_responses import API, path_of, problem
from console.web.page_layout_context import Head
from console.web.request_context import context_of
from console.web.template_rendering import render
from manage.frontend.page_render_thread import PageThread


class InvalidTimeRange(HTTPException):
    """Raised if the parameter `since` or `until` of a request is invalid."""

    def __init__(self, text: str) -> None:
        super().__init__(400, text)


async def correction_page(engine: PageThread, head: Head, request: Request, error: Exception) -> Response:
    """Return a form in which the user can correct the time range. An API client gets only the error."""
    assert isinstance(error, InvalidTimeRange)
    path, query = path_of(request), request.query_params
    if path.startswith(API):
        return problem(path, error.status_code, error.detail)

    def make() -> str:
        layout = head(context_of(request).watcher.overview(), request)
        return render("time_range_error.html", place="/history", **layout, error=error.detail, page=path, query=query)

    return HTMLResponse(await engine.run(make), error.status_code)
