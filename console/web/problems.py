"""What is told where there is no answer: a page for people, `application/problem+json` for programs."""

from __future__ import annotations

import msgspec
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response

from console.web.pages import render

API = "/api/"


class ProblemDetails(msgspec.Struct, frozen=True, omit_defaults=True):
    """An error as programs read it (RFC 9457)."""

    status: int
    title: str
    detail: str = ""


def path_of(request: Request) -> str:
    """What is asked for. `request.url` would be made of the header 'Host' too, in which anything can stand."""
    path = request.scope["path"]
    assert isinstance(path, str)
    return path


def problem(path: str, status: int, title: str, detail: str = "") -> Response:
    """The answer for whoever asked for this path."""
    found = ProblemDetails(status, title, detail)
    if path.startswith(API):
        return Response(msgspec.json.encode(found), status, media_type="application/problem+json")
    return HTMLResponse(render("problem.html", problem=found), status)
