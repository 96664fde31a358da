"""Collect a program's output until the program exits, as the executor does for agents.

Waiting for end of file would not work, because a daemon that the program started may keep the pipes open.
"""

import os
import select
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ipc.files.descriptors import closing_descriptor
from ipc.system import syscalls
from ipc.system.programs import ProgramResult

_ACTION_S_MAX = 7 * 24 * 3600.0
"""Leaves the limit to the action's timeout, which may be long enough for checking a large filesystem."""
_READ_BYTES = 64 * 1024
_LAST_READS = 16
"""The number of reads after the program exits: enough to drain a pipe, but bounded in case a daemon keeps writing."""


def run_until_exit(
    command: Sequence[str],
    limit_s: float = _ACTION_S_MAX,
    most: int = _READ_BYTES,
    **options: Any,  # noqa: ANN401 (these are Popen's)
) -> ProgramResult:
    """Run a program, and return its exit status and combined output. `most` is as in `read_until_exit`.

    A process that the program leaves in the background is not waited for, and can continue to write. Raise OSError if
    the program cannot be started. On timeout, kill it and raise subprocess.TimeoutExpired.
    """
    with subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options
    ) as process:
        try:
            (output,) = read_until_exit(process, b"", limit_s, most)
        finally:
            if process.returncode is None:  # The program or the whole operation has timed out.
                kill = os.killpg if options.get("start_new_session") else os.kill
                with suppress(ProcessLookupError):
                    kill(process.pid, signal.SIGKILL)
            discard_later_output(process)
    return ProgramResult(process.returncode, output)


def read_until_exit(process: subprocess.Popen[bytes], given: bytes, limit_s: float, most: int = 0) -> list[bytes]:
    """Send input to a process, wait for it to exit, and return the data from its stdout and stderr pipes.

    If `most` is not 0, only the last `most` bytes of each pipe are kept. Raise subprocess.TimeoutExpired on timeout.
    """
    if process.stdin is not None:
        with suppress(BrokenPipeError):
            process.stdin.write(given)
            process.stdin.flush()
        with suppress(BrokenPipeError):
            process.stdin.close()
    outputs = {each.fileno(): bytearray() for each in (process.stdout, process.stderr) if each is not None}
    deadline = time.monotonic() + limit_s
    with closing_descriptor(syscalls.pidfd_open(process.pid)) as end:
        poller = select.poll()
        for number in (end, *outputs):
            poller.register(number, select.POLLIN)
        for number in outputs:
            os.set_blocking(number, False)
        ready: list[int] = []
        while end not in ready:
            left = deadline - time.monotonic()
            ready = [number for number, _ in poller.poll(left * 1000)] if left > 0 else []
            if not ready:
                raise subprocess.TimeoutExpired(process.args, limit_s)
            for number in ready:
                if number != end and not _read_available(number, outputs[number], most):
                    poller.unregister(number)
    process.wait()
    for number, kept in outputs.items():
        for _ in range(_LAST_READS):
            if not _read_available(number, kept, most):
                break
    return [bytes(kept) for kept in outputs.values()]


def discard_later_output(process: subprocess.Popen[bytes]) -> None:
    """Keep draining a finished program's standard output for as long as a daemon that it started has the pipe open.

    Closing the pipe would kill that daemon with SIGPIPE at its next write.
    """
    assert process.stdout is not None
    poller = select.poll()
    poller.register(process.stdout, select.POLLHUP)
    if not poller.poll(0):
        os.set_blocking(process.stdout.fileno(), True)
        start_detached("cat", process.stdout.fileno())


def start_detached(program: str, stdin: int = subprocess.DEVNULL) -> None:
    """Start a program in its own session with a clean environment, without waiting for it or reading its output."""
    subprocess.run(
        ["setsid", "--fork", program],
        stdin=stdin,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",
        env={},
        check=False,
    )


def _read_available(number: int, kept: bytearray, most: int) -> bool:
    """Append available data from a pipe to `kept`. Return False if the pipe is empty or closed."""
    try:
        data = os.read(number, _READ_BYTES)
    except BlockingIOError:
        return False
    kept += data
    if most:
        del kept[:-most]
    return bool(data)
