"""Send and receive on the daemon's links, reopen them after interface changes, and log link failures."""

import asyncio
import contextlib
import socket
from collections.abc import Callable, Collection

from heartbeat.ip_addresses import without_zone, zone_of
from heartbeat.network.links import LastHeard, LinkEnds, LinkPlan, Receive, UdpLink
from ipc.log.record import Note
from ipc.time_units import Milliseconds

BUFFERED_ROUNDS = 4
"""The number of heartbeats per node that the buffer must hold while the process is not scheduled."""
_HEARTBEAT_BYTES, _BYTES_PER_NODE = 400, 32
"""The fixed size of a heartbeat, and the extra size for each listed node, excluding its name."""
_BOOKKEEPING_BYTES = 1024
_SO_SNDBUFFORCE, _SO_RCVBUFFORCE = 32, 33
_BUFFER_OPTIONS = ((socket.SO_RCVBUF, _SO_RCVBUFFORCE, "rmem_max"), (socket.SO_SNDBUF, _SO_SNDBUFFORCE, "wmem_max"))


class LinkManager:
    """Manages the open links and logs each change in their state once."""

    def __init__(
        self, silent_after: Milliseconds, receive: Receive, note: Callable[[Note], None], closed: Callable[[], None]
    ) -> None:
        """Create the manager of the UDP links.

        `receive` is called for each datagram, and `closed` after links were closed.
        """
        self.silent_after = silent_after
        self._receive = receive
        self._note = note
        self._closed = closed
        self.links: list[UdpLink] = []
        self.nodes: tuple[str, ...] = ()
        """The nodes listed in ha.cf."""
        self.rest_ms = 0
        """The delay after a read, so that the following datagrams are read as one batch."""
        self._resting: dict[UdpLink, asyncio.TimerHandle] = {}
        self._lacking: list[str] = []
        """The sysctl settings that are needed for sufficiently large socket buffers."""
        self._failing: set[str] = set()
        """Links on which sending fails."""
        self._hears: dict[tuple[str, str], bool] = {}
        """Whether packets are arriving, by (link, peer)."""

    def begin(self, links: list[UdpLink], nodes: tuple[str, ...]) -> None:
        """Start reading from additional links, and size all socket buffers for the given nodes."""
        self.links, self.nodes = [*self.links, *links], nodes
        for link in links:
            self._listen(link)
        self._update_address_sockets()
        self._fit_buffers()

    def _update_address_sockets(self) -> None:
        """Let each IPv4 unicast link receive on all interfaces, provided that its address identifies the link."""
        links = [link for link in self.links if link.is_affected_by_arp_flux]
        ends = [(link.local, link.port) for link in links]
        for link in links:
            address = link.local if ends.count((link.local, link.port)) == 1 else ""
            if address != (link.address_socket.getsockname()[0] if link.address_socket else ""):
                self._stop_listening(link)
                link.receive_by_address(address)
                self._listen(link)
                self._fit_buffers()

    def _listen(self, link: UdpLink) -> None:
        for sock in link.sockets:
            asyncio.get_running_loop().add_reader(sock.fileno(), self._read, link)

    def _stop_listening(self, link: UdpLink) -> None:
        for sock in link.sockets:
            asyncio.get_running_loop().remove_reader(sock.fileno())
        if (timer := self._resting.pop(link, None)) is not None:
            timer.cancel()

    def _read(self, link: UdpLink) -> None:
        if link.receive(self._receive) is not None and self.rest_ms:
            self._stop_listening(link)
            self._delay_read(link)

    def _delay_read(self, link: UdpLink) -> None:
        self._resting[link] = asyncio.get_running_loop().call_later(self.rest_ms / 1000, self._read_batch, link)

    def _read_batch(self, link: UdpLink) -> None:
        """Read the datagrams that have queued up on a link.

        Reads from a busy link are delayed on purpose, so that several datagrams are handled at once. If none were
        queued, go back to reading each datagram as it arrives.
        """
        self._resting.pop(link).cancel()
        if link.receive(self._receive) and self.rest_ms:
            self._delay_read(link)
        else:
            self._listen(link)

    def catch_up(self) -> None:
        """Read all queued datagrams now, on every link whose reads are being delayed for batching."""
        for link in list(self._resting):
            self._read_batch(link)

    def _fit_buffers(self) -> None:
        sockets = [sock for link in self.links for sock in link.sockets]
        lacking = sorted({setting for sock in sockets for setting in fit_buffers(sock, self.nodes)})
        if lacking and lacking != self._lacking:
            text = (
                f"The socket buffers are too small for the heartbeats of {len(self.nodes)} nodes, so "
                f"packets may be lost. Run 'sysctl -w {' '.join(lacking)}', then 'heartbeat reload'"
            )
            self._note(Note("warning", "link.buffers", text))
        self._lacking = lacking

    def close(self) -> None:
        """Close all links."""
        for link in self.links:
            self._stop_listening(link)
            link.close()

    def send(self, data: bytes, to: tuple[str, ...]) -> None:
        """Send a datagram over every link to the peers in `to`, or to all peers if `to` is empty."""
        for link in self.links:
            error = link.send(data, to)
            if error is None and link.name in self._failing:
                self._failing.discard(link.name)
                self._note(Note("notice", "link.sends_again", f"Sending on {link.name} works again"))
            elif error is not None and link.name not in self._failing:
                self._failing.add(link.name)
                text = f"Sending on {link.name} fails: {error.strerror}"
                self._note(Note("warning", "link.send_failed", text, {"link": link.name}))

    def record_datagram(
        self, link: UdpLink, peer: str, address: str, now: Milliseconds, *, hears_me: bool | None
    ) -> None:
        """Record an authenticated datagram from a peer.

        `hears_me` is whether the peer reports receiving this node's heartbeats, or None if the packet does not say.
        """
        before = link.heard.get(peer)
        heard = link.heard[peer] = LastHeard(address, now)
        if link.directed:
            if hears_me is not True and before is not None:
                heard.unheard_since = before.unheard_since
            if hears_me is False and heard.unheard_since is None:
                heard.unheard_since = now
            self._learn_address(link, peer, before, heard)
        self._log_reachability(link, peer, hears=True)

    def _learn_address(self, link: UdpLink, peer: str, before: LastHeard | None, heard: LastHeard) -> None:
        """Start sending to the address that a peer's packets come from, if ha.cf does not list it.

        This keeps nodes connected after an address change, or when a node has an outdated ha.cf. One packet is not
        enough to trigger this, because a peer with several addresses may still be reachable at its configured address.
        """
        if (heard.address, link.port) in link.targets:
            link.guests.pop(peer, None)
            return
        since = heard.unheard_since
        moved = before is not None and before.address != heard.address
        if peer in link.guests or moved or (since is not None and heard.at - since >= self.silent_after // 2):
            link.guests[peer] = heard.address

    def heard_lately(self, link: UdpLink, now: Milliseconds) -> tuple[str, ...]:
        """Return the peers from which a packet arrived on the link within deadtime."""
        return link.peers_heard(Milliseconds(now - self.silent_after))

    def is_peers_address(self, address: str) -> bool:
        """Return whether any peer's packets came from this address."""
        links = [link for link in self.links if zone_of(address) in ("", link.device)]
        return any(heard.address == without_zone(address) for link in links for heard in link.heard.values())

    def check_links(self, now: Milliseconds) -> None:
        """Log silent peers, and close links that were removed from ha.cf.

        Call this periodically. With redundant links, the failure of one would otherwise go unnoticed until it is
        needed.
        """
        for link in self.links:
            for peer, heard in link.heard.items():
                hears = now - heard.at <= self.silent_after
                self._log_reachability(link, peer, hears=hears)
                if not hears:
                    link.guests.pop(peer, None)
        self._close_retired(now)

    def _close_retired(self, now: Milliseconds) -> None:
        """Close each link that was removed from ha.cf once all its peers are reachable on other links.

        Nodes reload one at a time, so an old link may be their only connection until the last one has reloaded.
        """
        retired = [link for link in self.links if link.retired]
        if not retired:
            return
        since = Milliseconds(now - self.silent_after)
        elsewhere = {peer for link in self.links if not link.retired for peer in link.peers_heard(since)}
        gone = [link for link in retired if elsewhere.issuperset(link.peers_heard(since))]
        for link in gone:
            self._stop_listening(link)
            link.close()
            self._note(
                Note(
                    "notice",
                    "link.closed",
                    f"Closed the link {link.name}, which was removed from ha.cf",
                    {"link": link.name},
                )
            )
        if gone:
            self.links = [link for link in self.links if link not in gone]
            self._hears = {key: hears for key, hears in self._hears.items() if key[0] in {x.name for x in self.links}}
            self._closed()

    def _log_reachability(self, link: UdpLink, peer: str, *, hears: bool) -> None:
        if self._hears.get((link.name, peer), False) == hears:
            return
        self._hears[link.name, peer] = hears
        fields: dict[str, str | int | bool] = {"link": link.name, "peer": peer}
        if hears:
            self._note(Note("info", "link.up", f"Receiving heartbeats from {peer} on {link.name}", fields))
        else:
            self._note(
                Note("warning", "link.silent", f"No longer receiving heartbeats from {peer} on {link.name}", fields)
            )

    def update(self, link: UdpLink, plan: LinkPlan, ends: LinkEnds) -> None:
        """Apply a link's current settings. Raises LinkError.

        The socket is replaced only for another interface, and only once that interface has an address.
        """
        has_moved = (link.device, link.index) != (ends.device, ends.index)
        if ends.local and has_moved:
            self._stop_listening(link)
            try:
                link.renew(plan, ends)
            finally:
                self._listen(link)
            self._fit_buffers()
        if ends.local and (has_moved or ends.local != link.local):
            text = f"The link {link.name} now uses the address {ends.local} on {link.device}"
            self._note(Note("notice", "link.renewed", text, {"link": link.name}))
        link.local = ends.local
        link.retarget(plan, ends.targets)
        self._update_address_sockets()


def round_bytes(nodes: Collection[str]) -> int:
    """Return the buffer size needed for one heartbeat from each node.

    Each heartbeat lists all other nodes, and a membership change makes all nodes send at once.
    """
    heartbeat = _HEARTBEAT_BYTES + sum(len(name) + _BYTES_PER_NODE for name in nodes)
    return len(nodes) * (heartbeat + _BOOKKEEPING_BYTES)


def fit_buffers(sock: socket.socket, nodes: Collection[str]) -> list[str]:
    """Enlarge a socket's buffers to suit the number of nodes.

    The send buffer grows too, because with unicast a node sends one heartbeat per peer. If kernel limits leave no room
    for one heartbeat per node, return the sysctl settings that the administrator must apply.
    """
    one = round_bytes(nodes)
    needed = []
    # The kernel doubles the requested size and counts per-datagram overhead against it; see socket(7).
    for option, forced, limit in _BUFFER_OPTIONS:
        if sock.getsockopt(socket.SOL_SOCKET, option) >= 2 * BUFFERED_ROUNDS * one:
            continue
        try:
            sock.setsockopt(socket.SOL_SOCKET, forced, BUFFERED_ROUNDS * one)
        except OSError:  # without CAP_NET_ADMIN, the system limit applies
            with contextlib.suppress(OSError):
                sock.setsockopt(socket.SOL_SOCKET, option, BUFFERED_ROUNDS * one)
        if sock.getsockopt(socket.SOL_SOCKET, option) < 2 * one:
            needed.append(f"net.core.{limit}={BUFFERED_ROUNDS * one}")
    return needed
