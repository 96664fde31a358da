"""Runs the preloaded server process (`crmsh.warm`) that makes the command-line tools start quickly."""

from __future__ import annotations

import asyncio
import os
import socket
import sysconfig
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from crmd.helper_process import HelperProcess
from ipc import entry_points
from ipc.log.record import Note
from ipc.module_command import child_command

BURST_CALLS = 8
BURST_S = 30.0
"""The server starts after `BURST_CALLS` tool calls within this time. Fewer calls would not repay its start."""
BEGIN_S = 2.0
"""The delay from a burst of calls to the server's start, which leaves the CPU to those tools and their caller."""
PAUSE_S = 10.0
"""The delay before restarting the tool server. Meanwhile the tools run on their own."""


def launchers_installed() -> bool:
    """Return whether the command-line tools are installed as compiled launchers.

    A launcher passes its command to a long-running server process instead of starting Python itself.
    """
    try:
        with open(Path(sysconfig.get_path("scripts"), "crm_node"), "rb") as tool:
            return tool.read(4) == b"\x7fELF"
    except OSError:
        return False


class ToolsProcess(HelperProcess):
    """Starts the optional tool server when tools are called in quick succession.

    The server is the node's largest process, so a monitoring system's occasional poll must not start it. It exits
    with code 0 when it is unused.
    """

    def __init__(self, path: Path, note: Callable[[Note], None], command: Sequence[str] = ()) -> None:
        """Create the supervisor of the server that listens on `path`. Tests can replace its `command`."""
        super().__init__()
        self._path = path
        self._note = note
        self._command = list(command) or (child_command(entry_points.CLI_SERVER) if launchers_installed() else [])

    async def keep(self) -> None:
        """Supervise the server until cancelled."""
        while self._command:
            try:
                with _declining_calls(self._path) as burst:
                    await burst.wait()
                    await asyncio.sleep(BEGIN_S)
                    code = await self.run(self._command)
                if code != 0:
                    text = "the helper process for command-line tools exited and will be restarted"
                    self._note(Note("warning", "tools.ended", text, {"exit": code}))
            except OSError as error:
                text = (
                    f"cannot start the helper process for command-line tools, so they will start more slowly: {error}"
                )
                self._note(Note("warning", "tools.start_failed", text))
            await asyncio.sleep(PAUSE_S)
            with suppress(OSError):  # Wait here while /run is stalled, instead of blocking the loop in the next round.
                await asyncio.to_thread(self._path.unlink)


@contextmanager
def _declining_calls(path: Path) -> Iterator[asyncio.Event]:
    """Listen on `path` until the server replaces the socket, and provide an event that a burst of calls sets.

    Each connection is closed at once, which makes the launcher run its tool itself.
    """
    loop = asyncio.get_running_loop()
    burst = asyncio.Event()
    called_at: deque[float] = deque(maxlen=BURST_CALLS)

    def decline() -> None:
        called_at.append(loop.time())
        if len(called_at) == BURST_CALLS and called_at[-1] - called_at[0] <= BURST_S:
            burst.set()
        with suppress(OSError):
            listener.accept()[0].close()

    path.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as listener:
        listener.setblocking(False)
        os.fchmod(listener.fileno(), 0o700)  # the socket's file inherits this mode
        listener.bind(str(path))
        listener.listen()
        loop.add_reader(listener, decline)
        try:
            yield burst
        finally:
            loop.remove_reader(listener)
