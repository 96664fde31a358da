"""What a transition did, in words: `Moved db and web from n1 to n2`. Made of the orders that its log has.

What has failed is called an attempt.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

NAMED_MAX = 4
"""So many resources are named; more are counted."""
ORDER = re.compile(
    r"(?P<resource>\S+)_(?P<task>start|stop|promote|demote|migrate_to|migrate_from|monitor|notify|reload|reload-agent"
    r"|delete|cancel)_(?P<interval>\d+) on (?P<node>\S+)"
)
_WHY_MAX = 200
FAILURES = ("result.failed", "result.unexpected", "action.lost")
"""Events of the log."""
_QUIET = ("monitor", "notify", "delete", "cancel")
"""They change nothing that people would call by its name."""

Fate = tuple[str, str, str]
"""What became of a resource: a verb in the past, from where, to where."""


class Orders:
    """Collects the orders of one transition."""

    def __init__(self) -> None:
        self._tasks: dict[str, list[tuple[str, str]]] = {}
        self._probed: dict[str, None] = {}
        self._failed: dict[str, str] = {}
        """By resource, in words."""
        self.fenced: list[str] = []
        """The nodes whose fencing was ordered."""

    def take(self, text: str) -> None:
        """One line about an order; others count for nothing."""
        found = ORDER.match(text)
        if found is None:
            return
        if found["task"] not in _QUIET:
            self._tasks.setdefault(found["resource"], []).append((found["task"], found["node"]))
        elif found["task"] == "monitor" and found["interval"] == "0":
            self._probed[found["node"]] = None

    def take_failure(self, text: str) -> bool:
        """One line about a result that was not expected; returns whether it is that of one of these orders."""
        found = ORDER.search(text)
        if found is None or (found["task"], found["node"]) not in self._tasks.get(found["resource"], ()):
            return False
        why = text[found.end() :].strip(" :").partition("\n")[0][:_WHY_MAX]
        task = found["task"].partition("_")[0]
        self._failed.setdefault(found["resource"], f"Tried to {task} {found['resource']} on {found['node']}: {why}")
        return True

    @property
    def failures(self) -> list[str]:
        """A sentence for each resource with which something failed."""
        return list(self._failed.values())

    @property
    def resources(self) -> tuple[str, ...]:
        """Those that something was done with."""
        return tuple(self._tasks)

    @property
    def nodes(self) -> tuple[str, ...]:
        """Where something was done."""
        return tuple(dict.fromkeys(node for tasks in self._tasks.values() for _, node in tasks))

    def words(self) -> str:
        """All of it in short sentences; empty where nothing was ordered but what only looks."""
        together: dict[Fate, list[str]] = {}
        for resource, tasks in self._tasks.items():
            if resource not in self._failed:
                together.setdefault(_fate(tasks), []).append(resource)
        fenced = [f"Waited for the fencing of {listed(self.fenced)}"] if self.fenced else []
        done = (_clause(fate, names) for fate, names in together.items())
        said = ". ".join((*fenced, *done, *self.failures[:NAMED_MAX]))
        if not said and self._probed:
            return f"Looked what runs on {listed(self._probed)}"
        return said


def _fate(tasks: list[tuple[str, str]]) -> Fate:
    where = dict(tasks)
    started, stopped = where.get("start"), where.get("stop")
    if "migrate_from" in where and "migrate_to" in where:
        return "Moved while running", where["migrate_to"], where["migrate_from"]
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


def _clause(fate: Fate, names: list[str]) -> str:
    verb, origin, place = fate
    if origin and origin != place:
        return f"{verb} {listed(names)} from {origin} to {place}"
    return f"{verb} {listed(names)} on {place}"


def listed(names: Iterable[str]) -> str:
    """Names as people say them, the first few of many."""
    every = list(names)
    shown, more = every[:NAMED_MAX], len(every) - NAMED_MAX
    if more > 0:
        return f"{', '.join(shown)} and {more} more"
    return " and ".join([", ".join(shown[:-1]), shown[-1]] if len(shown) > 1 else shown)
