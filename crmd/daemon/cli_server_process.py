"""Runs the preloaded server process (`crmsh.warm`) that makes the command-line tools start quickly."""

from __future__ import annotations

import asyncio
import sysconfig
from collections.abc import Callable, Sequence
from pathlib import Path

from crmd.helper_process import HelperProcess
from ipc import entry_points
from ipc.log.record import Note
from ipc.module_command import child_command

BEGIN_S = 2.0
"""The delay before starting the tool server, which leaves the CPU to the starting controller."""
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
    """Keeps the optional server process for the command-line tools running for as long as the controller runs."""

    def __init__(self, note: Callable[[Note], None], command: Sequence[str] = ()) -> None:
        """Create the supervisor of the server process for command-line tools.

        Tests can replace the server's `command`.
        """
        super().__init__()
        self._note = note
        self._command = list(command) or (child_command(entry_points.CLI_SERVER) if launchers_installed() else [])

    async def keep(self) -> None:
        """Run the server process for command-line tools and restart it when it exits, until cancelled."""
        await asyncio.sleep(BEGIN_S)
        while self._command:
            try:
                code = await self.run(self._command)
                text = "the helper process for command-line tools exited and will be restarted"
                self._note(Note("warning", "tools.ended", text, {"exit": code}))
            except OSError as error:
                self._note(
                    Note(
                        "warning",
                        "tools.start_failed",
                        "cannot start the helper process for command-line tools, so they will start more "
                        f"slowly: {error}",
                    )
                )
            await asyncio.sleep(PAUSE_S)
