"""Runs the programs with which health checks and drills inspect a member or a remote node.

They change nothing, except that `machine` records what it has seen.
"""

from __future__ import annotations

import asyncio
import os
import signal
from contextlib import suppress

from crmd.remote_messages import INSPECTION_S, Inspected
from ipc import entry_points, exit_codes
from ipc.module_command import child_command
from ipc.size_limits import INSPECTION_BYTES_MAX
from ipc.system import syscalls

PROGRAMS = {
    "surroundings": entry_points.NODE_INSPECTION,
    "replication": entry_points.REPLICATION_INSPECTION,
    "drbd": entry_points.DRBD_INSPECTION,
    "postgresql": entry_points.POSTGRESQL_INSPECTION,
    "postgresql-preflight": entry_points.POSTGRESQL_PREFLIGHT,
    "service-files": entry_points.FILE_INSPECTION,
    "machine": entry_points.MACHINE_INSPECTION,
    "units": entry_points.UNIT_INSPECTION,
    "sbd": entry_points.SBD_INSPECTION,
    "carrier": entry_points.CARRIER_INSPECTION,
    "relay": entry_points.REMOTE_INSPECTION,
}
"""The module for each topic. A request cannot name any other program."""
RUNNING_MAX = 16
_ERROR_BYTES_MAX = 4096
_WITHOUT_OOM_PROTECTION = ("/bin/sh", "-c", '{ echo 0 >/proc/self/oom_score_adj; } 2>/dev/null; exec "$@"', "sh")


class Inspector:
    """Runs read-only health inspection programs on this node, limiting their number, duration and output."""

    def __init__(self) -> None:
        self._running = 0

    async def run(self, topic: str, question: bytes) -> Inspected:
        """Run the health inspection program for `topic`, with `question` as its input.

        Failures are returned in the result rather than raised.
        """
        if topic not in PROGRAMS:
            return Inspected(exit_codes.UNAVAILABLE, err=b"the node's version does not support this check")
        if self._running >= RUNNING_MAX:
            return Inspected(exit_codes.TRY_AGAIN, err=b"too many checks are already running on the node")
        self._running += 1
        try:
            return await _run(PROGRAMS[topic], question)
        except OSError as error:
            return Inspected(exit_codes.IO_ERROR, err=str(error).encode(errors="replace"))
        finally:
            self._running -= 1


async def _run(module: str, question: bytes) -> Inspected:
    """Run a Python module that inspects this node's health.

    Its input and output use in-memory files, so that the inspection works even when the disk is full.
    """
    with (
        os.fdopen(syscalls.memfd_create("question"), "w+b") as given,
        os.fdopen(syscalls.memfd_create("output"), "w+b") as out,
        os.fdopen(syscalls.memfd_create("errors"), "w+b") as err,
    ):
        given.write(question)
        given.seek(0)
        command = (*_WITHOUT_OOM_PROTECTION, *child_command(module))
        process = await asyncio.create_subprocess_exec(
            *command, stdin=given, stdout=out, stderr=err, cwd="/", start_new_session=True
        )
        try:
            code = await asyncio.wait_for(process.wait(), INSPECTION_S)
            errors = os.pread(err.fileno(), _ERROR_BYTES_MAX, max(0, os.fstat(err.fileno()).st_size - _ERROR_BYTES_MAX))
        except TimeoutError:
            code, errors = exit_codes.TIMEOUT, f"the health check did not finish within {INSPECTION_S} s".encode()
        finally:
            if process.returncode is None:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
        return Inspected(code if code >= 0 else 128 - code, os.pread(out.fileno(), INSPECTION_BYTES_MAX, 0), errors)
