"""A pipe that makes a child process exit when its parent does."""

import contextlib
import os

RELEASE = b"keep\n"


class Lifeline:
    """The parent's end of a pipe. The child exits when the parent calls `cut` or dies."""

    def __init__(self) -> None:
        reader, writer = os.pipe()
        self.reader = reader
        """The descriptor that the child inherits."""
        self._writer = writer

    def handed_over(self) -> None:
        """Close the parent's copy of the read end after the child has inherited it."""
        os.close(self.reader)

    def cut(self) -> None:
        """Close the pipe, which makes the child exit."""
        if self._writer >= 0:
            os.close(self._writer)
            self._writer = -1

    def release(self) -> None:
        """Let the child outlive this process."""
        if self._writer >= 0:
            with contextlib.suppress(BrokenPipeError):  # The child has already exited.
                os.write(self._writer, RELEASE)
            self.cut()


def hold(reader: int) -> None:
    """Block until the parent releases this process. Exit if the parent closes the pipe instead."""
    if os.read(reader, len(RELEASE)) != RELEASE:
        os._exit(1)
    os.close(reader)
