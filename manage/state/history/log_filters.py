"""Filters that select the log entries about significant events, resources or nodes."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from manage.state.history.log_entry import LogEntry

Filter = Callable[[LogEntry], bool]

_TROUBLE = ("warning", "error", "critical")
_MEMBERSHIP = (
    "view.installed", "view.lost", "peer.lost", "peer.restarted", "quorum.changed", "dc.elected", "dc.gone",
    "fence.asked", "fence.done", "fence.confirmed", "order.leave", "node.leaving", "node.stopping", "node.exit",
    "remote.joined", "remote.found",
)  # fmt: skip
_QUIET_TASKS = ("monitor", "notify")
"""Operations that do not change the state of a resource."""
_TASKS = "start|stop|monitor|promote|demote|notify|migrate_to|migrate_from|reload|reload-agent|delete|cancel"


def is_event(entry: LogEntry) -> bool:
    """Return whether a log entry records a problem, a membership change or a change of a resource's state."""
    if entry.level in _TROUBLE or entry.event in _MEMBERSHIP:
        return True
    return entry.event == "order" and entry.fields.get("operation") not in _QUIET_TASKS


def is_notable(entry: LogEntry) -> bool:
    """Return whether a log entry is shown by default, that is, its level is notice or higher."""
    return entry.level not in ("debug", "info")


def about_resources(names: Iterable[str]) -> Filter:
    """Return a filter for the log entries that mention these resources or any of their instances."""
    chosen = "|".join(re.escape(name) for name in names)
    mention = re.compile(rf"(?<![\w.-])(?:{chosen})(?::\d+)?(?:@[\w.-]+?)?(?:_(?:{_TASKS})_\d+|(?![\w.-]|:\w))")

    def fits(entry: LogEntry) -> bool:
        return mention.search(entry.line) is not None

    return fits


def about_nodes(names: Iterable[str]) -> Filter:
    """Return a filter for the membership, fencing and daemon events of these nodes."""
    chosen = frozenset(names)
    mention = re.compile(rf"(?<![\w.-])(?:{'|'.join(map(re.escape, chosen))})(?![\w-]|\.\w)")

    def fits(entry: LogEntry) -> bool:
        if entry.event == "order" or not is_event(entry):
            return False
        if entry.node in chosen and entry.event.partition(".")[0] in ("node", "process", "view", "heartbeat"):
            return True
        told = " ".join((entry.text, *entry.fields.values()))
        return mention.search(told) is not None

    return fits


def tags_of(entries: Iterable[LogEntry]) -> list[str]:
    """Return tags that summarise log entries, such as `start:db`, `fence:n1`, `lost:n1`, `warning` and `error`."""
    found: dict[str, None] = {}
    for entry in entries:
        order = entry.operation if entry.event == "order" else None
        if order is not None and order.task not in _QUIET_TASKS:
            found[f"{order.task}:{order.resource}"] = None
        elif entry.event == "fence.done":
            found[f"fence:{entry.fields.get('target', '')}"] = None
        elif entry.event == "peer.lost":
            found[f"lost:{entry.fields.get('peer', '')}"] = None
        elif entry.event == "remote.lost":
            found[f"lost:{entry.fields.get('node', '')}"] = None
        if entry.level in _TROUBLE:
            found["warning" if entry.level == "warning" else "error"] = None
    return list(found)
