"""Runs the read-only failover checks on this node.

No agent is run, because even `validate-all` may create files. The active node runs the checks too, as a reference.
"""

from __future__ import annotations

import glob
import os
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from ipaddress import ip_address, ip_network

from msgspec.structs import replace

from cib.catalogue.resource_meta import DISPOSABLE_DATA, EXCLUDE_FILES, FILES, REPLICATED_DATA
from ipc.access.secret_files import MARK, NoSecret, read_secret
from ipc.access.secret_masking import MASK
from ipc.files.node_directories import NodeDirectories
from ipc.system import start_guard_files
from ipc.system.programs import ProgramError, ProgramTimeout, run_program
from ipc.text.control_characters import printable
from lrmd.classes.agent_class import AgentNotFound, Launch
from lrmd.messages import Operation
from lrmd.systemd import drop_in
from lrmd.systemd.resource_units import units_of
from manage.health.failover_readiness.dependencies import StartOrder, ancestry, primitives_of
from manage.health.failover_readiness.listeners import Listeners
from manage.health.failover_readiness.node_facts import NodeFacts, ResourceFacts, Scope
from manage.health.failover_readiness.requirements import PROGRAM_S, Requirements
from manage.health.failover_readiness.units import (
    Unit,
    check_required_units,
    check_unit,
    parts_of,
    read_units,
    with_related,
    words_of,
)
from manage.resources.agents.agent_process import finder
from manage.resources.agents.manual_operations import operation_on
from manage.resources.service_files import packages, sources
from manage.resources.service_files.data_directories import DataDeclaration
from manage.resources.service_files.items import Item
from manage.resources.service_files.listing import FileList
from manage.resources.service_files.path_rules import is_excluded
from ocf.agent import AgentError, Call
from ocf.lib import process_search
from ocf.lib.block_devices import path_of, tag_of
from ocf.lib.netlink import Kernel
from ocf.lib.run_program import SYSTEM_PATH
from pengine.constants import ADDRESSES, CLONE, STOPPED
from pengine.working_set.cluster_model import Cluster, Node, Resource
from stonith.bmc_ownership import IPMI_AGENTS
lazy from manage.health.failover_readiness import servers
lazy from manage.resources.service_files.machine_facts import local_software
lazy from manage.wizards.parameter_types import split_paths
lazy from ocf import apache, nginx

_REPORT_S = 0.2
"""How often results are sent, so that few are lost if a later check hangs."""
_TEXT_MAX = 300
_FILES = (*sources.CONFIGURATION_PARAMETERS, "datadir", "pgdata", "workdir")
"""These are the conventional parameter names of OCF agents."""
_DEFAULTS = {
    "pgsql": {
        "pgctl": "/usr/bin/pg_ctl",
        "psql": "/usr/bin/psql",
        "pgdata": "/var/lib/pgsql/data",
        "pgdba": "postgres",
    },
    "redis": {"bin": "/usr/bin/redis-server", "client_bin": "/usr/bin/redis-cli", "user": "redis"},
    "mysql": {"binary": "mysqld_safe", "user": "mysql"},
}
_FENCE_TOOLS = dict.fromkeys(IPMI_AGENTS, "ipmitool") | {
    "fence_virsh": "ssh", "fence_apc_snmp": "snmpset", "fence_scsi": "sg_persist", "fence_sbd": "sbd",
}  # fmt: skip
_PROVIDES = {
    **dict.fromkeys((*ADDRESSES, "Filesystem", "apache", "nginx", "pgsql", "mysql", "redis", "Dummy", "portblock"), ""),
    "postgresql": "",
    **dict.fromkeys(("LVM", "LVM-activate", "drbd", "iscsi", "Raid1", "mdraid", "crypt", "lvmlockd"), "device"),
    **dict.fromkeys(("vmac", "iface-vlan", "iface-bridge"), "interface"),
}
"""The objects that each agent creates for later resources, apart from mounts. Other agents may create anything."""
_OWN_DROP_INS = (drop_in.NAME, start_guard_files.NAME)
_EVERYTHING = Scope()
_BMC_DEVICES = ("/dev/ipmi0", "/dev/ipmi/0", "/dev/ipmidev/0")


def check_local_node(cluster: Cluster, node: Node, deadline: float, scope: Scope = _EVERYTHING) -> Iterator[NodeFacts]:
    """Yield this node's results in parts. No check begins after `deadline`, which is a monotonic time."""
    every = [each for top in cluster.resources for each in primitives_of(top) if not (each.removed or each.not_run)]
    enabled = [each for each in every if each.settings.target_role != STOPPED or each.base_id in scope.resources]
    wanted = [each for each in enabled if each.base_id in scope.resources or not scope.resources]
    with Kernel() as kernel:
        checks = _LocalChecks(cluster, node, every, kernel, scope)
        part = NodeFacts(listeners=checks.listeners.all, addresses=checks.own_addresses(), examines_files=True)
        sent_at = time.monotonic()
        for primitive in sorted(wanted, key=lambda each: not each.is_fence_device):
            if time.monotonic() > deadline:
                break
            part.resources[primitive.base_id] = checks.check(primitive)
            if time.monotonic() - sent_at > _REPORT_S:
                yield part
                part, sent_at = NodeFacts(), time.monotonic()
    yield part
    if scope is _EVERYTHING and time.monotonic() < deadline and (address := _bmc_address()):
        yield NodeFacts(bmc_address=address)


def _bmc_address() -> str:
    """Ask this machine's BMC for its IPv4 address through the kernel's driver. Return "" if that is impossible."""
    with suppress(ProgramError):
        if any(map(os.path.exists, _BMC_DEVICES)):
            command = ["ipmitool", "-I", "open", "lan", "print"]
            done = run_program(command, check=False, timeout_s=PROGRAM_S, env={"PATH": SYSTEM_PATH})
            if found := re.search(r"^IP Address\s*: ([1-9][\d.]+)", done.output, re.MULTILINE):
                return found[1]
    return ""


class _LocalChecks:
    def __init__(
        self, cluster: Cluster, node: Node, primitives: Sequence[Resource], kernel: Kernel, scope: Scope
    ) -> None:
        self._source = scope.source
        self._node_names = {name for each in cluster.nodes for name in (each.name, each.name.partition(".")[0])}
        self._system = sources.RunningSystem()
        self._owners = packages.Owners()
        self._node, self._kernel, self._order = node, kernel, StartOrder(cluster)
        self._starts = {each: operation_on(cluster, each, "start", node) for each in primitives}
        self._running = {each.base_id for each in node.running}
        self._mounted = [
            (resolve(directory), each)
            for each in self._starts
            if (directory := self._mount_point(each))
            for resolve in (os.path.normpath, os.path.realpath)
        ]
        self._mount_points = {
            directory: each.base_id
            for directory, each in self._mounted
            if not (each.top().kind == CLONE and each.base_id in self._running)
        }
        self.listeners = Listeners()

    def _mount_point(self, primitive: Resource) -> str:
        if primitive.standard == "systemd" and primitive.type.endswith(".mount"):
            return self._units.get(primitive.type, {}).get("Where", [""])[0]
        return self._starts[primitive].parameters.get("directory", "") if primitive.type == "Filesystem" else ""

    @cached_property
    def _units(self) -> dict[str, Unit]:
        """The units of all resources, and the units that these start or require."""
        agents = (each for each in self._starts if each.standard != "stonith")
        names = {unit for each in agents for unit in units_of(each.standard, each.type)}
        return with_related(read_units(sorted(names)))

    def own_addresses(self) -> list[str]:
        usable = map(ip_address, self._permanent_addresses)
        return sorted(str(each) for each in usable if not (each.is_loopback or each.is_link_local))

    @cached_property
    def _permanent_addresses(self) -> set[str]:
        virtual = {_virtual_ip(start.parameters) for each, start in self._starts.items() if each.type in ADDRESSES}
        return set(self._kernel.own_addresses()) - virtual

    def _provider(self, primitive: Resource, kind: str) -> str:
        return next(
            (each.base_id for each in self._order.before(primitive) if _PROVIDES.get(each.type, kind) == kind), ""
        )

    def check(self, primitive: Resource) -> ResourceFacts:
        needs = Requirements(self._mount_points, partial(self._provider, primitive))
        try:
            self._check(needs, primitive, self._without_secrets(needs, self._starts[primitive]))
        except AgentNotFound as error:
            needs.report("agent", primitive.type, f"the agent is unusable ({error})")
        except ProgramTimeout:
            needs.report("inspection", "", f"a check did not finish within {PROGRAM_S:g} s", "not-checked")
        except (OSError, ValueError, AgentError, ProgramError) as error:
            needs.report("inspection", "", "a check could not be run", "not-checked", str(error))
        unmet = [
            replace(each, subject=_short(each.subject), text=_short(each.text), output=_short(each.output))
            for each in needs.facts.unmet
            if not (
                each.kind in ("file", "certificate") and is_excluded(each.subject, _patterns(primitive, EXCLUDE_FILES))
            )
        ]
        return replace(needs.facts, unmet=unmet)

    def _without_secrets(self, needs: Requirements, start: Operation) -> Operation:
        """Check that the secrets are available, and remove them so that no result can quote one."""
        for name, value in start.parameters.items():
            # A remote node receives its secrets with each operation.
            if value == MARK and not self._node.is_remote_kind:
                try:
                    read_secret(NodeDirectories.from_environment(), start.resource, name)
                except NoSecret:
                    needs.report("secret", name, f"the secret {name} is missing or unreadable")
        return replace(
            start, parameters={key: each for key, each in start.parameters.items() if each not in (MARK, MASK)}
        )

    def _check(self, needs: Requirements, primitive: Resource, start: Operation) -> None:
        launch, kind, given = finder().prepare(start), primitive.type, start.parameters
        if not isinstance(launch, Launch):
            return
        if primitive.is_fence_device:
            if tool := _FENCE_TOOLS.get(kind):
                needs.program(given.get(f"{tool}_path") or tool)
        elif kind in ADDRESSES and primitive.standard == "ocf":
            self._check_address(needs, given)
        elif kind == "Filesystem":
            _check_device(needs, device := given.get("device", ""))
            # A device that an earlier resource provides, such as DRBD's, must not be opened on a passive node.
            if device.startswith("/dev/") and not device.startswith("/dev/drbd") and self._lists_files(primitive):
                is_shared = primitive.top().kind != CLONE and not self._provider(primitive, "device")
                if is_shared and not is_excluded(device, _patterns(primitive, EXCLUDE_FILES)):
                    needs.facts.items = [Item("disk", device)]
        elif kind in ("podman", "docker") and primitive.standard == "ocf":
            if needs.program(kind):
                needs.report("image", "", "the container image and its contents are not inspected", "not-checked")
        else:
            self._check_service(needs, primitive, launch, _DEFAULTS.get(kind, {}) | given)
        if self._lists_files(primitive):
            self._list_files(needs.facts, primitive, launch, given)

    def _lists_files(self, primitive: Resource) -> bool:
        return self._node.name == self._source if self._source else primitive.base_id in self._running

    def _list_files(self, facts: ResourceFacts, primitive: Resource, launch: Launch, given: Mapping[str, str]) -> None:
        is_derived = _has_equal_files(primitive)
        if not (is_derived or _patterns(primitive, FILES)):
            return
        excluded = _patterns(primitive, EXCLUDE_FILES)
        files = FileList(self._mount_points, self._node_names, excluded, self._declaration(primitive))
        for pattern in _patterns(primitive, FILES):
            files.add_requested(pattern)
        if is_derived:
            units = [self._units[name] for name in units_of(primitive.standard, primitive.type) if name in self._units]
            units = [each for each in units if each["LoadState"] == ["loaded"]]
            if launch.standard == "systemd":
                for unit in (*units, *(each for one in units for each in parts_of(one, self._units).values())):
                    sources.add_unit(files, unit)
            else:
                if not launch.module:
                    files.add_agent(launch.argv[0])
                sources.add_parameters(files, given, units)
        files.add_package_directories(self._owners)
        if is_derived and files.sockets:
            sources.add_local_servers(files, self._system, self._started_units)
        sources.add_kernel_settings(files, facts.listeners, self._permanent_addresses)
        facts.items += files.finish(self._owners)
        facts.data = files.data(self._owners) if is_derived else {}
        verified, optional = files.software(self._owners)
        optional |= {path for path in local_software() if os.path.basename(path).partition(".")[0] in files.words}
        facts.packages, facts.optional = sorted(verified), sorted(optional)
        facts.ports = sorted({int(each) for each in files.words if re.fullmatch(r"[1-9][0-9]{1,4}", each)})

    def _declaration(self, primitive: Resource) -> DataDeclaration:
        replicas = (start.parameters for each, start in self._starts.items() if each.top().settings.promotable)
        replicated = (glob.escape(each[name]) for each in replicas for name in sources.DATA_PARAMETERS if name in each)
        return DataDeclaration(
            [directory for directory, _ in self._mounted],
            (*_patterns(primitive, REPLICATED_DATA), *replicated),
            _patterns(primitive, DISPOSABLE_DATA),
            [start.parameters.get("pool", "") for each, start in self._starts.items() if each.type == "ZFS"],
        )

    @cached_property
    def _started_units(self) -> set[str]:
        return {name for each in self._units.values() for name in each["Id"]}

    def _check_service(
        self, needs: Requirements, primitive: Resource, launch: Launch, given: Mapping[str, str]
    ) -> None:
        is_running = primitive.base_id in self._running
        is_passive = not is_running or primitive.top().kind == CLONE
        traits: list[str | int] = [f"OCF_RESOURCE_INSTANCE={primitive.base_id}"]
        if launch.standard == "systemd":
            name = units_of(primitive.standard, primitive.type)[0]
            check_unit(needs, name, self._units.get(name), is_passive=is_passive)
            unit = self._units.get(name, {})
            check_required_units(needs, unit, self._units)
            for part in (parts := parts_of(unit, self._units)).items():
                check_unit(needs, *part, is_passive=is_passive)
            traits += (*unit.get("Id", ()), *parts)
            loaded = (path for each in (unit, *parts.values()) for path in words_of(each, "DropInPaths"))
            needs.facts.drop_ins = [each for each in loaded if os.path.basename(each) not in _OWN_DROP_INS]
        elif primitive.standard == "ocf":
            _check_ocf_service(needs, primitive.type, launch, given, is_passive=is_passive)
            traits.append(process_search.owner_id(Call({}, launch.environment), primitive.type))
            traits += (given.get(name, "") for name in ("pgdata", "configfile"))
        if is_running:
            needs.facts.listeners = self.listeners.of(*traits)
        elif not self.listeners.is_known:
            needs.report("port", "", "ss could not list all listening ports", "not-checked")

    def _check_address(self, needs: Requirements, given: Mapping[str, str]) -> None:
        ip = _virtual_ip(given)
        name = given.get("nic", "").partition(":")[0] or given.get("ip", "").partition("%")[2]
        if given.get("network_namespace"):
            needs.report("interface", ip, f"{ip} belongs to another network namespace", "not-checked")
            return
        if not name and not ip_address(ip).is_loopback:
            route = self._kernel.route_to(ip)
            subnet = ip_network((ip, route.subnet_prefix), strict=False) if route and route.subnet_prefix else ()
            if not any(ip_address(each) in subnet for each in self._permanent_addresses):
                text = f"no interface is in the subnet of {ip}"
                needs.missing("interface", f"the subnet of {ip}", text, "if-different" if route else "certain")
            name = route.interface if route else ""
        if not name:
            return
        if (interface := self._kernel.interface(name)) is None:
            needs.missing("interface", name, f"the interface {name} does not exist")
        elif not (interface.up and interface.has_link):
            needs.missing("interface", name, f"the interface {name} is down", "if-different")


def _patterns(primitive: Resource, attribute: str) -> tuple[str, ...]:
    """Return the paths in a meta attribute of a primitive and of the resources that contain it."""
    words = (word for each in ancestry(primitive) for word in split_paths(each.meta.get(attribute, "")))
    return tuple(dict.fromkeys(words))


def _has_equal_files(primitive: Resource) -> bool:
    """Return whether a primitive's files should be equal on all nodes. Replicas have settings of their own."""
    is_machine_part = primitive.standard == "ocf" and _PROVIDES.get(primitive.type) in ("device", "interface")
    is_builtin = primitive.standard == "ocf" and primitive.type in (*ADDRESSES, "Filesystem", "podman", "docker")
    return not (primitive.is_fence_device or is_machine_part or is_builtin or primitive.top().settings.promotable)


def _short(text: str) -> str:
    return printable(text[:_TEXT_MAX])


def _virtual_ip(given: Mapping[str, str]) -> str:
    return given.get("ip", given.get("ipv6addr", "")).partition("%")[0]


def _check_device(needs: Requirements, device: str) -> None:
    if tag_of(device) or device.startswith("/dev/"):
        if not os.path.exists(path_of(device, search=True) or ""):
            needs.missing("device", device, f"the device {device} does not exist")
    elif device.startswith("/") and not device.startswith("//"):
        needs.file(device)
    elif "/" in device or ":" in device:
        needs.report("device", device, f"access to {device} can be tested only by mounting it", "not-checked")


def _check_ocf_service(
    needs: Requirements, kind: str, launch: Launch, given: Mapping[str, str], *, is_passive: bool
) -> None:
    if kind in ("nginx", "apache"):
        agent = nginx.AGENT if kind == "nginx" else apache.AGENT
        check = servers.check_nginx_agent if kind == "nginx" else servers.check_apache
        check(needs, Call({each.name: each for each in agent.parameters}, launch.environment), is_passive=is_passive)
        return
    user = needs.user(given.get("pgdba") or given.get("user", ""), "if-different")
    for program in filter(None, map(given.get, sources.PROGRAM_PARAMETERS)):
        needs.program(program, "if-different")
    if kind == "pgsql":
        needs.file(data := given["pgdata"], reader=user)
        servers.check_postgresql(needs, given.get("config") or f"{data}/postgresql.conf", data, user)
        return
    files = ("config",) if kind == "postgresql" else _FILES  # That agent clones a missing data directory.
    for path in filter(None, map(given.get, files)):
        needs.file(path, "if-different", user)
