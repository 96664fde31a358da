"""Decides which operation results belong in a resource's history, and which earlier results they replace."""

from __future__ import annotations

from collections.abc import Callable

from cib.status import is_recorded_failure
from cib.typed_views.status_view import HistoryEntryView
from crmd.recorded.inconclusive_probes import (
    is_deferred,
    is_inconclusive_self_probe,
    is_tolerated,
    leaves_state_unknown,
)
from crmd.recorded.live_migrations import without_finished_migrations
from lrmd.action_types import RELOAD_SERVICE, is_expected
from lrmd.messages import Finished, OcfExit, ResourceState, ResourceTable

Place = tuple[str, str, int]
"""A history slot: resource, action and interval. All non-recurring operations of a resource share one slot."""


NOT_KEPT = ("notify", "meta-data", "validate-all", RELOAD_SERVICE)
"""The actions whose results do not reflect a resource's state and are not recorded in its history."""


def kept(state: ResourceState) -> tuple[Finished, ...]:
    """Return the executor's results for a resource that belong in the CIB, oldest first."""
    results = [result for result in state.history if result.operation.action not in NOT_KEPT]
    results.sort(key=lambda result: result.call_id)
    last = next((result for result in reversed(results) if not result.operation.interval_ms), None)
    if last is not None and is_tolerated(last):
        return (last,) if is_deferred(last) else ()
    answers = [each for each in results if not (is_tolerated(each) or is_inconclusive_self_probe(each))]
    return without_finished_migrations(answers)


def history_slot(result: Finished) -> Place:
    """Return the key of the history entry in which an operation result is stored. A new result replaces any earlier
    result with the same key.

    Each recurring operation has its own key. All non-recurring operations of a resource share one key.
    """
    operation = result.operation
    return (operation.resource, operation.action if operation.interval_ms else "", operation.interval_ms)


def newest_calls(table: ResourceTable | None) -> dict[Place, int]:
    """Return the highest call IDs in an executor's report.

    Each resource has one value per recurring operation, and one for all its non-recurring operations together.
    """
    newest: dict[Place, int] = {}
    for state in table.resources if table is not None else ():
        for result in kept(state):
            place = history_slot(result)
            newest[place] = max(newest.get(place, 0), result.call_id)
    return newest


def is_superseded(result: Finished, entries: tuple[HistoryEntryView, ...]) -> bool:
    """Return whether the CIB history already has a newer result of the same recurring monitor, which `result` must not
    overwrite.

    All results of a recurring operation have the same call ID, so they are compared by their timestamps, which strictly
    increase. Failures and expected results are stored in separate history entries, and are compared separately.
    """
    later = (each for each in entries if each.call_id == result.call_id and each.last_rc_change > result.changed_at)
    return any(each.interval_ms and each.entry.endswith("_last_failure_0") != is_expected(result) for each in later)


def unknown_resources(table: ResourceTable | None) -> set[str]:
    """Return the resources whose state an executor reports as unknown."""
    return {state.resource for state in table.resources if state.unknown} if table is not None else set()


def single_results(table: ResourceTable) -> set[str]:
    """Return the resources for which an executor reports a known state and a non-recurring operation result."""
    known = {
        history_slot(result)[0] for state in table.resources for result in kept(state) if not history_slot(result)[2]
    }
    return known - unknown_resources(table)


def recordable_results(results: tuple[Finished, ...], has_single: Callable[[str], bool]) -> tuple[Finished, ...]:
    """Return the operation results in a batch that may be written to the CIB history.

    A recurring monitor's result is left out unless the resource's history contains a non-recurring operation, such as a
    start or probe. The callback `has_single` checks this. If there is no such operation, the history was erased to
    force a probe, and a new monitor entry would make the scheduler skip that probe.
    """
    known: dict[str, bool] = {}
    placed = []
    for result in results:
        resource = result.operation.resource
        if not result.operation.interval_ms:
            known[resource] = not leaves_state_unknown(result)
        elif not known.setdefault(resource, has_single(resource)):
            continue
        placed.append(result)
    return tuple(placed)


def may_run(entries: tuple[HistoryEntryView, ...]) -> bool:
    """Return whether a resource may be active according to its history on a node."""
    single = [entry for entry in entries if not entry.interval_ms]
    if not single:
        return bool(entries)
    last = max(single, key=lambda entry: entry.call_id)
    return (last.operation, last.rc) not in (("stop", OcfExit.OK), ("monitor", OcfExit.NOT_RUNNING))


def _last_single_result(entries: tuple[HistoryEntryView, ...]) -> HistoryEntryView | None:
    return max((entry for entry in entries if not entry.interval_ms), key=lambda entry: entry.call_id, default=None)


def runs(entries: tuple[HistoryEntryView, ...]) -> bool:
    """Return whether a resource's last non-recurring result on a node shows it as running."""
    last = _last_single_result(entries)
    return last is not None and last.operation != "stop" and last.rc in (OcfExit.OK, OcfExit.RUNNING_PROMOTED)


def is_promoted(entries: tuple[HistoryEntryView, ...]) -> bool:
    """Return whether a resource's last non-recurring result on a node shows it as promoted."""
    last = _last_single_result(entries)
    return last is not None and last.rc == (OcfExit.OK if last.operation == "promote" else OcfExit.RUNNING_PROMOTED)


def ends_with_failure(entries: tuple[HistoryEntryView, ...]) -> bool:
    """Return whether a history has a failure that no start, stop or other non-recurring operation has followed."""
    newest = max((each.call_id for each in entries if not each.interval_ms), default=0)
    recent = (each for each in entries if each.call_id >= newest)
    return any(is_recorded_failure(op.entry, op.operation, op.interval_ms, op.rc, op.status) for op in recent)


def has_failed_stop(entries: tuple[HistoryEntryView, ...]) -> bool:
    """Return whether a resource's last non-recurring result on a node is a failed stop."""
    last = _last_single_result(entries)
    return last is not None and last.operation == "stop" and last.rc not in (OcfExit.OK, OcfExit.UNKNOWN)
