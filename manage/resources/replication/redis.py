"""Queries a Redis instance on this host as its agent does: at its socket, with the password from its configuration.

Sources: the redis agent of resource-agents, and the replication section of Redis's INFO command.
"""

from __future__ import annotations

import re
import socket
import subprocess
import time
from pathlib import Path

from msgspec import Struct

from manage.resources.replication.containers import exec_command

_SOCKET_S, _CONTAINER_S, _CATCH_UP_S = 3.0, 12.0, 1.0
_ANSWER_BYTES_MAX = 64 * 1024
_IN_CONTAINER = r"""
config=$1
[ -n "$config" ] || { config=/etc/redis.conf; [ -f $config ] || config=/etc/redis/redis.conf; }
password=$(awk 'sub(/^[ \t]*requirepass[ \t]+/, "") { sub(/[ \t\r]+$/, ""); last = $0 } END { print last }' "$config")
[ -z "$password" ] || export REDISCLI_AUTH="$password"
limit=; command -v timeout >/dev/null && limit="timeout 5"
exec $limit "$3" -s "$2" info replication
"""
"""Runs inside the container, so that no path under the container's control is opened with the host's privileges."""


class RedisQuery(Struct, frozen=True):
    """A request for the replication state of a Redis instance. Its fields locate the instance on its host."""

    socket: str
    config: str = ""
    """Empty for the agent's default."""
    container: str = ""
    client: str = ""
    """The path of redis-cli inside the container."""
    offset: int = 0
    """The primary's replication offset. A replica that is behind it is given a moment to catch up."""


class RedisState(Struct, frozen=True):
    """The replication state that a Redis instance reports."""

    role: str
    """`master` or `slave`. Empty if the query failed."""
    error: str = ""
    is_linked: bool = False
    is_copying: bool = False
    history: str = ""
    """The replication ID. A replica shares it with its primary."""
    previous_history: str = ""
    """The replication ID before the last promotion."""
    offset: int = 0


def query_redis(query: RedisQuery) -> RedisState:
    """Return the replication state of a Redis instance, or the reason why the query failed."""
    state = _query_once(query)
    if state.is_linked and state.offset < query.offset:
        time.sleep(_CATCH_UP_S)
        return _query_once(query)
    return state


def _query_once(query: RedisQuery) -> RedisState:
    try:
        answer = (_ask_container(query) if query.container else _ask_socket(query)).decode(errors="replace")
    except OSError as error:
        return RedisState("", f"{error.filename or query.socket}: {error.strerror or error}")
    info = {key: value for key, _, value in (line.partition(":") for line in answer.splitlines())}
    offset = info.get("slave_repl_offset", info.get("master_repl_offset", ""))
    if not info.get("role") or not re.fullmatch(r"-?[0-9]{1,18}", offset):
        return RedisState("", answer.strip().removeprefix("-") or "Redis did not answer")
    return RedisState(
        info["role"],
        is_linked=info.get("master_link_status") == "up",
        is_copying=info.get("master_sync_in_progress") == "1",
        history=info.get("master_replid", ""),
        previous_history=info.get("master_replid2", ""),
        offset=int(offset),
    )


def _ask_socket(query: RedisQuery) -> bytes:
    usual = "/etc/redis.conf" if Path("/etc/redis.conf").is_file() else "/etc/redis/redis.conf"
    passwords = re.findall(rb"(?m)^[ \t]*requirepass[ \t]+(.*?)\s*$", Path(query.config or usual).read_bytes())
    with socket.socket(socket.AF_UNIX) as redis:
        redis.settimeout(_SOCKET_S)
        redis.connect(query.socket)
        with redis.makefile("rb") as answers:
            if passwords:
                redis.sendall(b"*2\r\n$4\r\nAUTH\r\n$%d\r\n%s\r\n" % (len(passwords[-1]), passwords[-1]))
                answers.readline(_ANSWER_BYTES_MAX)  # a wrong password also fails the next command
            redis.sendall(b"INFO replication\r\n")
            first = answers.readline(_ANSWER_BYTES_MAX).strip()
            return answers.read(int(first[1:])) if re.fullmatch(rb"\$[0-9]{1,6}", first) else first


def _ask_container(query: RedisQuery) -> bytes:
    inside = ["sh", "-c", _IN_CONTAINER, "sh", query.config, query.socket, query.client]
    command = ["timeout", "-s", "KILL", f"{_CONTAINER_S:g}", *exec_command(query.container), *inside]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as run:
        return run.stdout.read(_ANSWER_BYTES_MAX) if run.stdout is not None else b""
