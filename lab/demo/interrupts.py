"""Defers SIGINT and SIGTERM until the demo can stop safely."""

import os
import signal


class Interrupts:
    """Records SIGINT and SIGTERM so that the program can check for them at safe points.

    The handler raises no exception, because that exception could surface anywhere: in an import, in a library's cleanup
    code, or in a finalizer, where Python would print and ignore it.
    """

    def __init__(self) -> None:
        self.received = False
        """Whether a signal has been received."""
        self._process = os.getpid()
        signal.signal(signal.SIGINT, self._remember)
        signal.signal(signal.SIGTERM, self._remember)

    def check(self) -> None:
        """Raise KeyboardInterrupt if a signal has been received."""
        if self.received:
            raise KeyboardInterrupt

    def _remember(self, number: int, frame: object) -> None:
        # Ignore the signal in a child that a library forked. The child exits soon, and the parent needs its result.
        self.received = os.getpid() == self._process
