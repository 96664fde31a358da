"""Describes the units that the `service` wizard is about to hand to the cluster: their parts, ports and data."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

from ipc.files.optional_files import text_or_empty
from lrmd.classes.systemd import unit_name
from lrmd.systemd.unit_states import NO_OP_PROGRAMS
from manage.health.failover_readiness.listeners import Listeners
from manage.health.failover_readiness.node_facts import Listener
from manage.health.failover_readiness.units import Unit, command_lines, parts_of, read_units, started_at, with_related
from manage.resources.service_files import packages, sources
from manage.resources.service_files.data_directories import DataDeclaration
from manage.resources.service_files.listing import FileList
from manage.wizards.unit_reports import UnitQuery, UnitReport
from ocf.lib.http_client import PageError, check_port, read_address

_ANSWER_S = 2.0
_PORTS_MAX = 8


def describe_units(query: UnitQuery) -> dict[str, UnitReport]:
    """Return a report for each unit that systemd has loaded."""
    units = with_related(read_units([unit_name(each) for each in query.units]))
    listeners, owners = Listeners(), packages.Owners()
    mounted = [resolve(each) for each in query.mounted for resolve in (os.path.normpath, os.path.realpath)]
    declaration = DataDeclaration(mounted, tuple(query.replicated), tuple(query.disposable))
    reports = {}
    for name in query.units:
        unit = units.get(unit_name(name), {})
        if unit.get("LoadState") != ["loaded"]:
            continue
        own = [each for each in parts_of(unit, units).values() if each.get("LoadState") == ["loaded"]]
        names = [each["Id"][0] for each in (unit, *own)]
        files = FileList(mounted, (), (), declaration)
        for pattern in query.files:
            files.add_requested(pattern)
        for each in (unit, *own):
            sources.add_unit(files, each)
        files.add_package_directories(owners)
        sources.add_open_files(files, names)
        if since := started_at(unit):
            files.add_changed_files(since + 1)
        is_service = names[0].endswith(".service")
        reports[name] = UnitReport(
            is_running=unit.get("ActiveState") == ["active"],
            parts=names[1:] if is_service and _is_umbrella(unit) else [],
            addresses=list(_answering(listeners.of(*names))) if is_service else [],
            data=files.data(owners),
        )
    return reports


def _is_umbrella(unit: Unit) -> bool:
    commands = (command_lines(unit, key) for key in ("ExecStartPre", "ExecStart", "ExecStartPost"))
    return all(program in NO_OP_PROGRAMS for each in commands for program, _ in each)


def _answering(listeners: Sequence[Listener]) -> Iterator[str]:
    """Yield the addresses that pass `check_tcp` now, and that the unit will have on every node and after a restart."""
    first, last = map(int, text_or_empty("/proc/sys/net/ipv4/ip_local_port_range").split() or (32768, 60999))
    ipv4 = {each.port for each in listeners if each.address in ("*", "0.0.0.0", "127.0.0.1")}
    ipv6 = {each.port for each in listeners if each.address in ("::", "::1")} - ipv4
    for port in sorted(each for each in ipv4 | ipv6 if not first <= each <= last)[:_PORTS_MAX]:
        address = str(port) if port in ipv4 else f"[::1]:{port}"
        try:
            check_port(read_address(address), _ANSWER_S)
        except PageError:
            continue
        yield address
