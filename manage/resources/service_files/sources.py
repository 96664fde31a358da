"""Fills a primitive's file list from its systemd unit and its agent's parameters.

The service's processes are not examined, so that the list is the same under any load and on a stopped node.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from ipc.system.programs import run_program
from manage.health.failover_readiness.node_facts import Listener
from manage.health.failover_readiness.requirements import PROGRAM_S
from manage.health.failover_readiness.units import (
    Unit,
    command_lines,
    environment_files,
    has_own_files,
    read_units,
    started_at,
    words_of,
)
from manage.resources.service_files.items import FILES_MAX, Item
from manage.resources.service_files.listing import FileList
from manage.resources.service_files.path_rules import is_node_specific, is_shared_directory
from ocf.lib import process_table
from ocf.lib.process_table import ProcessInfo
from ocf.lib.run_program import SYSTEM_PATH

PROGRAM_PARAMETERS = ("binfile", "binary", "bin", "client_bin", "client_binary", "pgctl", "psql", "httpd")
CONFIGURATION_PARAMETERS = ("config", "configfile", "conffile", "config_file")
_WRITTEN_PARAMETER = re.compile(r"data|log|pid|state|socket|lock|tmp|run|^directory$")
DATA_PARAMETERS = ("datadir", "pgdata", "data_dir")
_UNIT_DIRECTORIES = ("/etc/systemd/system", "/etc/systemd/system.control")
_MANAGED_DIRECTORIES = {
    "StateDirectory": "/var/lib", "LogsDirectory": "/var/log", "CacheDirectory": "/var/cache",
    "RuntimeDirectory": "/run",
}  # fmt: skip
_PRIVILEGED_PORTS = 1024


class RunningSystem:
    """The listening sockets of this node, read once and only if needed."""

    @cached_property
    def servers(self) -> dict[str, str]:
        """The unit that listens on each Unix socket and TCP port."""
        output = run_program(["ss", "-Hltxnp"], timeout_s=PROGRAM_S, env={"PATH": SYSTEM_PATH}).raw_output
        found = {}
        for line in os.fsdecode(output).splitlines():
            address, pid = line.split()[4], re.search(r"pid=(\d+)", line)
            if pid and (process := process_table.find(int(pid[1]))) and (unit := _unit_of(process)):
                found[address if address.startswith("/") else address.rpartition(":")[2]] = unit
        return found


def _unit_of(process: ProcessInfo) -> str:
    found = re.search(r"/([^/\n]+\.service)$", process.read("cgroup"), re.MULTILINE)
    return found[1] if found else ""


def add_unit(files: FileList, unit: Unit) -> None:
    """Add a unit's own files, environment files, directories and commands."""
    name, fragment = unit["Id"][0], unit.get("FragmentPath", [""])[0]
    for directory in _UNIT_DIRECTORIES:
        files.add_optional(f"{directory}/{name}.d")
    for suffix in ("", ".wants", ".requires"):
        files.add_optional(f"{_UNIT_DIRECTORIES[0]}/{name}{suffix}")
    if fragment and not fragment.startswith("/run/"):
        files.add_unit_file(fragment)
    for path in words_of(unit, "DropInPaths"):
        files.add_path(path)
    for path, _ in environment_files(unit):
        files.add_environment_file(path)
    for key, base in _MANAGED_DIRECTORIES.items():  # systemd creates these directories at each start.
        files.exclude(f"{base}/{each}" for each in words_of(unit, key))
    for each in words_of(unit, "StateDirectory"):
        files.add_state(f"/var/lib/{each}")
    if has_own_files(unit):
        return
    user = "" if unit.get("DynamicUser") == ["yes"] else unit.get("User", [""])[0]
    files.user = "" if user in ("root", "0") else user
    files.add_user(files.user)
    files.add_owned_directories(started_at(unit))
    for path in (word.lstrip("-+") for word in words_of(unit, "ReadWritePaths")):
        if path.count("/") == 1 and is_shared_directory(path):
            files.add_written(path, is_data=False)
        elif not path.startswith("/etc/"):  # Some servers may rewrite their configuration.
            files.add_state(path)
    directory = unit.get("WorkingDirectory", [""])[0].lstrip("!-")
    if os.path.isabs(directory):
        files.add_application(directory)
    files.add_conventional_paths(name.rpartition(".")[0].partition("@")[0])
    files.add_text("\n".join(unit.get("Environment", ())))
    for key in ("ExecStartPre", "ExecStart", "ExecStartPost"):
        for program, arguments in command_lines(unit, key):
            _add_command(files, program, arguments, directory, is_main=key == "ExecStart")
    files.add_runtime_directories(may_create=not files.user or "ExecStartPre" in unit)
    if name.endswith(".service"):
        files.add(Item("directory", "/tmp"))


def _add_command(files: FileList, program: str, arguments: Sequence[str], directory: str, *, is_main: bool) -> None:
    if is_main or not files.is_system_path(program):
        files.add_program(program)
    for word in arguments:
        path = os.path.join(directory, word)
        if not word.startswith("-") and files.is_script(path):
            files.add_program(path)
    files.add_text(" ".join(arguments))


def add_parameters(files: FileList, given: Mapping[str, str], packaged: Sequence[Unit]) -> None:
    """Add the paths in an agent's parameters. `packaged` are the distribution's units for the same server."""
    for name, value in sorted(given.items(), key=lambda pair: not _WRITTEN_PARAMETER.search(pair[0])):
        if not os.path.isabs(value):
            files.add_text(value if name.endswith("options") else "")
        elif name in PROGRAM_PARAMETERS:
            files.add_program(value, has_configuration=False)
        elif name == "workdir":
            files.add_application(value)
        elif _WRITTEN_PARAMETER.search(name):
            files.add_written(value, is_data=name in DATA_PARAMETERS)
        else:
            if packaged and name in CONFIGURATION_PARAMETERS and value.startswith("/etc/"):
                files.add_path(os.path.dirname(value))
            files.add_path(value)
    files.add_user(given.get("pgdba") or given.get("user", ""))
    for word in given.get("cmdline_options", "").split():
        if files.is_script(word):
            files.add_program(word)
    has_own_configuration = not given.keys().isdisjoint((*CONFIGURATION_PARAMETERS, "pgdata"))
    for fragment in (path for each in packaged for path in each.get("FragmentPath", ())):
        files.add_packaged_unit(fragment, has_configuration=not has_own_configuration)


def add_open_files(files: FileList, units: Collection[str]) -> None:
    """Add the files that the units' processes have open for writing at this moment.

    Only the wizard uses this, to ask for a declaration. A health check must not depend on the moment.
    """
    for process in (each for each in process_table.scan() if _unit_of(each) in units):
        with suppress(OSError):
            for number in os.listdir(process.path("fd"))[:FILES_MAX]:
                path = process.link(f"fd/{number}")
                with suppress(OSError):  # The mode of the link shows how the file was opened.
                    if os.path.isabs(path) and os.lstat(process.path(f"fd/{number}")).st_mode & stat.S_IWUSR:
                        files.add_written(path, is_data=int(number) > 2 and not is_node_specific(path))


def add_local_servers(files: FileList, system: RunningSystem, managed: Collection[str]) -> None:
    """Add the servers that start at boot, and whose socket the service's files mention.

    `managed` are the units that the cluster starts, directly or as a dependency.
    """
    if names := sorted({system.servers[each] for each in files.sockets if each in system.servers} - {*managed}):
        for name, unit in read_units(names).items():
            if unit.get("UnitFileState") == ["enabled"] and not name.startswith(("heartbeat.", "pacekeeper-")):
                files.add(Item("unit", name))
                for path in sorted(each for each in files.sockets if each.startswith("/")):
                    if system.servers.get(path) == name:
                        files.add(Item("runtime", path))


def add_kernel_settings(files: FileList, listeners: Sequence[Listener], own_addresses: Collection[str]) -> None:
    """Add the settings without which the service could not bind its sockets."""
    for listener in listeners:
        if listener.address not in ("*", "0.0.0.0", "::", "127.0.0.1", "::1", *own_addresses):
            name = f"net.ipv{6 if ':' in listener.address else 4}.ip_nonlocal_bind"
            if _setting(name, 0):
                files.add(Item("sysctl", name))
        name = "net.ipv4.ip_unprivileged_port_start"
        if files.user and _setting(name, _PRIVILEGED_PORTS) <= listener.port < _PRIVILEGED_PORTS:
            files.add(Item("sysctl", name))


def _setting(name: str, default: int) -> int:
    with suppress(OSError, ValueError):
        return int(Path("/proc/sys", name.replace(".", "/")).read_text(encoding="ascii"))
    return default
