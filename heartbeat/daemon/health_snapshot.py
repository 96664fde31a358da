"""Collect this node's link, clock and disk state, which the health check compares across nodes."""

import os
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from heartbeat.config.ha_cf import HaConfig
from heartbeat.file_changes import Death, LinkNow, NodeSnapshot, RefusedSender
from heartbeat.network.links import UdpLink
from heartbeat.network.tcp_streams import StreamHub
from ipc.system.boot_clock import boot_clock
from ipc.time_units import Milliseconds
from ipc.version import VERSION


def node_snapshot(
    nodes: tuple[str, ...],
    links: Iterable[tuple[LinkNow, bool]],
    state: Path,
    refused: tuple[RefusedSender, ...],
    deaths: tuple[Death, ...],
) -> NodeSnapshot:
    """Return a snapshot of the node's state, including its clock and disk. `links` holds (link, is IPv6) pairs."""
    links = tuple(links)
    ipv4, ipv6 = (tuple(link for link, is_ipv6 in links if is_ipv6 == wanted) for wanted in (False, True))
    clock_ms = time.time_ns() // 1_000_000
    return NodeSnapshot(VERSION, clock_ms, nodes, ipv4, disk_trouble(state), refused, deaths, ipv6)


def link_snapshots(config: HaConfig, links: Iterable[UdpLink], streams: StreamHub) -> Iterator[tuple[LinkNow, bool]]:
    """Yield the state of each configured link and its TCP streams, and whether the link uses IPv6."""
    since = Milliseconds(boot_clock() - config.deadtime)
    for link in links:
        if not link.retired:
            named = tuple(address for address, _ in link.targets if link.directed)
            heard, connected = link.peers_heard(since), streams.connected_peers(link)
            yield LinkNow(link.name, link.local, heard, connected, named, link.narrow_paths()), link.plan.is_ipv6


# disk space


ROOM_MIN = 1024 * 1024
"""The minimum free space in bytes. With less, writing the configuration or a log may fail."""


def disk_trouble(directory: Path) -> str:
    """Return the reason why a directory cannot store more data, or an empty string."""
    try:
        disk = os.statvfs(directory)
    except OSError as error:
        return error.strerror or str(error)
    if disk.f_flag & os.ST_RDONLY:
        return "its file system is read-only"
    if disk.f_bfree * disk.f_frsize < ROOM_MIN:
        return "its disk is full"
    if disk.f_files and not disk.f_ffree:
        return "its file system has no free inodes"
    return ""
