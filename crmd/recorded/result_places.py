"""Which results take each other's place in a history: later calls stand where earlier ones stood (pure functions)."""

from __future__ import annotations

from collections.abc import Callable

from cib.typed.status_view import HistoryEntryView
from crmd.recorded.live_migrations import without_past_journeys
from lrmd.actions import is_expected
from lrmd.messages import Finished, OcfExit, ResourceState, ResourceTable

Place = tuple[str, str, int]
"""Resource, action and interval; single operations of a resource share one place."""


NOT_KEPT = ("notify", "meta-data", "validate-all")
"""Actions that say nothing of a resource's state: their results are no part of its history."""


def kept(state: ResourceState) -> tuple[Finished, ...]:
    """What belongs into a resource's history of all that its executor remembers, oldest first."""
    results = (result for result in state.history if result.operation.action not in NOT_KEPT)
    return without_past_journeys(sorted(results, key=lambda result: result.call_id))


def call_place(result: Finished) -> Place:
    """The place of a result."""
    operation = result.operation
    return (operation.resource, operation.action if operation.interval_ms else "", operation.interval_ms)


def newest_calls(table: ResourceTable | None) -> dict[Place, int]:
    """The newest call that an executor has in each place; nothing without a table."""
    newest: dict[Place, int] = {}
    for state in table.resources if table is not None else ():
        for result in kept(state):
            place = call_place(result)
            newest[place] = max(newest.get(place, 0), result.call_id)
    return newest


def is_superseded(result: Finished, entries: tuple[HistoryEntryView, ...]) -> bool:
    """Return whether writing a monitor's result would overwrite a later result of the same call.

    All results of a recurring operation share a call id, and the executor gives them strictly increasing times.
    Failures share one history entry, and expected results share another.
    """
    later = (each for each in entries if each.call_id == result.call_id and each.last_rc_change > result.changed_at)
    return any(each.interval_ms and each.entry.endswith("_last_failure_0") != is_expected(result) for each in later)


def unknown_resources(table: ResourceTable | None) -> set[str]:
    """The resources whose state an executor does not know; none without a table."""
    return {state.resource for state in table.resources if state.unknown} if table is not None else set()


def single_results(table: ResourceTable) -> set[str]:
    """The resources of whose history an executor has the result of a single operation, and whose state it knows."""
    known = {call_place(result)[0] for state in table.resources for result in kept(state) if not call_place(result)[2]}
    return known - unknown_resources(table)


def with_a_place(results: tuple[Finished, ...], has_single: Callable[[str], bool]) -> tuple[Finished, ...]:
    """Those of results that come together which belong into the history of their resource.

    `has_single` says of a resource whether its history holds the result of a single operation. Beside such a one only
    belongs the result of a recurring operation: where there is none nobody knows the state of the resource (its
    history was removed because a result was lost), and the word of a monitor alone would keep the policy engine from
    having it probed.
    """
    known: dict[str, bool] = {}
    placed = []
    for result in results:
        resource = result.operation.resource
        if not result.operation.interval_ms:
            known[resource] = result.exit_code != OcfExit.UNKNOWN
        elif not known.setdefault(resource, has_single(resource)):
            continue
        placed.append(result)
    return tuple(placed)


def may_run(entries: tuple[HistoryEntryView, ...]) -> bool:
    """Say whether the last result of a resource on a node leaves it open that it runs there."""
    single = [entry for entry in entries if not entry.interval_ms]
    if not single:
        return bool(entries)
    last = max(single, key=lambda entry: entry.call_id)
    return (last.operation, last.rc) not in (("stop", OcfExit.OK), ("monitor", OcfExit.NOT_RUNNING))


def runs(entries: tuple[HistoryEntryView, ...]) -> bool:
    """Say whether the last result of a resource on a node was that it runs there."""
    last = max((entry for entry in entries if not entry.interval_ms), key=lambda entry: entry.call_id, default=None)
    return last is not None and last.operation != "stop" and last.rc in (OcfExit.OK, OcfExit.RUNNING_PROMOTED)
