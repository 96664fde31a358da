"""Renders the metrics of SBD and DRBD."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from console.metrics.text_format import family
from crmd.messages import Disks
from ipc.transport.safe_decoding import from_json


def sbd_metrics(disks: dict[str, dict[str, int]]) -> Iterator[str]:
    states = (({"device": disk, "status": "healthy" if found else "unhealthy"}, "1") for disk, found in disks.items())
    yield from family("sbd_devices", "SBD devices and whether they are readable", states)
    timeouts = (
        ({"device": disk, "type": name}, str(found[name]))
        for disk, found in disks.items()
        for name in ("watchdog", "msgwait")
        if name in found
    )
    yield from family("sbd_timeouts", "The timeouts stored on each SBD device, in seconds", timeouts)


class _Volume(msgspec.Struct, rename="kebab"):
    volume: int
    disk_state: str = ""
    quorum: bool = False
    written: int = 0
    read: int = 0
    al_writes: int = 0
    bm_writes: int = 0
    upper_pending: int = 0
    lower_pending: int = 0


class _PeerVolume(msgspec.Struct, rename="kebab"):
    volume: int
    peer_disk_state: str = ""
    percent_in_sync: float = 0
    received: int = 0
    sent: int = 0
    pending: int = 0
    unacked: int = 0


class _Peer(msgspec.Struct, rename={"node": "peer-node-id", "role": "peer-role"}):
    node: int
    role: str = ""
    peer_devices: tuple[_PeerVolume, ...] = ()


class DrbdResource(msgspec.Struct):
    """A DRBD resource as reported by `drbdsetup status --json`."""

    name: str
    role: str = ""
    devices: tuple[_Volume, ...] = ()
    connections: tuple[_Peer, ...] = ()


_OF_VOLUMES = {
    "written": "KiB written",
    "read": "KiB read",
    "al_writes": "Writes to the activity log",
    "bm_writes": "Writes to the bitmap",
    "upper_pending": "I/O requests that DRBD has not answered yet",
    "lower_pending": "DRBD I/O requests that the local disk has not answered yet",
    "quorum": "Whether the volume has DRBD quorum",
}
_OF_PEERS = {
    "sync": ("percent_in_sync", "Percentage of the volume that is in sync"),
    "received": ("received", "KiB received"),
    "sent": ("sent", "KiB sent"),
    "pending": ("pending", "Requests that the DRBD peer has not answered yet"),
    "unacked": ("unacked", "Requests from the DRBD peer that are not yet acknowledged"),
}


def read_drbd_status(disks: Disks | None) -> list[DrbdResource] | None:
    """Parse the DRBD status. Return None if it is missing or invalid."""
    try:
        return from_json(disks.drbd or b"", list[DrbdResource]) if disks is not None else None
    except msgspec.DecodeError:
        return None


def drbd_metrics(resources: list[DrbdResource], split_brains: tuple[str, ...]) -> Iterator[str]:
    volumes = [({"resource": r.name, "volume": str(each.volume)}, r, each) for r in resources for each in r.devices]
    states = (({**of, "role": r.role, "disk_state": each.disk_state.lower()}, "1") for of, r, each in volumes)
    yield from family("drbd_resources", "DRBD volumes with their role and disk state", states)
    for name, text in _OF_VOLUMES.items():
        yield from family(f"drbd_{name}", text, ((of, str(int(getattr(each, name)))) for of, _, each in volumes))
    peers = [
        ({"resource": r.name, "peer_node_id": str(peer.node), "volume": str(each.volume)}, peer, each)
        for r in resources
        for peer in r.connections
        for each in peer.peer_devices
    ]
    states = (
        ({**of, "peer_role": peer.role, "peer_disk_state": each.peer_disk_state.lower()}, "1")
        for of, peer, each in peers
    )
    yield from family("drbd_connections", "DRBD peer volumes with their role and disk state", states)
    for name, (field, text) in _OF_PEERS.items():
        yield from family(f"drbd_connections_{name}", text, ((of, str(getattr(each, field))) for of, _, each in peers))
    split = (name.rpartition("-") for name in split_brains)
    found = (({"resource": resource, "volume": volume}, "1") for resource, _, volume in split if resource)
    yield from family("drbd_split_brain", "Split brains recorded by the DRBD handler", found)
