"""Several clusters as a list of headlines. Each is asked with a token of its own, and nobody's login is sent."""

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

from console.answers.overview import Overview
from console.page_thread import Engine
from console.privileged.other_clusters import FILE, OtherCluster
from console.web.head_values import Head
from console.web.other_consoles import ask_console
from console.web.pages import render
from console.web.problems import API
from console.web.request_context import context_of
from ipc.decoding import from_json
from manage.ground.failure import Failure
from manage.status.finding import WRONG

PLACE = "/clusters"
_KEPT_S = 3.0
"""For so long one answer is enough for all who look."""
_OLD_S = 60
"""What a console tells of a time before that, it tells of a controller that has ended; clocks may differ by less."""


class Headline(msgspec.Struct, frozen=True):
    """Another cluster in a sentence."""

    name: str
    address: str
    """Of the console that has said it, else of its first one."""
    sentence: str
    tone: str
    """See `Health`; wrong too where nobody answers."""
    silent: list[str]
    """Why others of its consoles said nothing."""


class Headlines(msgspec.Struct, frozen=True):
    """In the order of their file."""

    clusters: list[Headline]


class Clusters:
    """The page, and the same for programs."""

    def __init__(self, engine: Engine, head: Head) -> None:
        self._engine, self._head = engine, head
        self._asked: dict[OtherCluster, tuple[float, asyncio.Task[Headline]]] = {}

    def routes(self) -> list[Route]:
        """For the application."""
        return [Route(PLACE, self._show), Route(f"{API}v1{PLACE}", self._tell)]

    async def _show(self, request: Request) -> Response:
        found = await self._headlines(request)

        def make() -> str:
            head = self._head(context_of(request).watcher.overview(), request)
            return render("clusters.html", place=PLACE, found=found, **head)

        return HTMLResponse(await self._engine.run(make))

    async def _tell(self, request: Request) -> Response:
        return Response(msgspec.json.encode(await self._headlines(request)), media_type="application/json")

    async def _headlines(self, request: Request) -> Headlines:
        """Raises Failure, also for who may not read everything here."""
        read, now = context_of(request).read, time.monotonic()
        if read is None:
            raise HTTPException(404, "No node is behind these pages: it knows of no other clusters")
        with open(await read(FILE, ""), "rb") as file:  # noqa: ASYNC230 - it is in memory
            clusters = from_json(file.read(), list[OtherCluster])
        self._asked = {key: (at, task) for key, (at, task) in self._asked.items() if at > now - _KEPT_S}
        for each in clusters:
            if each not in self._asked:
                self._asked[each] = now, asyncio.create_task(_headline(each))
        return Headlines(await asyncio.gather(*(asyncio.shield(self._asked[each][1]) for each in clusters)))


async def _headline(cluster: OtherCluster) -> Headline:
    """As the node tells it that knows most."""
    answers = await asyncio.gather(*(_overview(cluster, each) for each in cluster.addresses))
    told = {at: each for at, each in zip(cluster.addresses, answers, strict=True) if isinstance(each, Overview)}
    silent = [each for each in answers if isinstance(each, str)]
    if not told:
        return Headline(cluster.name, cluster.addresses[0], "Nothing is known of it", WRONG, silent)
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
        return f"{parts.hostname} can't be asked, or not be understood: {error}"
    return found if found.at > time.time() - _OLD_S else f"{parts.hostname} has lost its cluster"
