"""Checks whether the local sbd daemon would read a message from each SBD fence device.

An SBD agent reports success even if no daemon reads its message, and only the target can know whether one would.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from pathlib import Path

from cib.configuration import cluster_options
from cib.document import Document
from crmd.events import SbdChecked
from crmd.recorded.fencer_adapter import devices_of
from stonith.device import Device
from stonith.sbd import WATCHER, device_disks

INTERVAL_S = 5.0
_ANY_DISK = ""
"""Stands for the disks of a device that names none, and therefore uses SBD_DEVICE."""


def watched_disks(proc: Path) -> set[str] | None:
    """Return the real paths of the disks that sbd watches, or None if the processes of other users are hidden."""
    if not os.path.exists(proc / "1" / "comm"):
        return None
    disks = set()
    for process in proc.glob("[0-9]*"):
        with suppress(OSError):
            if (process / "comm").read_bytes() == b"sbd\n":
                disks.update(WATCHER.findall(os.fsdecode((process / "cmdline").read_bytes())))
    return {os.path.realpath(disk) for disk in disks}


class SbdWatch:
    """Reports the result for each enabled SBD device periodically, and after each configuration change."""

    def __init__(
        self, document: Callable[[], Document], post: Callable[[SbdChecked], None], proc: Path = Path("/proc")
    ) -> None:
        self._document = document
        self._post = post
        self._proc = proc
        self._epoch: tuple[int, int] | None = None
        self._changed = asyncio.Event()
        self._seen_at: dict[str, float] = {}
        """The time at which each disk was last watched, by its name in a fence device."""

    def follow(self, document: Document) -> None:
        """Repeat the check if the configuration has changed."""
        version = document.version
        if (epoch := (version.admin_epoch, version.epoch)) != self._epoch:
            self._epoch = epoch
            self._changed.set()

    async def run(self) -> None:
        """Check the devices until the task is cancelled."""
        while True:
            self._changed.clear()
            document = self._document()
            devices = [each for each in devices_of(document, concurrent=True).devices if each.is_sbd]
            timeout_ms = cluster_options(document).stonith_timeout_ms
            if devices and (watched := await asyncio.to_thread(watched_disks, self._proc)) is not None:
                for result in self.evaluate(devices, watched, timeout_ms, asyncio.get_running_loop().time()):
                    self._post(result)
            with suppress(TimeoutError):
                async with asyncio.timeout(INTERVAL_S if devices else None):
                    await self._changed.wait()

    def evaluate(
        self, devices: Sequence[Device], watched: Collection[str], timeout_ms: int, now_s: float
    ) -> list[SbdChecked]:
        """Return the result for each device, given the disks that sbd watches now and the cluster's fencing timeout.

        A disk still counts for one fencing timeout after its watcher has gone. If sbd has crashed or lost its disks,
        the watchdog resets the node within that time, and the failover then needs the device.
        """
        results = []
        for device in devices:
            disks = device_disks(device) or [_ANY_DISK]
            for disk in disks:
                if watched and (disk == _ANY_DISK or os.path.realpath(disk) in watched):
                    self._seen_at[disk] = now_s
            grace_s = max(device.timeout_ms("reboot", timeout_ms), device.timeout_ms("off", timeout_ms)) / 1000
            count = sum(disk in self._seen_at and now_s - self._seen_at[disk] <= grace_s for disk in disks)
            # The agent succeeds once it has written to a majority of the disks, which must include a watched one.
            results.append(SbdChecked(device, 2 * count >= len(disks)))
        return results
