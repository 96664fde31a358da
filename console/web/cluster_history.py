"""Collects history from the consoles of all nodes in parallel, and reports the nodes that do not respond."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Hashable
from datetime import tzinfo
from functools import partial
from typing import cast
from urllib.parse import urlencode

import msgspec
from msgspec import Struct
from msgspec.structs import replace
from starlette.requests import Request

from console.web.error_responses import API
from console.web.peer_console_client import UnreachableConsole
from console.web.request_context import RequestContext, context_of
from ipc import exit_codes
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from manage.common.crm_syntax_errors import did_you_mean
from manage.frontend.history.node_history_files import Missing, NodeArchive, end_of, own_archive, report_archives
from manage.frontend.page_render_thread import PageThread
from manage.health import assessment
from manage.state.history.log_locations import HistorySource
from pengine.local_timezone import process_zone

HERE = "here"
"""The query parameter with which one console requests only another's local data."""
SILENT_S = 20.0
"""How long an offline node is skipped after it failed to respond."""


class HistoryScope(Struct, frozen=True):
    """The source of cluster history for a request: either the live nodes or a `crm report` archive."""

    node: str
    """The local node. Empty for a report."""
    source: HistorySource | None
    nodes: tuple[str, ...]
    """All cluster nodes, excluding remote and guest nodes."""
    online: tuple[str, ...]
    now: float
    """The latest time for which history is available."""
    zone: tzinfo


def history_scope(visitor: RequestContext) -> HistoryScope:
    """Return the nodes or the `crm report` archive from which a request reads history.

    Call this in the page rendering thread. Raises Failure.
    """
    try:
        snapshot = visitor.watcher.overview()
        glance = snapshot.brief_status
    except Failure:
        if visitor.sight is None:
            raise
        # The cluster has not run since the console started, but the local history is still readable.
        return HistoryScope(visitor.sight.follower.contact.node, None, (), (), time.time(), process_zone())
    source, contact = snapshot.reading.source, snapshot.contact
    nodes = [node for node in glance.nodes if node.kind == "cluster"]
    return HistoryScope(
        contact.node if contact is not None else "", source, tuple(node.name for node in nodes),
        tuple(node.name for node in nodes if node.online), float(snapshot.at) if source is not None else time.time(),
        snapshot.reading.zone,
    )  # fmt: skip


class NodeParts[Part](Struct, frozen=True):
    """The result of a history query: the answer of each node that responded, and a list of the nodes that did not."""

    parts: list[Part]
    missing: list[Missing]


class ClusterHistory:
    """Queries the history of all nodes.

    Local files are read in a separate thread, so that status pages are not delayed.
    """

    def __init__(self) -> None:
        self.reader = PageThread()
        self._resting = AnswerCache()
        self._silent: dict[str, tuple[float, str]] = {}
        """The time and reason of each node's last failed query."""
        self._report: tuple[HistorySource, list[NodeArchive]] | None = None
        self._end = 0.0

    async def local_archives(self, request: Request, place: HistoryScope) -> list[NodeArchive]:
        """Return the history files that this console can read without asking another node.

        Raise Failure if there are none or permission is denied.
        """
        read = context_of(request).read
        if place.source is not None:
            return await self.reader.run(partial(self._in_report, place.source))
        if read is None:
            text = f"{place.node or 'a file'} has no history: use 'crm console REPORT' to view the history in a report"
            raise Failure(exit_codes.UNIMPLEMENTED, text)
        return [await own_archive(place.node, read, assessment)]

    async def with_report_end(self, place: HistoryScope) -> HistoryScope:
        """Extend the time range of a `crm report` archive to its last log entry, which can be later than its
        last CIB.
        """
        if place.source is None:
            return place
        await self.reader.run(partial(self._in_report, place.source))
        return replace(place, now=max(place.now, self._end))

    def _in_report(self, source: HistorySource) -> list[NodeArchive]:
        """Return each node's history files from a `crm report` archive, loading them only once."""
        if self._report is None or self._report[0] is not source:
            shelves = report_archives(source, assessment)
            self._report, self._end = (source, shelves), end_of(shelves) + 1
        return self._report[1]

    async def ask[Part](
        self, request: Request, place: HistoryScope, path: str, kind: type[Part], own: Callable[[NodeArchive], Part]
    ) -> NodeParts[Part]:
        """Run a history query on all nodes and collect the results. Raises Failure.

        The function `own` computes the result from local history files. For each other node, the result is fetched from
        the API path `path` on that node's console, and decoded into the type `kind`.
        """
        shelves = await self.local_archives(request, place)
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

    async def ask_one[Part](
        self,
        request: Request,
        place: HistoryScope,
        node: str,
        path: str,
        kind: type[Part],
        own: Callable[[NodeArchive], Part],
    ) -> Part:
        """Query the history of one node, locally or through its console. Raises Failure."""
        archive = next((each for each in await self.local_archives(request, place) if each.node == node), None)
        if archive is not None:
            return await self.reader.run(partial(own, archive))
        ask = context_of(request).ask
        if node not in place.nodes or place.source is not None or ask is None or HERE in request.query_params:
            near = did_you_mean(node, place.nodes)
            raise Failure(exit_codes.NO_SUCH, f"no history is available for node '{node}'{near}")
        return _decoded(node, await ask(node, path), kind)

    async def _own[Part](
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

        return await self.reader.run(lambda: self._resting.get(path, read))

    async def _other[Part](
        self, visitor: RequestContext, node: str, path: str, kind: type[Part], *, is_there: bool
    ) -> NodeParts[Part]:
        """Query another node's console, and return its result or the reason for the failure."""
        since, why = self._silent.get(node, (0.0, ""))
        if not is_there and time.monotonic() - since < SILENT_S:
            return NodeParts([], [Missing(node, why)])
        assert visitor.ask is not None, "a console that runs on a cluster node must be able to query the other nodes"
        try:
            found = _decoded(node, await visitor.ask(node, path), kind)
        except Failure as error:
            why = error.reason if isinstance(error, UnreachableConsole) else error.text
            self._silent[node] = time.monotonic(), why
            return NodeParts([], [Missing(node, why)])
        self._silent.pop(node, None)
        return NodeParts([found], [])


def _decoded[Part](node: str, answer: bytes, kind: type[Part]) -> Part:
    try:
        return from_json(answer, kind)
    except msgspec.MsgspecError as error:
        raise Failure(exit_codes.PROTOCOL, f"cannot decode the response from {node}: {error}") from None


def path_here(path: str, **given: object) -> str:
    """Return the API path that asks another node's console for only that node's history."""
    asked = {name: value for name, value in given.items() if value not in ("", None)}
    return f"{API}v1/{path}?{urlencode({**asked, HERE: 1})}"


# Expensive results are cached, because live pages request them again after every cluster change.


RESTS = 10
"""The cache lifetime of a result, as a multiple of the CPU time needed to compute it."""
LONG_S = 0.1
"""Results that need less CPU time than this are not cached."""
KEPT_MAX = 16


class AnswerCache:
    """Caches query results. The longer a result took to compute, the longer it is kept. It is not thread-safe."""

    def __init__(
        self, clock: Callable[[], float] = time.monotonic, busy: Callable[[], float] = time.thread_time
    ) -> None:
        """Create an empty result cache.

        The function `busy` returns the thread's CPU time. The cache uses it to measure how long each result took to
        compute, and keeps expensive results longer.
        """
        self._clock, self._busy = clock, busy
        self._known: dict[Hashable, tuple[float, object]] = {}

    def get[Value](self, name: Hashable, find_out: Callable[[], Value]) -> Value:
        """Return the cached value for `name`, or compute it with `find_out` if it is missing or expired."""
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
