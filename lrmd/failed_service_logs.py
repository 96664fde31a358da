"""Reads the log of a failed container, systemd unit or database, before the recovery removes the container."""

import asyncio
import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence

from lrmd.containers.init_process import RUNTIMES
from lrmd.messages import ERROR_LINES_MAX, Operation

LIMIT_S = 1.5
"""The longest delay that reading a log adds to a recovery. It must be below the executor's `stuck_ms`."""
CONTAINER_LIMIT_S = 5.0
"""The limit for a container runtime, which is slow to start, unless the agent was killed."""
_BYTES_MAX = 64 * 1024
_DATABASE_LOGS = {"pgsql": ("logfile", "pgdba", "postgres"), "mysql": ("log", "user", "mysql")}
"""By agent: the parameters that name the server's log file and its user, and the default user."""
_NO_GROUP = 65534


def log_command(operation: Operation, pid: int, environment: Mapping[str, str]) -> tuple[str, ...]:
    """Return a command that prints the log messages related to a failed operation, when such a log is available.

    `pid` is the agent's process.
    """
    agent = operation.agent
    if operation.container:
        return ()
    if agent.standard == "ocf" and agent.type in RUNTIMES:
        name = operation.parameters.get("name") or operation.resource
        return (agent.type, "logs", f"--tail={ERROR_LINES_MAX}", "--", name)
    if agent.standard == "ocf" and agent.type in _DATABASE_LOGS and operation.action == "start":
        file_parameter, user_parameter, user = _DATABASE_LOGS[agent.type]
        if os.path.isabs(path := operation.parameters.get(file_parameter, "")):
            # The database user could replace the file with a link to one that only root may read.
            user = operation.parameters.get(user_parameter) or user
            as_user = ("setpriv", f"--reuid={user}", f"--regid={_NO_GROUP}", "--clear-groups")
            return (*as_user, "tail", f"--lines={ERROR_LINES_MAX // 2}", path)
    since = int(time.time()) - (operation.interval_ms + operation.timeout_ms) // 1000 - 1
    journal = ("journalctl", "--quiet", "--no-pager", "--output=cat", f"--lines={ERROR_LINES_MAX}", f"--since=@{since}")
    if agent.standard == "systemd":
        return (*journal, f"--unit={agent.type}")
    uses_only_syslog = environment.get("HA_LOGFACILITY", "none") != "none" and not environment.get("HA_LOGFILE")
    if agent.standard == "ocf" and uses_only_syslog:
        return (*journal, "--priority=warning", f"--identifier={agent.type}({operation.resource})", f"SYSLOG_PID={pid}")
    return ()


async def read_log(command: Sequence[str], environment: Mapping[str, str], *, was_killed: bool = False) -> str:
    """Return the output of a command, or an empty string if it fails or takes too long."""
    try:
        process = await asyncio.create_subprocess_exec(
            *command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=environment,
            start_new_session=True,
        )  # fmt: skip
    except OSError, ValueError:
        return ""
    assert process.stdout is not None
    output = b""
    try:
        async with asyncio.timeout(CONTAINER_LIMIT_S if command[0] in RUNTIMES and not was_killed else LIMIT_S):
            while chunk := await process.stdout.read(_BYTES_MAX):
                output = (output + chunk)[-_BYTES_MAX:]
            return "" if await process.wait() else whole_lines(output.decode(errors="replace"), _BYTES_MAX)
    except TimeoutError:
        return ""
    finally:
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def whole_lines(tail: str, limit: int) -> str:
    """If output was truncated to its last `limit` bytes, drop its incomplete first line.

    That line could contain part of a secret, which would not be recognised and masked.
    """
    if len(tail.encode(errors="replace")) < limit:
        return tail
    return tail.encode(errors="replace")[-limit:].partition(b"\n")[2].decode(errors="replace")
