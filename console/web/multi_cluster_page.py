"""The page that lists the health of other clusters. Each is queried with its own token, never with a user's session."""

from __future__ import annotations

import asyncio
import ssl
import time
from urllib.parse import urlsplit

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from console.privileged.cluster_list_file import FILE, OtherCluster
from console.web.error_responses import API
from console.web.page_layout_context import Head
from console.web.peer_console_client import ask_console
from console.web.request_context import context_of
from console.web.template_rendering import render
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.overview import Overview
from manage.health.findings.health_finding import WRONG

PLACE = "/clusters"
_KEPT_S = 3.0
"""How long a response is shared between viewers."""
_OLD_S = 60
"""The age at which a console's data indicates that its controller is down. It allows for clock skew."""


class Headline(msgspec.Struct, frozen=True):
    """The health summary of another cluster."""

    name: str
    address: str
    """The URL of the console that responded, or the first configured URL."""
    sentence: str
    tone: str
    """The display level, as in `Health.tone`. It is `wrong` if no console responded."""
    silent: list[str]
    """The errors from the consoles that did not respond."""


class Headlines(msgspec.Struct, frozen=True):
    """The summaries of other clusters, in configuration order."""

    clusters: list[Headline]


class Clusters:
    """The page and API endpoint that list other clusters."""

    def __init__(self, engine: PageThread, head: Head) -> None:
        self._engine, self._head = engine, head
        self._asked: dict[OtherCluster, tuple[float, asyncio.Task[Headline]]] = {}

    def routes(self) -> list[Route]:
        return [Route(PLACE, self._show), Route(f"{API}v1{PLACE}", self._get_json)]

    async def _show(self, request: Request) -> Response:
        found = await self._headlines(request)

        def make() -> str:
            head = self._head(context_of(request).watcher.overview(), request)
            return render("clusters.html", place=PLACE, found=found, **head)

        return HTMLResponse(await self._engine.run(make))

    async def _get_json(self, request: Request) -> Response:
        return Response(msgspec.json.encode(await self._headlines(request)), media_type="application/json")

    async def _headlines(self, request: Request) -> Headlines:
        """Query all listed clusters. Raise Failure if the user cannot read the whole local CIB."""
        read, now = context_of(request).read, time.monotonic()
        if read is None:
            raise HTTPException(404, "Other clusters are listed only in the console of a cluster node")
        with open(await read(FILE, ""), "rb") as file:  # noqa: ASYNC230 - it is in memory
            clusters = from_json(file.read(), list[OtherCluster])
        self._asked = {key: (at, task) for key, (at, task) in self._asked.items() if at > now - _KEPT_S}
        for each in clusters:
            if each not in self._asked:
                self._asked[each] = now, asyncio.create_task(_headline(each))
        return Headlines(await asyncio.gather(*(asyncio.shield(self._asked[each][1]) for each in clusters)))


async def _headline(cluster: OtherCluster) -> Headline:
    """Return another cluster's health summary.

    If several of its nodes answer, prefer one that has quorum and sees the most members.
    """
    answers = await asyncio.gather(*(_overview(cluster, each) for each in cluster.addresses))
    told = {at: each for at, each in zip(cluster.addresses, answers, strict=True) if isinstance(each, Overview)}
    silent = [each for each in answers if isinstance(each, str)]
    if not told:
        return Headline(cluster.name, cluster.addresses[0], "Status unavailable", WRONG, silent)
    address, best = max(told.items(), key=lambda each: (each[1].quorate, len(each[1].members)))
    return Headline(cluster.name, address, best.sentence, best.tone or best.level, silent)


async def _overview(cluster: OtherCluster, address: str) -> Overview | str:
    parts = urlsplit(address)
    headers = [("host", parts.netloc), ("authorization", f"Bearer {cluster.token}"), ("connection", "close")]
    try:
        context = await asyncio.to_thread(ssl.create_default_context, cadata=cluster.authority or None)
        place = parts.hostname or "", parts.port or 443
        found = from_json(await ask_console(place, context, f"{parts.path}{API}v1/cluster", headers), Overview)
    except Failure as error:
        return error.text
    except (ssl.SSLError, ValueError, TypeError, msgspec.MsgspecError) as error:
        return f"cannot query {parts.hostname}: {error}"
    return found if found.at > time.time() - _OLD_S else f"the cluster on {parts.hostname} is not responding"
