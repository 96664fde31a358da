"""Authenticated TCP connections that carry session segments between nodes.

There is one connection for each UDP link on which a peer is reachable. The node with the lower name connects, to the
source address of the peer's authenticated datagrams. A connection is closed when its link goes silent, so that the
session moves to another one. After an MTU black hole is detected, the connection is reopened with smaller segments and
is used only if no older connection remains.
"""

import asyncio
import contextlib
import socket
from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol

import msgspec

from heartbeat.config.authkeys import AuthKeys, Key
from heartbeat.crypto.message_auth import BadSeal
from heartbeat.crypto.stream_auth import FRAME_BYTES_MAX, NONCE_BYTES, HandshakeFailed, StreamHandshake, StreamSeals
from heartbeat.file_changes import NarrowPath
from heartbeat.ip_addresses import TCP_HEADER_BYTES, ip_header_bytes, is_ipv6, is_link_local, with_port
from heartbeat.messages import Engine, Member
from heartbeat.network.interfaces import SocketAddress, family_of, is_local, needs_device_binding, socket_address
from heartbeat.network.links import LastHeard
from heartbeat.session.messages import PeerLinkDown, PeerLinkUp, Segment, SegmentReceived
from ipc.time_units import Milliseconds
from ipc.transport.framing import FrameReader, FrameTooLarge, encode_frame
from ipc.transport.safe_decoding import msgpack_decoder
from ipc.transport.unix_sockets import read_in_pieces

HANDSHAKE_S_MAX = 2.0
"""The handshake timeout for every twenty peers, since all of them may connect at once."""
UNPROVEN_MAX = 32
"""The maximum number of connections in the handshake phase. Further connections are closed immediately."""

CONNECT_EVERY_MS = 200
"""The pause between two attempts to connect to a peer on a link."""

_PACKET_BYTES_MAX = 65_535
_IP_FREEBIND = 15

Give = Callable[[PeerLinkUp | PeerLinkDown | SegmentReceived], None]
Refuse = Callable[[str, str], None]
"""A callback that receives the source and reason of a rejected connection."""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgpack_decoder(Segment)


class StreamLink(Protocol):
    """The link whose addresses a TCP stream uses: either a `links.UdpLink` or a Corosync link."""

    name: str
    device: str
    index: int
    port: int
    local: str
    heard: dict[str, LastHeard]
    narrow: dict[str, NarrowPath]


class StreamHub:
    """Manages all TCP connections between this node's heartbeat daemon and its peers."""

    def __init__(
        self,
        keys: AuthKeys,
        streamport: int | None,
        user_timeout_ms: int,
        give: Give,
        refuse: Refuse,
        random_bytes: Callable[[int], bytes],
        engine: Engine = "heartbeat",
    ) -> None:
        self._engine = engine
        self._keys = keys
        self._streamport = streamport
        self.user_timeout_ms = user_timeout_ms
        self._give = give
        self._refuse = refuse
        self._random_bytes = random_bytes
        self._me: Member | None = None
        self.links: Sequence[StreamLink] = []
        self._ends: dict[int, StreamEnd] = {}
        """Established connections by link number."""
        self._unproven: set[StreamEnd] = set()
        self._numbers = 0
        self._servers: dict[SocketAddress, asyncio.Server] = {}
        self._opening = asyncio.Lock()
        self._tried: dict[tuple[str, str], Milliseconds] = {}
        """The time of the last connection attempt, by (link, peer)."""
        self._connecting: dict[tuple[str, str], asyncio.Task[None]] = {}
        """The attempts in progress, by (link, peer). An attempt includes its handshake."""
        self._newest: dict[tuple[str, str], StreamEnd] = {}
        """The most recently established connection, by (link, peer). It may have closed since."""
        self._addresses: dict[tuple[str, str], str] = {}
        """The source address of the peer's datagrams, by (link, peer)."""

    # called by the daemon

    async def listen(self, links: Sequence[StreamLink]) -> None:
        """Listen for TCP connections on the local addresses of `links`, and stop listening on all other addresses.

        Close connections on links that are no longer listed. Also close connections whose local address has
        disappeared or has moved to another interface, because they would hang. Raises OSError.
        """
        self.links = links
        for end in list(self._ends.values()):
            is_outdated = end.udp is not None and (end.udp not in links or end.udp.index != end.index)
            if is_outdated or not self._is_local_address(end.own):
                end.abort()
        async with self._opening:
            places = dict.fromkeys(self._listen_address(link, link.local) for link in self.links if link.local)
            for place in self._servers.keys() - places.keys():
                self._servers.pop(place).close()
            loop = asyncio.get_running_loop()
            failures = []
            for place in places:
                if place not in self._servers:
                    try:
                        sock = _listening_socket(place)
                        self._servers[place] = await loop.create_server(self._accepted, sock=sock, backlog=16)
                    except OSError as error:  # the other links must still get their listeners
                        failures.append(error)
            if failures:
                raise failures[0]

    def set_keys(self, keys: AuthKeys) -> None:
        """Switch to new keys. Close connections that use a removed key, since anyone with that key could read them."""
        self._keys = keys
        for end in [*self._ends.values(), *self._unproven]:
            if end.key is not None and keys.keys.get(end.key.number) != end.key:
                end.abort()

    def set_incarnation(self, me: Member | None) -> None:
        """Close all TCP connections, and identify this node as `me` (its name and the generation number of its current
        run) on new ones.

        While `me` is None, no connections are accepted.
        """
        self._me = me
        for end in [*self._ends.values(), *self._unproven]:
            end.abort()
        self._ends.clear()
        self._tried.clear()

    def on_peer_seen(self, link: StreamLink, peer: Member, now: Milliseconds) -> None:
        """Open a TCP connection to a peer that was seen on a link, unless one exists.

        Of each pair of nodes, only the one whose name sorts first connects.
        """
        where, address = (link.name, peer.name), link.heard[peer.name].address
        if self._addresses.get(where, address) != address:
            for end in [end for end in self._ends.values() if end.peer == peer and end.udp is link]:
                end.abort()  # the connection goes to the peer's old address
        self._addresses[where] = address
        if self._me is None or self._me.name >= peer.name or not link.local:
            return
        newest = self._newest.get(where)
        if newest is not None and newest.number in self._ends and newest.peer == peer and newest.udp is link:
            return
        tried = self._tried.get(where)
        if where in self._connecting or (tried is not None and now - tried < CONNECT_EVERY_MS):
            return
        if any(end.peer == peer and end.udp is link for end in self._ends.values()):
            return
        self._tried[where] = now
        task = asyncio.get_running_loop().create_task(self._connect(link, peer.name))
        self._connecting[where] = task
        task.add_done_callback(partial(self._connected, where))

    def _connected(self, where: tuple[str, str], task: asyncio.Task[None]) -> None:
        self._connecting.pop(where, None)
        if not task.cancelled():
            task.result()  # re-raise unexpected exceptions, which are bugs

    def send(self, number: int, segment: Segment) -> None:
        """Send a message segment on a TCP connection.

        If the connection has closed, drop the segment. The session layer, which provides reliable delivery, retransmits
        it.
        """
        end = self._ends.get(number)
        if end is not None:
            end.send(segment)

    def close_link(self, number: int) -> None:
        """Close a TCP connection at the request of the session layer, which provides reliable delivery."""
        end = self._ends.pop(number, None)
        if end is not None:
            end.abort()

    def close_silent(self, since: Milliseconds) -> None:
        """Close the connections whose peer has sent no datagram on their link since the given time."""
        for end in list(self._ends.values()):
            if end.udp is not None and end.peer is not None:
                heard = end.udp.heard.get(end.peer.name)
                if heard is None or heard.at < since:
                    end.abort()

    def close_too_large(self) -> None:
        """Close the outgoing TCP connections that may send packets larger than the measured MTU of the path to their
        peer.

        The network would silently drop those packets.
        """
        for end in list(self._ends.values()):
            path = end.udp.narrow.get(end.peer.name) if end.udp is not None and end.peer is not None else None
            if path is not None and end.packet_max is not None and end.packet_max > path.passes:
                end.abort()

    def count(self) -> int:
        """Return the number of established connections."""
        return len(self._ends)

    def connected_peers(self, link: StreamLink) -> tuple[str, ...]:
        """Return the sorted names of the peers that have a connection on this link."""
        return tuple(sorted({end.peer.name for end in self._ends.values() if end.udp is link and end.peer is not None}))

    def all_connected_peers(self) -> set[str]:
        """Return the names of the peers that have a connection on any link."""
        return {end.peer.name for end in self._ends.values() if end.peer is not None}

    def port(self, link: StreamLink) -> int:
        """Return the TCP port that the nodes use on a link."""
        return self._streamport or link.port

    async def connect_socket(self, sock: socket.socket, link: StreamLink, address: str, timeout_s: float) -> bool:
        """Connect a socket to a peer over a link, and return whether it is bound to the interface. Raises OSError."""
        is_bound = _bind_to_device_if_needed(sock, link, address)
        sock.bind(socket_address(link.local, 0, link.device))
        async with asyncio.timeout(timeout_s):
            await asyncio.get_running_loop().sock_connect(sock, self._listen_address(link, address))
        return is_bound

    def close(self) -> None:
        """Close all listeners and connections, discarding queued data."""
        for server in self._servers.values():
            server.close()
        for task in list(self._connecting.values()):
            task.cancel()
        self.set_incarnation(None)

    # called by connections

    @property
    def handshake_s(self) -> float:
        """The handshake timeout in seconds."""
        return HANDSHAKE_S_MAX * (1 + max((len(link.heard) for link in self.links), default=0) // 20)

    def established(self, end: StreamEnd, peer: Member) -> None:
        """Register an authenticated TCP connection, and make it available for delivering messages to that peer."""
        self._unproven.discard(end)
        self._numbers += 1
        end.number = self._numbers
        self._ends[end.number] = end
        if end.udp is not None:
            end.index = end.udp.index
            self._newest[end.udp.name, peer.name] = end
        self._give(PeerLinkUp(peer, end.number))
        if end.udp is not None and peer.name in end.udp.narrow:
            self.close_too_large()  # an MTU black hole may have been found during the handshake

    def received(self, end: StreamEnd, segment: Segment) -> None:
        """Pass a message segment from a TCP connection to the session layer, which provides reliable delivery."""
        if end.peer is not None and self._ends.get(end.number) is end:
            self._give(SegmentReceived(end.peer, end.number, segment))

    def ended(self, end: StreamEnd) -> None:
        """Unregister a closed TCP connection and notify the session layer, which provides reliable delivery."""
        self._unproven.discard(end)
        if self._ends.get(end.number) is end and end.peer is not None:
            del self._ends[end.number]
            self._give(PeerLinkDown(end.peer, end.number))

    def refused(self, source: str, reason: str) -> None:
        """Tell the daemon that a TCP connection from `source` was rejected, so that it can log the reason."""
        self._refuse(source, reason)

    # helpers

    def _listen_address(self, link: StreamLink, address: str) -> SocketAddress:
        """Return the socket address at which the node with `address` accepts streams on a link."""
        if is_ipv6(address):
            return address, self.port(link), 0, link.index if is_link_local(address) else 0
        return address, self.port(link)

    def _is_local_address(self, own: SocketAddress) -> bool:
        """Return whether a connection's local address still exists on this machine."""
        device = next((link.device for link in self.links if own[3:] == (link.index,)), "")
        return is_local(own[0], device)

    def _handshake(self, expected: str | None) -> StreamHandshake | None:
        if self._me is None:
            return None
        return StreamHandshake(self._keys, self._me, self._random_bytes(NONCE_BYTES), expected, self._engine)

    def _accepted(self) -> StreamEnd:
        handshake = self._handshake(None) if len(self._unproven) < UNPROVEN_MAX else None
        end = StreamEnd(self, handshake, None, self.user_timeout_ms)
        if handshake is not None:
            self._unproven.add(end)
        return end

    async def _connect(self, link: StreamLink, name: str) -> None:
        heard = link.heard.get(name)
        handshake = self._handshake(name)
        if heard is None or handshake is None or not link.local:
            return
        loop = asyncio.get_running_loop()
        path = link.narrow.get(name)
        sock = socket.socket(family_of(link.local), socket.SOCK_STREAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC)
        try:
            if path is not None:  # TCP announces the segment size to the peer, so it applies in both directions
                segment = path.passes - ip_header_bytes(heard.address) - TCP_HEADER_BYTES
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, segment)
            is_bound = await self.connect_socket(sock, link, heard.address, self.handshake_s)
        except OSError, TimeoutError, asyncio.CancelledError:
            sock.close()  # a later datagram from the peer triggers a retry
            return
        end = StreamEnd(self, handshake, link, self.user_timeout_ms)
        end.packet_max = _PACKET_BYTES_MAX if path is None else path.passes
        end.follows_routes = not is_bound
        self._unproven.add(end)
        await loop.create_connection(lambda: end, sock=sock)
        await end.handshake_ended.wait()

    def link_of(self, own: SocketAddress, address: str, peer: str) -> StreamLink | None:
        """Return the cluster link on which an incoming TCP connection arrived, or None if the peer has not been seen on
        that link yet.

        Match by the connection's local address first. The peer's address can be ambiguous, because a peer may use the
        same link-local address on several interfaces.
        """
        heard = [link for link in self.links if peer in link.heard and link.heard[peer].address == address]
        here = [link for link in heard if self._listen_address(link, link.local) == own]
        return next(iter(here if is_link_local(address) else here or heard), None)


def _bind_to_device_if_needed(sock: socket.socket, link: StreamLink, peer: str) -> bool:
    """Bind a socket to its link's interface if the routing table prefers another. Return whether that was needed."""
    if not needs_device_binding(link.local, peer):
        return False
    with contextlib.suppress(PermissionError):
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, link.device.encode() + b"\0")
    return True


def _listening_socket(place: SocketAddress) -> socket.socket:
    """Bind a TCP socket to an address, which need not be configured yet. Raises OSError."""
    sock = socket.socket(family_of(place[0]), socket.SOCK_STREAM)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.setsockopt(socket.IPPROTO_IP, _IP_FREEBIND, 1)
        sock.bind(place)
    except OSError as error:
        sock.close()
        raise OSError(error.errno, f"cannot listen on TCP {with_port(*place[:2])}: {error.strerror}") from None
    return sock


class StreamEnd(asyncio.Protocol):
    """One TCP connection to a peer, which performs the handshake and then carries authenticated segments."""

    def __init__(
        self, hub: StreamHub, handshake: StreamHandshake | None, udp: StreamLink | None, user_timeout_ms: int
    ) -> None:
        self.peer: Member | None = None
        self.number = 0
        self.udp = udp
        self.index = 0
        """The index of the link's interface when the connection was established."""
        self.packet_max: int | None = None
        """The connection's maximum packet size. None for an incoming connection, whose size the peer controls."""
        self.follows_routes = False
        """Whether this is an outgoing connection that is not bound to its link's interface."""
        self.handshake_ended = asyncio.Event()
        """Set when the connection is either established or closed."""
        self._hub = hub
        self._handshake = handshake
        self._seals: StreamSeals | None = None
        self._greeted = False
        self._frames = FrameReader(FRAME_BYTES_MAX)
        self._transport: asyncio.Transport | None = None
        self._source = "?"
        self._address = ""
        self.own: SocketAddress = ("", 0)
        """This node's address."""
        self._user_timeout_ms = user_timeout_ms
        self._limit: asyncio.TimerHandle | None = None

    @property
    def key(self) -> Key | None:
        """The connection's authentication key, once it is known."""
        return self._handshake.key if self._handshake is not None else None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self._transport = transport
        if self._handshake is None:
            transport.abort()  # this node is not active yet, or too many handshakes are pending
            return
        read_in_pieces(transport)
        address = transport.get_extra_info("peername")
        if address:
            self._address, self._source = address[0], with_port(*address[:2])
        self.own = transport.get_extra_info("sockname")
        sock = transport.get_extra_info("socket")
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, self._user_timeout_ms)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        # asyncio sets TCP_NODELAY only on sockets created with an explicit protocol number. Without it, a small segment
        # waits for the previous one's ACK, which the peer's kernel delays by 40 ms.
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._limit = asyncio.get_running_loop().call_later(self._hub.handshake_s, self._handshake_took_too_long)
        transport.write(encode_frame(self._handshake.hello))

    def data_received(self, data: bytes) -> None:
        try:
            for frame in self._frames.feed(data):
                self._frame(frame)
        except (FrameTooLarge, HandshakeFailed, BadSeal, msgspec.MsgspecError) as error:
            self._hub.refused(self._source, str(error))
            self.abort()

    def connection_lost(self, exc: Exception | None) -> None:
        if self._limit is not None:
            self._limit.cancel()
        self.handshake_ended.set()
        self._hub.ended(self)

    def send(self, segment: Segment) -> None:
        """Queue a message segment for the peer.

        The queue is bounded by the session layer's limit on unacknowledged data.
        """
        if self._transport is not None and self._seals is not None and not self._transport.is_closing():
            self._stay_on_interface(self._transport)
            self._transport.write(encode_frame(self._seals.seal(_encode(segment))))

    def abort(self) -> None:
        """Close the connection immediately. asyncio then calls `connection_lost`."""
        if self._transport is not None:
            self._transport.abort()

    def _stay_on_interface(self, transport: asyncio.Transport) -> None:
        """Bind the connection to its link's interface if a new route would divert its packets.

        A periodic check would be too late: Linux does not retransmit a packet while it waits for ARP on another
        interface, which takes about as long as the default deadtime.
        """
        if self.follows_routes and self.udp is not None and self.udp.local:
            sock = transport.get_extra_info("socket")
            with contextlib.suppress(OSError):  # the interface was removed, and `StreamHub.listen` closes the stream
                self.follows_routes = not _bind_to_device_if_needed(sock, self.udp, self._address)

    def _frame(self, frame: bytes) -> None:
        if self._transport is None or self._transport.is_closing() or self._handshake is None:
            return
        if self._seals is not None:
            self._hub.received(self, _decode(self._seals.open(frame)))
        elif not self._greeted:
            self._greeted = True
            self._transport.write(encode_frame(self._handshake.receive_hello(frame)))
        else:
            self._seals = self._handshake.verify_proof(frame)
            self.peer = self._handshake.peer
            assert self.peer is not None
            if self._limit is not None:
                self._limit.cancel()
            if self.udp is None:
                self.udp = self._hub.link_of(self.own, self._address, self.peer.name)
            self.handshake_ended.set()
            self._hub.established(self, self.peer)

    def _handshake_took_too_long(self) -> None:
        if self._seals is None:
            self._hub.refused(self._source, f"no complete handshake within {self._hub.handshake_s:g} s")
            self.abort()
