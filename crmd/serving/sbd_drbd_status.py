"""Reads this node's SBD and DRBD status for clients that cannot open the devices themselves."""

from __future__ import annotations

import asyncio
import math
import shutil
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from crmd.messages import Disks
from stonith import sbd

FRESH_S = 5.0
"""How long the disk status is cached."""
ANSWER_S = 5.0
SPLIT_BRAINS = "/run/drbd/splitbrain"
"""The directory in which ha_cluster_exporter's DRBD handler creates a file for each split brain."""
_DRBD_MODULE = "/sys/module/drbd"
_SPLIT = "drbd-split-brain-detected-"
_PROGRAMS = ("usr/local/sbin", "usr/sbin", "sbin")


class DiskReader:
    """Reads this node's SBD and DRBD status with the read-only commands `sbd dump` and `drbdsetup status`."""

    def __init__(self, root: Path = Path("/")) -> None:
        self._settings, self._split_brains, self._module = (
            root / path.lstrip("/") for path in (sbd.SETTINGS, SPLIT_BRAINS, _DRBD_MODULE)
        )
        self._path = ":".join(str(root / directory) for directory in _PROGRAMS)
        self._turn = asyncio.Lock()
        self._last, self._at = Disks(0), -math.inf
        self._processes: dict[tuple[str, ...], asyncio.subprocess.Process] = {}

    async def read(self, number: int) -> Disks:
        """Return the disk status as the reply to request `number`, refreshing the cache if necessary."""
        now = asyncio.get_running_loop().time
        async with self._turn:
            if now() - self._at > FRESH_S:
                timeouts, drbd = await asyncio.gather(self._sbd(), self._drbd())
                split = sorted(path.name.removeprefix(_SPLIT) for path in self._split_brains.glob(f"{_SPLIT}*"))
                self._last, self._at = Disks(0, timeouts, drbd, tuple(split)), now()
        return replace(self._last, id=number)

    async def _sbd(self) -> dict[str, dict[str, int]] | None:
        program = shutil.which("sbd", path=self._path)
        try:
            disks = tuple(dict.fromkeys(sbd.disks_of(sbd.read_settings(self._settings.read_text("utf-8", "replace")))))
        except OSError:
            return None
        if program is None:
            return None
        dumps = await asyncio.gather(*(self._output(program, "-d", disk, "dump") for disk in disks))
        return {disk: sbd.timeouts_in(dump.decode(errors="replace")) for disk, dump in zip(disks, dumps, strict=True)}

    async def _drbd(self) -> bytes | None:
        program = shutil.which("drbdsetup", path=self._path)
        if program is None:
            return None
        # drbdsetup would load the kernel module, and a query must not change the machine.
        return await self._output(program, "status", "--json") if self._module.exists() else b""

    async def _output(self, *words: str) -> bytes:
        """Run an SBD or DRBD status command and return its output.

        There is no output if the command fails or times out, or if an earlier run of it is still hanging.
        """
        if words in self._processes and self._processes[words].returncode is None:
            return b""
        nothing = asyncio.subprocess.DEVNULL
        try:
            process = self._processes[words] = await asyncio.create_subprocess_exec(
                *words, stdin=nothing, stdout=asyncio.subprocess.PIPE, stderr=nothing
            )
        except OSError:
            return b""
        try:
            out, _ = await asyncio.wait_for(process.communicate(), ANSWER_S)
        except TimeoutError:
            return b""
        finally:
            if process.returncode is None:
                with suppress(ProcessLookupError):
                    process.kill()
        return b"" if process.returncode else out
