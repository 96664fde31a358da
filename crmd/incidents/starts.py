"""Where each primitive has come up, when last, and how long that took.

The status forgets it with the next stop, and with a node's membership.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from cib.values.attribute_names import base_name
from lrmd.messages import OperationStatus
from pengine.causes.occurrence import Result

TASKS = ("start", "promote", "stop")
KEPT_MAX = 100_000
"""Beyond it the oldest tenth goes."""


class Timed(Struct, frozen=True, array_like=True):
    """The last operation of its kind that succeeded. `at`: seconds since the epoch."""

    resource: str
    node: str
    task: str
    at: int
    took_ms: int


class Starts(Struct):
    """What one node has seen since a time, in seconds since the epoch."""

    since: int = 0
    operations: list[Timed] = []

    def take(self, results: Iterable[Result]) -> bool:
        """Returns whether any of them counts."""
        new = [
            Timed(base_name(entry.resource), entry.node, entry.operation, at_ms // 1000, entry.exec_ms)
            for at_ms, entry in ((each.at_ms, each.entry) for each in results)
            if entry.operation in TASKS and entry.status == OperationStatus.DONE and not entry.has_failed
        ]
        if new:
            self.operations = list(newest((*self.operations, *new)).values())
        if len(self.operations) > KEPT_MAX:
            self.operations = sorted(self.operations, key=lambda each: each.at)[-KEPT_MAX * 9 // 10 :]
            self.since = self.operations[0].at
        return bool(new)


def newest(operations: Iterable[Timed]) -> dict[tuple[str, str, str], Timed]:
    """By resource, node and task."""
    return {(each.resource, each.node, each.task): each for each in sorted(operations, key=lambda each: each.at)}
