"""Detects a firewall that lets a peer's heartbeats through but blocks its TCP port."""

import asyncio
import contextlib
import socket
from collections.abc import Iterable

from msgspec.structs import replace

from heartbeat.file_changes import LinkNow, NodeSnapshot
from heartbeat.messages import TcpUnavailable
from heartbeat.network.interfaces import family_of
from heartbeat.network.tcp_streams import StreamHub, StreamLink
from ipc.time_units import Milliseconds

CONNECT_S = 1.5
"""The timeout of a test connection. Linux repeats a lost SYN after 1 s."""
TESTED_PEERS_MAX = 8
"""How many peers each node tests. All nodes test at once, and more connections could overflow a listen queue."""
UNCONNECTED_MS = 10_000
"""How long a peer may send heartbeats without having a TCP connection before the cluster status reports it."""


async def with_port_checks(snapshot: NodeSnapshot, streams: StreamHub, me: str) -> NodeSnapshot:
    """Open new connections to the peers, and add the results to the snapshot's links.

    An established connection proves nothing, because a stateful firewall keeps it after the port has been closed.
    """
    links = {link.name: link for link in streams.links}

    async def check(state: LinkNow) -> LinkNow:
        if (link := links.get(state.name)) is None or not link.local:
            return state
        peers = sorted(link.heard.keys() & state.heard, key=lambda name: (name < me, name))[:TESTED_PEERS_MAX]
        results = await asyncio.gather(*(_accepts(streams, link, link.heard[name].address) for name in peers))
        blocked = tuple(sorted(name for name, accepts in zip(peers, results, strict=True) if not accepts))
        return replace(state, tcp_port=streams.port(link), tcp_blocked=blocked)

    checked = tuple(await asyncio.gather(*map(check, snapshot.all_links)))
    return replace(snapshot, links=checked[: len(snapshot.links)], ipv6_links=checked[len(snapshot.links) :])


async def _accepts(streams: StreamHub, link: StreamLink, address: str) -> bool:
    try:
        with socket.socket(family_of(address), socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as sock:
            with contextlib.suppress(TimeoutError):
                await streams.connect_socket(sock, link, address, CONNECT_S)
            sock.getpeername()  # the kernel may have connected in time while this process was stalled
    except OSError:
        return False
    return True


class UnconnectedPeers:
    """Tracks the members that send heartbeats but have no TCP connection on any link."""

    def __init__(self, streams: StreamHub) -> None:
        self._streams = streams
        self._since: dict[str, Milliseconds] = {}
        self.report = TcpUnavailable()

    def update(self, members: Iterable[str], now: Milliseconds) -> None:
        """Update `report`. Call this periodically."""
        links = self._streams.links
        connected = self._streams.all_connected_peers()
        self._since = {name: self._since.get(name, now) for name in members if name not in connected}
        found = [
            (name, self._streams.port(link))
            for name, since in self._since.items()
            for link in links
            if name in link.heard and link.heard[name].at >= since + UNCONNECTED_MS
        ]
        self.report = TcpUnavailable(
            peers=tuple(sorted({name for name, _ in found})), ports=tuple(sorted({port for _, port in found}))
        )
