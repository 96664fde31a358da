"""Running the program of one alert: without root's rights, for a bounded time, and ended with all that it started."""

from __future__ import annotations

import errno
import os
import pwd
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress

import msgspec

from ocf.program_output import until_its_end

USERS = ("hacluster", "nobody")
"""Whose rights it has where we are root: those of the first one that the machine knows."""
OUTPUT_BYTES = 4096
"""What is kept of what it says: the end."""
MARK = "PACEKEEPER_ALERT"
"""A variable by which all that one run has started is known, wherever it went."""
LIFE = f"{os.urandom(8).hex()}-"
"""How the value of that variable begins: in a container another process may have the number of this one."""
_SHELL = "/bin/sh"
_ROUNDS = 5


class AlertRun(msgspec.Struct, frozen=True):
    """One program to be run."""

    sequence: int
    alert: str
    path: str
    timeout_ms: int
    environment: dict[str, str]


class AlertEnded(msgspec.Struct, frozen=True):
    """How it ended."""

    sequence: int
    alert: str
    problem: str
    """Empty: with exit code 0."""
    output: str
    took_ms: int


def user() -> str:
    """Whose rights alerts have; empty: those of this process, which are not root's."""
    if os.geteuid() != 0:
        return ""
    for name in USERS:
        with suppress(KeyError):
            pwd.getpwnam(name)
            return name
    return ""


def run(wanted: AlertRun) -> AlertEnded:
    """Run it and wait for its end."""
    begun = time.monotonic()
    output, problem = b"", ""
    environment = {**wanted.environment, MARK: f"{LIFE}{wanted.sequence}-"}
    try:
        with _begin([wanted.path], environment) as process:
            try:
                (output,) = until_its_end(process, b"", wanted.timeout_ms / 1000, OUTPUT_BYTES)
            except subprocess.TimeoutExpired:
                with suppress(PermissionError):
                    os.killpg(process.pid, signal.SIGKILL)  # also one that has written over its environment
                end_all(environment[MARK])
                problem = f"it did not end within {wanted.timeout_ms} ms and was killed"
        if not problem and process.returncode:
            code = process.returncode
            problem = f"exit code {code}" if code > 0 else f"ended by signal {-code}"
    except (OSError, ValueError) as error:
        problem = f"it can't be run: {error.strerror if isinstance(error, OSError) else error}"
    took_ms = int((time.monotonic() - begun) * 1000)
    return AlertEnded(wanted.sequence, wanted.alert, problem, output.decode(errors="replace"), took_ms)


def _begin(command: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
    name = user()
    account = pwd.getpwnam(name) if name else None
    try:
        return subprocess.Popen(
            command,
            env=environment,
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            umask=0o027,
            user=account.pw_uid if account else None,
            group=account.pw_gid if account else None,
            extra_groups=os.getgrouplist(name, account.pw_gid) if account else None,
        )
    except OSError as error:
        if error.errno != errno.ENOEXEC or command[0] == _SHELL:
            raise
    return _begin([_SHELL, *command], environment)  # a script without `#!`


def end_all(mark: str = LIFE) -> None:
    """Kill what was started under a mark, or all that this process has run, wherever it went."""
    entry = f"{MARK}={mark}".encode()
    for _ in range(_ROUNDS):  # one that is found may have started another before it died
        found = False
        for process in _marked(entry):
            with suppress(ProcessLookupError):
                signal.pidfd_send_signal(process, signal.SIGKILL)
                found = True
            os.close(process)
        if not found:
            return


def _marked(entry: bytes) -> Iterator[int]:
    """A descriptor of each process whose environment has this: by its number another one could be meant."""
    for name in os.listdir("/proc"):
        if not name.isdecimal():
            continue
        try:
            process = os.pidfd_open(int(name))
        except OSError:
            continue
        with suppress(OSError), open(f"/proc/{name}/environ", "rb") as environment:
            if any(each.startswith(entry) for each in environment.read().split(b"\0")):
                yield process
                continue
        os.close(process)
