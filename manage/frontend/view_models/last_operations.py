"""View models for recent resource operations, taken from the operation history in the CIB."""

from __future__ import annotations

from msgspec import Struct

from manage.state.status.model import ClusterStatus


class Event(Struct, frozen=True):
    """A resource operation and its result. `at` is in seconds since the epoch."""

    at: int
    resource: str
    node: str
    task: str
    interval_ms: int
    result: str
    failed: bool
    took_ms: int | None
    reason: str = ""
    """The agent's exit reason, if the operation failed."""


def events(status: ClusterStatus, resource: str = "", limit: int = 0) -> list[Event]:
    """Return up to `limit` operations (0 for all), newest first.

    Successful probes and monitors are included only if `resource` is given.
    """
    reasons = {(each.node, each.resource, each.call): each.reason for each in status.failures}
    found = [
        Event(
            operation.last_change, history.resource, node.name, operation.task, operation.interval_ms,
            operation.rc_text if operation.is_done else operation.status,
            not operation.is_done or operation.rc not in _expected(operation.task), operation.exec_ms,
            reasons.get((node.name, history.resource, operation.call), ""),
        )
        for node, histories in status.history
        for history in histories if resource in ("", history.resource, history.resource.partition(":")[0])
        for operation in history.operations
        if operation.last_change
    ]  # fmt: skip
    found = list(dict.fromkeys(found))  # A failure has two history entries.
    found = [event for event in found if resource or event.failed or event.task not in ("probe", "monitor")]
    found.sort(key=lambda event: event.at, reverse=True)
    return found[:limit] if limit else found


def _expected(task: str) -> tuple[int, ...]:
    """Return the OCF exit codes that count as success for an operation."""
    return (0, 7, 8) if task == "probe" else (0, 8) if task == "monitor" else (0,)
