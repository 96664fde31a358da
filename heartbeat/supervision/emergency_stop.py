"""Decides how the resources of a node are stopped after the executor's supervisor has died (pure core).

A surviving executor stops them by itself. An executor that was killed is replaced by one that only runs the stops.
"""

from typing import Literal

REPLACEMENTS_MAX = 3

StopStep = Literal["wait", "replace", "empty", "failed"]


class EmergencyStop:
    """Decides how to proceed while the executor (lrmd) stops all resources in an emergency.

    It counts how often the executor is restarted, so that repeated crashes are reported as a failure.
    """

    def __init__(self) -> None:
        self._replacements = 0

    def next_step(self, *, executor_runs: bool, any_active: bool, self_stop_finished: bool) -> StopStep:
        """Return what to do next while stopping all resources in an emergency.

        `wait` means keep waiting, and `replace` means start a new executor. `empty` means that all resources have
        stopped, and `failed` that some have not. Once the executor has finished, no stop is retried, because any
        remaining resource either failed to stop or was deliberately left running.
        """
        if executor_runs:
            return "wait"
        if not any_active:
            return "empty"
        if self_stop_finished or self._replacements >= REPLACEMENTS_MAX:
            return "failed"
        self._replacements += 1
        return "replace"
