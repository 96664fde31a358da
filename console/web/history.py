"""History queries shared by the pages and the API."""

from __future__ import annotations

import asyncio
import os
from datetime import datetime
from functools import partial
from urllib.parse import quote

from msgspec import Struct
from msgspec.structs import replace
from starlette.exceptions import HTTPException
from starlette.requests import Request

from cib.access.masking import has_masked_secrets
from cib.values.version import ConfigurationVersion
from console.web.cluster_history import HERE, ClusterHistory, HistoryScope, history_scope, path_here
from console.web.history_query import forwarded_range, requested_filter, requested_range
from console.web.page_snapshots import snapshot_for
from console.web.request_context import context_of
from ipc.tool_error import Failure
from manage.frontend.history.cache import FileCache
from manage.frontend.history.configuration_diff import Changes, changes_in, compared, documents_of, masked_for_peers
from manage.frontend.history.configuration_versions import (
    Version,
    Versions,
    all_versions,
    covering,
    introducing_versions,
    versions_of,
)
from manage.frontend.history.log_lines import Lines, all_lines, lines_of
from manage.frontend.history.node_history_files import NodeArchive
from manage.frontend.history.past_cluster_states import snapshot_of
from manage.frontend.history.report import ReportPart, combine_report, part_of
from manage.frontend.history.rollback import Documents, RollbackActions
from manage.frontend.history.timeline import Story, merge_timelines, node_timeline
from manage.frontend.history.transitions import Decision, input_of, transition_details
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.health_findings import health
from manage.frontend.view_models.resource_details import ResourceDetails, resource_details
from manage.state.simulation.placement_explanation import text_lines

NOW = "now"
"""The pseudo-version that selects the active configuration."""
MAKERS_S = 0.5
"""How long the Status page waits to find out who requested a standby or maintenance."""


class PastPlacement(Struct, frozen=True):
    """A resource's state and placement explanation in a past transition."""

    id: str
    """The ID of the transition."""
    at: int
    node: str
    """The node that the explanation is about, if one was requested."""
    lines: list[str]
    """The placement explanation."""
    details: ResourceDetails


class ReportDownload(Struct, frozen=True):
    """A file to download."""

    name: str
    content: bytes


class HistoryQueries:
    """Runs history queries as the requesting user. Methods raise Failure, or HTTPException for invalid parameters."""

    def __init__(self, engine: PageThread, undoing: RollbackActions) -> None:
        self._engine, self._undoing = engine, undoing
        self._everywhere = ClusterHistory()
        self._memory = FileCache()
        self._made: tuple[tuple[int, int], list[Version]] = (-1, 0), []
        """The newest version number and the cached list of this node's configuration versions."""

    async def place(self, request: Request) -> HistoryScope:
        """Return the source of the cluster history: the live nodes or a `crm report` archive."""
        visitor = context_of(request)
        return await self._everywhere.with_report_end(await self._engine.run(lambda: history_scope(visitor)))

    async def timeline(self, request: Request) -> Story:
        """Return the event timeline for the requested time range."""
        place = await self.place(request)
        wanted = requested_filter(request, place)
        path = path_here("history", **forwarded_range(request, place), kind=",".join(wanted.kinds))
        found = await self._everywhere.ask(
            request, place, path, Story, lambda archive: node_timeline(archive, wanted, self._memory)
        )
        if HERE in request.query_params and found.parts:
            return found.parts[0]
        return merge_timelines(found.parts, wanted, found.missing)

    async def lines(self, request: Request) -> Lines:
        """Return the log entries of all nodes, or of the node in the query string."""
        place = await self.place(request)
        since, until = requested_range(request, place)
        given = request.query_params
        everything, node = bool(given.get("all")), given.get("node", "")
        path = path_here("log", **forwarded_range(request, place), all=given.get("all"))

        def own(archive: NodeArchive) -> Lines:
            return lines_of(archive, since, until, everything=everything)

        if node:
            return await self._everywhere.ask_one(request, place, node, path, Lines, own)
        found = await self._everywhere.ask(request, place, path, Lines, own)
        return all_lines(found.parts, since, found.missing)

    async def report(self, request: Request) -> ReportDownload | ReportPart:
        """Build a diagnostic archive in the format of `crm report`.

        If the request comes from another node's console, include only this node's files.
        """
        place = await self.place(request)
        since, until = requested_range(request, place)
        current = b"" if place.source is not None else await self._engine.run(lambda: _document(request))
        found = await self._everywhere.ask(
            request, place, path_here("report", since=since, until=until), ReportPart,
            lambda archive: part_of(archive, since, until, current, os.environ.get("TZ", "")),
        )  # fmt: skip
        if HERE in request.query_params and found.parts:
            return found.parts[0]
        name = f"report-{datetime.fromtimestamp(until, place.zone):%Y-%m-%d-%H%M}"
        content = await self._everywhere.reader.run(lambda: combine_report(found.parts, found.missing, name, until))
        return ReportDownload(f"{name}.tar.gz", content)

    async def decision(self, request: Request) -> Decision:
        """Return the transition that the URL names as NODE:NUMBER."""
        place, (node, number) = await self.place(request), _decision_in(request)
        path = path_here(f"transitions/{quote(f'{node}:{number}', safe='')}")
        return await self._everywhere.ask_one(
            request, place, node, path, Decision,
            lambda archive: transition_details(archive, number, self._memory),
        )  # fmt: skip

    async def past_placement(self, request: Request) -> PastPlacement:
        """Explain a resource's placement in a past transition, optionally for one node."""
        place, (node, number) = await self.place(request), _decision_in(request)
        resource, about = request.path_params["resource"], request.query_params.get("node", "")
        path = path_here(
            f"transitions/{quote(f'{node}:{number}', safe='')}/explanation/{quote(resource, safe='')}", node=about
        )

        def own(archive: NodeArchive) -> PastPlacement:
            file = input_of(archive, number)
            snapshot = snapshot_of(archive, file, self._memory)
            details = resource_details(snapshot, resource)
            lines = text_lines(snapshot.explanation(resource, about))
            return PastPlacement(f"{node}:{number}", snapshot.at, about, lines, details)

        return await self._everywhere.ask_one(request, place, node, path, PastPlacement, own)

    async def versions(self, request: Request) -> Versions:
        """Return the archived configuration versions of all nodes."""
        place = await self.place(request)
        found = await self._everywhere.ask(
            request, place, path_here("versions"), Versions,
            lambda archive: Versions(versions_of(archive, self._memory), []),
        )  # fmt: skip
        missing = [*found.missing, *(one for part in found.parts for one in part.missing)]
        return Versions(all_versions(part.versions for part in found.parts), missing)

    async def causing_versions(self, request: Request) -> dict[str, Version]:
        """Find the archived configuration version that introduced each problem reported by the health check.

        The search is abandoned if reading the local CIB archive takes too long.
        """
        visitor = context_of(request)

        def wanted() -> tuple[set[str], tuple[int, int]]:
            snapshot = visitor.watcher.overview()
            deeds = {each.deed for each in health(snapshot).findings if each.deed and snapshot.is_whole}
            return deeds, ConfigurationVersion.parse(snapshot.brief_status.summary.state)

        deeds, in_force = await self._engine.run(wanted)
        try:
            if deeds and self._made[0] != in_force:
                shelves = await self._everywhere.local_archives(
                    request, await self._engine.run(lambda: history_scope(visitor))
                )
                reading = self._everywhere.reader.run(
                    lambda: all_versions(versions_of(each, self._memory) for each in shelves)
                )
                found = await asyncio.wait_for(reading, MAKERS_S)
                self._made = ConfigurationVersion.parse(found[0].version) if found else in_force, found
        except Failure, TimeoutError:
            return {}
        return introducing_versions(deeds, self._made[1]) if self._made[0] == in_force else {}

    async def documents(self, request: Request) -> Documents:
        """Return a configuration version from this node's archive, with secrets masked, for another node's console."""
        place = await self.place(request)
        return masked_for_peers(await self._documents(request, place, place.node, request.path_params["version"]))

    async def changes(self, request: Request) -> Changes:
        """Return a version's diff and undo options, and cache the version so that the user can undo it."""
        place, known = await self.place(request), await self.versions(request)
        chosen = covering(known.versions, request.path_params["version"])
        later = known.versions[: known.versions.index(chosen)]
        found = await self._version(request, place, chosen)
        current, is_writable = await self._engine.run(lambda: _configuration(request))
        if await self._engine.run(lambda: has_masked_secrets(snapshot_for(request).reading.document.root)):
            found = await self._everywhere.reader.run(partial(masked_for_peers, found))
        self._undoing.keep(context_of(request).user, found, later)
        in_force = current if is_writable else b""
        told = await self._everywhere.reader.run(lambda: changes_in(found, in_force, later, known.missing))
        other = request.query_params.get("with", "")
        if not other:
            return told
        document, masked = current, False
        if other != NOW:
            second = await self._version(request, place, covering(known.versions, other))
            document, masked = second.after.encode(), second.masked
        return await self._everywhere.reader.run(lambda: compared(told, found, other, document, masked=masked))

    async def _version(self, request: Request, place: HistoryScope, version: Version) -> Documents:
        """Fetch a version and its predecessor from a node that archived them."""
        found = await self._documents(request, place, version.kept_by[0], version.version)
        return replace(found, version=version)

    async def _documents(self, request: Request, place: HistoryScope, node: str, name: str) -> Documents:
        path = path_here(f"versions/{quote(name, safe='')}/documents")
        return await self._everywhere.ask_one(
            request, place, node, path, Documents, lambda archive: documents_of(archive, name, self._memory)
        )


def _document(request: Request) -> bytes:
    """Return the current CIB, or empty bytes if it is unavailable."""
    try:
        return context_of(request).watcher.snapshot().reading.document.to_bytes()
    except Failure:
        return b""


def _configuration(request: Request) -> tuple[bytes, bool]:
    """Return the active configuration and whether the user can change it."""
    snapshot = snapshot_for(request)
    return snapshot.reading.document.to_bytes_without_status(), not snapshot.read_only


def _decision_in(request: Request) -> tuple[str, str]:
    node, _, number = str(request.path_params["decision"]).rpartition(":")
    if not node or not number:
        raise HTTPException(400, "Expected the name of a transition, such as node1:pe-input-57")
    return node, number
