"""Datagrams on the links of ha.cf: sockets, interfaces, and who was heard where."""

import contextlib
import errno
import socket
import struct
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from heartbeat.addresses import ipv6_ends, is_ipv6, is_link_local, is_loopback, parsed, plain
from heartbeat.config.links import Bcast, Link, Mcast, Ucast
from heartbeat.file_changes import NarrowPath
from heartbeat.network.interfaces import (
    broadcast_address,
    ipv4_address,
    ipv6_addresses,
    is_local,
    look_up,
    own_address_to,
)
from ipc.units import Milliseconds

_IP_PKTINFO = 8
_MULTICAST_ALL = {socket.AF_INET: (socket.IPPROTO_IP, 49), socket.AF_INET6: (socket.IPPROTO_IPV6, 29)}
_RECEIVE_BYTES = 65_536
_RECEIVE_AT_ONCE = 64
"""So many datagrams are taken before other things get their turn."""

Receive = Callable[["UdpLink", bytes, tuple[str, int]], None]


class LinkError(OSError):
    """A link of ha.cf can't be used on this machine; the message names it and what to do."""


@dataclass(slots=True)
class LastHeard:
    """Where and when a peer was last heard on a link."""

    address: str
    at: Milliseconds
    unheard_since: Milliseconds | None = None
    """Since when it says that it does not hear this node."""


@dataclass(frozen=True, slots=True)
class LinkPlan:
    """What ha.cf says of one link, with its names looked up: all ucast lines of one device, port and family are one."""

    lines: tuple[Link, ...]
    addresses: tuple[str, ...] = ()
    """Those of the ucast lines."""

    @property
    def is_ipv6(self) -> bool:
        """Of which family it is."""
        line = self.lines[0]
        return is_ipv6(line.group) if isinstance(line, Mcast) else any(map(is_ipv6, self.addresses))

    @property
    def family(self) -> socket.AddressFamily:
        """The same, for sockets."""
        return socket.AF_INET6 if self.is_ipv6 else socket.AF_INET

    def ipv6_ends(self) -> list[str]:
        """The addresses that this node may have on a link of IPv6 now. Where a link-local one does, it is that: no
        service brings one along, or takes it away."""
        line = self.lines[0]
        if isinstance(line, Mcast):
            is_routed = line.ttl > 1 and not line.group.startswith("2:", 3)  # the fourth digit is the scope
        else:
            is_routed = not all(map(is_link_local, self.addresses))
        return ipv6_ends(ipv6_addresses(), line.device, self.addresses, is_routed=is_routed)


@dataclass(slots=True, eq=False)
class UdpLink:
    """One link that is open. Its addresses have no zone: that is its device."""

    name: str
    device: str
    port: int
    local: str
    """This node's address there: where streams listen; empty when the device has none."""
    socket: socket.socket
    targets: tuple[tuple[str, int], ...]
    """Where datagrams to all go."""
    directed: bool
    """Peers can be reached one by one (ucast)."""
    index: int
    """The interface's number in the kernel; a device that is made anew has another one."""
    plan: LinkPlan
    bind: str | None = None
    """See `open_links`."""
    heard: dict[str, LastHeard] = field(default_factory=dict)
    guests: dict[str, str] = field(default_factory=dict)
    """Peers that are answered at an address that ha.cf does not name (`heartbeat.network.link_watch`)."""
    narrow: dict[str, NarrowPath] = field(default_factory=dict)
    """Peers to or from whom whole packets do not get through (`heartbeat.network.link_probes`)."""
    retired: bool = False
    """ha.cf does not name it any more; it stays as long as it is needed."""

    @property
    def reaches(self) -> tuple[tuple[str, int], ...]:
        """Where datagrams to all go, guests included."""
        if not self.guests:
            return self.targets
        return (*self.targets, *((address, self.port) for address in dict.fromkeys(self.guests.values())))

    def send(self, data: bytes, to: tuple[str, ...]) -> OSError | None:
        """Send to these peers (empty: to all); never waits. The error of the last failed send, if one failed."""
        targets = self.reaches
        if to and self.directed and all(name in self.heard for name in to):
            targets = tuple((self.heard[name].address, self.port) for name in to)
        failed: OSError | None = None
        for target in targets:
            try:
                self._send_to(data, target)
            except OSError as error:
                failed = error
        return failed

    def _send_to(self, data: bytes, target: tuple[str, int]) -> None:
        """From this node's own address, where it is known: peers connect to where a datagram came from.

        By itself the kernel takes the address of the narrowest route, which may be that of a service; with IPv6 also
        the newest one, or a temporary one.
        """
        if self.socket.family == socket.AF_INET6:
            place = (*target, 0, self.index)
            with contextlib.suppress(OSError):  # the address is gone: any other is better than silence
                source = socket.inet_pton(socket.AF_INET6, self.local) + struct.pack("@i", self.index)
                self.socket.sendmsg([data], [(socket.IPPROTO_IPV6, socket.IPV6_PKTINFO, source)], 0, place)
                return
            self.socket.sendto(data, place)
            return
        if self.directed and len(self.targets) < len(self.plan.addresses):
            with contextlib.suppress(OSError):
                source = struct.pack("@i4s4x", 0, socket.inet_aton(self.local))  # in_pktinfo of ip(7)
                self.socket.sendmsg([data], [(socket.IPPROTO_IP, _IP_PKTINFO, source)], 0, target)
                return
        self.socket.sendto(data, target)

    def receive(self, give: Receive) -> int | None:
        """Take what is there, at most _RECEIVE_AT_ONCE datagrams. Returns how many; None where that was not all."""
        for count in range(_RECEIVE_AT_ONCE):
            try:
                data, source = self.socket.recvfrom(_RECEIVE_BYTES)
            except (BlockingIOError, InterruptedError):
                return count
            except OSError:
                continue  # an ICMP error of an earlier send (connection refused): the peer is not there yet
            give(self, data, source[:2])
        return None

    def peers_heard(self, since: Milliseconds) -> tuple[str, ...]:
        """The peers heard on this link since then, sorted."""
        return tuple(sorted(name for name, heard in self.heard.items() if heard.at >= since))

    def narrow_paths(self) -> tuple[NarrowPath, ...]:
        """Sorted by peer."""
        return tuple(self.narrow[name] for name in sorted(self.narrow))

    def is_stale(self) -> bool:
        """Whether the device was made anew, or got its address or another one since: then the socket leads nowhere, or
        streams are waited for where nobody comes."""
        try:
            index = socket.if_nametoindex(self.device)
        except OSError:
            return False  # it is not there at all; nothing can be opened yet
        if index != self.index:
            return True
        if self.plan.is_ipv6:
            ends = [] if _bound(self.plan, self.bind) else self.plan.ipv6_ends()
            return bool(ends) and self.local not in ends
        return not (self.local and is_local(self.local)) and bool(ipv4_address(self.device))

    def renew(self) -> None:
        """Take a new socket on the device as it is now. Raises LinkError; then everything is as before."""
        new = _open(self.plan, self.bind)
        self.socket.close()
        self.socket, self.index = new.socket, new.index
        self.local, self.targets = new.local, new.targets

    def close(self) -> None:
        """Close the socket."""
        self.socket.close()


def open_links(links: tuple[Link, ...], bind: str | None) -> list[UdpLink]:
    """Open every link. `bind`: this node's own address on ucast links, where several nodes share a machine.

    Raises LinkError; then nothing is left open.
    """
    return open_planned(planned(links), bind)


def open_planned(plans: Iterable[LinkPlan], bind: str | None, names: Iterable[str] = ()) -> list[UdpLink]:
    """As `open_links`. `names` are taken by links that are open already."""
    opened: list[UdpLink] = []
    with contextlib.ExitStack() as undo:
        for plan in plans:
            opened.append(_open(plan, bind))
            undo.callback(opened[-1].close)
        _make_names_unique(opened, tuple(names))
        undo.pop_all()
    return opened


def planned(links: Sequence[Link]) -> list[LinkPlan]:
    """The links of these lines; those of `ucast` come last. Names are looked up. Raises LinkError."""
    found = {link: address_of(link) for link in links if isinstance(link, Ucast)}
    # Many machines have their own name on the loopback. That says nothing of their address on the link.
    vague = {link for link, address in found.items() if is_loopback(address) and _is_name_elsewhere(link)}
    told = {(link.device, link.port) for link in found if link not in vague}
    groups: dict[tuple[str, int, bool], dict[Link, str]] = {}
    for link, address in found.items():
        if link not in vague or (link.device, link.port) not in told:
            groups.setdefault((link.device, link.port, is_ipv6(address)), {})[link] = address
    others = [LinkPlan((link,)) for link in links if not isinstance(link, Ucast)]
    return [*others, *(LinkPlan(tuple(group), tuple(dict.fromkeys(group.values()))) for group in groups.values())]


def _is_name_elsewhere(link: Ucast) -> bool:
    return parsed(link.address) is None and link.device != "lo"


def _open(plan: LinkPlan, bind: str | None) -> UdpLink:
    match plan.lines[0]:
        case Bcast() as link:
            return _open_bcast(link, plan)
        case Mcast() as link:
            return _open_mcast(link, plan)
        case Ucast(device=device, port=port):
            return _open_ucast(device, port, plan, bind)


def _make_names_unique(opened: list[UdpLink], taken: tuple[str, ...]) -> None:
    """Links are told apart by their names; those of one kind on one device differ in the port."""
    names = [*(name.partition(" port ")[0] for name in taken), *(link.name for link in opened)]
    for link in opened:
        if names.count(link.name) > 1:
            link.name += f" port {link.port}"


def check_links(links: tuple[Link, ...]) -> list[tuple[Link, str]]:
    """What of the links can't be on this machine: devices that do not exist, names that do not resolve."""
    wrong: list[tuple[Link, str]] = []
    for link in links:
        try:
            _require_device(link.device)
            address = address_of(link) if isinstance(link, Ucast) else link.group if isinstance(link, Mcast) else ""
            if is_ipv6(address):
                _require_ipv6()
        except LinkError as error:
            wrong.append((link, str(error)))
    return wrong


def _open_bcast(link: Bcast, plan: LinkPlan) -> UdpLink:
    index = _require_device(link.device)
    address = broadcast_address(link.device)
    if not address:
        text = "the interface has no broadcast address; is it configured and up? With IPv6, links are mcast or ucast"
        raise LinkError(f"bcast {link.device}: {text}")
    with _naming(f"bcast {link.device}", link.port):
        sock = udp_socket(link.device)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        sock.bind(("", link.port))
    targets, local = ((address, link.port),), _own_address(plan)
    return UdpLink(f"bcast {link.device}", link.device, link.port, local, sock, targets, False, index, plan)


def _open_mcast(link: Mcast, plan: LinkPlan) -> UdpLink:
    index = _require_device(link.device)
    name = f"mcast {link.device} {link.group}"
    group, interface = socket.inet_pton(plan.family, link.group), struct.pack("@i", index)
    with _naming(name, link.port):
        sock = udp_socket(link.device, plan.family)
        # Bound to the group, so that nothing else that comes to the port is even looked at.
        if plan.is_ipv6:
            sock.bind((link.group, link.port, 0, index))
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, group + interface)
        else:
            sock.bind((link.group, link.port))
            sock.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, group + bytes(4) + interface)
        aim_multicast(sock, index)
        set_multicast(sock, link.ttl, loop=link.loop)
    targets = ((link.group, link.port),)
    return UdpLink(name, link.device, link.port, _own_address(plan), sock, targets, False, index, plan)


def aim_multicast(sock: socket.socket, index: int) -> None:
    """Have it send to groups on this interface. Raises OSError."""
    if sock.family == socket.AF_INET6:
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, index)
    else:
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, bytes(8) + struct.pack("@i", index))


def set_multicast(sock: socket.socket, hops: int, *, loop: bool) -> None:
    """What of an mcast line can change while the socket is open. Raises OSError."""
    if sock.family == socket.AF_INET6:
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, hops)
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, int(loop))
    else:
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, hops)
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, int(loop))


def _open_ucast(device: str, port: int, plan: LinkPlan, bind: str | None) -> UdpLink:
    index = _require_device(device)
    name = f"{'ucast6' if plan.is_ipv6 else 'ucast'} {device}"
    targets, local = ucast_ends(plan, bind)
    with _naming(name, port):
        sock = udp_socket(device, plan.family)
        with contextlib.suppress(OSError):  # what comes for a group is another link's, from another address perhaps
            sock.setsockopt(*_MULTICAST_ALL[plan.family], 0)
        sock.bind((_bound(plan, bind), port, 0, index) if plan.is_ipv6 else (_bound(plan, bind), port))
    return UdpLink(name, device, port, local, sock, targets, True, index, plan, bind)


def _bound(plan: LinkPlan, bind: str | None) -> str:
    """The address of `--bind`, on links of its family."""
    return plain(bind) if bind and is_ipv6(bind) == plan.is_ipv6 else ""


def ucast_ends(plan: LinkPlan, bind: str | None) -> tuple[tuple[tuple[str, int], ...], str]:
    """Where datagrams go by these lines, and this node's own address."""
    device, port, bound = plan.lines[0].device, plan.lines[0].port, _bound(plan, bind)
    own = [address for address in plan.addresses if (address == bound if bound else is_local(address, device))]
    targets = tuple((address, port) for address in plan.addresses if address not in own)
    return targets, bound or (own[0] if own else _own_address(plan))


def _own_address(plan: LinkPlan) -> str:
    return next(iter(plan.ipv6_ends()), "") if plan.is_ipv6 else ipv4_address(plan.lines[0].device)


def own_ipv6_addresses(links: Sequence[Link]) -> dict[Link, str]:
    """By line, this node's address on the links of IPv6; empty where it has none now. Raises LinkError."""
    return {line: _own_address(plan) for plan in planned(links) if plan.is_ipv6 for line in plan.lines}


def udp_socket(device: str, family: socket.AddressFamily = socket.AF_INET) -> socket.socket:
    """A socket that sends and receives on this device alone, not bound to a port yet. Raises OSError."""
    sock = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC)
    try:
        if family == socket.AF_INET6:  # a link of IPv4 may have the same port
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        with contextlib.suppress(PermissionError):  # without the privilege the routing table decides
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, device.encode() + b"\0")
        with contextlib.suppress(OSError):
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_PRIORITY, 6)  # the highest that needs no privilege
    except OSError:
        sock.close()
        raise
    return sock


@contextlib.contextmanager
def _naming(name: str, port: int) -> Iterator[None]:
    """Turn an OSError into a LinkError that names the link and the way out."""
    try:
        yield
    except OSError as error:
        way_out = {
            errno.EACCES: f"; ports below 1024 need root: set udpport to one above ({port} is asked for)",
            errno.EADDRINUSE: f"; another program uses UDP port {port}",
            errno.EADDRNOTAVAIL: "; the address is not one of this machine's",
        }.get(error.errno or 0, "")
        raise LinkError(f"{name}: cannot be opened: {error.strerror}{way_out}") from error


def _require_device(device: str) -> int:
    """The number of an interface that must exist. Raises LinkError."""
    try:
        return socket.if_nametoindex(device)
    except OSError:
        known = ", ".join(name for _, name in socket.if_nameindex())
        raise LinkError(f"there is no network interface {device}; this machine has {known}") from None


def _require_ipv6() -> None:
    try:
        socket.socket(socket.AF_INET6, socket.SOCK_DGRAM).close()
    except OSError as error:
        raise LinkError(f"this machine has no IPv6 ({error.strerror}); was it booted with ipv6.disable=1?") from None


def address_of(link: Ucast) -> str:
    """Where a line leads. Of a name that has both it is the IPv4 address, so that all nodes take the same.

    Raises LinkError.
    """
    if link.only_ipv6:
        families = [socket.AF_INET6]
    elif ipv4_address(link.device):
        families = [socket.AF_INET, socket.AF_INET6]
    else:  # asked for IPv4 alone, a name server would be waited for although /etc/hosts has the name
        families = [socket.AF_UNSPEC]
    found = next(_looked_up(link.address, families))
    return min(found, key=lambda address: is_loopback(address) and _is_name_elsewhere(link))


def resolve(name: str) -> str:
    """An address itself; of a host name the IPv4 address, unless only that of IPv6 has a route. Raises LinkError."""
    if parsed(name) is not None:
        return name
    first = ""
    for found in _looked_up(name, [socket.AF_INET, socket.AF_INET6]):
        if own_address_to(found[0]):
            return found[0]
        first = first or found[0]
    return first


def _looked_up(name: str, families: Sequence[socket.AddressFamily]) -> Iterator[list[str]]:
    """The addresses of each family that has some, asked for when they are needed. Raises LinkError where none has."""
    reasons: list[str] = []
    for family in families:
        try:
            yield look_up(name, family)
        except (OSError, UnicodeError) as error:
            reasons.append(str(error.strerror if isinstance(error, OSError) else error))
    if len(reasons) == len(families):
        wanted = "an IPv6 address" if families == [socket.AF_INET6] else "an IPv4 address or one of IPv6"
        raise LinkError(f"the host name {name} does not resolve to {wanted} ({reasons[0]})")
