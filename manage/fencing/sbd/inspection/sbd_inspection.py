"""Collects the state of SBD on the nodes, for `sbd_checks` and the health assessment."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from functools import partial

import msgspec

from cib.document import Document
from crmd.client import Client, ClientError
from crmd.recorded.fencer_adapter import devices_of
from ipc import exit_codes
from ipc.transport.safe_decoding import from_json
from manage.fencing.sbd.inspection.disks_and_daemons import (
    SbdDaemon,
    query_sbd_daemons,
    read_timeouts,
    read_uuids,
    watched_uuids,
)
from manage.fencing.sbd.inspection.multipath import read_multipath_timeouts
from manage.fencing.sbd.inspection.shared_disks import resolve_symlinks
from manage.nodes.remote_execution.run_on_nodes import map_nodes
from stonith.device import Device
from stonith.sbd import SETTINGS, device_disks


class SbdNode(msgspec.Struct, frozen=True):
    """The state of sbd on one node, and the disks as that node sees them."""

    daemon: SbdDaemon
    headers: dict[str, dict[str, int]] = {}
    """The timeouts on each configured disk. An unreadable disk has none."""
    uuids: dict[str, str] = {}
    paths: dict[str, str] = {}
    """The disks' paths without symbolic links."""
    multipath: dict[str, int] = {}
    """The multipath timeouts in seconds, if a configured disk uses multipath."""

    def missing(self, wanted: Iterable[str], present: Iterable[str]) -> list[str]:
        """Return the `wanted` disks that are not `present` under any name."""
        paths = {self.paths.get(disk, disk) for disk in present}
        return [disk for disk in wanted if self.paths.get(disk, disk) not in paths]


def enabled_devices(document: Document) -> list[Device]:
    """Return the SBD fence devices that the cluster may use."""
    return [each for each in devices_of(document, concurrent=True).devices if each.is_sbd]


def read_disks(document: Document, daemons: Sequence[SbdDaemon]) -> list[SbdNode]:
    """Read the disks with commands, which also reach stopped nodes. Raises Failure."""
    named = device_disks(*enabled_devices(document))

    def read(daemon: SbdDaemon) -> SbdNode:
        node, disks = daemon.node, [*named, *daemon.disks, *daemon.watched]
        uuids = {disk: read_uuids([node], disk)[node] for disk in daemon.disks}
        paths = dict(zip(disks, resolve_symlinks(node, disks), strict=False))
        multipath = read_multipath_timeouts(node, daemon.disks)
        return SbdNode(daemon, read_timeouts(node, daemon.disks), uuids, paths, multipath)

    return [SbdNode(each) if each.problem else read(each) for each in daemons]


def inspect_members(document: Document, members: Sequence[str]) -> list[SbdNode]:
    """Ask the members' controllers, which needs neither remote commands nor ssh."""
    return list(map_nodes(partial(_inspect, device_disks(*enabled_devices(document))), members).values())


def _inspect(named: list[str], node: str) -> SbdNode:
    try:
        with Client.connect() as client:
            output = client.inspect_node(node, "sbd", msgspec.json.encode(named))
        if not output.code:
            return from_json(output.out, SbdNode)
        problem = output.err.decode(errors="replace").strip().rpartition("\n")[2] or f"exit code {output.code}"
    except ClientError as error:
        problem = "only root can check sbd" if error.rc == exit_codes.INSUFFICIENT_PRIVILEGES else error.text
    except msgspec.MsgspecError:
        problem = "the node sent an invalid answer"
    return SbdNode(SbdDaemon(node, problem=problem))


def inspect_locally(client: Client, named: Sequence[str]) -> SbdNode:
    """Answer `inspect_members`. The controller reads the headers, because it limits the readers of a hung disk."""
    node, uuids = client.state().node, watched_uuids()
    daemon = query_sbd_daemons(["localhost"])[0] if os.path.exists(SETTINGS) else SbdDaemon(node, tuple(uuids))
    paths = {disk: os.path.realpath(disk) for disk in (*named, *daemon.disks, *daemon.watched)}
    multipath = read_multipath_timeouts("localhost", daemon.disks)
    return SbdNode(msgspec.structs.replace(daemon, node=node), client.disks().sbd or {}, uuids, paths, multipath)
