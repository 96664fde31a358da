"""Inspects each node for problems that monitor operations cannot detect.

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
from functools import partial
from pathlib import Path
from typing import NamedTuple

import msgspec

from cib.configuration import MachineAddress, remote_nodes
from cib.document import Document
from cib.values.attribute_names import base_name
from crmd.classic_import.unapplied_edit import unapplied_edit
from crmd.client import ClientError
from heartbeat.preflight_checks import next_boot_errors
from host.health.cluster_directories import ALSO_REPORTED_BY_DAEMON, about_cluster_disks
from host.health.failover.local_checks import check_local_node
from host.health.failover.node_facts import NodeFacts, Scope
from host.health.filesystem_checks import about_boot_mounts, about_disks
from host.health.network_managers import about_network_managers
from host.health.remote_node_port_check import about_port
from host.health.sbd_delay_checks import about_local_delays
from host.health.service_files.examination import hosts_entries
from host.health.start_guard_checks import about_unguarded_units
from host.install.system_files import REMOTE
from host.joining.join_checks import about_resolving
from ipc.access.secret_masking import MASK
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.system.programs import systemctl
from ipc.transport.safe_decoding import from_json
from ipc.version import VERSION
from lrmd.execution_outcome import printable
from lrmd.messages import Operation
from lrmd.systemd.resource_units import units_of
from manage.actions.node_inspection import inspect_node
from manage.actions.remote_node_requests import joined_machines
from manage.actions.run_on_nodes import PARALLEL_NODES_MAX, map_nodes
from manage.agents.agent_process import run_agent_locally
from manage.agents.manual_operations import operation_on
from manage.agents.metadata import read_metadata
from manage.cib_backend import Backend
from manage.common.suggested_fix import advise
from manage.configuration.systemd_units_check import is_unit_active
from manage.history.log_locations import log_of
from manage.status.health_finding import RISK, UNSEEN, WRONG, Finding
from manage.status.stopped_resources import listed
from ocf.agent import Exit
from ocf.lib import arp, process_table
from ocf.lib.netlink import Kernel, KernelInterface
from pengine.constants import CLONE, PRIMITIVE, STOPPED
from pengine.explain.service_availability import ADDRESSES
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.nodes import find_node, is_connecting

FAILOVER_S_MAX = 12.0
"""How long after the start of an inspection a failover check may still begin."""
MONITORS_MAX = 8
MONITOR_MS_MAX = 10_000
_NOT_RUN = "surroundings.not-run"
_ON = "on {}: "
_PID_FILES = ("pid", "pidfile", "pid_file", "state")
_PROGRAMS = ("binfile", "binary", "httpd")
_HOSTS = Path("/etc/hosts")


class Observation(msgspec.Struct, frozen=True):
    """One result of running health checks on a node.

    The finding's text contains the placeholder `{}`, which is later replaced by the names of all nodes that have the
    same finding.
    """

    finding: Finding | None = None
    names: dict[str, str] = {}
    """The address that the node's /etc/hosts gives for each other node."""
    own: tuple[str, ...] = ()
    """The addresses that the node has."""
    failover: NodeFacts | None = None
    """A part of the results of the failover checks."""
    version: str = ""
    """The version that the node runs, sent with `own`."""


class Inspection(NamedTuple):
    """The combined results of all nodes."""

    findings: list[Finding]
    failover: dict[str, NodeFacts]
    cannot_rejoin: set[str]
    remote_versions: dict[str, str]
    """The version of each remote or guest node that has answered."""


def inspect_nodes(backend: Backend, told: Sequence[Finding]) -> Inspection:
    """Run the node-level health checks on all members and all connected remote and guest nodes.

    Identical findings from several nodes are merged. `told` holds the problems that were already reported, which are
    left out.
    """
    document = backend.parsed()
    members = backend.client().state().members
    names = inspectable_nodes(document, members)
    sights = map_nodes(partial(_ask, document), names)
    merged: dict[bytes, tuple[Finding, list[str]]] = {}
    versions = _reported_versions({name: seen for name, seen in sights.items() if name not in members})
    result = Inspection([], _failover_facts(sights), set(), versions)
    for name, seen in sights.items():
        for finding in (sight.finding for sight in seen if sight.finding is not None):
            if finding.code == CANNOT_START:
                result.cannot_rejoin.add(name)
            checked = finding if name in members else from_machine(finding, name)
            if not _is_reported(checked, name, told):
                merged.setdefault(msgspec.json.encode(checked), (checked, []))[1].append(name)
    result.findings.extend(_with_nodes(*each) for each in merged.values())
    result.findings.extend(_wrong_hosts_entries({name: sights[name] for name in members}))
    return result


def inspectable_nodes(document: Document, members: Sequence[str]) -> list[str]:
    """Return the members, and the connected remote and guest nodes."""
    online = {node.name for node in _cluster(document).nodes if node.online and not is_connecting(node)}
    return [*members, *(each.name for each in joined_machines(document) if each.name in online)]


def inspect_for_failover(
    document: Document, nodes: Sequence[str], scope: Scope
) -> tuple[dict[str, NodeFacts], dict[str, str]]:
    """Run only the failover checks on nodes. Return the results, and the error of each node that did not finish."""
    ask = partial(_ask, document, question=msgspec.json.encode(scope))
    observations = map_nodes(ask, nodes)
    findings = ((name, each.finding) for name, seen in observations.items() for each in seen if each.finding)
    return _failover_facts(observations), {name: each.cause for name, each in findings if each.code == _NOT_RUN}


def _failover_facts(observations: dict[str, list[Observation]]) -> dict[str, NodeFacts]:
    facts: dict[str, NodeFacts] = {}
    for name, seen in observations.items():
        for part in (each.failover for each in seen if each.failover is not None):
            facts.setdefault(name, NodeFacts()).add(part)
    return facts


def _is_reported(finding: Finding, node: str, told: Sequence[Finding]) -> bool:
    if finding.code in ALSO_REPORTED_BY_DAEMON:
        return any((each.code, each.node) == ("machines.disk", node) for each in told)
    if finding.code == CANNOT_START:
        return any((each.node, each.cause) == (node, finding.cause) for each in told)
    return "report" in finding.facts and any(finding.facts == each.facts for each in told)


def from_machine(finding: Finding, node: str) -> Finding:
    """Sanitise a health finding received from a remote or guest node.

    Such a node may suggest a command to run on itself, but never one to run on a cluster member.
    """
    way = finding.remedy
    if way is not None:
        command = map(printable, (way.action, *way.arguments)) if way.on == node else ()
        way = advise(printable(way.instruction), *command, on=node, risk=printable(way.risk))
    return Finding.of(
        finding.level if finding.level in (WRONG, RISK) else UNSEEN,
        f"surroundings.{printable(finding.code).partition('.')[2]}",
        printable(finding.summary if "{}" in finding.summary else _ON + finding.summary),
        printable(finding.cause),
        remedy=way,
        resources=finding.resources,
    )


def _with_nodes(finding: Finding, nodes: list[str]) -> Finding:
    """Return the finding with the names of `nodes` in place of its `{}` placeholder."""
    text, summary = (each.replace("{}", listed(nodes), 1) for each in (finding.text, finding.summary))
    return msgspec.structs.replace(finding, text=text, summary=summary, facts={**finding.facts, "nodes": tuple(nodes)})


def versions_by_node(document: Document, nodes: Sequence[str]) -> dict[str, str]:
    """Ask nodes for the version that they run. Nodes that do not answer are omitted."""
    return _reported_versions(map_nodes(partial(_ask, document), nodes))


def _reported_versions(observations: dict[str, list[Observation]]) -> dict[str, str]:
    return {name: each.version for name, seen in observations.items() for each in seen if each.own}


def addresses_by_node(document: Document, nodes: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """Ask nodes for all their IP addresses. Nodes that do not report any are omitted."""
    return _reported_addresses(map_nodes(partial(_ask, document), nodes))


def _reported_addresses(observations: dict[str, list[Observation]]) -> dict[str, tuple[str, ...]]:
    return {node: each.own for node, seen in observations.items() for each in seen if each.own}


def _ask(document: Document, node: str, question: bytes = b"") -> list[Observation]:
    try:
        output = inspect_node(document, node, question=question)
    except ClientError as error:
        return [_not_checked(error.text)]
    seen = []
    for line in output.out.splitlines():
        with suppress(msgspec.MsgspecError):
            seen.append(from_json(line, Observation))
    why = (output.err.decode(errors="replace").strip().splitlines() or ["timed out"])[-1]
    return [*seen, _not_checked(why)] if output.code else seen


def _not_checked(why: str) -> Observation:
    summary = "the check of systemd units, addresses and disks on {} did not complete"
    return Observation(Finding.of(UNSEEN, _NOT_RUN, summary, why))


def _wrong_hosts_entries(sights: dict[str, list[Observation]]) -> Iterator[Finding]:
    own = _reported_addresses(sights)
    for member, seen in sights.items():
        for name, address in (each for sight in seen for each in sight.names.items()):
            for found in about_resolving(member, name, [address], own.get(name, ())):
                way = advise(f"Correct the address of {name} in /etc/hosts on {member}")
                yield Finding.of(
                    RISK, "surroundings.hosts-file", found.text, remedy=way, facts={"id": name, "nodes": (member,)}
                )


def inspect_local_node(read: Callable[[], bytes], name: str, scope: Scope | None = None) -> Iterator[Observation]:
    """Run the node-level health checks on this node, whose name is `name`. With `scope`, run only failover checks.

    Checks that may hang run last. The callback `read` returns the current CIB.
    """
    deadline = time.monotonic() + FAILOVER_S_MAX
    document = Document.from_bytes(read(), "the CIB")
    cluster = _cluster(document)
    node = find_node(cluster, name, name)
    if node is None:
        return
    if scope is not None:
        yield from (Observation(failover=each) for each in check_local_node(cluster, node, deadline, scope))
        return
    with Kernel() as kernel:
        others = [each.name for each in cluster.nodes if each is not node]
        own = tuple(kernel.own_addresses())
        yield Observation(names=_in_hosts(others), own=own, version=VERSION)
        yield from map(Observation, about_unguarded_units(document, node.name))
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


def _cluster(document: Document) -> Cluster:
    return read_cluster(unpack(document, process_zone()), int(time.time()))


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
    cluster = _cluster(Document.from_bytes(read(), "the CIB"))  # The resource may have moved here meanwhile.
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


CANNOT_START = "surroundings.cannot-start"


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
