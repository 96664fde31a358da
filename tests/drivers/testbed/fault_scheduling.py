"""Helpers for random fault injection: weighted choice and delayed actions."""

import contextlib
import random
import subprocess
import time
from collections.abc import Callable

from lab.namespaces.lab import boottime
from lab.namespaces.node import LabError

GONE = (LabError, OSError, subprocess.TimeoutExpired)
"""The exceptions that occur if a node goes down while a fault is being applied to it."""


def weighted(rng: random.Random, choices: tuple[tuple[str, int], ...]) -> str:
    """Return a random name from (name, weight) pairs."""
    return rng.choices([name for name, _ in choices], [weight for _, weight in choices])[0]


class Agenda:
    """A queue of actions that are due at later times."""

    def __init__(self) -> None:
        self._planned: list[tuple[float, Callable[[], object]]] = []

    def after(self, seconds: float, act: Callable[[], object]) -> None:
        """Schedule an action to run after a delay."""
        self._planned.append((boottime() + seconds, act))
        self._planned.sort(key=lambda planned: planned[0])

    def wait(self, seconds: float) -> None:
        """Sleep for the given time, running the actions that become due."""
        until = boottime() + seconds
        while self._planned and self._planned[0][0] <= until:
            at, act = self._planned.pop(0)
            time.sleep(max(0.0, at - boottime()))
            with contextlib.suppress(*GONE):
                act()
        time.sleep(max(0.0, until - boottime()))

    def wait_for_all(self) -> None:
        """Wait until every scheduled action has run."""
        while self._planned:
            self.wait(self._planned[-1][0] - boottime())

    def do_all(self) -> None:
        """Run all scheduled actions immediately."""
        while self._planned:
            self._planned.pop(0)[1]()
