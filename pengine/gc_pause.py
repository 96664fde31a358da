"""Suspend Python's cyclic garbage collector during a scheduler run.

A run creates hundreds of thousands of objects that all live until it ends. Scanning them frees nothing, takes more than
half of the time of a large run, and makes that time grow faster than the cluster.
"""

from __future__ import annotations

import gc


def paused_gc() -> _Pause:
    """Return a context manager that disables garbage collection for a block, and runs a collection at its end.

    That collection takes time, so do urgent work, such as sending the scheduler's result, inside the block.
    """
    return _Pause()


class _Pause:
    """The context manager that pauses garbage collection. It avoids contextlib, which is slow to import."""

    __slots__ = ("_enabled",)

    def __enter__(self) -> None:
        self._enabled = gc.isenabled()
        gc.disable()

    def __exit__(self, *_error: object) -> None:
        if self._enabled:
            gc.enable()
            gc.collect(0)
