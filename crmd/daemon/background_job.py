"""Runs a child process of the controller at the lowest priority."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Sequence
from contextlib import suppress

NICENESS = 19


async def run_job(command: Sequence[str], given: bytes, timeout_s: float) -> tuple[bytes, str]:
    """Run a command at low priority with `given` as its standard input, and return (standard output, diagnostic
    message).

    The message is set even on success, usually to the last line of standard error or the exit status. Report it only if
    the output is unusable.
    """
    pipe = asyncio.subprocess.PIPE
    try:
        process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, stderr=pipe)
    except OSError as error:
        return b"", str(error)
    try:
        with suppress(OSError):
            os.setpriority(os.PRIO_PROCESS, process.pid, NICENESS)
        out, err = await asyncio.wait_for(process.communicate(given), timeout_s)
    except TimeoutError:
        return b"", f"timed out after {timeout_s:g} s"
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()
    last_line = err.decode(errors="replace").strip().rpartition("\n")[2]
    return out, last_line or f"the process exited with status {process.returncode}"
