"""Repeats a request that fails while a daemon starts or the membership changes."""

from __future__ import annotations

from collections.abc import Callable, Container

from ipc import exit_codes
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure

MEMBERSHIP_CHANGING = (exit_codes.TRY_AGAIN, exit_codes.UNAVAILABLE)
"""The exit codes of a file change that is requested before all members have joined the DC."""


def retry[T](
    request: Callable[[], T], timeout_s: float, pause_s: float = 0.1, *, only: Container[int] | None = None
) -> T:
    """Call `request` until it raises no Failure, and return its result. After the timeout, raise the last Failure.

    With `only`, a Failure with any other exit code is raised at once.
    """
    failures: list[Failure] = []

    def attempt() -> list[T]:
        try:
            return [request()]
        except Failure as error:
            if only is not None and error.rc not in only:
                raise
            failures[:] = [error]
            return []

    if results := wait_for(attempt, timeout_s, pause_s):
        return results[0]
    raise failures[0]
