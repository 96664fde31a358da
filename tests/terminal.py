"""Runs a program on a real pseudo-terminal, and emulates the screen that a user would see."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence

import pexpect
import pyte

WAIT_S = 120.0
UP, DOWN, RIGHT, LEFT = "\x1b[A", "\x1b[B", "\x1b[C", "\x1b[D"
PAGE_UP, PAGE_DOWN, HOME, END = "\x1b[5~", "\x1b[6~", "\x1b[H", "\x1b[F"
ENTER, ESCAPE, CTRL_C, CTRL_D = "\r", "\x1b", "\x03", "\x04"


class Terminal:
    """A running program and its screen. Leaving the `with` block hangs up, like a lost SSH connection."""

    def __init__(
        self, command: Sequence[str], environment: Mapping[str, str], columns: int = 80, rows: int = 24, cwd=None
    ) -> None:
        self.screen = pyte.Screen(columns, rows)
        self.output = ""
        """Everything that was read so far, including escape sequences and lines that scrolled away."""
        self._stream = pyte.Stream(self.screen)
        self.child = pexpect.spawn(
            command[0], list(command[1:]), env=dict(environment), cwd=cwd, dimensions=(rows, columns),
            encoding="utf-8", codec_errors="replace", timeout=WAIT_S,
        )  # fmt: skip
        # Answer queries for the cursor position, as a real terminal does.
        self.screen.write_process_input = self.child.send

    @classmethod
    def on_node(cls, node, argv: Sequence[str], columns: int = 80, rows: int = 24, **variables: str) -> Terminal:
        """Start a command on a lab node."""
        return cls(node.command(argv), {**node.environment(), "TERM": "xterm", **variables}, columns, rows)

    def __enter__(self) -> Terminal:
        return self

    def __exit__(self, *_) -> None:
        self.child.close(force=True)

    def resize(self, columns: int, rows: int = 0) -> None:
        rows = rows or self.screen.lines
        self.screen.resize(rows, columns)
        self.child.setwinsize(rows, columns)

    def text(self) -> str:
        """Return the screen's contents, without trailing blanks."""
        return "\n".join(line.rstrip() for line in self.screen.display).rstrip()

    def wait(self, shown: str | Callable[[str], object]) -> str:
        """Read until the screen contains a text or satisfies a condition, and return the screen."""
        deadline = time.monotonic() + WAIT_S
        while True:
            text = self.text()
            if shown in text if isinstance(shown, str) else shown(text):
                return text
            assert self._read(deadline), f"the program exited before showing {shown!r}:\n{text}"

    def type(self, keys: str, until: str | Callable[[str], object]) -> str:
        """Send keys, then `wait`."""
        self.child.send(keys)
        return self.wait(until)

    def exit_code(self) -> int | None:
        """Read until the program exits. Return its exit code, or None if a signal ended it."""
        deadline = time.monotonic() + WAIT_S
        while self._read(deadline):
            pass
        return self.child.wait()

    def _read(self, deadline: float) -> bool:
        """Process the next output. Return False at its end."""
        try:
            data = self.child.read_nonblocking(65536, timeout=max(deadline - time.monotonic(), 0))
        except pexpect.EOF:
            return False
        except pexpect.TIMEOUT:
            data = ""
        assert time.monotonic() < deadline, f"timed out on this screen:\n{self.text()}"
        self.output += data
        self._stream.feed(data)
        return True
