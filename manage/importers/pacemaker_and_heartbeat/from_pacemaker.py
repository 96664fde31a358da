"""Migrates one node from Pacemaker to Pacekeeper, or back, while the services keep running.

If a migration step fails, the earlier steps are undone and Pacemaker is restarted. The state needed for a rollback is
written to disk beforehand.

If Corosync is kept, both managers get quorum from the same ring until the last node has migrated. See
docs/design/shutdown.md for why this is safe.
"""

from __future__ import annotations

import shlex
import shutil
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from cib.configuration import LAST_NODE_ID, nodes, voters
from cib.document import Document
from cib.operations import apply_requests
from cib.property_requests import delete_node_attribute, set_property
from cib.requests import Request
from cib.typed_views.claims import SAVED_PATH
from cib.typed_views.status_view import node_states
from cib.values.attribute_names import LEFT_RUNNING
from cib.values.other_manager_attribute import OTHER_MANAGER
from crmd.remote_access import remote_node_certificates
from heartbeat.config.cluster_stack import record_engine
from heartbeat.config.initial_timeouts import FAST
from heartbeat.corosync.library_bindings import CorosyncError, load_all
from heartbeat.messages import Status
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import forget_node_name, local_node_name
from ipc.system.programs import systemctl
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.importers.pacemaker_and_heartbeat import (
    cib_secrets,
    cpg_groups,
    pacemaker_control,
    pacemaker_maintenance,
    systemd_settings,
    ticket_transfer,
)
from manage.importers.pacemaker_and_heartbeat.config_conversion import (
    FIRST_NODE_OPTION,
    PACEMAKER_OPTIONS,
    options_of,
    our_authkeys,
    our_cib,
    our_ha_cf,
    transferable_attributes,
    without_option,
)
from manage.importers.pacemaker_and_heartbeat.corosync_conf import Corosync, read_corosync_conf
from manage.importers.pacemaker_and_heartbeat.option_names import use_option_names_of
from manage.importers.pacemaker_and_heartbeat.preflight import (
    KEEP,
    deleted_remote_objections,
    objections,
    offline_node_objections,
)
from manage.installation.system import system_setup
from manage.nodes.joining import node_service_control
from manage.nodes.joining.config_file_transfer import AUTHKEYS, FROM_PACEMAKER, HA_CF, JoinFiles
from manage.nodes.joining.host_facts import interfaces
from manage.nodes.joining.initial_config import ha_cf_on_corosync
from manage.nodes.joining.messages import File, Finding
from manage.nodes.joining.node_removal import REMOVED

COROSYNC_CONF = Path("/etc/corosync/corosync.conf")
ProgressCallback = Callable[[str], None]


class PacemakerCluster(msgspec.Struct, frozen=True):
    """The state of a Corosync and Pacemaker cluster, as seen from this node."""

    corosync: Corosync
    key: bytes
    """Corosync's key. Empty if there is no key file."""
    document: Document
    secrets: cib_secrets.Values = {}
    settings: systemd_settings.UnitSettings = systemd_settings.UnitSettings()
    keeps_corosync: bool = False
    """Whether only Pacemaker is replaced."""

    @property
    def names(self) -> dict[str, str]:
        """The node names, keyed by node ID."""
        return {node.id: node.uname for node in nodes(self.document)}

    @property
    def first(self) -> str:
        """The name of the first node that was migrated from Pacemaker to Pacekeeper, or "" if none has been."""
        return options_of(self.document).get(FIRST_NODE_OPTION, "")

    @property
    def others(self) -> tuple[str, ...]:
        """The other nodes on which Pacemaker still runs."""
        here = local_node_name()
        return tuple(state.uname for state in node_states(self.document) if state.crmd and state.uname != here)


class RollbackState(msgspec.Struct, frozen=True):
    """The state that a node saves for a rollback to Pacemaker."""

    enabled: tuple[str, ...]
    """The systemd units that were enabled before the migration."""


def inspect_cluster(*, keeps_corosync: bool = False) -> PacemakerCluster:
    """Read the configuration and state of the running Pacemaker cluster. Raises Failure."""
    try:
        # On Corosync, Pacekeeper reads the nodes only from the file.
        runtime = str if keeps_corosync else pacemaker_control.corosync_runtime
        corosync = read_corosync_conf(COROSYNC_CONF.read_text("utf-8-sig", "replace"), str(COROSYNC_CONF), runtime)
        key_file = Path(corosync.key_file)
        key = key_file.read_bytes() if key_file.exists() else b""
    except OSError as error:
        raise Failure(exit_codes.CONFIG, f"cannot read the Corosync configuration: {error}") from None
    document = pacemaker_control.read_cib()
    settings = systemd_settings.read_pacemaker_settings(document)
    return PacemakerCluster(corosync, key, document, cib_secrets.read_pacemaker_secrets(), settings, keeps_corosync)


def migration_objections(theirs: PacemakerCluster) -> Iterator[Finding]:
    """Yield the problems that prevent this node from migrating now."""
    configuration = theirs.document.section("configuration")
    assert configuration is not None
    machine = local_node_name()
    sbd, is_marked = pacemaker_control.running_sbd(), pacemaker_maintenance.is_set_in(theirs.document)
    yield from objections(theirs.corosync, configuration, machine, sbd, keeps_corosync=theirs.keeps_corosync)
    yield from deleted_remote_objections(theirs.document)
    if theirs.keeps_corosync:
        try:
            load_all()
        except CorosyncError as error:
            yield Finding(str(error), f"upgrade Corosync, or repeat the command without {KEEP}")
    if theirs.first not in ("", machine) and is_marked != theirs.keeps_corosync:
        text = f"{theirs.first} was migrated {'with' if is_marked else 'without'} Corosync"
        yield Finding(
            text,
            f"repeat the command {'with' if is_marked else 'without'} {KEEP}, because all nodes must use the "
            "same cluster stack",
        )
    elif theirs.keeps_corosync and not is_marked:
        yield from offline_node_objections(_absent(theirs, theirs.document), "Pacemaker")
    if not theirs.keeps_corosync and machine in theirs.names.values():
        try:
            our_ha_cf(theirs.corosync, theirs.names, machine, tuple(interfaces()))
        except Failure as failure:
            yield Finding(
                failure.text,
                "use one address family per link in corosync.conf. An IPv4 address must be the first "
                "address of its network interface",
            )
    for option in theirs.settings.node_options:
        if option.error:
            yield Finding(option.error, "correct or remove this setting, which would keep Pacekeeper from starting")
    if not theirs.key:
        yield Finding(
            f"Corosync has no key file ({theirs.corosync.key_file}), from which the nodes must derive their shared key",
            f"run 'corosync-keygen -k {shlex.quote(str(theirs.corosync.key_file))}' on this node, and "
            "copy that file to all other nodes",
        )


def _absent(theirs: PacemakerCluster, document: Document) -> set[str]:
    """Return the nodes in Corosync's node list on which Pacemaker is not running, according to its CIB."""
    listed = {theirs.names.get(node.id) or node.name or node.addresses[0] for node in theirs.corosync.nodes}
    return listed - {state.uname for state in node_states(document) if state.crmd}


def adopt(theirs: PacemakerCluster, directories: NodeDirectories, tell: ProgressCallback) -> Document:
    """Replace Pacemaker with Pacekeeper on this node.

    Return Pacemaker's last CIB, from which the caller must copy the states of any geo-cluster tickets. On error,
    restart Pacemaker and raise Failure.
    """
    here, entrance = local_node_name(), JoinFiles(directories)
    entrance.roll_back()  # Clean up after an interrupted attempt.
    tell("putting Pacemaker in maintenance mode")
    # Without maintenance mode, Pacemaker's shutdown would move this node's resources to another node.
    pacemaker_control.set_option("maintenance-mode", "true")
    if not theirs.first:
        pacemaker_control.set_option(FIRST_NODE_OPTION, here)
    enabled, left, keeps = pacemaker_control.enabled_units(), None, theirs.keeps_corosync
    begins = not theirs.first and not pacemaker_maintenance.is_set_in(theirs.document)
    try:
        if keeps:
            # The migrated nodes' votes give Pacemaker quorum. If a user ended maintenance mode, Pacemaker would start
            # their resources a second time.
            pacemaker_control.put_nodes_in_maintenance(theirs.document)
        pacemaker_control.wait_until_idle()
        # Any node that is still a member after these writes has received them.
        # An absent node would boot with its old configuration, gain quorum at once and start all resources.
        for finding in offline_node_objections(
            _absent(theirs, pacemaker_control.read_cib()) if keeps and begins else (), "Pacemaker"
        ):
            raise Failure(exit_codes.UNSAFE, finding.text, (finding.remedy,))
        entrance.put(_files(theirs, here))
        record_engine(directories.state, "corosync" if keeps else "heartbeat")
        # Written after `put`, so that a failed attempt removes it. A leftover file could send a later rollback to the
        # wrong cluster manager.
        write_atomically(directories.state / FROM_PACEMAKER, msgspec.json.encode(RollbackState(enabled)), 0o600)
        tell(f"stopping Pacemaker{'' if keeps else ' and Corosync'}; the services keep running")
        left = pacemaker_control.read_cib()
        # Without these digests, the next node would copy the same states again, and could grant a ticket that has since
        # moved to another site.
        pacemaker_control.merge_status(ticket_transfer.status_with_digests(ticket_transfer.ticket_digests(left)))
        pacemaker_control.stop(keeps_corosync=keeps)
        systemd_settings.write_drop_in(theirs.settings)
        # This must be the last preparation: it fails while Pacemaker runs, reads the cluster stack from the new ha.cf,
        # and performs the daemon-reload that activates the drop-in.
        system_setup.claim_commands_and_units()
        tell("starting Pacekeeper")
        node_service_control.enable()
        node_service_control.start()
    except BaseException:
        tell("the migration failed; restarting Pacemaker")
        _restore_pacemaker(theirs.document, enabled, entrance.roll_back, keeps_corosync=keeps)
        if left is not None:
            with suppress(Failure):  # Report the original error instead.
                # Ticket states are not stored on disk, so Pacemaker has lost them if this was its last node.
                _bring_tickets_back(left)
                # With this attempt's digests, the next node would skip changes that never reached Pacekeeper.
                pacemaker_control.merge_status(
                    ticket_transfer.status_with_digests(ticket_transfer.recorded_digests(left))
                )
        if not theirs.first:
            pacemaker_control.delete_option(FIRST_NODE_OPTION)
        if begins:
            # No node has migrated, so Pacemaker can manage the services again.
            pacemaker_control.end_node_maintenance()
            pacemaker_control.set_option(
                "maintenance-mode", options_of(theirs.document).get("maintenance-mode", "false")
            )
        raise
    entrance.commit()
    return left


def _files(theirs: PacemakerCluster, here: str) -> list[File]:
    if theirs.keeps_corosync:
        # The cluster keeps its own token timeout. A long initdead would delay the migration of every node.
        ha_cf = ha_cf_on_corosync(FAST, writer="crm cluster adopt")
        # The first migrated node may have failed since, and it had the only copy of the new CIB.
        brings_cib = not cpg_groups.with_ours(cpg_groups.query_groups())
    else:
        ha_cf = our_ha_cf(theirs.corosync, theirs.names, here, tuple(interfaces()))
        brings_cib = theirs.first in ("", here)
    authkeys = our_authkeys(theirs.key, theirs.corosync.cluster_name)
    files = [File("config", AUTHKEYS, authkeys.encode(), 0o600), File("config", HA_CF, ha_cf.encode(), 0o644)]
    files += cib_secrets.our_files(theirs.secrets)
    if brings_cib:
        # Read the CIB again now that Pacemaker is idle.
        files.append(File("state", "cib/cib.xml", our_cib(pacemaker_control.read_cib()), 0o600))
    return files


def rollback_objections(ours: Document, status: Status, directories: NodeDirectories) -> Iterator[Finding]:
    """Yield the problems that prevent this node from returning to Pacemaker. Raises Failure."""
    yield from cib_secrets.rollback_objections(cib_secrets.read_own_secrets(directories))
    if status.engine == "corosync" and not _pacemaker_nodes(ours):
        members = status.view.names if status.view is not None else ()
        yield from offline_node_objections(set(voters(ours)) - {*members, status.node}, "Pacekeeper")


def _pacemaker_nodes(ours: Document) -> set[str]:
    """Return the other nodes that Pacemaker manages during a migration in which Pacemaker and Pacekeeper share one
    Corosync ring.

    Raises Failure.
    """
    groups = cpg_groups.query_groups()
    others = [node for node in nodes(ours) if node.id not in cpg_groups.with_ours(groups)]
    running = cpg_groups.with_pacemaker(groups)
    found = {node.uname for node in others if node.id in running or OTHER_MANAGER in node.attributes}
    return found - {local_node_name()}


def read_rollback_state(directories: NodeDirectories) -> RollbackState:
    """Read the saved rollback state. Raises Failure if this node was not migrated from Pacemaker."""
    try:
        return msgspec.json.decode((directories.state / FROM_PACEMAKER).read_bytes(), type=RollbackState)
    except OSError, msgspec.MsgspecError:
        text = "cannot roll back: this node was not migrated from Corosync and Pacemaker"
        raise Failure(exit_codes.CONFIG, text) from None


def roll_back(
    ours: Document, directories: NodeDirectories, tell: ProgressCallback, *, keeps_corosync: bool = False
) -> list[str]:
    """Switch this node back to Pacemaker, carrying over the current configuration, secrets and tickets.

    Return the names of the nodes that may still run Pacekeeper. As long as any do, Pacemaker keeps every node in
    maintenance. Raises Failure.
    """
    enabled = read_rollback_state(directories).enabled
    here = local_node_name()
    noted = next((transferable_attributes(ours, node.id) for node in nodes(ours) if node.uname == here), {})
    # Pacemaker probes when it starts, and treats a resource whose secret is missing as failed.
    cib_secrets.write_pacemaker_secrets(cib_secrets.read_own_secrets(directories))
    tell("stopping Pacekeeper; the services keep running")
    _stop(keeps_corosync=keeps_corosync)
    tell(f"starting {'' if keeps_corosync else 'Corosync and '}Pacemaker")
    _restore_pacemaker(ours, enabled, lambda: _retire_own_files(directories), keeps_corosync=keeps_corosync)
    # Pacemaker has started in the maintenance mode that the migration set. On a shared ring, its nodes must stay in
    # maintenance while any node may run Pacekeeper, or it could start that node's resources a second time.
    theirs = pacemaker_control.read_cib()
    staying = sorted(set(voters(ours)) - _pacemaker_nodes(ours) - {here}) if keeps_corosync else []
    wanted = configuration_for_pacemaker(ours, theirs, is_marked=bool(staying))
    if _configuration(theirs) != _configuration(wanted):
        pacemaker_control.replace_configuration(wanted)
    _bring_tickets_back(ours)
    for name, value in noted.items():
        pacemaker_control.set_transient_attribute(name, value)
    (directories.state / FROM_PACEMAKER).unlink()
    return staying


def _stop(*, keeps_corosync: bool) -> None:
    if keeps_corosync:
        systemctl("stop", node_service_control.UNIT, timeout_s=node_service_control.STOP_S_MAX)
    else:
        node_service_control.stop()


def _retire_own_files(directories: NodeDirectories) -> None:
    """Deactivate Pacekeeper's configuration after a rollback to Pacemaker: rename ha.cf and delete the remote access
    files.

    Corosync's files remain, because Pacemaker needs them.
    """
    (directories.config / HA_CF).rename(directories.config / f"{HA_CF}{REMOVED}")
    forget_node_name(directories)
    shutil.rmtree(directories.config / remote_node_certificates.DIRECTORY, ignore_errors=True)


def _bring_tickets_back(left: Document) -> None:
    pacemaker_control.merge_status(ticket_transfer.changes_to_transfer(left, pacemaker_control.read_cib()))


def _restore_pacemaker(
    cib: Document, enabled: tuple[str, ...], put_files_away: Callable[[], None], *, keeps_corosync: bool
) -> None:
    """Stop and disable Pacekeeper, undo its system changes, and start Pacemaker."""
    try:
        _stop(keeps_corosync=keeps_corosync)
    finally:
        put_files_away()
        systemd_settings.remove_drop_in()
        systemd_settings.release_resource_units(to_pacemaker=cib)
        node_service_control.enable(wanted=False)
        system_setup.release_commands_and_units()
        pacemaker_control.start(enabled)


def configuration_for_pacemaker(ours: Document, theirs: Document, *, is_marked: bool = False) -> Document:
    """Convert Pacekeeper's configuration for a rollback to Pacemaker.

    Enable maintenance mode, keep Pacemaker's own cluster options and remove Pacekeeper's. Set `is_marked` while other
    nodes still run Pacekeeper; each node is then also put in maintenance individually.
    """
    document, own = ours.copy(), options_of(theirs)
    requests = [without_option(name) for name in (*PACEMAKER_OPTIONS, LAST_NODE_ID) if name in options_of(ours)]
    requests += [
        delete_node_attribute(node.id, mark)
        for node in nodes(ours)
        for mark in (OTHER_MANAGER, LEFT_RUNNING)
        if mark in node.attributes
    ]
    requests += [
        set_property(name, own[name]) for name in PACEMAKER_OPTIONS if name in own and name != FIRST_NODE_OPTION
    ]
    requests.append(Request("delete", xpath=SAVED_PATH))
    if is_marked:
        requests.append(Request("modify", section="nodes", xml=pacemaker_maintenance.nodes_section_xml(ours)))
    apply_requests(document, [*requests, set_property("maintenance-mode", "true")])
    use_option_names_of(theirs.root.get("crm_feature_set", ""), document.root)
    return Document(document.root)


def _configuration(document: Document) -> bytes:
    """Return a CIB's configuration without its version attributes, for comparison."""
    return document.to_disk_bytes().partition(b"<configuration")[2]
