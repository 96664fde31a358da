"""Checks whether the agent could run a database on this node. It changes nothing."""

import errno
import os
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

from msgspec import Struct

from ocf.agent import AgentError
from ocf.postgres.config_text import parse_settings
from ocf.postgres.instance import Instance
from ocf.postgres.records import Position

_REACH_S = 3.0
_PARALLEL_CONNECTIONS = 32
_NAMED_FILES = 3


class Preflight(Struct):
    """The facts about one node. Problems prevent the setup, and warnings describe its side effects."""

    problems: list[str]
    warnings: list[str]
    version: int = 0
    """The major version of the server programs, or 0 if they are unusable."""
    system_id: str = ""
    was_replicated: bool = False
    tablespaces: list[str] = []
    is_standby: bool = False
    checkpoint: Position | None = None
    """The last checkpoint of the node's copy, if it has one."""
    writes_after_checkpoint: bool = False
    """Whether the copy is a running or crashed primary, whose WAL continues after the checkpoint."""


def check_node(instance: Instance, peers: list[str], tablespaces: list[str]) -> Preflight:
    """Check the programs, the data, the configuration, and the connections to the other nodes' database port.

    `tablespaces` are the directories that a clone of the primary would fill.
    """
    found = Preflight([], [])
    is_primary = instance.call.text("initial_primary") == instance.node
    try:
        _ = instance.installation.owner, instance.installation.bindir
    except AgentError as error:  # A node without PostgreSQL may only be there for quorum.
        (found.problems if is_primary else found.warnings).append(error.reason)
        return found
    try:
        found.version = instance.installation.require_supported_version()
        found.system_id = instance.data.system_id()
        found.was_replicated = instance.data.lineage() is not None
        found.problems += _network_problems(instance, peers)
        found.problems += _data_problems(instance, is_primary)
        if found.system_id:
            data = instance.data
            found.is_standby, found.checkpoint = data.is_standby(), data.last_checkpoint()
            found.writes_after_checkpoint = data.has_left_recovery() and not data.has_written_shutdown_checkpoint()
            found.tablespaces = sorted(
                map(os.readlink, filter(Path.is_symlink, instance.data.path.glob("pg_tblspc/*")))
            )
        else:
            found.problems += _tablespace_problems(instance, tablespaces)
        found.warnings += _data_warnings(instance, is_primary)
        if is_primary and found.system_id:
            found.problems += _configuration_problems(instance, max(1, len(peers)))
            overridden = instance.config.future_overrides()
            found.warnings += [f"the agent will override {each.name} in {each.place}" for each in overridden]
    except AgentError as error:
        found.problems.append(error.reason)
    except OSError as error:
        found.problems.append(f"cannot access {error.filename} as the database's user: {error.strerror}")
    return found


def _network_problems(instance: Instance, peers: list[str]) -> Iterator[str]:
    port = instance.call.number("port")
    if not instance.server.postmaster() and _is_in_use(port):
        yield f"port {port} is in use. Stop the other server, or choose another port"
    with ThreadPoolExecutor(_PARALLEL_CONNECTIONS) as pool:
        yield from filter(None, pool.map(partial(_connection_problem, port), peers))


def _is_in_use(port: int) -> bool:
    for family in (socket.AF_INET, socket.AF_INET6):
        try:
            with socket.socket(family) as listener:
                listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                listener.bind(("", port))
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                return True
    return False


def _connection_problem(port: int, host: str) -> str:
    """No server listens yet, so a refused connection shows that the port is reachable."""
    try:
        with suppress(ConnectionRefusedError):
            socket.create_connection((host, port), _REACH_S).close()
    except socket.gaierror, UnicodeError:
        return f"cannot resolve the name {host}. Add it to /etc/hosts"
    except OSError as error:
        return f"cannot reach {host} on port {port}: {error.strerror or error}. Open the port in the firewall"
    return ""


def _data_problems(instance: Instance, is_primary: bool) -> Iterator[str]:
    data = instance.data
    if not data.system_id():
        if not data.is_empty():
            yield f"{data.path} is neither empty nor a PostgreSQL data directory"
        elif data.path.is_mount():
            yield f"{data.path} is a mount point. Use a subdirectory as pgdata"
        if instance.call.is_set("config") and (is_primary or not instance.call.flag("copy_config")):
            instance.installation.own_config()
    elif data.has_unfinished_restore():
        yield f"{data.path} holds a restored backup. Complete its recovery, and stop the server"
    elif is_primary and (tables := data.filled_unlogged_tables()):
        yield (
            f"a failover empties unlogged tables, and these contain data: {', '.join(tables[:_NAMED_FILES])}. "
            "Find them in pg_class with relpersistence = 'u', and execute ALTER TABLE ... SET LOGGED or TRUNCATE"
        )


def _tablespace_problems(instance: Instance, directories: list[str]) -> Iterator[str]:
    for path in map(Path, directories):
        existing = next(each for each in (path, *path.parents) if each.exists())
        with instance.installation.as_owner():
            is_writable = os.access(existing, os.W_OK, effective_ids=True)
        if not is_writable or (existing == path and any(path.iterdir())):
            yield f"the tablespace {path} must be an empty directory of user {instance.installation.owner.pw_name}"


def _data_warnings(instance: Instance, is_primary: bool) -> Iterator[str]:
    data, config = instance.data, instance.installation.config_candidates()[-1]
    if instance.server.postmaster():
        yield "PostgreSQL is running, and the cluster may restart it"
    if is_primary and (data.path / "pg_wal").is_symlink():
        yield "pg_wal is a symbolic link, but the standbys will store their WAL in the data directory"
    may_copy = not is_primary and data.is_empty() and instance.call.flag("copy_config")
    if may_copy and config.is_file() and instance.access_rules.block() is None:
        yield f"{config.parent} will be replaced with the primary's, and kept as {data.path}.config-TIME"


def _configuration_problems(instance: Instance, standbys: int) -> Iterator[str]:
    config, settings = instance.config, {}
    with suppress(ValueError):
        settings = parse_settings(instance.call.text("settings"))
    if (directory := config.value("data_directory")) and os.path.realpath(directory) != str(instance.data.path):
        yield f"{instance.installation.own_config()} belongs to the data directory {directory}"
    if (settings.get("wal_level") or config.configured("wal_level")) == "minimal":
        yield "wal_level is minimal, expected replica or logical"
    # A clone uses two senders.
    for name, needed in (("max_wal_senders", standbys + 1), ("max_replication_slots", standbys)):
        if (value := settings.get(name) or config.configured(name)).isdecimal() and int(value) < needed:
            yield f"{name} is {value}, but at least {needed} are needed"
    for path in (config.hba_file(), config.ident_file()):
        if not path.is_file():
            yield f"{path} does not exist"
