"""Finds the tolerated monitor failures in a resource's operation history."""

from __future__ import annotations

from collections.abc import Sequence

from ipc.text.control_characters import printable
from manage.state.status.model import ToleratingMonitor
from pengine.document.cluster_state import HistoryEntry


def tolerating_monitors(entries: Sequence[HistoryEntry]) -> list[ToleratingMonitor]:
    """Return the monitors that have tolerated failures, and have neither ended nor reported a failure since."""
    return [
        ToleratingMonitor(entry.interval_ms, entry.tolerated, printable(entry.exit_reason or ""))
        for entry in entries
        if entry.tolerated and not any(_supersedes(other, entry) for other in entries)
    ]


def _supersedes(other: HistoryEntry, monitor: HistoryEntry) -> bool:
    if other.call_id == monitor.call_id:
        return (other.last_change or 0) > (monitor.last_change or 0)
    return other.call_id > monitor.call_id and not other.interval_ms and other.task != "monitor"
