"""Whether the Corosyncs of a running cluster suit each other, as each node sees its own. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from heartbeat.file_changes import RingNow
from host.corosync.rollout import ENCRYPTION_PATHS
from host.joining.messages import Finding

Rings = Mapping[str, RingNow]
"""By node."""


def about_files(rings: Rings) -> Iterator[Finding]:
    """corosync.conf and the key: readable, alike, in force."""
    for node, ring in rings.items():
        if ring.trouble:
            yield Finding(f"{node}: {ring.trouble}")
    keys = _odd(rings, lambda ring: ring.key if ring.is_encrypted else b"")
    if odd := _odd(rings, lambda ring: ring.conf):
        way = "'crm corosync diff' shows how; 'crm corosync push' on a node where it is right"
        yield Finding(f"corosync.conf differs between {odd}", way)
    elif late := {node: ring.not_in_force for node, ring in rings.items() if ring.not_in_force}:
        paths = ", ".join(dict.fromkeys(path for each in late.values() for path in each))
        text = f"corosync.conf was changed, and Corosync on {', '.join(late)} goes on without that: {paths}"
        way = "'crm corosync reload'; what that does not take waits for a restart"
        if keys:
            way = "do not reload Corosync before the key files match"
        elif any(path.startswith(ENCRYPTION_PATHS) for each in late.values() for path in each):
            way = "run 'crm cluster restart --all' in maintenance mode; a reload may lose a node"
        yield Finding(text, way, refuses=False)
    if keys:
        text = f"Corosync's key file differs between {keys}: a node that restarts may not be heard"
        yield Finding(text, "'crm cluster rotate-key' gives all a new one")


def about_encryption(rings: Rings) -> Iterator[Finding]:
    """Whoever is on the network can read the configuration otherwise."""
    if not all(ring.is_encrypted for ring in rings.values()):
        text = "Corosync does not encrypt: who is on the nodes' network can read the configuration, with its passwords"
        yield Finding(text, "'crm cluster rotate-key' switches it on, where the transport is knet", refuses=False)


def about_members(rings: Rings, members: set[str]) -> Iterator[Finding]:
    """Who has a vote in the ring, and takes no part."""
    for name in sorted({name for ring in rings.values() for name in ring.ring} - members):
        text = f"on {name} Corosync runs without Pacekeeper: it has a vote, and takes no service"
        yield Finding(text, "there: 'crm cluster start', or 'crm cluster stop'", refuses=False)


def about_device(rings: Rings) -> Iterator[Finding]:
    """Without its vote, the loss of a node may be the loss of quorum."""
    if stopped := [node for node, ring in rings.items() if ring.device == "stopped"]:
        text = f"the daemon of the quorum device does not run on {', '.join(stopped)}: its vote is missing there"
        yield Finding(text, "'crm cluster start' there; 'journalctl -u corosync-qdevice' says why it ended")
    if without := [node for node, ring in rings.items() if ring.device == "withholds"]:
        text = f"the quorum device is not reached from {', '.join(without)}, or gives no vote"
        way = "is corosync-qnetd running, and its TCP port open? 'crm corosync status qdevice' says more"
        yield Finding(f"{text}: the loss of a node may stop all services", way)


def _odd(rings: Rings, mark_of: Callable[[RingNow], bytes]) -> str:
    """`n1, n2 and n3`: the nodes by what they have; empty where all have the same."""
    groups: dict[bytes, list[str]] = {}
    for node, ring in rings.items():
        if not ring.trouble:
            groups.setdefault(mark_of(ring), []).append(node)
    return " and ".join(", ".join(nodes) for nodes in groups.values()) if len(groups) > 1 else ""
