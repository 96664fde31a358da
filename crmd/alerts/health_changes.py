"""Turns successive health check results into alerts about new and resolved problems. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from crmd.alerts.events import AlertEvent
from crmd.health_report import Problem

EVENTS_MAX = 25
"""The limit per run, which leaves room in the alert queue for other events. The rest follows after later runs."""


class HealthChanges:
    """Remembers the problems for which an alert was sent."""

    def __init__(self) -> None:
        self._sent: dict[str, Problem] = {}

    def checked(self, problems: Sequence[Problem]) -> list[AlertEvent]:
        """Return the alerts for new and resolved problems after a health check.

        A problem does not count as resolved if the check that found it could not run this time.
        """
        current: dict[str, Problem] = {}
        for problem in problems:
            current.setdefault(problem.key, problem)
        events = self._announce(list(current.values()))
        not_run = {each.check for each in problems if each.result == "not-run"}
        for key, old in list(self._sent.items()):
            is_unknown = old.is_live and old.result != "not-run" and not not_run.isdisjoint((old.check, "live"))
            if key not in current and not is_unknown and len(events) < EVENTS_MAX:
                del self._sent[key]
                events.append(_event(old, result="pass", desc=f"Resolved: {old.variables['desc']}", advice=""))
        return events

    def failed(self, text: str) -> list[AlertEvent]:
        """Return the alert for a health check that failed to produce a result."""
        variables = {"code": "health.not-run", "desc": text, "node": "", "rsc": "", "advice": ""}
        return self._announce([Problem("health.not-run", "health", "not-run", is_live=False, variables=variables)])

    def _announce(self, problems: list[Problem]) -> list[AlertEvent]:
        known = {(key, each.result) for key, each in self._sent.items()}
        new = [each for each in problems if (each.key, each.result) not in known][:EVENTS_MAX]
        self._sent |= {each.key: each for each in new}
        return [_event(each) for each in new]


def _event(problem: Problem, **changed: str) -> AlertEvent:
    return AlertEvent("health", {**problem.variables, "check": problem.check, "result": problem.result, **changed})
