"""Inspects this node for problems that monitor operations cannot detect.

These are unguarded resource units, manually started copies of services, duplicate IP addresses, failing disks
and wrong entries in /etc/hosts. They are only reported, never corrected. An agent is run only if a cheap check has
found a sign of its service.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import msgspec

from cib.configuration import MachineAddress, remote_nodes
from cib.document import Document
from cib.values.attribute_names import base_name
from crmd.classic_import.unapplied_edit import unapplied_edit
from crmd.recorded.guard_plan import GuardPlan
from heartbeat.preflight_checks import next_boot_errors
from ipc.access.secret_masking import MASK
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.system.programs import systemctl
from ipc.system.start_guard_files import is_guarded
from ipc.version import VERSION
from lrmd.messages import Operation
from lrmd.systemd.resource_units import units_of
from manage.common.suggested_fix import advise
from manage.configuration.checks.systemd_units_check import is_unit_active
from manage.fencing.sbd.health.sbd_delay_checks import about_local_delays
from manage.health.failover_readiness.local_checks import check_local_node
from manage.health.failover_readiness.units import read_units
from manage.health.findings.health_finding import RISK, WRONG, Finding
from manage.health.node_checks.cluster_directories import about_cluster_disks
from manage.health.node_checks.filesystem_checks import about_boot_mounts, about_disks
from manage.health.node_checks.network_managers import about_network_managers
from manage.health.node_checks.observation import CANNOT_START, Observation
from manage.health.node_checks.remote_node_port_check import about_port
from manage.installation.system.system_files import REMOTE
from manage.nodes.remote_execution.run_on_nodes import PARALLEL_NODES_MAX
from manage.resources.agents.agent_process import run_agent_locally
from manage.resources.agents.manual_operations import operation_on
from manage.resources.agents.metadata import read_metadata
from manage.resources.service_files.examination import hosts_entries
from manage.state.history.log_locations import log_of
from manage.state.status.stopped_resources import listed
from ocf.agent import Exit
from ocf.lib import arp, process_table
from ocf.lib.netlink import Kernel, KernelInterface
from pengine.constants import ADDRESSES, CLONE, PRIMITIVE, STOPPED
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.nodes import find_node, is_connecting

MONITORS_MAX = 8
MONITOR_MS_MAX = 10_000
_PID_FILES = ("pid", "pidfile", "pid_file", "state")
_PROGRAMS = ("binfile", "binary", "httpd")
_HOSTS = Path("/etc/hosts")


def inspect_local_node(
    document: Document, cluster: Cluster, node: Node, read: Callable[[], bytes], deadline: float
) -> Iterator[Observation]:
    """Run all node-level health checks on this node.

    Checks that may hang run last. The callback `read` returns the current CIB. No failover check begins after
    `deadline`, which is a monotonic time.
    """
    with Kernel() as kernel:
        others = [each.name for each in cluster.nodes if each is not node]
        own = tuple(kernel.own_addresses())
        yield Observation(names=_in_hosts(others), own=own, version=VERSION)
        yield from map(Observation, _about_unguarded_units(document, node.name))
        primitives = [each for each in cluster.by_id.values() if each.kind == PRIMITIVE and _is_watched(each)]
        probes = [(each, operation_on(cluster, each, "monitor", node)) for each in primitives]
        single = [(each, probe) for each, probe in probes if each.top().kind < CLONE]
        stations = [
            station for each, probe in single if node in each.found.running_on for station in _station(kernel, probe)
        ]
        hosted = [probe for each, probe in probes if not node.is_remote_kind or node in each.found.running_on]
        interfaces = _address_interfaces(kernel, hosted)
    with ThreadPoolExecutor(PARALLEL_NODES_MAX * 4) as pool:
        ports = pool.map(
            lambda each: about_port(*each), () if node.is_remote_kind else _disconnected(document, cluster)
        )
        yield from map(Observation, filter(None, pool.map(lambda each: _used_elsewhere(*each), stations)))
        yield from map(Observation, filter(None, ports))
    yield from map(Observation, _disabled_at_boot(node))
    for interface, resources in interfaces.items():
        yield from map(Observation, about_network_managers(interface, sorted(resources)))
    # A remote node reads masked parameters, with which an agent must not log in to a service.
    absent = [
        probe for each, probe in single if node not in each.found.running_on and MASK not in probe.parameters.values()
    ]
    yield from map(Observation, _unmanaged_copies(absent, own, read, node))
    yield from map(Observation, about_boot_mounts(probe for _, probe in single))
    failed = {each.resource_id for each in cluster.failed_operations}
    here = [probe for each, probe in probes if node in each.found.running_on or each.base_id in failed]
    yield from map(Observation, about_disks(here))
    directories = NodeDirectories.from_environment()
    bad_disks = list(about_cluster_disks(directories.cib, log_of(directories).parent, directories.run))
    yield from map(Observation, bad_disks)
    if not (node.is_remote_kind or bad_disks):  # reading a stalled disk would hang
        yield from map(Observation, about_next_start(directories, node.name))
    yield from map(Observation, about_local_delays(document, node.name))
    if not bad_disks:
        yield from (Observation(failover=each) for each in check_local_node(cluster, node, deadline))


def _disconnected(document: Document, cluster: Cluster) -> Iterator[tuple[str, MachineAddress]]:
    """Yield the remote and guest nodes whose connection has failed, hangs, or was closed by the node."""
    failed = {each.resource_id for each in cluster.failed_operations}
    for name, configured in remote_nodes(document).items():
        node = find_node(cluster, name, name)
        if node is None or node.connection is None or node.connection.settings.target_role == STOPPED:
            continue
        is_lost = not node.online and (name in failed or bool(node.status_attributes.get("absent")))
        if is_lost or is_connecting(node):
            yield name, configured.address


def _disabled_at_boot(node: Node) -> Iterator[Finding]:
    unit = REMOTE if node.is_remote_kind else "heartbeat.service"
    if not is_unit_active(unit):
        return
    if systemctl("is-enabled", unit, check=False).output.strip() == "disabled":
        way = advise("Enable the unit", "systemctl enable", unit, on=node.name)
        summary, cause = f"{unit} is disabled on {{}}", "the node will not rejoin the cluster after a reboot"
        yield Finding.of(RISK, "surroundings.not-enabled", summary, cause, remedy=way)


def _about_unguarded_units(document: Document, node: str) -> Iterator[Finding]:
    """Report the enabled units that the node could not guard. In a finding's text, `{}` stands for the node's name."""
    for unit in read_units(_without_guard(document, node)).values():
        if unit.get("UnitFileState") == ["enabled"] and not is_guarded(name := unit["Id"][0]):
            yield Finding.of(
                RISK,
                "surroundings.unit-enabled",
                f"{name} on {{}} starts at boot, outside the cluster's control",
                "the machine itself needs the unit, or /etc/systemd/system is not writable",
                remedy=advise("Clone the resource if every node needs the unit. Otherwise read the node's log"),
            )


def _without_guard(document: Document, node: str) -> list[str]:
    wanted = GuardPlan(document, int(time.time())).for_node(node)
    return [each.name for each in wanted.units if not is_guarded(each.name)]


def _is_watched(primitive: Resource) -> bool:
    return primitive.managed and not (primitive.removed or primitive.not_run or primitive.is_fence_device)


def _in_hosts(names: Sequence[str]) -> dict[str, str]:
    """Look up IPv4 addresses directly in /etc/hosts. The resolver could block during a network failure."""
    return {name: address for name, address in hosts_entries(_HOSTS, only_ipv4=True).items() if name in names}


# addresses


def _address_interfaces(kernel: Kernel, probes: list[Operation]) -> dict[KernelInterface, set[str]]:
    """Return the virtual IP resources by the interface that has their address, or would get it in a failover."""
    found: dict[KernelInterface, set[str]] = {}
    for probe in probes:
        if probe.agent.type not in ADDRESSES or probe.parameters.get("network_namespace"):
            continue
        ip, _, zone = probe.parameters.get("ip", probe.parameters.get("ipv6addr", "")).partition("%")
        with suppress(ValueError, OSError):
            name = probe.parameters.get("nic", "").partition(":")[0] or zone
            if not name and (route := kernel.route_to(ip)):
                name = route.interface
            if name and (interface := kernel.interface(name)):
                found.setdefault(interface, set()).add(base_name(probe.resource))
    return found


def _station(kernel: Kernel, probe: Operation) -> Iterator[tuple[str, arp.AddressBinding]]:
    ip = probe.parameters.get("ip", "")
    with suppress(ValueError, OSError):
        if probe.agent.type in ADDRESSES:
            yield from ((probe.resource, each) for each in arp.local_bindings(kernel, ip))


def _used_elsewhere(resource: str, station: arp.AddressBinding) -> Finding | None:
    """Report a virtual IP for which another machine answers ARP requests.

    Probe twice and confirm that the address is still local, so that a failover in progress is not reported.
    """
    try:
        if (other := arp.other_owner(station)) is None:
            return None
        with Kernel() as kernel:
            if not kernel.addresses(station.ip):
                return None
    except OSError:
        return None
    return Finding.of(
        WRONG,
        "surroundings.duplicate-address",
        f"the virtual IP {station.ip} of {resource} on {{}} is also used by another machine ({other})",
        "clients may reach the wrong machine",
        remedy=advise(
            "Use the switch's MAC address table to find the other machine, and remove the virtual IP from that machine"
        ),
        resources=(resource,),
    )


# services


def _unmanaged_copies(
    absent: list[Operation], own: Sequence[str], read: Callable[[], bytes], node: Node
) -> Iterator[Finding]:
    programs = _programs()
    suspects = [each for each in absent if _has_traces(each, own, programs) and not _is_costly(each)][:MONITORS_MAX]
    with ThreadPoolExecutor(MONITORS_MAX) as pool:
        running = [each.resource for each, runs in zip(suspects, pool.map(_runs, suspects), strict=True) if runs]
    if not running:
        return
    # The resource may have moved here meanwhile.
    cluster = read_cluster(unpack(Document.from_bytes(read(), "the CIB"), process_zone()), int(time.time()))
    for name in running:
        resource = cluster.by_id.get(name)
        nodes = [each.name for each in resource.found.running_on] if resource is not None else [node.name]
        if node.name not in nodes:
            beside = (
                f"in addition to the cluster's instance on {listed(nodes)}"
                if nodes
                else ("although the cluster considers it stopped")
            )
            summary = f"{name} is running on {{}} outside cluster control, {beside}"
            risk = "Two running copies can corrupt shared data."
            way = advise(
                "Stop the extra copy by hand, or have the cluster restart the resource",
                "crm resource refresh",
                name,
                risk=risk,
            )
            yield Finding.of(WRONG, "surroundings.unmanaged-copy", summary, remedy=way, resources=(name,))


def _programs() -> set[str]:
    return {each.name for each in process_table.scan()}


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
        any(is_unit_active(unit) for unit in units)
        or any(name[:15] in programs for name in names)
        or any(os.path.isabs(given.get(name, "")) and os.path.exists(given[name]) for name in _PID_FILES)
    )


def _is_costly(probe: Operation) -> bool:
    if probe.agent.standard != "ocf":
        return False  # All units and init scripts have the same generic timeouts in their metadata.
    metadata = read_metadata(probe.agent.standard, probe.agent.provider, probe.agent.type)
    return metadata is None or metadata.has_costly_monitor


def _runs(probe: Operation) -> bool:
    return (
        run_agent_locally(msgspec.structs.replace(probe, timeout_ms=min(probe.timeout_ms, MONITOR_MS_MAX))).code
        == Exit.OK
    )


def about_next_start(directories: NodeDirectories, node: str) -> Iterator[Finding]:
    """Report the errors that would keep this node from rejoining the cluster after a reboot."""
    # A node with its own directories gets its name on the command line.
    is_system_node = directories == NodeDirectories.from_environment({})
    name = local_node_name(directories) if is_system_node else node
    errors = next_boot_errors(directories, node)
    if name.lower() != node.lower():
        errors.insert(0, f"the node would start as {name}, because its host name or stored name has changed")
    if errors:
        summary = "the cluster software on {} would not start after a reboot"
        way = advise("Correct the error before the node restarts or is fenced")
        yield Finding.of(RISK, CANNOT_START, summary, "; ".join(errors), remedy=way)
    if edit := unapplied_edit(directories):
        summary = "haresources on {} has an unapplied change"
        yield Finding.of(RISK, "surroundings.haresources-edited", summary, edit)
