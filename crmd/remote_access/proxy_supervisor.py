"""Runs the remote administration proxy for as long as the CIB sets a port for it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence

from crmd.helper_process import HelperProcess
from ipc import entry_points
from ipc.log.record import Note
from ipc.module_command import child_command

TLS_PORT = "remote-tls-port"
CLEAR_PORT = "remote-clear-port"
"""The attributes of the `cib` element that set the ports, as in Pacemaker."""
PAUSE_S = 2.0
"""The delay before restarting the proxy process."""


class RemotePort:
    """Starts and stops the remote administration proxy according to `remote-tls-port`."""

    def __init__(self, node: str, note: Callable[[Note], None], command: Sequence[str] | None = None) -> None:
        """Create the supervisor of the remote administration proxy.

        Tests can pass a replacement `command`, to which the port and `node` are appended.
        """
        self._node = node
        self._note = note
        self._command = list(command) if command is not None else child_command(entry_points.REMOTE_ACCESS_PROXY)
        self._wanted: tuple[str | None, str | None] = (None, None)
        self._changed = asyncio.Event()
        self._process = HelperProcess()

    def follow(self, attribute: Callable[[str], str | None]) -> None:
        """Check whether a CIB change has changed `remote-tls-port`.

        `attribute` is a function that returns an attribute of the `cib` element by name.
        """
        wanted = (attribute(TLS_PORT), attribute(CLEAR_PORT))
        if wanted != self._wanted:
            self._wanted = wanted
            self._changed.set()

    def reopen_logs(self) -> None:
        """Make the proxy process reopen its log file after rotation."""
        self._process.reopen_logs()

    async def run(self) -> None:
        """Keep the proxy running on the configured port, until cancelled."""
        while True:
            self._changed.clear()
            port = self._port()
            if not port:
                await self._changed.wait()
                continue
            if not await self._run_process(port):
                await asyncio.sleep(PAUSE_S)

    def _port(self) -> int:
        """Return the configured port, or 0 if it is unset or invalid."""
        tls, clear = self._wanted
        if clear and clear != "0":
            text = f"{CLEAR_PORT} is ignored because unencrypted connections are not supported; use {TLS_PORT}"
            self._note(Note("warning", "remote.clear_text", text))
        if not tls or tls == "0":
            return 0
        if tls.isascii() and tls.isdigit() and len(tls) < 6 and int(tls) < 65536:
            return int(tls)
        self._note(Note("error", "remote.port", f"invalid {TLS_PORT} {tls!r}: expected 1 to 65535"))
        return 0

    async def _run_process(self, port: int) -> bool:
        """Run the proxy until the configured port changes. Return False if it exited on its own."""
        incarnation = asyncio.create_task(self._process.run([*self._command, str(port), self._node]))
        changed = asyncio.create_task(self._changed.wait())
        try:
            await asyncio.wait((incarnation, changed), return_when=asyncio.FIRST_COMPLETED)
            if incarnation.done():
                text = "the remote administration proxy exited and will be restarted"
                self._note(Note("warning", "remote.ended", text, {"exit": incarnation.result()}))
            return changed.done()
        except OSError as error:
            self._note(Note("error", "remote.start_failed", f"remote clients cannot connect: {error}"))
            return False
        finally:
            changed.cancel()
            incarnation.cancel()
            await asyncio.gather(incarnation, changed, return_exceptions=True)
