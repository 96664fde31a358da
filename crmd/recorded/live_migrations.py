"""Removes finished live migrations from the operation history.

`migrate_to` and `migrate_from` have their own history entries, which no later operation replaces. A `migrate_from` is
finished by the next stop on its node. A `migrate_to` is finished when the source has run a later operation, and the
target has confirmed that the resource arrived or is absent.

The DC knows this while it records the results, but it cannot always be deduced later
(`pengine.status.migration_history`). A failed step stays visible to users, though a failed `migrate_to` loses its
target.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from msgspec.structs import replace

from cib import status
from cib.requests import Request
from cib.typed_views.status_view import HistoryEntryView
from crmd.recorded.remote_connection_results import CONNECTION
from crmd.recorded.transition_actions import META, TransitionKey
from lrmd.action_types import is_probe
from lrmd.messages import Finished, OcfExit, OperationStatus
from pengine.graph import ANNOUNCED

_DEPARTURE, _ARRIVAL = "migrate_to", "migrate_from"


class Histories(Protocol):
    """The part of `CibView` that is needed to read operation histories."""

    def node_names(self) -> tuple[str, ...]:
        """Return the names of the cluster nodes."""

    def remote_nodes(self) -> Collection[str]:
        """Return the names of the remote and guest nodes."""

    def id_of(self, name: str) -> str:
        """Return the CIB ID of the named node."""

    def history(self, name: str, resource: str = "") -> tuple[HistoryEntryView, ...]:
        """Return a node's operation history, for one resource or for all."""


def ended_by(cib: Histories, node: str, result: Finished) -> list[Request]:
    """Return the CIB requests that delete a live migration's history entries, if `result` shows that the migration is
    over.

    Apply these requests before recording the result.
    """
    operation = result.operation
    if operation.interval_ms or operation.action == _DEPARTURE:
        return []
    here = cib.history(node, operation.resource)
    if not here:
        return []
    # The source and target in a migration announcement would survive in the result that overwrites it.
    announced = [each for each in here if each.migrate_source and each.entry.endswith("_last_0")]
    requests = [_delete(cib, node, each) for each in announced if operation.action != _ARRIVAL]
    stopped = operation.action == "stop" and result.succeeded
    if stopped:
        requests += _stopped(cib, node, [each for each in here if each.call_id < result.call_id])
    key = TransitionKey.parse(operation.transition_key)
    if key is not None and key.transition and (stopped or is_probe(operation) or operation.action == _ARRIVAL):
        is_plain = operation.agent == CONNECTION or not _may_be_target(here)
        requests += _answered(cib, node, operation.resource, cib.node_names() if is_plain else _hosts(cib))
    return requests


def _may_be_target(history: Sequence[HistoryEntryView]) -> bool:
    """Return whether a resource's history on a node suggests that the node may be the target of a live migration.

    This is so if an entry names a migration source or shows the resource as stopped. The test is a quick filter that
    avoids searching the histories of all other nodes after every ordinary stop.

    A missed migration is harmless. The scheduler checks the resource on this node again, and by then the history shows
    it as stopped, so the test returns True.
    """
    return any(each.migrate_source or _shows_stopped(each) for each in history)


def _stopped(cib: Histories, node: str, before: list[HistoryEntryView]) -> list[Request]:
    """Return the requests that clear finished live migrations from a node's history when the resource stops there.

    They cover a successful `migrate_from`, and a `migrate_to` whose target has recorded the matching `migrate_from`.
    """
    requests: list[Request] = []
    for entry in before:
        if entry.operation == _ARRIVAL and _succeeded(entry):
            requests.append(_delete(cib, node, entry))
        elif entry.operation == _DEPARTURE and entry.migrate_target:
            there = cib.history(entry.migrate_target, entry.resource)
            if any(each.operation == _ARRIVAL and _same_transition(each, entry) for each in there):
                requests.append(_end_departure(cib, node, entry))
    return requests


def _answered(cib: Histories, target: str, resource: str, sources: Sequence[str]) -> list[Request]:
    """Return the CIB requests that delete the source nodes' `migrate_to` history entries, now that the migration target
    has reported the resource's state.

    An entry is kept if it is still the source node's latest operation on the resource.
    """
    requests: list[Request] = []
    for source in sources:
        there = cib.history(source, resource) if source != target else ()
        requests += [
            _end_departure(cib, source, entry)
            for entry in there
            if entry.operation == _DEPARTURE
            and entry.migrate_target.lower() == target.lower()
            and entry.status != OperationStatus.PENDING
            and any(not each.interval_ms and each.call_id > entry.call_id for each in there)
        ]
    return requests


def lost_with(cib: Histories, source: str, resource: str = "") -> list[Request]:
    """Return the CIB requests that force a probe on live migration targets, for use when the source node's history is
    deleted.

    The source's `migrate_to` entry may be the only evidence that the resource could be running on the target. The
    resource's history on the target is therefore erased, which makes the scheduler probe it there.

    The exception is a target whose own history already records the incoming migration (see `may_arrive`). That history
    is kept, because a probe could run before the resource has arrived.
    """
    departures = [entry for entry in cib.history(source, resource) if entry.operation == _DEPARTURE]
    return [request for entry in departures for request in _force_probe(cib, entry.migrate_target, entry.resource)]


def left_out(cib: Histories, result: Finished) -> list[Request]:
    """Return the CIB requests that force a probe on a migration's target node, for a `migrate_to` result that will not
    be written to the history.

    The probe is needed because a source node that stalled and was not fenced can complete the migration long after the
    target recorded the resource as stopped.
    """
    operation = result.operation
    if operation.action != _DEPARTURE:
        return []
    return _force_probe(cib, operation.meta.get(f"{META}migrate_target", ""), operation.resource)


def _force_probe(cib: Histories, target: str, resource: str) -> list[Request]:
    """Return the request that forces a probe on a migration target, if its history shows only that the resource
    stopped.
    """
    if target not in _hosts(cib):
        return []
    single = [each for each in cib.history(target, resource) if not each.interval_ms]
    last = max(single, key=lambda each: each.call_id, default=None)
    if last is None or not _shows_stopped(last) or may_arrive(single):
        return []
    return [status.delete_history(cib.id_of(target), resource)]


def may_arrive(history: Sequence[HistoryEntryView]) -> bool:
    """Return whether a resource's history on a node shows that a live migration to that node may still be in progress.

    This is so if the last entry announces an incoming migration, or is a stop that ran before the source node had
    finished the migration.
    """
    last = max((each for each in history if not each.interval_ms), key=lambda each: each.call_id, default=None)
    return last is not None and bool(last.migrate_source) and _shows_stopped(last)


def expected_arrivals(cib: Histories, target: str) -> list[str]:
    """Return the resources whose live migration to a node was announced there, but has no recorded outcome."""

    def is_open(history: Sequence[HistoryEntryView]) -> bool:
        if any(each.operation == _ARRIVAL and _succeeded(each) for each in history):
            return False
        incoming = (each for each in history if each.migrate_source and each.operation != _DEPARTURE)
        return may_arrive(history) or any(each.status == OperationStatus.PENDING for each in incoming)

    migrated = {each.resource for each in cib.history(target) if each.migrate_source}
    return sorted(resource for resource in migrated if is_open(cib.history(target, resource)))


def without_finished_migrations(results: Sequence[Finished]) -> tuple[Finished, ...]:
    """Return an executor's results for one resource, oldest first, omitting live migrations that were followed by a
    stop.

    A `migrate_to` result is omitted only if the target node was notified of the migration, because the target's own
    history then records the outcome.
    """
    kept: list[Finished] = []
    seen: set[str] = set()
    stopped = False
    for result in reversed(results):
        operation = result.operation
        stopped = stopped or (operation.action == "stop" and result.succeeded)
        if operation.action not in (_DEPARTURE, _ARRIVAL):
            kept.append(result)
            continue
        if operation.action in seen:
            continue  # A later one replaces it.
        seen.add(operation.action)
        if not stopped or (operation.action == _DEPARTURE and ANNOUNCED not in operation.meta):
            kept.append(result)
        elif not result.succeeded:
            meta = {**operation.meta, f"{META}migrate_target": ""} if operation.action == _DEPARTURE else operation.meta
            kept.append(replace(result, operation=replace(operation, meta=meta)))
    return tuple(reversed(kept))


def _hosts(cib: Histories) -> tuple[str, ...]:
    """Return the nodes that can be the source or the target of a migration."""
    return (*cib.node_names(), *cib.remote_nodes())


def _end_departure(cib: Histories, source: str, entry: HistoryEntryView) -> Request:
    deletion = _delete(cib, source, entry)
    if _succeeded(entry):
        return deletion
    without_target = status.tag("lrm_rsc_op", [("id", entry.entry), ("migrate_target", "")])
    return Request("modify", xpath=deletion.xpath, xml=f"{without_target}/>".encode())


def _delete(cib: Histories, node: str, entry: HistoryEntryView) -> Request:
    return status.delete_history_entry(cib.id_of(node), entry.resource, entry.entry)


def _same_transition(one: HistoryEntryView, other: HistoryEntryView) -> bool:
    first, second = TransitionKey.parse(one.transition_key), TransitionKey.parse(other.transition_key)
    return (
        first is not None and second is not None and (first.uuid, first.transition) == (second.uuid, second.transition)
    )


def _succeeded(entry: HistoryEntryView) -> bool:
    return entry.status == OperationStatus.DONE and entry.rc == OcfExit.OK


def _shows_stopped(entry: HistoryEntryView) -> bool:
    return _succeeded(entry) if entry.operation == "stop" else entry.rc == OcfExit.NOT_RUNNING
