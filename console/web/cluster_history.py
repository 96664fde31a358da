"""What all nodes know of the past: their own consoles are asked, at the same time, and who does not answer is named."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Hashable
from datetime import tzinfo
from functools import partial
from typing import Generic, TypeVar, cast
from urllib.parse import urlencode

import msgspec
from msgspec import Struct
from msgspec.structs import replace
from starlette.requests import Request

from console.history.node_archive import Missing, NodeArchive, end_of, own_archive, shelves_of
from console.page_thread import Engine
from console.web.other_consoles import UnreachableConsole
from console.web.problems import API
from console.web.request_context import RequestContext, context_of
from ipc import exit_codes
from ipc.decoding import from_json
from manage.ground.errors import did_you_mean
from manage.ground.failure import Failure
from manage.history.source import HistorySource
from pengine.local_zone import zone_here

Part = TypeVar("Part")
HERE = "here"
"""The parameter by which a console asks another one for its own part alone."""
SILENT_S = 20.0
"""So long nobody waits again for a node that is away and did not answer."""


class HistoryPlace(Struct, frozen=True):
    """What history there is behind what a visitor sees."""

    node: str
    """Whose console answers; empty for a report."""
    source: HistorySource | None
    nodes: tuple[str, ...]
    """All that run the cluster."""
    online: tuple[str, ...]
    now: float
    """The end of what can be told."""
    zone: tzinfo


def place_of(visitor: RequestContext) -> HistoryPlace:
    """What there is behind a visitor's pages; by the engine. Raises Failure."""
    try:
        picture = visitor.watcher.overview()
        glance = picture.glance
    except Failure:
        if visitor.sight is None:
            raise
        # The cluster has not run since the console began: what it has left behind can be told all the same.
        return HistoryPlace(visitor.sight.follower.contact.node, None, (), (), time.time(), zone_here())
    source, contact = picture.reading.source, picture.contact
    nodes = [node for node in glance.nodes if node.kind == "cluster"]
    return HistoryPlace(
        contact.node if contact is not None else "", source, tuple(node.name for node in nodes),
        tuple(node.name for node in nodes if node.online), float(picture.at) if source is not None else time.time(),
        picture.reading.zone,
    )  # fmt: skip


class NodeParts(Struct, Generic[Part], frozen=True):
    """The parts of all nodes, and whose are not there."""

    parts: list[Part]
    missing: list[Missing]


class ClusterHistory:
    """Reads what this node has kept in a thread of its own: people who look at the cluster now do not wait for it."""

    def __init__(self) -> None:
        self.reader = Engine()
        self._resting = AnswerCache()
        self._silent: dict[str, tuple[float, str]] = {}
        """Who did not answer, when, and why."""
        self._report: tuple[HistorySource, list[NodeArchive]] | None = None
        self._end = 0.0

    async def shelves(self, request: Request, place: HistoryPlace) -> list[NodeArchive]:
        """What can be read here. Raises Failure, also where the visitor may not."""
        read = context_of(request).read
        if place.source is not None:
            return await self.reader.run(partial(self._in_report, place.source))
        if read is None:
            text = f"{place.node or 'a file'} has no history: 'crm console REPORT' shows that of a report"
            raise Failure(exit_codes.UNIMPLEMENTED, text)
        return [await own_archive(place.node, read)]

    async def whole(self, place: HistoryPlace) -> HistoryPlace:
        """With the end of a report: its logs may go on after its last document."""
        if place.source is None:
            return place
        await self.reader.run(partial(self._in_report, place.source))
        return replace(place, now=max(place.now, self._end))

    def _in_report(self, source: HistorySource) -> list[NodeArchive]:
        """A report does not change, and a console has but one."""
        if self._report is None or self._report[0] is not source:
            shelves = shelves_of(source)
            self._report, self._end = (source, shelves), end_of(shelves) + 1
        return self._report[1]

    async def ask(
        self, request: Request, place: HistoryPlace, path: str, kind: type[Part], own: Callable[[NodeArchive], Part]
    ) -> NodeParts[Part]:
        """The parts of all nodes. `path`: where another console tells its own as `kind`. Raises Failure."""
        shelves = await self.shelves(request, place)
        others = [name for name in place.nodes if name not in [archive.node for archive in shelves]]
        if place.source is not None:
            lacking = [Missing(name, f"not in {place.source.name}") for name in others]
            return await self._own(path, shelves, own, lacking)
        if HERE in request.query_params:
            return await self._own(path, shelves, own, [])
        visitor = context_of(request)
        asked = [self._other(visitor, name, path, kind, is_there=name in place.online) for name in others]
        here, *there = await asyncio.gather(self._own(path, shelves, own, []), *asked)
        return NodeParts(
            [*here.parts, *(each.parts[0] for each in there if each.parts)],
            [*here.missing, *(one for each in there for one in each.missing)],
        )

    async def ask_one(
        self,
        request: Request,
        place: HistoryPlace,
        node: str,
        path: str,
        kind: type[Part],
        own: Callable[[NodeArchive], Part],
    ) -> Part:
        """What one node tells. Raises Failure."""
        archive = next((each for each in await self.shelves(request, place) if each.node == node), None)
        if archive is not None:
            return await self.reader.run(partial(own, archive))
        ask = context_of(request).ask
        if node not in place.nodes or place.source is not None or ask is None or HERE in request.query_params:
            near = did_you_mean(node, place.nodes)
            raise Failure(exit_codes.NO_SUCH, f"nothing of node '{node}' is known here{near}")
        return _decoded(node, await ask(node, path), kind)

    async def _own(
        self, path: str, shelves: list[NodeArchive], own: Callable[[NodeArchive], Part], missing: list[Missing]
    ) -> NodeParts[Part]:
        def read() -> NodeParts[Part]:
            parts, lacking = list[Part](), list(missing)
            for archive in shelves:
                try:
                    parts.append(own(archive))
                except Failure as error:
                    lacking.append(Missing(archive.node, error.text))
            return NodeParts(parts, lacking)

        return await self.reader.run(lambda: self._resting.of(path, read))

    async def _other(
        self, visitor: RequestContext, node: str, path: str, kind: type[Part], *, is_there: bool
    ) -> NodeParts[Part]:
        """One part, or why there is none."""
        since, why = self._silent.get(node, (0.0, ""))
        if not is_there and time.monotonic() - since < SILENT_S:
            return NodeParts([], [Missing(node, why)])
        assert visitor.ask is not None, "whoever can read on a node can ask the others"
        try:
            found = _decoded(node, await visitor.ask(node, path), kind)
        except Failure as error:
            why = error.reason if isinstance(error, UnreachableConsole) else error.text
            self._silent[node] = time.monotonic(), why
            return NodeParts([], [Missing(node, why)])
        self._silent.pop(node, None)
        return NodeParts([found], [])


def _decoded(node: str, answer: bytes, kind: type[Part]) -> Part:
    try:
        return from_json(answer, kind)
    except msgspec.MsgspecError as error:
        raise Failure(exit_codes.PROTOCOL, f"the answer of {node} can't be read: {error}") from None


def path_here(path: str, **given: object) -> str:
    """Where another console tells its own part."""
    asked = {name: value for name, value in given.items() if value not in ("", None)}
    return f"{API}v1/{path}?{urlencode({**asked, HERE: 1})}"


# What took long to find out is told again for a while: pages that follow the cluster ask at each of its changes.


Value = TypeVar("Value")
RESTS = 10
"""So many times as long as a processor was busy with it."""
LONG_S = 0.1
"""What took less is found out each time."""
KEPT_MAX = 16


class AnswerCache:
    """It belongs to one thread."""

    def __init__(
        self, clock: Callable[[], float] = time.monotonic, busy: Callable[[], float] = time.thread_time
    ) -> None:
        """`busy`: how long this thread has used a processor."""
        self._clock, self._busy = clock, busy
        self._known: dict[Hashable, tuple[float, object]] = {}

    def of(self, name: Hashable, find_out: Callable[[], Value]) -> Value:
        """The value of this name, which may be as old as that."""
        until, known = self._known.get(name, (0.0, None))
        if self._clock() < until:
            return cast("Value", known)
        began = self._busy()
        found = find_out()
        took = self._busy() - began
        self._known.pop(name, None)
        if took >= LONG_S:
            self._known[name] = self._clock() + RESTS * took, found
            while len(self._known) > KEPT_MAX:
                del self._known[next(iter(self._known))]
        return found
