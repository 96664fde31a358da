"""Decides how the resources of a node are stopped after the executor's supervisor has died (pure core).

A surviving executor stops them by itself. An executor that was killed is replaced by one that only runs the stops.
"""

from typing import Literal

REPLACEMENTS_MAX = 3

StopStep = Literal["wait", "replace", "empty", "failed"]


class EmergencyStop:
    """Counts the replacements, so that an executor that keeps crashing is reported as a failure."""

    def __init__(self) -> None:
        self._replacements = 0

    def next_step(self, *, executor_runs: bool, any_active: bool, self_stop_finished: bool) -> StopStep:
        """Return what to do now, or the final result.

        After a finished self-stop, an active resource either failed to stop or was deliberately left running.
        Neither is touched again.
        """
        if executor_runs:
            return "wait"
        if not any_active:
            return "empty"
        if self_stop_finished or self._replacements >= REPLACEMENTS_MAX:
            return "failed"
        self._replacements += 1
        return "replace"
