"""Migrates one node from classic Heartbeat to Pacekeeper, or back, while the services keep running.

Heartbeat has no maintenance mode and takes over from any silent node. The node without services therefore migrates
first, with a normal shutdown. When the active node follows, no Heartbeat node remains that could take over.

The first node starts in maintenance mode, with the other nodes marked as not yet migrated. Pacekeeper starts no
resources until all nodes have migrated (`crmd.recorded.other_cluster_manager`).
"""

from __future__ import annotations

import re
import shutil
import socket
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress

import msgspec

from cib.document import Document
from cib.operations import apply_requests
from cib.typed_views.empty_cib import empty_document
from crmd.classic_import.import_plan import ImportPlan, PlannedPreference
from crmd.classic_import.input_files import HaCfUnusable, read_plan
from crmd.classic_import.to_cib import ImportRefused, requests
from heartbeat.config.ha_cf import HaConfig, parse_ha_cf, read_ha_cf
from heartbeat.config.links import Ucast
from heartbeat.ip_addresses import is_loopback, on_device, zone_of
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.text.config_file_errors import render
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.importers.pacemaker_and_heartbeat import heartbeat_control, systemd_settings
from manage.importers.pacemaker_and_heartbeat.config_conversion import our_cib
from manage.installation.system import system_setup
from manage.nodes.joining import node_service_control
from manage.nodes.joining.config_file_transfer import AUTHKEYS, FROM_HEARTBEAT, HA_CF, JoinFiles
from manage.nodes.joining.host_facts import addresses_of, interfaces
from manage.nodes.joining.messages import File, Finding
from manage.nodes.joining.node_removal import deconfigure

_HARESOURCES = "haresources"
_FILES = {HA_CF: 0o644, AUTHKEYS: 0o600, _HARESOURCES: 0o644}
_CRM = re.compile(r"^\s*(?:crm|pacemaker)\s+(?!(?:no|off|false|0|none|n)\b)\w+", re.MULTILINE | re.IGNORECASE)
_CONNECT_S = 2.0
ProgressCallback = Callable[[str], None]


class HeartbeatCluster(msgspec.Struct, frozen=True):
    """The state of a classic Heartbeat cluster, as seen from this node."""

    config: HaConfig
    is_led_by_pacemaker: bool
    plan: ImportPlan
    held: str
    """The resources that this node holds, as `cl_status rscstatus` reports them."""
    active: tuple[str, ...]
    """The other nodes on which Heartbeat runs."""
    is_begun: bool
    """Whether another node has already migrated."""

    @property
    def others(self) -> tuple[str, ...]:
        """The names of the other nodes."""
        return tuple(node for node in self.config.nodes if node != local_node_name())

    def runs(self, *, here: bool) -> bool:
        """Return whether any service runs on this node or, if `here` is false, on another node."""
        here_by_kind = {
            heartbeat_control.LOCAL: self.held in (heartbeat_control.LOCAL, heartbeat_control.ALL),
            heartbeat_control.FOREIGN: self.held in (heartbeat_control.FOREIGN, heartbeat_control.ALL),
        }
        kinds = {heartbeat_control.LOCAL if self._is_own(line) else heartbeat_control.FOREIGN for line in self._lines()}
        return any(here_by_kind[kind] == here for kind in kinds)

    def _lines(self) -> Iterator[PlannedPreference]:
        return (each for each in self.plan.constraints if isinstance(each, PlannedPreference))

    def _is_own(self, line: PlannedPreference) -> bool:
        return line.node == local_node_name()


class _RollbackState(msgspec.Struct, frozen=True):
    at_boot: bool
    files: dict[str, bytes]
    """The original contents of Heartbeat's configuration files."""


def inspect_cluster(directories: NodeDirectories) -> HeartbeatCluster:
    """Read the configuration and state of the Heartbeat cluster. Raises Failure."""
    here, path = local_node_name(), directories.config / HA_CF
    read = read_ha_cf(path, here)
    if read.config is None:
        errors = tuple(f"  {render(problem)}" for problem in read.problems if problem.severity == "error")
        raise Failure(
            exit_codes.CONFIG, "cannot migrate: ha.cf has errors or unsupported settings. Nothing was changed", errors
        )
    try:
        plan = read_plan(directories.config, read.config.for_import())
    except (HaCfUnusable, ImportRefused) as error:
        lines = tuple(f"  {line}" for line in str(error).splitlines())
        raise Failure(
            exit_codes.CONFIG, "cannot migrate: haresources cannot be imported. Nothing was changed", lines
        ) from None
    others = [node for node in read.config.nodes if node != here]
    return HeartbeatCluster(
        config=read.config,
        is_led_by_pacemaker=_CRM.search(path.read_text("utf-8-sig", "replace")) is not None,
        plan=plan or _without_services(read.config),
        held=heartbeat_control.resource_status(),
        # Heartbeat still reports a node as active for a while after it has migrated.
        active=tuple(
            node
            for node in others
            if heartbeat_control.is_active(node) and not _runs_pacekeeper(_endpoints_of(read.config, node))
        ),
        is_begun=_runs_pacekeeper(_peer_endpoints(read.config, others)),
    )


def _without_services(config: HaConfig) -> ImportPlan:
    return ImportPlan(config.nodes, (), (), (), (("stonith-enabled", "true"),), "0", ())


def _peer_endpoints(config: HaConfig, others: list[str]) -> Iterator[tuple[str, int]]:
    """Yield the TCP endpoints on which the other nodes would listen if they ran Pacekeeper."""
    named = [on_device(link.address, link.device) for link in config.links if isinstance(link, Ucast)]
    for name in (*named, *others):
        yield from _endpoints_of(config, name)


def _endpoints_of(config: HaConfig, name: str) -> Iterator[tuple[str, int]]:
    """Yield the TCP endpoints on which Pacekeeper would listen for one host name or address."""
    own = {interface.address for interface in interfaces()}
    port = config.streamport or config.links[0].port
    for address in addresses_of(name):
        if address not in own and not is_loopback(address):
            yield on_device(address, zone_of(name) or config.links[0].device), port


def _runs_pacekeeper(places: Iterable[tuple[str, int]]) -> bool:
    """Return whether Pacekeeper is listening on any of the endpoints."""
    return any(_accepts_connection(address, port) for address, port in places)


def _accepts_connection(address: str, port: int) -> bool:
    """Return whether a TCP connection to the address and port succeeds.

    This distinguishes Pacekeeper from classic Heartbeat, which never listens on TCP.
    """
    with suppress(OSError), socket.create_connection((address, port), timeout=_CONNECT_S):
        return True
    return False


def migration_objections(classic: HeartbeatCluster) -> Iterator[Finding]:
    """Yield the problems that prevent this node from migrating now."""
    if classic.is_led_by_pacemaker:
        text = (
            "Heartbeat is configured to run Pacemaker, and such a cluster cannot be migrated while its "
            "services are running"
        )
        yield Finding(
            text,
            "stop Heartbeat on all nodes, which stops the services, and create a new cluster: see 'crm help "
            "manual from-heartbeat'",
        )
    if classic.config.watchdog is not None:
        text = (
            f"ha.cf configures a watchdog ({classic.config.watchdog}), which would reset this machine when "
            "Heartbeat exits"
        )
        yield Finding(text, "on all nodes, remove the watchdog line from ha.cf and run 'systemctl reload heartbeat'")
    if classic.held == heartbeat_control.CHANGING:
        yield Finding(
            "Heartbeat is currently starting or moving services", "wait until Heartbeat has finished, then try again"
        )
    elif classic.active and classic.runs(here=True):
        names = ", ".join(classic.active)
        if classic.runs(here=False):
            text = f"services are running both on this node and on {names}, so the migration would trigger a failover"
            yield Finding(
                text,
                "run '/usr/share/heartbeat/hb_standby' on one node, then migrate that node first. The "
                "command interrupts the node's services and moves them to its peer",
            )
        else:
            yield Finding(
                f"this node runs the services, and {names} would take them over during the migration",
                f"run 'pacekeeper crm cluster adopt' on {names} first",
            )


def adopt(classic: HeartbeatCluster, directories: NodeDirectories, tell: ProgressCallback) -> None:
    """Replace Heartbeat with Pacekeeper on this node. On error, restart Heartbeat and raise Failure."""
    entrance = JoinFiles(directories)
    entrance.roll_back()  # Clean up after an interrupted attempt.
    files = {name: (directories.config / name).read_bytes() for name in _FILES if (directories.config / name).exists()}
    notes = _RollbackState(heartbeat_control.starts_at_boot(), files)
    # `put` moves all existing cluster files aside, so Heartbeat's files must be installed again.
    new = [File("config", name, content, _FILES[name]) for name, content in files.items()]
    if not classic.is_begun:
        new.append(File("state", "cib/cib.xml", first_cib(classic.plan), 0o600))
    settings = systemd_settings.read_heartbeat_settings(Document.from_bytes(first_cib(classic.plan)))
    is_ours = False  # Whether the unit `heartbeat` now refers to Pacekeeper.
    try:
        entrance.put(new)
        # Written after `put`, so that a failed attempt removes it. A leftover file could send a later rollback to the
        # wrong cluster manager.
        write_atomically(directories.state / FROM_HEARTBEAT, msgspec.json.encode(notes), 0o600)
        tell("stopping Heartbeat; the services keep running")
        heartbeat_control.terminate(runs_services=classic.runs(here=True))
        is_ours = True
        systemd_settings.write_drop_in(settings)
        system_setup.claim_commands_and_units()
        tell("starting Pacekeeper")
        node_service_control.enable()
        node_service_control.start()
    except BaseException:
        tell("the migration failed; restarting Heartbeat")
        # Both programs use the unit `heartbeat`. If classic Heartbeat still runs, stopping it would stop the services.
        if is_ours:
            node_service_control.stop()
            _leave_systemd()
            node_service_control.enable(wanted=False)
            system_setup.release_commands_and_units()
        entrance.roll_back()
        heartbeat_control.start(notes.at_boot)
        raise
    for kept in entrance.commit():
        shutil.rmtree(kept)  # These backups are identical to the installed files.


def _leave_systemd() -> None:
    systemd_settings.remove_drop_in()
    systemd_settings.release_resource_units()


def first_cib(plan: ImportPlan) -> bytes:
    """Return the initial CIB for haresources, in maintenance mode and with all nodes marked as not yet migrated."""
    document = empty_document()
    apply_requests(document, requests(plan))
    return our_cib(document)


def is_adopted(directories: NodeDirectories) -> bool:
    """Return whether this node was migrated from Heartbeat."""
    return (directories.state / FROM_HEARTBEAT).exists()


def will_fence(directories: NodeDirectories) -> bool:
    """Return whether classic Heartbeat would fence unreachable nodes after a rollback, according to the saved original
    ha.cf.
    """
    found = parse_ha_cf(_read_rollback_state(directories).files[HA_CF], directories.config / HA_CF, local_node_name())
    return found.config is not None and bool(found.config.stonith)


def _read_rollback_state(directories: NodeDirectories) -> _RollbackState:
    return msgspec.json.decode((directories.state / FROM_HEARTBEAT).read_bytes(), type=_RollbackState)


def roll_back(directories: NodeDirectories, *, runs_services: bool, tell: ProgressCallback) -> None:
    """Return this node to Heartbeat, with its original configuration files. Raises Failure."""
    notes = _read_rollback_state(directories)
    tell("stopping Pacekeeper; the services keep running")
    node_service_control.stop()
    _leave_systemd()
    deconfigure(directories)
    # This must follow `deconfigure`, which renames ha.cf.
    for name, content in notes.files.items():
        write_atomically(directories.config / name, content, _FILES[name])
    tell("starting Heartbeat")
    heartbeat_control.start(notes.at_boot)
    if runs_services:
        tell("Heartbeat waits for the other nodes (initdead in ha.cf) and then resumes control of the services")
        heartbeat_control.wait_until_it_holds(heartbeat_control.ALL)
    (directories.state / FROM_HEARTBEAT).unlink()
