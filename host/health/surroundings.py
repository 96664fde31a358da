"""What no monitor sees, looked for on each node when somebody asks: units that start by themselves, services that were
started by hand, addresses that another machine uses, full disks, names that lead astray.

It is told and never acted on. An agent is asked only where a cheap look has found something.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

import msgspec

from cib.document import Document
from crmd.client import Client, ClientError
from host.joining.join_checks import about_resolving
from ipc import exit_codes
from ipc.decoding import from_json
from lrmd.messages import Operation
from manage.actions.other_nodes import AT_ONCE
from manage.agents.agent_process import ask_agent
from manage.agents.by_hand import operation_on
from manage.agents.metadata import read_metadata
from manage.backend import Backend
from manage.configuration.units_check import check_units, units_of
from manage.ground.remedy import Remedy, remedy
from manage.status.finding import RISK, UNSEEN, WRONG, Finding
from manage.status.not_running import listed
from ocf import arp
from ocf.agent import Exit
from ocf.netlink import Kernel
from pengine.explain.services import ADDRESSES
from pengine.local_zone import zone_here
from pengine.run.nodes import find_node
from pengine.run.working import Cluster, Node, Resource
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.vocabulary import CLONE, PRIMITIVE

MONITORS_MAX = 8
MONITOR_MS_MAX = 10_000
FULL_PERCENT = 99
_AZURE_NETWORK = "12:34:56:78:9a:bc"
"""With this hardware address Microsoft's cloud answers ARP in the place of every machine."""
_ARP_MS = 300
_ON = "on {}: "
_DIRECTORIES = ("directory", "pgdata", "datadir", "rundir")
_PID_FILES = ("pid", "pidfile", "pid_file", "state")
_PROGRAMS = ("binfile", "binary", "httpd")
_HOSTS = Path("/etc/hosts")
_ACTIVE_UNITS = "/run/systemd/units/invocation:"
_NOT_ASKED = (exit_codes.UNAVAILABLE, exit_codes.NO_HOST, exit_codes.INSUFFICIENT_PRIVILEGES, exit_codes.PROTOCOL)
"""Of an earlier version, just leaving, or not for this user to ask."""


class Observation(msgspec.Struct, frozen=True):
    """What one node has found. `{}` in the finding's text stands for all nodes that found the same."""

    finding: Finding | None = None
    names: dict[str, str] = {}
    """Where /etc/hosts lets the names of other nodes lead."""
    own: tuple[str, ...] = ()
    """The addresses that the node has."""


def about_surroundings(backend: Backend, told: Sequence[Finding]) -> list[Finding]:
    """Ask all members at once; what is `told` already is left out."""
    members = backend.client().state().members
    with ThreadPoolExecutor(AT_ONCE) as pool:
        sights = dict(zip(members, pool.map(_ask, members), strict=True))
    texts = {each.text for each in told}
    nodes: dict[bytes, tuple[Finding, list[str]]] = {}
    for member, seen in sights.items():
        for sight in seen:
            if sight.finding is not None and sight.finding.text.removeprefix(_ON) not in texts:
                nodes.setdefault(msgspec.json.encode(sight.finding), (sight.finding, []))[1].append(member)
    found = [
        msgspec.structs.replace(finding, text=finding.text.replace("{}", listed(names), 1))
        for finding, names in nodes.values()
    ]
    return [*found, *_astray(sights)]


def _ask(member: str) -> list[Observation]:
    try:
        with Client.connect() as client:
            output = client.look_around(member)
    except ClientError as error:
        return [] if error.rc in _NOT_ASKED else [_unseen(error.text)]
    seen = []
    for line in output.out.splitlines():
        with suppress(msgspec.MsgspecError):
            seen.append(from_json(line, Observation))
    why = (output.err.decode(errors="replace").strip().splitlines() or ["it took too long"])[-1]
    return [*seen, _unseen(why)] if output.code else seen


def _unseen(why: str) -> Observation:
    return Observation(
        Finding(UNSEEN, f"units, addresses and disks of the services on {{}} were not all looked at: {why}")
    )


def _astray(sights: dict[str, list[Observation]]) -> Iterator[Finding]:
    own = {member: addresses for member, seen in sights.items() for sight in seen if (addresses := sight.own)}
    for member, seen in sights.items():
        for name, address in (each for sight in seen for each in sight.names.items()):
            for found in about_resolving(member, name, [address], own.get(name, ())):
                yield Finding(RISK, found.text, Remedy("", (), found.remedy))


def look_around(read: Callable[[], bytes], name: str) -> Iterator[Observation]:
    """On this node, which has that name; what may hang comes last. `read` gives the CIB as it is then."""
    document = Document.from_bytes(read(), "the CIB")
    cluster = _cluster(document)
    node = find_node(cluster, name, name)
    if node is None:
        return
    with Kernel() as kernel:
        others = [each.name for each in cluster.nodes if each is not node]
        own = tuple(kernel.own_addresses())
        yield Observation(names=_in_hosts(others), own=own)
        for report in check_units(document.root):
            if report.code == "agent.enabled":
                yield Observation(Finding(RISK, _ON + report.at(0).sentence()))
        primitives = [each for each in cluster.by_id.values() if each.kind == PRIMITIVE and _is_watched(each)]
        probes = [(each, operation_on(cluster, each, "monitor", node)) for each in primitives]
        single = [(each, probe) for each, probe in probes if each.top().kind < CLONE]
        stations = [
            station for each, probe in single if node in each.found.running_on for station in _station(kernel, probe)
        ]
    with ThreadPoolExecutor(AT_ONCE * 4) as pool:
        yield from map(Observation, filter(None, pool.map(lambda each: _used_elsewhere(*each), stations)))
    absent = [probe for each, probe in single if node not in each.found.running_on]
    yield from map(Observation, _started_by_hand(absent, own, read, node))
    failed = {each.resource_id for each in cluster.failed_operations}
    here = [probe for each, probe in probes if node in each.found.running_on or each.base_id in failed]
    yield from map(Observation, _full_disks(here))


def _cluster(document: Document) -> Cluster:
    return read_cluster(unpack(document, zone_here()), int(time.time()))


def _is_watched(primitive: Resource) -> bool:
    return primitive.managed and not (primitive.removed or primitive.not_run or primitive.is_fence_device)


def _in_hosts(names: Sequence[str]) -> dict[str, str]:
    """Not by the resolver: that may take long while a network is down."""
    found: dict[str, str] = {}
    with suppress(OSError):
        for line in _HOSTS.read_text(encoding="utf-8", errors="replace").splitlines():
            address, *words = line.partition("#")[0].split() or [""]
            found = {name: address for name in words if name in names and ":" not in address} | found
    return found


# addresses


def _station(kernel: Kernel, probe: Operation) -> Iterator[tuple[str, arp.Station]]:
    ip = probe.parameters.get("ip", "")
    with suppress(ValueError, OSError):
        if probe.agent.type in ADDRESSES and ip_address(ip).version == 4:
            for address in kernel.addresses(ip):
                interface = kernel.interface(address.interface)
                if interface is not None and interface.resolves:
                    yield probe.resource, arp.Station(interface.name, interface.index, interface.mac, ip)


def _used_elsewhere(resource: str, station: arp.Station) -> Finding | None:
    """Asked twice, and while it is still here: an address that is just moving is answered for by the next node."""
    try:
        other = arp.holder(station, _ARP_MS)
        if other in (None, _AZURE_NETWORK) or arp.holder(station, _ARP_MS) != other:
            return None
        with Kernel() as kernel:
            if not kernel.addresses(station.ip):
                return None
    except OSError:
        return None
    text = (
        f"{station.ip} of {resource} on {{}} is used by another machine too ({other}): clients reach one or the other"
    )
    way = Remedy("", (), "take it from that machine; the switch knows its port by that hardware address")
    return Finding(WRONG, text, way, resources=(resource,))


# services


def _started_by_hand(
    absent: list[Operation], own: Sequence[str], read: Callable[[], bytes], node: Node
) -> Iterator[Finding]:
    programs = _programs()
    suspects = [each for each in absent if _has_traces(each, own, programs) and not _is_costly(each)][:MONITORS_MAX]
    with ThreadPoolExecutor(MONITORS_MAX) as pool:
        running = [each.resource for each, runs in zip(suspects, pool.map(_runs, suspects), strict=True) if runs]
    if not running:
        return
    cluster = _cluster(Document.from_bytes(read(), "the CIB"))  # which may have moved it here meanwhile
    for name in running:
        resource = cluster.by_id.get(name)
        nodes = [each.name for each in resource.found.running_on] if resource is not None else [node.name]
        if node.name not in nodes:
            beside = f"beside the cluster's own on {listed(nodes)}" if nodes else "and the cluster holds it for stopped"
            way = remedy("crm resource refresh", name, text="stop it there by hand; or {}, which restarts it")
            yield Finding(WRONG, f"{name} runs on {{}} without the cluster, {beside}", way, resources=(name,))


def _programs() -> set[str]:
    found = set()
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            found.add((process / "comm").read_text(encoding="utf-8", errors="replace").strip())
    return found


def _has_traces(probe: Operation, own: Sequence[str], programs: set[str]) -> bool:
    given, agent = probe.parameters, probe.agent
    if agent.type in ADDRESSES:
        return given.get("ip", given.get("ipv6addr")) in own
    if agent.type == "Filesystem":
        return f" {given.get('directory', '').rstrip('/')} " in Path("/proc/mounts").read_text(errors="replace")
    units = units_of(agent.standard, agent.type)
    names = {agent.type, *(each.partition(".")[0] for each in units)}
    names |= {os.path.basename(given[name]) for name in _PROGRAMS if name in given}
    return (
        any(os.path.lexists(_ACTIVE_UNITS + unit) for unit in units)
        or any(name[:15] in programs for name in names)
        or any(os.path.isabs(given.get(name, "")) and os.path.exists(given[name]) for name in _PID_FILES)
    )


def _is_costly(probe: Operation) -> bool:
    if probe.agent.standard != "ocf":
        return False  # the times in the meta-data of units and scripts are the same for all
    metadata = read_metadata(probe.agent.standard, probe.agent.provider, probe.agent.type)
    return metadata is None or metadata.has_costly_monitor


def _runs(probe: Operation) -> bool:
    return ask_agent(msgspec.structs.replace(probe, timeout_ms=min(probe.timeout_ms, MONITOR_MS_MAX))).code == Exit.OK


# disks


def _full_disks(probes: list[Operation]) -> Iterator[Finding]:
    seen = set()
    for probe in probes:
        for path in filter(os.path.isabs, (probe.parameters.get(name, "") for name in _DIRECTORIES)):
            try:
                device, disk = os.stat(path).st_dev, os.statvfs(path)
            except OSError:
                continue
            used = disk.f_blocks - disk.f_bfree
            has_no_room = bool(disk.f_blocks) and used * 100 >= FULL_PERCENT * (used + disk.f_bavail)
            has_no_inodes = bool(disk.f_files) and not disk.f_favail
            if device in seen or disk.f_flag & os.ST_RDONLY or not (has_no_room or has_no_inodes):
                continue
            seen.add(device)
            left = disk.f_bavail * disk.f_frsize >> 20
            what = f"is full ({left} MiB are free)" if has_no_room else "can take no more files (no inode is free)"
            level = WRONG if has_no_inodes or not left else RISK
            way = Remedy("", (), "make room there; then 'crm resource cleanup' starts what has failed")
            yield Finding(level, f"{path} of {probe.resource} on {{}} {what}", way, resources=(probe.resource,))
