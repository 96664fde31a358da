"""Checks that systemd could start a unit on this node."""

from __future__ import annotations

import os
import re
import shlex
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from string import Template

from ipc.system.programs import ProgramError, run_program, systemctl
from lrmd.systemd.resource_units import LOCAL_UNITS, is_needed_by_machine
from manage.health.failover_readiness.requirements import PROGRAM_S, Requirements
from ocf.agent import Call
from ocf.lib.run_program import SYSTEM_PATH
lazy from manage.health.failover_readiness import servers
lazy from ocf import apache

Unit = dict[str, list[str]]
"""The non-empty values of each property that `systemctl show` prints."""

_PROPERTIES = (
    "Id,LoadState,ExecStartPre,ExecStart,Environment,EnvironmentFiles,User,DynamicUser,RootDirectory,RootImage,"
    "BindPaths,BindReadOnlyPaths,ExecStartPost,WorkingDirectory,FragmentPath,DropInPaths,UnitFileState,Triggers,"
    "Requires,Requisite,BindsTo,Wants,ReadWritePaths,StateDirectory,LogsDirectory,CacheDirectory,RuntimeDirectory,"
    "ConsistsOf,BoundBy,Group,SupplementaryGroups,InactiveExitTimestampMonotonic,ActiveState,Where"
)
_COMMAND = re.compile(r"\{ path=(.*?) ; argv\[\]=(.*?) ; ignore_errors=(yes|no)")
_ASSIGNMENT = re.compile(r"^(\w+)=[\"']?(.*?)[\"']?\s*$", re.MULTILINE)
_ENCRYPTED = re.compile(r"^LoadCredentialEncrypted=([\w.-]+):(/\S+)", re.MULTILINE)
REQUIRING = ("Requires", "Requisite", "BindsTo")
_STARTING = ("Triggers", "Wants", *REQUIRING)
_UNKNOWN: Unit = {}
_KINDS = (".service", ".socket", ".mount", ".timer", ".path", ".target")
_LOAD_ERRORS = {"not-found": "does not exist", "masked": "is masked"}


def read_units(names: Sequence[str]) -> dict[str, Unit]:
    """Query systemd once for all units. The result is empty if the query fails."""
    units: dict[str, Unit] = {}
    if not names:
        return units
    with suppress(ValueError, ProgramError):
        output = systemctl("show", f"--property={_PROPERTIES}", "--", *names, timeout_s=PROGRAM_S).raw_output
        for name, block in zip(names, os.fsdecode(output).split("\n\n"), strict=True):
            for key, _, value in (line.partition("=") for line in block.splitlines()):
                if value:
                    units.setdefault(name, {}).setdefault(key, []).append(value)
        return units
    return {}


def related_units(unit: Unit, *properties: str) -> list[str]:
    """Return the units in the given properties, such as `Requires`, without slices and devices."""
    names = (word for key in properties for line in unit.get(key, ()) for word in line.split())
    return [each for each in names if each.endswith(_KINDS) and not each.startswith("-")]


def words_of(unit: Unit, key: str) -> list[str]:
    return [word for line in unit.get(key, ()) for word in line.split()]


def with_related(units: Mapping[str, Unit]) -> dict[str, Unit]:
    """Add the units that these trigger, start or require, and likewise those of their parts."""
    found, pending = dict(units), list(units.values())
    while names := sorted({name for each in pending for name in related_units(each, *_STARTING)} - found.keys()):
        found |= dict.fromkeys(names, _UNKNOWN) | read_units(names)
        pending = [found[name] for each in pending for name in parts_of(each, found) if name in names]
    return {name: each for name, each in found.items() if each is not _UNKNOWN}


def parts_of(unit: Unit, units: Mapping[str, Unit]) -> dict[str, Unit]:
    """Return the units that a unit triggers, those that it starts and stops, and its unpackaged dependencies."""
    found: dict[str, Unit] = {}
    for current in (queue := [unit]):
        own = {*related_units(current, "Triggers", "ConsistsOf", "BoundBy")}
        for name in related_units(current, *_STARTING):
            other = units.get(name, _UNKNOWN)
            is_local = other.get("FragmentPath", [""])[0].startswith(LOCAL_UNITS) and not name.endswith(".mount")
            is_part = (name in own and other is not _UNKNOWN) or (is_local and not is_needed_by_machine(name))
            if is_part and name not in (*found, *unit.get("Id", ())):
                found[name] = other
                queue.append(other)
    return found


def started_at(unit: Unit) -> float:
    """Return the Unix time at which an active unit was started, or 0."""
    if unit.get("ActiveState") != ["active"]:
        return 0
    return time.time() - time.monotonic() + int(unit.get("InactiveExitTimestampMonotonic", ["0"])[0]) / 1e6 - 1


def command_lines(unit: Unit, key: str) -> Iterator[tuple[str, list[str]]]:
    """Yield the program and the arguments of each command in a property such as `ExecStart`."""
    for program, line, _ in _COMMAND.findall("\n".join(unit.get(key, ()))):
        yield program, line.split()[1:]


def environment_files(unit: Unit) -> Iterator[tuple[str, bool]]:
    """Yield the path or pattern of each environment file, and whether the unit requires it."""
    for path, _, flag in (line.rpartition(" ") for line in unit.get("EnvironmentFiles", ())):
        yield path, flag == "(ignore_errors=no)" and "*" not in path


def check_required_units(needs: Requirements, unit: Unit, units: Mapping[str, Unit]) -> None:
    """Check that the units without which a unit cannot start are loaded."""
    for name in related_units(unit, *REQUIRING):
        if not name.endswith(".mount") and (state := units.get(name, {}).get("LoadState", [""])[0]) in _LOAD_ERRORS:
            needs.report("unit", name, f"the required unit {name} {_LOAD_ERRORS[state]}", "if-different")


def check_unit(needs: Requirements, name: str, unit: Unit | None, *, is_passive: bool) -> None:
    """Check a unit's state, user, environment files and programs, and the configuration of a known server."""
    if unit is None:
        needs.report("unit", name, f"systemd did not describe {name}", "not-checked")
    elif (state := unit["LoadState"][0]) != "loaded":
        needs.report("unit", name, f"the unit {name} {_LOAD_ERRORS.get(state, f'cannot be loaded ({state})')}")
    elif has_own_files(unit):
        needs.report("unit", name, f"{name} has its own view of the filesystem", "not-checked")
    else:
        _check_commands(needs, unit, is_passive=is_passive)
        if debian := re.fullmatch(r"postgresql@([\d.]+)-(.+)\.service", name):
            needs.program(f"/usr/lib/postgresql/{debian[1]}/bin/postgres")
            configuration = f"/etc/postgresql/{debian[1]}/{debian[2]}/postgresql.conf"
            servers.check_postgresql(needs, configuration, "", needs.user("postgres"))


def has_own_files(unit: Unit) -> bool:
    """Return whether a unit sees other files than this process. Bound sockets and devices do not count."""
    bound = (word for key, lines in unit.items() if key.startswith("Bind") for line in lines for word in line.split())
    has_root = "RootDirectory" in unit or "RootImage" in unit
    return has_root or not all(each.lstrip("-").startswith(("/dev/", "/run/")) for each in bound)


def _check_commands(needs: Requirements, unit: Unit, *, is_passive: bool) -> None:
    user = None if unit.get("DynamicUser") == ["yes"] else needs.user(unit.get("User", [""])[0])
    for group in () if unit.get("DynamicUser") == ["yes"] else words_of(unit, "Group"):
        needs.group(group)
    for group in words_of(unit, "SupplementaryGroups"):
        needs.group(group)
    _check_credentials(needs, unit)
    environment = _environment(needs, unit)
    for program, _, is_optional in _COMMAND.findall("\n".join(unit.get("ExecStartPre", ()))):
        if is_optional == "no":
            needs.program(program)
    for program, line, is_optional in _COMMAND.findall("\n".join(unit.get("ExecStart", ()))):
        if not needs.program(program, "certain" if is_optional == "no" else "if-different"):
            continue
        needs.libraries(program)
        # systemctl does not quote the arguments, so only single words are reliable.
        words = Template(line).safe_substitute(environment).split()[1:]
        server = os.path.basename(program)
        if server == "nginx":
            options = (
                word for key in ("-c", "-p") for each in servers.option_values(words, key) for word in (key, each)
            )
            servers.check_nginx(needs, [program, *options], is_passive=is_passive)
        elif server == "haproxy":
            servers.check_haproxy(needs, [program, *words], environment, is_passive=is_passive)
        elif server == "apachectl" and "APACHE_CONFDIR" not in environment:
            defaults = Call({each.name: each for each in apache.AGENT.parameters}, {})
            servers.check_apache(needs, defaults, is_passive=is_passive)
        else:
            for path in (word.rpartition("=")[2] for word in words):
                if os.path.isabs(path) and not path.startswith(("/run/", "/var/", "/tmp/", "/dev/")):
                    needs.file(path, "if-different", user)


def _check_credentials(needs: Requirements, unit: Unit) -> None:
    """Decrypt each encrypted credential, because its key belongs to one machine. systemctl does not show them."""
    text = "\n".join(map(needs.read, (*unit.get("FragmentPath", ()), *words_of(unit, "DropInPaths"))))
    for name, path in _ENCRYPTED.findall(text):
        if needs.file(path):
            command = ["systemd-creds", "decrypt", f"--name={name}", path, "-"]
            if run_program(command, check=False, timeout_s=PROGRAM_S, env={"PATH": SYSTEM_PATH}).code:
                needs.report("credential", path, f"this node cannot decrypt the credential {path}", "if-different")
    if re.search(r"^SetCredentialEncrypted=\S", text, re.MULTILINE):
        needs.report(
            "credential", "", "the unit contains a credential that was encrypted for one machine", "not-checked"
        )


def _environment(needs: Requirements, unit: Unit) -> dict[str, str]:
    assignments = [word for line in unit.get("Environment", ()) for word in shlex.split(line)]
    for path, is_required in environment_files(unit):
        if is_required:
            needs.file(path)
        assignments.append(needs.read(path))
    return dict(_ASSIGNMENT.findall("\n".join(assignments)))
