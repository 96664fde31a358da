"""Describes the resource operations and fencing actions that are in progress."""

from __future__ import annotations

from collections.abc import Iterator

from manage.common.durations import human_duration
from manage.state.status.model import ClusterStatus, FencingView, PendingOperationView

_TASKS = {
    "start": "starting {0}",
    "stop": "stopping {0}",
    "promote": "promoting {0}",
    "demote": "demoting {0}",
    "monitor": "monitoring {0}",
    "probe": "probing {0}",
    "migrate_to": "migrating {0} to {1}",
    "migrate_from": "completing the migration of {0} from {1}",
}


def describe_pending(status: ClusterStatus, now: int) -> list[str]:
    """Return a description of each pending operation and fencing action. `now` is in seconds since the epoch."""
    return [*(_operation(each, now) for each in status.under_way), *_fencings(status.fencing, now)]


def _operation(operation: PendingOperationView, now: int) -> str:
    is_probe = operation.task == "monitor" and not operation.interval_ms
    words = _TASKS.get("probe" if is_probe else operation.task, f"{operation.task} of {{0}}")
    times = [*_since(operation.since, now), f"timeout {human_duration(operation.limit_ms // 1000)}"]
    doing = words.format(operation.resource, operation.other_node or "another node")
    return f"{operation.node}: {doing} ({', '.join(times)})"


def _fencings(records: list[FencingView], now: int) -> Iterator[str]:
    for record in records:
        if record.state.is_over:
            continue
        what = "powered on or unfenced" if record.action == "on" else "fenced"
        by = f" by {record.device}" if record.device else ""
        by += f" on {record.executed_by}" if record.executed_by else ""
        times = f" ({', '.join(_since(record.asked, now))})" if record.asked else ""
        yield f"waiting for {record.target} to be {what}{by}{times}"


def _since(begun: int, now: int) -> list[str]:
    return [human_duration(max(0, now - begun))] if begun else []
