"""Keeps the record of live migrations plain: what is over leaves the history (pure functions).

`migrate_to` and `migrate_from` have entries of their own, which no later operation replaces. An arrival is over with
the next stop on its node. A departure is over when its source has gone on, and its target has confirmed the arrival, or
that nothing is there. The DC knows that as it records; from the histories alone it can't always be told later
(`pengine.status.migration_history`). A step that failed stays, so that people see it; a departure loses its target.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from msgspec.structs import replace

from cib import status
from cib.requests import Request
from cib.typed.status_view import HistoryEntryView
from crmd.recorded.connection_results import CONNECTION
from crmd.recorded.orders import META, TransitionKey
from lrmd.actions import is_probe
from lrmd.messages import Finished, OcfExit, OperationStatus
from pengine.graph import ANNOUNCED

_DEPARTURE, _ARRIVAL = "migrate_to", "migrate_from"


class Histories(Protocol):
    """The CIB, as far as it is read here."""

    def node_names(self) -> tuple[str, ...]:
        """The cluster nodes."""

    def remote_nodes(self) -> Collection[str]:
        """Return the names of the remote and guest nodes."""

    def id_of(self, name: str) -> str:
        """A node's id."""

    def history(self, name: str, resource: str = "") -> tuple[HistoryEntryView, ...]:
        """What is recorded of a node's operations, of one resource or of all."""


def ended_by(cib: Histories, node: str, result: Finished) -> list[Request]:
    """What goes from the histories before a result is written."""
    operation = result.operation
    if operation.interval_ms or operation.action == _DEPARTURE:
        return []
    here = cib.history(node, operation.resource)
    if not here:
        return []
    # The names in an announcement would outlast the result that is written over it.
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
    """Return whether the next operation on a node can be a check for a migrated resource.

    This spares an ordinary stop the search through hundreds of remote nodes. If that leaves a migration in doubt, the
    scheduler checks the node again, and its history then says that the resource is stopped.
    """
    return any(each.migrate_source or _says_stopped(each) for each in history)


def _stopped(cib: Histories, node: str, before: list[HistoryEntryView]) -> list[Request]:
    """A stop ends the arrival on its node, and the departure of which the target's own history tells."""
    requests: list[Request] = []
    for entry in before:
        if entry.operation == _ARRIVAL and _went_well(entry):
            requests.append(_delete(cib, node, entry))
        elif entry.operation == _DEPARTURE and entry.migrate_target:
            there = cib.history(entry.migrate_target, entry.resource)
            if any(each.operation == _ARRIVAL and _of_one_decision(each, entry) for each in there):
                requests.append(_end_departure(cib, node, entry))
    return requests


def _answered(cib: Histories, target: str, resource: str, sources: Sequence[str]) -> list[Request]:
    """A node says what it has of a resource: that ends the departures to it after which their sources have gone on."""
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
    """What has to go with a node's history, of one resource or of all.

    A departure that nobody announced is all that says that its target's history is out of date. That goes too, so that
    the resource is probed there. An announcement or an early stop says so itself, and stays: a probe may come too soon.
    """
    departures = [entry for entry in cib.history(source, resource) if entry.operation == _DEPARTURE]
    return [request for entry in departures for request in _doubt(cib, entry.migrate_target, entry.resource)]


def left_out(cib: Histories, result: Finished) -> list[Request]:
    """What has to go for a result that gets no place in the history.

    A source that stood still, and was not fenced, may end its departure long after the target's last stop.
    """
    operation = result.operation
    if operation.action != _DEPARTURE:
        return []
    return _doubt(cib, operation.meta.get(f"{META}migrate_target", ""), operation.resource)


def _doubt(cib: Histories, target: str, resource: str) -> list[Request]:
    """Have a resource probed on a target whose history says that it is stopped, and no more."""
    if target not in _hosts(cib):
        return []
    single = [each for each in cib.history(target, resource) if not each.interval_ms]
    last = max(single, key=lambda each: each.call_id, default=None)
    if last is None or not _says_stopped(last) or may_arrive(single):
        return []
    return [status.delete_history(cib.id_of(target), resource)]


def may_arrive(history: Sequence[HistoryEntryView]) -> bool:
    """Whether the last that a node was ordered of a resource says that it may migrate there: an announcement, or a stop
    that could not wait for the source."""
    last = max((each for each in history if not each.interval_ms), key=lambda each: each.call_id, default=None)
    return last is not None and bool(last.migrate_source) and _says_stopped(last)


def without_past_journeys(results: Sequence[Finished]) -> tuple[Finished, ...]:
    """An executor's results of one resource, oldest first, without what is over by them alone.

    Of departures these are the announced ones: what is left to say of them, their targets say.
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
            continue  # a later one stands in its place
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
    if _went_well(entry):
        return deletion
    without_target = status.tag("lrm_rsc_op", [("id", entry.entry), ("migrate_target", "")])
    return Request("modify", xpath=deletion.xpath, xml=f"{without_target}/>".encode())


def _delete(cib: Histories, node: str, entry: HistoryEntryView) -> Request:
    return status.delete_history_entry(cib.id_of(node), entry.resource, entry.entry)


def _of_one_decision(one: HistoryEntryView, other: HistoryEntryView) -> bool:
    first, second = TransitionKey.parse(one.transition_key), TransitionKey.parse(other.transition_key)
    return (
        first is not None and second is not None and (first.uuid, first.transition) == (second.uuid, second.transition)
    )


def _went_well(entry: HistoryEntryView) -> bool:
    return entry.status == OperationStatus.DONE and entry.rc == OcfExit.OK


def _says_stopped(entry: HistoryEntryView) -> bool:
    return _went_well(entry) if entry.operation == "stop" else entry.rc == OcfExit.NOT_RUNNING
