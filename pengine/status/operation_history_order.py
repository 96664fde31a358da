"""Sort history entries chronologically, and determine which recurring operations are still active."""

from __future__ import annotations

from cib.values.scalars import leading_integer
from pengine.document.cluster_state import HistoryEntry
from pengine.merge_sort import merge_sort

_SIMULATED = -1
"""The transition number of simulated or injected results."""
_SELF_INITIATED = ":stopped-by-", ":probed-by-"
"""Markers in the transition keys of operations that a node ran without a request from the DC."""


def sort_entries(entries: tuple[HistoryEntry, ...]) -> list[HistoryEntry]:
    """Return history entries in the order of execution."""
    if len(entries) < 2:
        return list(entries)
    if len(entries) == 2:  # the common case: a start and a monitor
        first, second = entries
        if first.id != second.id and first.call_id != second.call_id and min(first.call_id, second.call_id) >= 0:
            return [first, second] if first.call_id < second.call_id else [second, first]
    calls = {entry.call_id for entry in entries}
    if len(calls) == len(entries) == len({entry.id for entry in entries}) and min(calls) >= 0:
        return sorted(entries, key=_call)  # the call ids alone determine the order
    return merge_sort(entries[::-1], compare_entries)


def _call(entry: HistoryEntry) -> int:
    return entry.call_id


def compare_entries(left: HistoryEntry, right: HistoryEntry) -> int:
    """Compare two history entries of one resource on one node. The result is negative if `left` is older."""
    if left.id == right.id or (left.call_id == -1 and right.call_id == -1):
        return 0
    if left.call_id >= 0 and right.call_id >= 0:
        if left.call_id != right.call_id:
            return -1 if left.call_id < right.call_id else 1
        return _compare_times(left, right)
    return _compare_by_transition(left, right)


def compare_transitions(left: HistoryEntry, right: HistoryEntry) -> int | None:
    """Compare two history entries, possibly from different nodes, by transition number.

    Return a negative number if `left` is older, and 0 if both belong to the same transition. Return None if different
    DCs scheduled them, because neither their transition numbers nor the nodes' clocks can be compared.

    Simulated results come after all real ones, and are compared with each other by time.
    """
    left_origin, right_origin = _transition(left), _transition(right)
    if left_origin is None or right_origin is None or is_self_initiated(left) or is_self_initiated(right):
        return None
    (left_uuid, left_number), (right_uuid, right_number) = left_origin, right_origin
    if left_number == right_number == _SIMULATED:
        return _compare_times(left, right) or None
    if _SIMULATED in (left_number, right_number):
        return 1 if left_number == _SIMULATED else -1
    if left_uuid != right_uuid:
        return None
    return (left_number > right_number) - (left_number < right_number)


def is_self_initiated(entry: HistoryEntry) -> bool:
    """Return whether a node ran an operation without a request from the DC.

    Such an operation was not coordinated with the actions on other nodes.
    """
    return any(word in (entry.transition_key or "") for word in _SELF_INITIATED)


def _compare_times(left: HistoryEntry, right: HistoryEntry) -> int:
    left_time, right_time = left.last_change, right.last_change
    if left_time is None or right_time is None:
        return 0
    return (left_time > right_time) - (left_time < right_time)


def _compare_by_transition(left: HistoryEntry, right: HistoryEntry) -> int:
    """Compare two history entries when one is pending and has no call id yet."""
    left_origin, right_origin = _transition(left), _transition(right)
    if left_origin is None or right_origin is None:
        return 0
    left_uuid, left_number = left_origin
    right_uuid, right_number = right_origin
    if left_uuid != right_uuid or left_number == right_number:
        return -1 if right.call_id == -1 else 1
    if left_number == -1 or right_number == -1:
        return 1 if left_number == -1 else -1
    return -1 if left_number < right_number else 1


def _transition(entry: HistoryEntry) -> tuple[str, int] | None:
    """Return the UUID and transition number from a transition-magic value, `STATUS:RC;ACTION:TRANSITION:RC:UUID`."""
    if entry.transition_magic is None:
        return None
    parts = entry.transition_magic.partition(";")[2].split(":", 3)
    if len(parts) < 4:
        return None
    number = leading_integer(parts[1])
    return parts[3], -1 if number is None else number


def active_range(entries: list[HistoryEntry]) -> tuple[int, int]:
    """Return the indexes of the last start and the last stop in an operation history.

    They are used to determine which of the recorded recurring operations are still active.
    """
    stop_index = start_index = implied_start = implied_monitor = -1
    for position, entry in enumerate(entries):
        if entry.task == "stop" and entry.status == 0:
            stop_index = position
        elif entry.task in ("start", "migrate_from"):
            start_index = position
        elif implied_monitor <= stop_index and entry.task == "monitor":
            if entry.rc in (0, 8):
                implied_monitor = position
        elif entry.task in ("promote", "demote"):
            implied_start = position
    if start_index == -1:
        if implied_start != -1:
            start_index = implied_start
        elif implied_monitor != -1:
            start_index = implied_monitor
    return start_index, stop_index
