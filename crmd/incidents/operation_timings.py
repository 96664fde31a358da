"""Records when each resource last started, stopped or was promoted on each node, and how long that took.

The CIB's status section loses this information at the next stop or when the node leaves.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from cib.document import Document
from cib.values.attribute_names import base_name
from lrmd.messages import OperationStatus
from pengine.causes.incident_events import Result

TASKS = ("start", "promote", "stop")
KEPT_MAX = 100_000
"""The number of entries above which the oldest tenth is dropped."""


class Timed(Struct, frozen=True, array_like=True):
    """The time and duration of a resource's last successful operation of one kind. `at` is in Unix seconds."""

    resource: str
    node: str
    task: str
    at: int
    took_ms: int


class Starts(Struct):
    """The operation timings that one node has observed since the Unix time `since`."""

    since: int = 0
    operations: list[Timed] = []

    def record(self, results: Iterable[Result]) -> bool:
        """Record the successful starts, promotions and stops among the results, and return whether there were any."""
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

    def forget_deleted(self, document: Document) -> None:
        """Drop the timings of resources that are neither configured nor in any node's operation history.

        The history covers implicit resources, such as bundle replicas.
        """
        names = {base_name(each.get("id", "")) for each in document.root.iter("primitive", "lrm_resource")}
        self.operations = [each for each in self.operations if each.resource in names]


def newest(operations: Iterable[Timed]) -> dict[tuple[str, str, str], Timed]:
    """Return the newest timing for each combination of resource, node and task."""
    return {(each.resource, each.node, each.task): each for each in sorted(operations, key=lambda each: each.at)}
