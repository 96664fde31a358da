"""Summarises the logged actions of a transition, for example as `Moved db and web from n1 to n2`.

A failed action is described as an attempt.
"""

from __future__ import annotations

from collections.abc import Iterable

from ipc.text.formatting import join_words
from manage.state.history.log_entry import LogEntry

NAMED_MAX = 4
"""The maximum number of names in a list. Further names are only counted."""
_WHY_MAX = 200
FAILURES = ("result.failed", "result.unexpected", "action.lost")
"""The log events that report a failed action."""
_QUIET = ("monitor", "notify", "delete", "cancel")
"""The operations that summaries omit because they do not change a resource's state."""

ResourceOutcome = tuple[str, str, str]
"""The effect on a resource, as a past-tense verb, the source node and the target node."""


class TransitionActions:
    """Collects the actions that one transition requested."""

    def __init__(self) -> None:
        self._tasks: dict[str, list[tuple[str, str]]] = {}
        self._probed: dict[str, None] = {}
        self._failed: dict[str, str] = {}
        """A description of the first failure of each resource."""
        self._fenced: dict[str, None] = {}
        self._unfenced: dict[str, None] = {}

    def record(self, entry: LogEntry) -> None:
        """If a log entry records a resource operation or a fencing request, add that action to the transition."""
        if entry.event in ("fence.ordered", "fence.elsewhere"):
            targets = self._unfenced if entry.fields.get("action") == "on" else self._fenced
            targets[entry.fields.get("target", "a node")] = None
        elif entry.event == "order" and (order := entry.operation) is not None:
            if order.task not in _QUIET:
                self._tasks.setdefault(order.resource, []).append((order.task, order.node))
            elif order.task == "monitor" and not order.interval_ms:
                self._probed[order.node] = None

    def record_failure(self, entry: LogEntry) -> bool:
        """Record a failed operation, and return whether this transition requested it."""
        failed = entry.operation
        if failed is None or (failed.task, failed.node) not in self._tasks.get(failed.resource, ()):
            return False
        why = entry.fields.get("reason", "")[:_WHY_MAX]
        task = failed.task.partition("_")[0]
        self._failed.setdefault(failed.resource, f"Tried to {task} {failed.resource} on {failed.node}: {why}")
        return True

    @property
    def failures(self) -> list[str]:
        """A description of the first failure of each resource."""
        return list(self._failed.values())

    @property
    def resources(self) -> tuple[str, ...]:
        """The resources that the transition acted on."""
        return tuple(self._tasks)

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes that the transition fenced, unfenced or changed resources on."""
        hosts = (node for tasks in self._tasks.values() for _, node in tasks)
        return tuple(dict.fromkeys((*self._fenced, *self._unfenced, *hosts)))

    def summary(self) -> str:
        """Summarise the transition. Return an empty string if it neither changed nor probed anything."""
        together: dict[ResourceOutcome, list[str]] = {}
        for resource, tasks in self._tasks.items():
            if resource not in self._failed:
                together.setdefault(_outcome(tasks), []).append(resource)
        fenced = [f"Waited for the fencing of {listed(self._fenced)}"] if self._fenced else []
        fenced += [f"Waited for the unfencing of {listed(self._unfenced)}"] if self._unfenced else []
        done = (_clause(fate, names) for fate, names in together.items())
        said = ". ".join((*fenced, *done, *self.failures[:NAMED_MAX]))
        if not said and self._probed:
            return f"Probed resources on {listed(self._probed)}"
        return said


def _outcome(tasks: list[tuple[str, str]]) -> ResourceOutcome:
    where = dict(tasks)
    started, stopped = where.get("start"), where.get("stop")
    if "migrate_from" in where and "migrate_to" in where:
        return "Live-migrated", where["migrate_to"], where["migrate_from"]
    if "promote" in where:
        return "Promoted", where.get("demote", ""), where["promote"]
    if started is not None and stopped is not None:
        return ("Restarted", "", started) if started == stopped else ("Moved", stopped, started)
    if started is not None:
        return "Started", "", started
    if stopped is not None:
        return "Stopped", "", stopped
    if "demote" in where:
        return "Demoted", "", where["demote"]
    return "Reloaded", "", tasks[0][1]


def _clause(fate: ResourceOutcome, names: list[str]) -> str:
    verb, origin, place = fate
    if origin and origin != place:
        return f"{verb} {listed(names)} from {origin} to {place}"
    return f"{verb} {listed(names)} on {place}"


def listed(names: Iterable[str]) -> str:
    """Join names as `a, b and c`, abbreviating a long list."""
    every = list(names)
    more = len(every) - NAMED_MAX
    return join_words([*every[:NAMED_MAX], f"{more} more"] if more > 0 else every)
