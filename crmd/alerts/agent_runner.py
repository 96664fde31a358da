"""Runs one alert agent as an unprivileged user. On a timeout, the agent and all its descendants are killed."""

from __future__ import annotations

import errno
import os
import pwd
import signal
import subprocess
import time
from contextlib import suppress

import msgspec

from ipc.access.user_groups import find_user
from ocf import processes
from ocf.lib.program_output import discard_later_output, read_until_exit

USERS = ("hacluster", "nobody")
"""If this process is root, agents run as the first of these users that exists."""
OUTPUT_BYTES = 4096
"""The number of bytes kept from the end of an agent's output."""
MARK = "PACEKEEPER_ALERT"
"""The environment variable that identifies all descendants of an agent, even those that left its process group."""
MARK_PREFIX = f"{os.urandom(8).hex()}-"
"""A random prefix for the value of `MARK`. A process ID would not be unique across containers."""
_SHELL = "/bin/sh"
_ROUNDS = 5


class AlertRun(msgspec.Struct, frozen=True):
    """A request to run an alert agent once."""

    sequence: int
    alert: str
    path: str
    timeout_ms: int
    environment: dict[str, str]


class AlertEnded(msgspec.Struct, frozen=True):
    """The result of running an alert agent."""

    sequence: int
    alert: str
    problem: str
    """The reason why the agent failed, or empty if it exited with status 0."""
    output: str
    took_ms: int


def user() -> str:
    """Return the user that alert agents run as, or an empty string to keep the user of this process."""
    if os.geteuid() != 0:
        return ""
    return next(filter(find_user, USERS), "")


def run(wanted: AlertRun) -> AlertEnded:
    """Run an alert agent and wait for its result."""
    begun = time.monotonic()
    output, problem = b"", ""
    environment = {**wanted.environment, MARK: f"{MARK_PREFIX}{wanted.sequence}-"}
    try:
        with _spawn([wanted.path], environment) as process:
            try:
                (output,) = read_until_exit(process, b"", wanted.timeout_ms / 1000, OUTPUT_BYTES)
                discard_later_output(process)
            except subprocess.TimeoutExpired:
                with suppress(PermissionError):
                    os.killpg(process.pid, signal.SIGKILL)  # Also kills processes that cleared their environment.
                kill_descendants(environment[MARK])
                problem = f"timed out after {wanted.timeout_ms} ms and was killed"
        if not problem and process.returncode:
            code = process.returncode
            problem = f"exit code {code}" if code > 0 else f"killed by signal {-code}"
    except (OSError, ValueError) as error:
        problem = f"cannot run the agent: {error.strerror if isinstance(error, OSError) else error}"
    took_ms = int((time.monotonic() - begun) * 1000)
    return AlertEnded(wanted.sequence, wanted.alert, problem, output.decode(errors="replace"), took_ms)


def _spawn(command: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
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
    return _spawn([_SHELL, *command], environment)  # a script without `#!`


def kill_descendants(mark: str = MARK_PREFIX) -> None:
    """Kill the processes that alert agents have started.

    These processes inherit a marker environment variable from their agent. Every process whose marker starts with
    `mark` is killed. The default matches all agents that this worker process has run.
    """
    entry = f"{MARK}={mark}"
    for _ in range(_ROUNDS):  # A process may fork just before it is killed.
        found = processes.matching(lambda each: any(line.startswith(entry) for line in each.environment()))
        if not found:
            return
        for each in found:
            processes.send(each, signal.SIGKILL)
