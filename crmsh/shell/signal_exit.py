"""Turn SIGHUP and SIGTERM into SystemExit, so that temporary files are removed."""

from __future__ import annotations

# Importing `signal` builds enums, which takes longer than many commands.
import _signal as signal  # type: ignore[import-not-found]
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

_SIGNALS = (signal.SIGHUP, signal.SIGTERM)
END_S_MAX = 5
"""The time limit for cleanup, because threads may be waiting for other nodes."""


_held = False
_asked = 0
"""The signal that arrived while exit was deferred, or 0."""


def _handle_signal(number: int, _: FrameType | None) -> None:
    global _asked
    if _held:
        _asked = number
        return
    for each in _SIGNALS:
        signal.signal(each, signal.SIG_DFL)  # a second signal terminates immediately
    signal.alarm(END_S_MAX)
    raise SystemExit(128 + number)


@contextmanager
def exit_on_signal() -> Iterator[None]:
    """Make SIGHUP and SIGTERM raise SystemExit, unless they are ignored (nohup). Use only in the main thread."""
    before = {each: signal.getsignal(each) for each in _SIGNALS}
    taken = [each for each in _SIGNALS if before[each] is signal.SIG_DFL]
    for each in taken:
        signal.signal(each, _handle_signal)
    try:
        yield
    finally:
        for each in taken:
            signal.signal(each, signal.SIG_DFL)


@contextmanager
def deferred_exit() -> Iterator[None]:
    """If a terminating signal arrives during the `with` block, exit only when the block ends.

    This avoids orphaning a child process that is just being started.
    """
    global _held, _asked
    _held = True
    try:
        yield
    finally:
        _held, number, _asked = False, _asked, 0
        if number:
            _handle_signal(number, None)
