"""Keeps the start guards on this machine up to date, for the controller or a remote node's daemon."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress

from crmd.daemon.worker_thread import WorkerThread
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.system.programs import ProgramError
from lrmd.systemd import drop_in, start_guards
from lrmd.systemd.guard_list import GuardList
from ocf.lib.fstab import FstabEntry, read_fstab

RECHECK_S = 60.0
"""The interval for finding newly installed units, and for restoring deleted guards."""
FSTAB_S = 1.0
"""The interval for reading /etc/fstab. A reboot may closely follow an edit."""


class GuardKeeper:
    """Writes the guards in a thread, because the disk or systemd may be slow."""

    def __init__(self, directories: NodeDirectories, note: Callable[[Note], None]) -> None:
        self._is_system_node = directories.run == NodeDirectories.from_environment({}).run
        self._note = note
        self._wanted: GuardList | None = None
        self._changed = asyncio.Event()
        self._installed: tuple[GuardList, list[FstabEntry]] | None = None
        self._recheck_at = 0.0

    def set(self, wanted: GuardList) -> None:
        """Replace the list. Until the first call, the guards from before this daemon's start remain."""
        if wanted is not self._wanted and wanted != self._wanted:
            self._wanted = wanted
            self._changed.set()

    async def run(self) -> None:
        """Run until cancelled. A test node with its own run directory leaves the machine's systemd alone."""
        if not (self._is_system_node and drop_in.UNITS.is_dir()):
            return
        await self._changed.wait()
        thread, logged = WorkerThread("start-guards"), ""
        while (wanted := self._wanted) is not None:
            self._changed.clear()
            try:
                await thread.do(lambda: self._install(wanted))
            except (OSError, ProgramError) as error:
                text = f"cannot update the start guards, so systemd may start a service outside the cluster: {error}"
                if text != logged:
                    self._note(Note("error", "guards.not_written", text))
                logged = text
            with suppress(TimeoutError):
                async with asyncio.timeout(FSTAB_S if wanted.disks else RECHECK_S):
                    await self._changed.wait()

    def _install(self, wanted: GuardList) -> None:
        state = wanted, read_fstab()
        if state != self._installed or time.monotonic() >= self._recheck_at:
            previous = self._installed[0] if self._installed else None
            self._installed, self._recheck_at = state, time.monotonic() + RECHECK_S
            start_guards.install(wanted, previous)
