"""What all who do random harm to a lab need: a choice by weight, and ending each fault at its time."""

import contextlib
import random
import subprocess
import time
from collections.abc import Callable

from lab.namespaces.lab import boottime
from lab.namespaces.node import LabError

GONE = (LabError, OSError, subprocess.TimeoutExpired)
"""What is raised where a node is gone by itself in the instant in which something is done to it."""


def weighted(rng: random.Random, choices: tuple[tuple[str, int], ...]) -> str:
    """One of the names, each as often as its number says."""
    return rng.choices([name for name, _ in choices], [weight for _, weight in choices])[0]


class Agenda:
    """What is to be done later."""

    def __init__(self) -> None:
        self._planned: list[tuple[float, Callable[[], object]]] = []

    def after(self, seconds: float, act: Callable[[], object]) -> None:
        """Plan something."""
        self._planned.append((boottime() + seconds, act))
        self._planned.sort(key=lambda planned: planned[0])

    def wait(self, seconds: float) -> None:
        """Let time go by, and do what is due meanwhile."""
        until = boottime() + seconds
        while self._planned and self._planned[0][0] <= until:
            at, act = self._planned.pop(0)
            time.sleep(max(0.0, at - boottime()))
            with contextlib.suppress(*GONE):
                act()
        time.sleep(max(0.0, until - boottime()))

    def wait_for_all(self) -> None:
        """Until the last thing that is planned has been done."""
        while self._planned:
            self.wait(self._planned[-1][0] - boottime())

    def do_all(self) -> None:
        """Now, whenever it was planned for."""
        while self._planned:
            self._planned.pop(0)[1]()
