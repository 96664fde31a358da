"""Error responses: an HTML page for browsers and `application/problem+json` for the API."""

from __future__ import annotations

import msgspec
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response

from console.web.template_rendering import render

API = "/api/"


class ProblemDetails(msgspec.Struct, frozen=True, omit_defaults=True):
    """An API error in the format of RFC 9457."""

    status: int
    title: str
    detail: str = ""


def path_of(request: Request) -> str:
    """Return the request path. Unlike `request.url`, it does not depend on the untrusted Host header."""
    path = request.scope["path"]
    assert isinstance(path, str)
    return path


def problem(path: str, status: int, title: str, detail: str = "", *, user: str = "") -> Response:
    """Return an error response: JSON for an API path, otherwise HTML. The page lets a logged-in `user` log out."""
    found = ProblemDetails(status, title, detail)
    if path.startswith(API):
        return Response(msgspec.json.encode(found), status, media_type="application/problem+json")
    return HTMLResponse(render("problem.html", problem=found, user=user), status)
