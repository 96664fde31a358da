"""Finds the features that prevent a Pacemaker cluster from being migrated without downtime. It performs no I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec import Struct

from cib.catalogue.runners import why_not_run
from cib.tree.name_values import values_of
from cib.tree.xml import Element
from host.adopting.corosync_conf import Corosync
from host.joining.messages import Finding
from manage.configuration.on_corosync import what_needs_corosync
from stonith.sbd import SETTINGS

KEEP = "--keep-corosync"
_TIMES_THAT_FENCE = {
    "stonith-watchdog-timeout": "counts on sbd's watch over Pacemaker",
    "fencing-watchdog-timeout": "counts on sbd's watch over Pacemaker",
    "node-pending-timeout": "has Pacemaker fence a node of the ring on which it does not run",
}


class Sbd(Struct, frozen=True):
    """The configuration of the sbd daemon on this machine."""

    has_disks: bool
    watches_cluster: bool
    """Whether sbd monitors Pacemaker or Corosync, now or after its next start."""


def objections(
    corosync: Corosync, configuration: Element, machine: str, sbd: Sbd | None, *, keeps_corosync: bool = False
) -> Iterator[Finding]:
    """Yield the problems that prevent a migration without downtime. `machine` is the output of `uname -n`."""
    for primitive in configuration.iter("primitive", "template"):
        kind = (primitive.get("type") or "").lower()
        if not keeps_corosync and (needs := what_needs_corosync(primitive)):
            yield Finding(f"resource {primitive.get('id')} is {needs}, which lives on Corosync", _KEEP_IT)
        elif why := why_not_run(primitive.get("class")):
            yield Finding(f"resource {primitive.get('id')}: {why}", _STAY)
        elif (primitive.get("provider"), kind) == ("pacemaker", "remote"):
            name = primitive.get("id", "")
            yield Finding(
                f"remote node {name} has Pacemaker's own executor", _comes_later(name, "remote", "delete its resource")
            )
        elif name := values_of([primitive], "meta_attributes").get("remote-node", ""):
            text = f"guest node {name}, in {primitive.get('id')}, has Pacemaker's own executor"
            yield Finding(text, _comes_later(name, "guest", "delete 'remote-node' from its resource"))
    for bundle in configuration.iter("bundle"):
        if bundle.find("primitive") is not None:
            yield Finding(f"bundle {bundle.get('id')}: Pacemaker's own executor runs in its containers", _BUNDLE)
    if corosync.quorum_device and not keeps_corosync:
        text = f"the cluster has a quorum device ({corosync.quorum_device}), which belongs to Corosync"
        yield Finding(text, f"{_KEEP_IT}; or remove it first, and let an arbiter do its work (ha.cf)")
    if keeps_corosync:
        yield from _on_one_ring(corosync, configuration, sbd)
    elif sbd is not None:
        yield Finding("sbd runs, and ends with Corosync", f"{_KEEP_IT}; or use another fencing device first")
    yield from _not_met(corosync, configuration)
    names = sorted(node.get("uname", "") for node in configuration.iter("node"))
    if machine not in names:
        yield Finding(
            f"this machine is called {machine}, and the cluster's nodes {', '.join(names)}: it needs its node's name",
            "give it the name that the cluster has for it: hostnamectl hostname NAME",
        )


def _not_met(corosync: Corosync, configuration: Element) -> Iterator[Finding]:
    """Report nodes whose address is unknown. The generated ha.cf files would disagree on the voters."""
    if corosync.has_nodelist and all(node.id for node in corosync.nodes):
        return
    ids = {node.id for node in corosync.nodes}
    names = {node.name or node.addresses[0] for node in corosync.nodes}
    for node in configuration.iterfind("nodes/node"):
        name = node.get("uname", "")
        if node.get("type") != "remote" and node.get("id") not in ids and name not in names:
            yield Finding(
                f"neither corosync.conf nor the running Corosync says which address {name} has",
                "start that node, or remove it; or write it into the nodelist of all nodes, with name and nodeid",
            )


def _on_one_ring(corosync: Corosync, configuration: Element, sbd: Sbd | None) -> Iterator[Finding]:
    if sbd is not None and not sbd.has_disks:
        yield Finding("sbd runs without a disk, and resets this machine when Pacemaker ends", _SBD_AWAY)
    elif sbd is not None and sbd.watches_cluster:
        yield Finding("sbd watches the cluster, and may reset this machine once Pacemaker has ended", _DISKS_ALONE)
    for pair in configuration.iterfind("crm_config//nvpair"):
        name, value = pair.get("name", ""), pair.get("value", "")
        if name in _TIMES_THAT_FENCE and any(digit in value for digit in "123456789"):
            remedy = f"crm_attribute --type crm_config --name {name} --delete"
            yield Finding(f"{name}={value} {_TIMES_THAT_FENCE[name]}", remedy)
    called = {node.get("id"): node.get("uname", "") for node in configuration.iterfind("nodes/node")}
    for node in corosync.nodes:
        if (name := called.get(node.id, "")) and name != (node.name or node.addresses[0]):
            yield Finding(
                f"corosync.conf does not say that node {node.id} is called {name}",
                f"write 'name: {name}' into its entry on all nodes, then 'corosync-cfgtool -R'",
            )


def of_absent_nodes(absent: Collection[str], manager: str) -> Iterator[Finding]:
    """Report offline nodes, which make it unsafe to begin a migration on a shared Corosync ring."""
    if absent:
        yield Finding(
            f"{manager} does not run on {', '.join(sorted(absent))}: there it would start later, with quorum and "
            "without knowing of the change, and run the services a second time",
            "start it there first, or remove the node from the cluster",
        )


def _comes_later(name: str, kind: str, how: str) -> str:
    return (
        f"move its services away and {how}; after the adoption put Pacekeeper in the place of pacemaker_remote there, "
        f"and 'crm cluster add --{kind} {name}' brings it back"
    )


_KEEP_IT = f"'crm cluster adopt {KEEP}' replaces Pacemaker alone"
_DISKS_ALONE = (
    f"let it watch its disks alone: in {SETTINGS} of each node SBD_PACEMAKER=no and SBD_SYNC_RESOURCE_STARTUP=no, and "
    "neither -P nor -c in SBD_OPTS; then 'systemctl restart corosync' there, one node after the other"
)
_SBD_AWAY = (
    "give it a disk or use another fencing device, and restart each node's cluster without it; afterwards 'watchdog' "
    "in ha.cf can do its work"
)
_BUNDLE = "stop and delete it, and configure it again after the adoption: its image can stay as it is"
_STAY = "take it out of the configuration first, or stay with Pacemaker"
