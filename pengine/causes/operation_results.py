"""Extracts from CIB patches the operation results that affect services."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from cib.document import Document
from cib.patches.patch import Patch
from cib.typed_views.change_events import NodeStateChanged, OperationRecorded, ResourceHistoryRemoved, classify
from cib.values.attribute_names import base_name
from pengine.causes.incident_events import Result
from pengine.explain.availability_types import Service
from pengine.status.operation_result import DONE, PENDING, RC_NOT_RUNNING, RC_OK, RC_PROMOTED
from pengine.working_set.cluster_model import Cluster


class _Role(Struct, frozen=True):
    """The position of a replicated resource in its service or bundle. The fields are the same as in `Result`."""

    bundle: str
    part: str
    guest: str


class ResultReader:
    """Extracts resource operation results from CIB patches for incident tracking.

    The reader remembers the node on which each primitive last ran. A probe that reports "not running" is relevant only
    if it comes from that node.
    """

    def __init__(self) -> None:
        self._places: dict[str, tuple[str, ...]] = {}
        self._tolerating: dict[tuple[str, str], int] = {}
        """The last success of each monitor that is tolerating failures, by node and operation key."""

    def read(
        self, patches: Iterable[tuple[int, Patch]], document: Document, cluster: Cluster, services: Sequence[Service]
    ) -> tuple[Result, ...]:
        """Return the operation results in timestamped CIB patches that are relevant to incident tracking.

        `document`, `cluster` and `services` describe the cluster after the patches have been applied.
        """
        recorded = [(at, each) for at, patch in patches for each in _entries(patch, document)]
        entries = [(at, each) for at, each in recorded if self._matters(each)]
        last_successes = {each: self._track_tolerance(each, cluster) for _, each in recorded if each.interval_ms}
        parts = (part for each in services for part in each.parts)
        self._places = {part.name: part.nodes or self._places.get(part.name, ()) for part in parts}
        if not entries:
            return ()
        roles, touched = dict(_roles(cluster)), {(each.resource, each.node) for _, each in entries}
        undisturbed = {
            (roles[each.id].part, node.name)
            for node in cluster.nodes
            for each in node.running
            if each.id in roles and not each.found.failed and (each.id, node.name) not in touched
        }
        results = (
            Result(
                at, each, role.bundle, role.part, role.guest, not role.guest and (role.part, each.node) in undisturbed
            )
            if (role := roles.get(each.resource)) is not None
            else Result(at, each)
            for at, each in entries
        )
        return tuple(replace(each, last_success=last_successes.get(each.entry, 0)) for each in results)

    def _track_tolerance(self, monitor: OperationRecorded, cluster: Cluster) -> int:
        """Record whether a monitor is tolerating failures. Return its last success if it did so before, or else 0."""
        key = monitor.node, monitor.operation_key
        before = self._tolerating.pop(key, 0)
        history = cluster.history(monitor.resource, monitor.node.lower())
        for entry in history.entries if history is not None else ():
            if entry.id == monitor.entry and entry.tolerated and entry.tolerated.consecutive:
                self._tolerating[key] = entry.tolerated.last_success
        return before

    def _matters(self, entry: OperationRecorded) -> bool:
        if entry.has_failed:
            return True
        if entry.is_reload:  # It is recorded as a start, but the resource kept running.
            return False
        if entry.status != DONE:
            return entry.status == PENDING and entry.operation in ("stop", "demote")
        if entry.is_probe and entry.rc == RC_NOT_RUNNING:
            return entry.node in self._places.get(entry.resource, ())
        return entry.rc in (RC_OK, RC_PROMOTED) if entry.is_probe else entry.operation != "monitor"


def _entries(patch: Patch, document: Document) -> Iterable[OperationRecorded]:
    """Return the operation results in a CIB patch, without duplicates.

    Old results that a node reports when it joins are omitted.
    """
    changes = classify(patch, document)
    joining = {
        each.node
        for each in changes
        if isinstance(each, NodeStateChanged) or (isinstance(each, ResourceHistoryRemoved) and not each.resource)
    }
    entries = [each for each in changes if isinstance(each, OperationRecorded) and each.node not in joining]
    return {(each.node, each.resource, each.call_id): each for each in entries}.values()


def _roles(cluster: Cluster) -> Iterator[tuple[str, _Role]]:
    for top in cluster.resources:
        for replica in top.replicas:
            if replica.ip is not None:
                yield replica.ip.id, _Role(top.id, "", "")
            if replica.child is None or replica.connection is None:
                yield replica.container.id, _Role(top.id, top.id, "")
                continue
            for each in (replica.container, replica.connection):
                yield each.id, _Role(top.id, replica.child.base_id, replica.connection.id)
        if top.settings.unique and not top.settings.promotable:
            instances = (each for child in top.children if child.is_instance for each in child.children or [child])
            yield from ((each.id, _Role("", base_name(each.id), "")) for each in instances)
