"""What of a cluster of Corosync and Pacemaker can't be taken over while its services run. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from cib.catalogue.runners import why_not_run
from cib.tree.name_values import values_of
from cib.tree.xml import Element
from host.adopting.corosync_conf import Corosync
from host.joining.messages import Finding

_ON_COROSYNC = {
    "controld": "the distributed lock manager (DLM)",
    "dlm": "the distributed lock manager (DLM)",
    "lvmlockd": "lvmlockd",
    "clvm": "clustered LVM",
    "clvmd": "clustered LVM",
    "o2cb": "the lock manager of OCFS2",
}
"""Types of agents -> what they start. All of these talk to Corosync, and end with it."""
_FILESYSTEMS = {"gfs2": "GFS2", "ocfs2": "OCFS2"}


def objections(corosync: Corosync, configuration: Element, machine: str, services: frozenset[str]) -> Iterator[Finding]:
    """Why the services can't go on while their cluster is taken over; nothing where they can.

    `machine` is what `uname -n` prints, `services` the names of those that run on this machine.
    """
    for primitive in configuration.iter("primitive"):
        kind = (primitive.get("type") or "").lower()
        filesystem = values_of([primitive], "instance_attributes").get("fstype", "").lower()
        needs = _ON_COROSYNC.get(kind) or (_FILESYSTEMS.get(filesystem) if kind == "filesystem" else None)
        if needs:
            yield Finding(f"resource {primitive.get('id')} is {needs}, which lives on Corosync", _STAY)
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
    if corosync.quorum_device:
        text = f"the cluster has a quorum device ({corosync.quorum_device}), which belongs to Corosync"
        yield Finding(text, "remove it first; an arbiter does its work here (ha.cf)")
    if "sbd" in services:
        yield Finding("sbd runs, and resets this machine when Pacemaker ends", "use another fencing device first")
    names = sorted(node.get("uname", "") for node in configuration.iter("node"))
    if machine not in names:
        yield Finding(
            f"this machine is called {machine}, and the cluster's nodes {', '.join(names)}: it needs its node's name",
            "give it the name that the cluster has for it: hostnamectl hostname NAME",
        )


def _comes_later(name: str, kind: str, how: str) -> str:
    return (
        f"move its services away and {how}; after the adoption put Pacekeeper in the place of pacemaker_remote there, "
        f"and 'crm cluster add --{kind} {name}' brings it back"
    )


_BUNDLE = "stop and delete it, and configure it again after the adoption: its image can stay as it is"
_STAY = "take it out of the configuration first, or stay with Pacemaker"
