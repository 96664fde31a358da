"""Serves the console under a reverse proxy's URL prefix, such as /ha, by rewriting URLs in responses.

Templates and scripts are unaware of the prefix. Cluster data cannot be mistaken for a URL, because its quotes are
escaped.
"""

from __future__ import annotations

import re

from starlette.datastructures import MutableHeaders
from starlette.types import ASGIApp, Message, Receive, Scope, Send

_IN_PAGES = re.compile(rb'(=")/(?!/)')
"""Matches the start of an absolute path in an HTML attribute."""
_IN_SCRIPTS = re.compile(rb"""(["'`])/(?=[a-z])|(: ")/(?=")""")
"""Matches the start of an absolute path in a JavaScript string, or a property whose value is a single slash."""
_KINDS = {"text/html": _IN_PAGES, "text/javascript": _IN_SCRIPTS}


class UrlPrefixMiddleware:
    """ASGI middleware that serves the console under a URL prefix.

    It adds the prefix to the links and redirects in responses, and accepts requests with or without the prefix.
    """

    def __init__(self, application: ASGIApp, path: str) -> None:
        """Wrap an ASGI application so that it is served under the URL prefix `path`.

        The prefix must start with a slash and must not end with one.
        """
        self._application, self._path = application, path

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            return
        began: list[Message] = []

        async def lead_here(message: Message) -> None:
            if message["type"] == "http.response.start":
                began.append(message)
                return
            if began:
                message = self._changed(began[0], message)
                await send(began.pop())
            await send(message)

        await self._application(self._without_path(scope), receive, lead_here)

    def _without_path(self, scope: Scope) -> Scope:
        path = scope["path"]
        if path != self._path and not path.startswith(f"{self._path}/"):
            return scope
        scope["path"] = path[len(self._path) :] or "/"
        scope["raw_path"] = scope.get("raw_path", b"")[len(self._path) :] or b"/"
        return scope

    def _changed(self, start: Message, body: Message) -> Message:
        """Add the URL prefix to a response's redirect header and to the URLs in its body.

        A streamed body is left unchanged. Only pages and scripts need rewriting, and they are never streamed.
        """
        headers = MutableHeaders(scope=start)
        to = headers.get("location", "")
        if to.startswith("/") and not to.startswith(f"{self._path}/"):
            headers["location"] = self._path + to
        pattern = _KINDS.get(headers.get("content-type", "").partition(";")[0])
        if pattern is None or body.get("more_body", False):
            return body
        content = pattern.sub(lambda found: (found[1] or found[2]) + self._path.encode() + b"/", body.get("body", b""))
        headers["content-length"] = str(len(content))
        return {**body, "body": content}
