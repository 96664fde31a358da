"""Creates a GFS2 or OCFS2 filesystem and mounts it on all nodes."""

from __future__ import annotations

import re
import secrets

from msgspec import Struct

from cib.configuration import cluster_options
from cib.values.attribute_names import base_name
from crmd.recorded.fencer_adapter import devices_of
from ipc.system.linux_distribution import this_family
from ipc.system.node_name import local_node_name
from lrmd.systemd.resource_units import units_of
from manage.configuration.change.edit_configuration import edit, read_copy, set_property
from manage.configuration.checks.fencing_check import unreached_nodes
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.word_splitting import quote
from manage.fencing.sbd.inspection import shared_disks
from manage.fencing.sbd.inspection.disks_and_daemons import query_sbd_daemons
from manage.fencing.sbd.inspection.shared_disks import TIMEOUT_S
from manage.nodes.remote_execution.run_on_nodes import known_nodes, run_everywhere, run_on
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    require_approval,
    settle,
)
from manage.resources.operations.resource_parameters import find_resource
from manage.stack.corosync import local_corosync
from manage.state.status.reader import read_status

_PACKAGES = {"gfs2": "gfs2-utils", "ocfs2": "ocfs2-tools"}
_CLUSTER_NAMES = {
    "gfs2": (r"[A-Za-z0-9_-]{1,32}", "at most 32 letters, digits, dashes and underscores"),
    "ocfs2": (r".{1,16}", "at most 16 characters"),
}
_JOURNALS_MIN = 8
"""Each node needs a journal. The spare journals are for nodes that join later."""
_FORMAT_S_MAX = 3600.0
_OPERATIONS = "op start timeout=90s op stop timeout=100s op monitor interval=30s timeout=90s on-fail=fence"
_IS_FREE = '[ ! -e "$1" ] || { [ -d "$1" ] && ! mountpoint -q "$1" && [ -z "$(ls -A "$1")" ]; }'
_STOP_UNITS = 'for unit; do ! systemctl -q is-active "$unit" || systemctl stop "$unit" || exit; done'


class Filesystem(Struct, frozen=True):
    """The wanted filesystem."""

    kind: str
    disks: list[str]
    directory: str
    uses_lvm: bool

    def name(self, part: str) -> str:
        """Return the name that crmsh gives to a resource or volume."""
        return f"{self.kind}-{part}"


def _cluster_name() -> str:
    return local_corosync.read_root().get("totem.cluster_name")


def check_before_init(wanted: Filesystem, cluster_name: str, sbd_disks: list[str]) -> None:
    """Like `check`, for a cluster that is about to be created on this machine."""
    _check_name(wanted, cluster_name)
    _check_machines(wanted, [local_node_name()], sbd_disks)


def _check_name(wanted: Filesystem, name: str) -> None:
    pattern, expected = _CLUSTER_NAMES[wanted.kind]
    if not re.fullmatch(pattern, name):
        raise ProcedureError(f"{wanted.kind.upper()} cannot use the cluster name '{name}': expected {expected}")


def check(context: ProcedureContext, wanted: Filesystem) -> None:
    """Raise Failure if the filesystem could not work, or if creating it would destroy data."""
    copy, nodes, title = read_copy(context.backend), known_nodes(context.backend), wanted.kind.upper()
    settings = cluster_options(copy.document)
    fencing = devices_of(copy.document, concurrent=True, watchdog_ms=settings.watchdog_timeout_ms)
    if not settings.stonith_enabled or unreached_nodes(fencing, nodes, nodes):
        raise ProcedureError(f"{title} requires fencing for every node: see 'crm help fencing'")
    if not local_corosync.is_engine():
        raise ProcedureError(f"{title} requires the Corosync stack: see 'crm help cluster engine'")
    if settings.maintenance_mode:
        raise ProcedureError("the lock manager cannot start in maintenance mode: run 'crm maintenance off' first")
    for name in map(wanted.name, ("clusterfs", "lvmactivate")):
        if copy.find(name) is not None:
            raise ProcedureError(
                f"{name} already exists: to add a filesystem, see 'crm help manual cluster-filesystems'"
            )
    _check_name(wanted, _cluster_name())
    _check_machines(wanted, nodes, [disk for each in query_sbd_daemons(nodes) for disk in each.disks + each.watched])


def _check_machines(wanted: Filesystem, nodes: list[str], sbd_disks: list[str]) -> None:
    shared_disks.require_disks(nodes, wanted.disks)
    if shared := shared_disks.with_partitions(nodes[0], wanted.disks) & shared_disks.with_partitions(
        nodes[0], sbd_disks
    ):
        raise ProcedureError(f"SBD uses {min(shared)}: choose another disk for the filesystem")
    for disk in wanted.disks:
        shared_disks.require_unused(nodes, disk)
        shared_disks.require_blank(nodes, disk)
    if used := _failing(nodes, _IS_FREE, wanted.directory):
        raise ProcedureError(f"{wanted.directory} is mounted or not empty on {used}: choose another directory with -m")
    programs = {"dlm_controld": "dlm-controld", f"mkfs.{wanted.kind}": _PACKAGES[wanted.kind]}
    if wanted.uses_lvm:
        programs |= {"lvmlockd": "lvm2-lockd", "/usr/lib/ocf/resource.d/heartbeat/lvmlockd": "resource-agents"}
    for program, package in programs.items():
        if missing := _failing(nodes, 'command -v "$1"', program):
            raise ProcedureError(f"{program} is not installed on {missing}: run '{this_family().install(package)}'")
    run_everywhere(
        nodes, ["modprobe", "--dry-run", "--all", "dlm", wanted.kind], "cannot find the required kernel modules"
    )
    if wanted.uses_lvm and (taken := _failing(nodes, '! vgs --shared "$1"', wanted.name("vg"))):
        raise ProcedureError(f"the volume group {wanted.name('vg')} already exists on {taken}: rename or remove it")


def _failing(nodes: list[str], script: str, argument: str) -> str:
    return ", ".join(ran.node for ran in run_on(nodes, ["sh", "-c", script, "sh", argument], TIMEOUT_S) if ran.code)


def set_up(context: ProcedureContext, wanted: Filesystem) -> None:
    """Start the lock manager, and then create and mount the filesystem."""
    disks = ", ".join(wanted.disks)
    if context.dry_run:
        context.info(f"{disks} would be formatted with {wanted.kind} and mounted at {wanted.directory}")
        return
    check(context, wanted)
    require_approval(context, f"All data on {disks} will be lost. Continue?", f"{disks} was not formatted")
    if cluster_options(context.backend.parsed()).configured_quorum_policy in ("stop", "ignore", "demote"):
        context.info("setting no-quorum-policy=freeze, because a node cannot unmount the filesystem without quorum")
        set_property(context.backend, "no-quorum-policy", "freeze")
    daemons = [_provide_daemon(context, wanted, "dlm-controld-ra", "ocf:pacemaker:controld", [])]
    if wanted.uses_lvm:
        daemons.append(_provide_daemon(context, wanted, wanted.name("lvmlockd"), "ocf:heartbeat:lvmlockd", daemons))
    _run_here("wipefs", "--all", *wanted.disks)
    device = _create_volume(context, wanted, daemons) if wanted.uses_lvm else wanted.disks[0]
    _format(context, wanted, device)
    run_everywhere(known_nodes(context.backend), ["mkdir", "-p", wanted.directory], f"cannot create {wanted.directory}")
    parameters = f"device={quote(device)} directory={quote(wanted.directory)} fstype={wanted.kind}"
    _add(context, wanted, wanted.name("clusterfs"), f"ocf:heartbeat:Filesystem params {parameters}", daemons)
    context.info(f"{device} is mounted at {wanted.directory} on all nodes")


def _run_here(*command: str) -> None:
    run_everywhere([local_node_name()], command, f"cannot prepare the disks with {command[0]}", _FORMAT_S_MAX)


def _create_volume(context: ProcedureContext, wanted: Filesystem, daemons: list[str]) -> str:
    group, volume = wanted.name("vg"), wanted.name("lv")
    _run_here("vgcreate", "--yes", "--shared", group, *wanted.disks)
    _run_here("lvcreate", "--yes", "--activate", "sy", "--extents", "100%FREE", "--name", volume, group)
    agent = f"ocf:heartbeat:LVM-activate params vgname={group} vg_access_mode=lvmlockd activation_mode=shared"
    _add(context, wanted, wanted.name("lvmactivate"), agent, daemons)
    return f"/dev/{group}/{volume}"


def _format(context: ProcedureContext, wanted: Filesystem, device: str) -> None:
    nodes, cluster = known_nodes(context.backend), _cluster_name()
    journals = str(max(_JOURNALS_MIN, len(nodes)))
    context.info(f"creating the {wanted.kind} filesystem on {device}")
    if wanted.kind == "gfs2":
        _run_here(
            "mkfs.gfs2", "-O", "-p", "lock_dlm", "-t", f"{cluster}:fs-{secrets.token_hex(4)}", "-j", journals, device
        )
    else:
        _run_here("mkfs.ocfs2", "-x", "--cluster-stack", "pcmk", "--cluster-name", cluster, "-N", journals, device)
    found = run_on(nodes, ["blkid", "--probe", "--match-tag", "UUID", "--output", "value", device], TIMEOUT_S)
    if any(ran.code or ran.out != found[0].out for ran in found):
        raise ProcedureError(f"the new filesystem is not visible on all nodes: check that {device} is a shared disk")


def _provide_daemon(context: ProcedureContext, wanted: Filesystem, name: str, agent: str, after: list[str]) -> str:
    """Return the resource that runs a locking daemon, creating it if necessary. A node can run only one such daemon."""
    kind = agent.rpartition(":")[2]
    for element in read_copy(context.backend).root.iter("primitive"):
        if element.get("type") == kind:
            _require_running(context, element.get("id", ""))
            return element.get("id", "")
    # The package has started the daemon. The agent must start it instead, which enables locking in lvm.conf.
    stop = ["sh", "-c", _STOP_UNITS, "sh", *reversed(units_of("ocf", kind))]
    run_everywhere(known_nodes(context.backend), stop, "cannot stop the packaged locking daemon")
    _add(context, wanted, name, agent, after)
    return name


def _add(context: ProcedureContext, wanted: Filesystem, name: str, definition: str, after: list[str]) -> None:
    """Append a resource to the filesystem's cloned group, and wait until it runs. It depends on `after`."""
    group, clone = wanted.name("group"), wanted.name("clone")

    def change(copy: WorkingCopy) -> None:
        copy.enter(f"primitive {name} {definition} {_OPERATIONS}")
        if copy.find(group) is not None:
            copy.modify_group(group, "add", name)
            return
        copy.enter(f"group {group} {name}")
        copy.enter(f"clone {clone} {group} meta interleave=true")
        daemons = [find_resource(copy, each) for each in after]
        for first in sorted({next(each.iterancestors("clone"), each).get("id", "") for each in daemons}):
            copy.enter(f"order {copy.free_id(f'{clone}-after-{first}')} Mandatory: {first} {clone}")
            copy.enter(f"colocation {copy.free_id(f'{clone}-with-{first}')} inf: {clone} {first}")
        only_members = "resource-discovery=never rule -inf: #kind ne cluster"  # Remote nodes have no Corosync.
        copy.enter(f"location {copy.free_id(f'{clone}-on-members')} {clone} {only_members}")

    edit(context.backend, change)
    _require_running(context, name)


def _require_running(context: ProcedureContext, name: str) -> None:
    settle(context)
    instances = (each for top in read_status(context.backend.parsed()).resources for each in top.primitives())
    active = {node.name for each in instances if base_name(each.id) == name and not each.failed for node in each.nodes}
    if missing := [node for node in known_nodes(context.backend) if node not in active]:
        raise ProcedureError(f"{name} is not running on {', '.join(missing)}: run 'crm status' for the reason")
