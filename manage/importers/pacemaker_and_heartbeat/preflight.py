"""Finds the features that prevent a Pacemaker cluster from being migrated without downtime. It performs no I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec import Struct

from cib.catalogue.supported_resource_classes import why_not_run
from cib.configuration import bundle_nodes, remote_nodes
from cib.document import Document
from cib.tree.nvpairs import values_of
from cib.tree.xml import Element
from cib.typed_views.status_view import HistoryEntryView, node_history, remote_states
from crmd.recorded.operation_history import runs
from manage.configuration.editing.resources_needing_corosync import corosync_dependent_service
from manage.importers.pacemaker_and_heartbeat.corosync_conf import Corosync
from manage.nodes.joining.messages import Finding
from stonith.sbd import SETTINGS

KEEP = "--keep-corosync"
_TIMES_THAT_FENCE = {
    "stonith-watchdog-timeout": "relies on sbd monitoring Pacemaker",
    "fencing-watchdog-timeout": "relies on sbd monitoring Pacemaker",
    "node-pending-timeout": "makes Pacemaker fence any node that runs Corosync without Pacemaker",
}


class Sbd(Struct, frozen=True):
    """The configuration of the sbd daemon on this machine."""

    has_disks: bool
    watches_cluster: bool
    """Whether sbd monitors Pacemaker or Corosync, now or after its next start."""


def objections(
    corosync: Corosync, configuration: Element, machine: str, sbd: Sbd | None, *, keeps_corosync: bool = False
) -> Iterator[Finding]:
    """Yield the problems that prevent a migration without downtime. `machine` is the local node's name."""
    for primitive in configuration.iter("primitive", "template"):
        kind = (primitive.get("type") or "").lower()
        if not keeps_corosync and (needs := corosync_dependent_service(primitive)):
            yield Finding(f"resource {primitive.get('id')} is {needs}, which requires Corosync", _KEEP_IT)
        elif why := why_not_run(primitive.get("class")):
            yield Finding(f"resource {primitive.get('id')}: {why}", _STAY)
        elif (primitive.get("provider"), kind) == ("pacemaker", "remote"):
            name = primitive.get("id", "")
            yield Finding(
                f"remote node {name} runs Pacemaker Remote, which Pacekeeper cannot connect to",
                _readd_advice(name, "remote", "delete its resource"),
            )
        elif name := values_of([primitive], "meta_attributes").get("remote-node", ""):
            text = (
                f"guest node {name} in {primitive.get('id')} runs Pacemaker Remote, which Pacekeeper cannot connect to"
            )
            yield Finding(text, _readd_advice(name, "guest", "delete 'remote-node' from its resource"))
    for bundle in configuration.iter("bundle"):
        if bundle.find("primitive") is not None:
            yield Finding(f"bundle {bundle.get('id')} runs Pacemaker Remote in its containers", _BUNDLE)
    if corosync.quorum_device and not keeps_corosync:
        text = f"the cluster has a quorum device ({corosync.quorum_device}), which requires Corosync"
        yield Finding(text, f"{_KEEP_IT}, or remove the device first and configure an arbiter in ha.cf afterwards")
    if keeps_corosync:
        yield from _shared_ring_objections(corosync, configuration, sbd)
    elif sbd is not None:
        yield Finding(
            "sbd is running and would stop together with Corosync",
            f"{_KEEP_IT}, or switch to another fencing device first",
        )
    yield from _nodes_without_address(corosync, configuration)
    names = sorted(node.get("uname", "") for node in configuration.iter("node"))
    if machine not in names:
        yield Finding(
            f"the host name {machine} does not match any node name in the cluster ({', '.join(names)})",
            "run 'hostnamectl set-hostname NAME', where NAME is this machine's node name",
        )


def _nodes_without_address(corosync: Corosync, configuration: Element) -> Iterator[Finding]:
    """Yield a problem that blocks the migration for each node whose address is unknown.

    Without all addresses, the nodes could generate ha.cf files with different node lists, and would then disagree about
    quorum.
    """
    if corosync.has_nodelist and all(node.id for node in corosync.nodes):
        return
    ids = {node.id for node in corosync.nodes}
    names = {node.name or node.addresses[0] for node in corosync.nodes}
    for node in configuration.iterfind("nodes/node"):
        name = node.get("uname", "")
        if node.get("type") != "remote" and node.get("id") not in ids and name not in names:
            yield Finding(
                f"cannot determine the address of {name} from corosync.conf or the running Corosync",
                "start that node, remove it, or add it with its name and nodeid to the nodelist on all nodes",
            )


def _shared_ring_objections(corosync: Corosync, configuration: Element, sbd: Sbd | None) -> Iterator[Finding]:
    if sbd is not None and not sbd.has_disks:
        yield Finding("diskless sbd is running and would reset this machine when Pacemaker stops", _SBD_AWAY)
    elif sbd is not None and sbd.watches_cluster:
        yield Finding("sbd monitors the cluster and may reset this machine when Pacemaker stops", _DISKS_ALONE)
    for pair in configuration.iterfind("crm_config//nvpair"):
        name, value = pair.get("name", ""), pair.get("value", "")
        if name in _TIMES_THAT_FENCE and any(digit in value for digit in "123456789"):
            remedy = (
                "make sure that fencing does not depend on this option, then run 'crm_attribute --type "
                f"crm_config --name {name} --delete'"
            )
            yield Finding(f"{name}={value} {_TIMES_THAT_FENCE[name]}", remedy)
    called = {node.get("id"): node.get("uname", "") for node in configuration.iterfind("nodes/node")}
    for node in corosync.nodes:
        if (name := called.get(node.id, "")) and name != (node.name or node.addresses[0]):
            yield Finding(
                f"corosync.conf does not give node {node.id} the name {name}",
                f"add 'name: {name}' to its nodelist entry on all nodes, then run 'corosync-cfgtool -R'",
            )


def offline_node_objections(absent: Collection[str], manager: str) -> Iterator[Finding]:
    """Yield problems that block the migration if any nodes are offline.

    When Pacemaker and Pacekeeper are to share one Corosync ring, it is safe to begin only with all nodes online.
    """
    if absent:
        yield Finding(
            f"{manager} is not running on {', '.join(sorted(absent))}. If {manager} started there later, "
            "it would have quorum and be unaware of the migration. It would then start the services a "
            "second time, which can corrupt data",
            f"run 'systemctl start {'pacemaker' if manager == 'Pacemaker' else 'heartbeat'}' there "
            "first, or remove the node from the cluster",
        )


def deleted_remote_objections(document: Document) -> Iterator[Finding]:
    """Yield a problem for each remote node that was deleted while it ran resources, which would start a second time."""
    configured = {*remote_nodes(document), *bundle_nodes(document)}
    for name in (each.name for each in remote_states(document) if each.name not in configured):
        histories: dict[str, list[HistoryEntryView]] = {}
        for entry in node_history(document, name):
            histories.setdefault(entry.resource, []).append(entry)
        if active := [resource for resource, entries in histories.items() if runs(tuple(entries))]:
            yield Finding(
                f"{', '.join(active)} may still run on the deleted remote node {name}",
                f"stop these resources on {name} by hand, and then run 'crm_node --force --remove {name}'",
            )


def _readd_advice(name: str, kind: str, how: str) -> str:
    return (
        f"move the services of {name} to other nodes and {how}. After the migration, replace "
        f"pacemaker_remote with Pacekeeper there and run 'crm cluster add --{kind} {name}'"
    )


_KEEP_IT = f"run 'pacekeeper crm cluster adopt {KEEP}' to replace only Pacemaker"
_DISKS_ALONE = (
    f"in {SETTINGS} on each node, set SBD_PACEMAKER=no and SBD_SYNC_RESOURCE_STARTUP=no, and remove -P "
    "and -c from SBD_OPTS. Then run 'systemctl restart corosync' on one node at a time, which moves "
    "that node's services"
)
_SBD_AWAY = (
    "give sbd a disk or configure another fencing device, then restart the cluster on each node. After "
    "the migration, 'watchdog' in ha.cf can replace diskless sbd"
)
_BUNDLE = "stop and delete the bundle, then configure it again after the migration. Its image needs no changes"
_STAY = "remove the resource from the configuration first, or continue to use Pacemaker"
