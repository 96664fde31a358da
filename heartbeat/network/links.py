"""UDP sockets for the links in ha.cf, and the addresses at which peers were last seen."""

import contextlib
import errno
import socket
import struct
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

import msgspec

from heartbeat.config.links import Bcast, Link, Mcast, Ucast, describe
from heartbeat.file_changes import NarrowPath
from heartbeat.ip_addresses import (
    best_local_ipv6_addresses,
    canonical_address,
    is_ipv6,
    is_link_local,
    is_loopback,
    parsed,
)
from heartbeat.network.interfaces import (
    addressed_interface,
    broadcast_address,
    interface_index,
    interface_names,
    ipv4_address,
    ipv6_addresses,
    is_local,
    look_up,
    own_address_to,
)
from ipc.time_units import Milliseconds

_IP_PKTINFO = 8
_MULTICAST_ALL = {socket.AF_INET: (socket.IPPROTO_IP, 49), socket.AF_INET6: (socket.IPPROTO_IPV6, 29)}
_RECEIVE_BYTES = 65_536
_RECEIVE_AT_ONCE = 64
"""The maximum number of datagrams read before returning to the event loop."""

_Socket = socket.socket
"""The type's name for use in `UdpLink`, whose field hides the module."""
Receive = Callable[["UdpLink", bytes, tuple[str, int]], None]


class LinkError(OSError):
    """A link in ha.cf cannot be used on this machine. The message names the link and the cause."""


class LinkUnavailable(LinkError):
    """A link's interface, address or host name is missing. It may appear later."""


class LinkEnds(msgspec.Struct, frozen=True):
    """The interface and the addresses that a link has to use at present. The fields are those of `UdpLink`."""

    device: str
    index: int
    local: str
    targets: tuple[tuple[str, int], ...]


class LastHeard(msgspec.Struct):
    """The source address and time of a peer's last packet on a link."""

    address: str
    at: Milliseconds
    unheard_since: Milliseconds | None = None
    """The time since which the peer has reported that it receives no heartbeats from this node."""


class LinkPlan(msgspec.Struct, frozen=True):
    """A configured link with resolved addresses. `ucast` lines with the same device, port and family form one link."""

    lines: tuple[Link, ...]
    addresses: tuple[str, ...] = ()
    """The resolved addresses of the `ucast` lines."""

    @property
    def device(self) -> str:
        """The interface that ha.cf names."""
        return self.lines[0].device

    @property
    def name(self) -> str:
        """The link's name, without its port."""
        line = self.lines[0]
        return f"{'ucast6' if self.is_ipv6 else 'ucast'} {line.device}" if isinstance(line, Ucast) else describe(line)

    @property
    def identity(self) -> tuple[str, int]:
        """The values that determine whether a link in an edited ha.cf is the same link."""
        return self.name, self.lines[0].port

    @property
    def is_ipv6(self) -> bool:
        """Whether the link uses IPv6."""
        line = self.lines[0]
        return is_ipv6(line.group) if isinstance(line, Mcast) else any(map(is_ipv6, self.addresses))

    @property
    def family(self) -> socket.AddressFamily:
        """The link's socket address family."""
        return socket.AF_INET6 if self.is_ipv6 else socket.AF_INET

    def ipv6_ends(self, device: str) -> list[str]:
        """Return the local addresses that this IPv6 link can use as its source.

        A link-local address is preferred if it reaches all peers, because cluster resources such as virtual IPs never
        add or remove link-local addresses.
        """
        line = self.lines[0]
        if isinstance(line, Mcast):
            is_routed = line.ttl > 1 and not line.group.startswith("2:", 3)  # the fourth digit is the scope
        else:
            is_routed = not all(map(is_link_local, self.addresses))
        return best_local_ipv6_addresses(ipv6_addresses(), device, self.addresses, is_routed=is_routed)


class UdpLink(msgspec.Struct, eq=False):
    """An open UDP link to the other nodes.

    Its IPv6 addresses are stored without a `%interface` suffix, because the link has only one interface.
    """

    name: str
    device: str
    """The interface in use. It differs from that in ha.cf if that one has become a port of a bridge or bond."""
    port: int
    local: str
    """The local address, on which TCP streams are accepted. Empty if the device has no address."""
    socket: socket.socket
    targets: tuple[tuple[str, int], ...]
    """The configured destinations for datagrams to all nodes."""
    directed: bool
    """Whether this is a unicast link, on which peers can be addressed individually."""
    index: int
    """The kernel's interface index, which changes if the device is recreated."""
    plan: LinkPlan
    bind: str | None = None
    """The local address given with `--bind`, if any."""
    heard: dict[str, LastHeard] = msgspec.field(default_factory=dict)
    guests: dict[str, str] = msgspec.field(default_factory=dict)
    """The learned addresses of peers, where ha.cf does not list them (`heartbeat.network.link_manager`)."""
    narrow: dict[str, NarrowPath] = msgspec.field(default_factory=dict)
    """The MTU black holes on this link, by peer (`heartbeat.network.mtu_probes`)."""
    retired: bool = False
    """Whether the link was removed from ha.cf. It stays open while a peer depends on it."""
    address_socket: _Socket | None = None
    """Receives the datagrams for `local` on all interfaces. See `receive_by_address`."""

    @property
    def sockets(self) -> tuple[_Socket, ...]:
        """The sockets on which datagrams arrive."""
        return (self.socket,) if self.address_socket is None else (self.socket, self.address_socket)

    @property
    def is_affected_by_arp_flux(self) -> bool:
        """Whether this is an IPv4 unicast link between machines."""
        return self.directed and not self.plan.is_ipv6 and not self.bind

    def receive_by_address(self, address: str) -> None:
        """Also receive the datagrams for an IPv4 address that arrive on other interfaces. "" turns this off.

        Linux answers ARP requests on every interface. If two interfaces are on one switch, a peer can therefore send
        this link's datagrams to the wrong one (ARP flux).
        """
        if self.address_socket is not None:
            self.address_socket.close()
            self.address_socket = None
        if address:
            with contextlib.suppress(OSError), contextlib.ExitStack() as undo:  # the address may belong to a VRF
                sock = undo.enter_context(udp_socket(""))
                sock.bind((address, self.port))
                undo.pop_all()
                self.address_socket = sock

    @property
    def reaches(self) -> tuple[tuple[str, int], ...]:
        """The addresses to which a datagram for all nodes is sent: those from ha.cf and those learned from peers'
        packets.
        """
        if not self.guests:
            return self.targets
        return (*self.targets, *((address, self.port) for address in dict.fromkeys(self.guests.values())))

    def send(self, data: bytes, to: tuple[str, ...]) -> OSError | None:
        """Send a datagram without blocking to the peers in `to`, or to all peers if `to` is empty.

        If any send fails, return the last error.
        """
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

    def reply(self, data: bytes, address: str) -> None:
        """Send a datagram to the source of a received one, which need not be a peer. An error counts as packet loss."""
        for target in ((address, self.port),) if self.directed else self.reaches:
            with contextlib.suppress(OSError):
                self._send_to(data, target)

    def _send_to(self, data: bytes, target: tuple[str, int]) -> None:
        """Send a datagram with the link's own address as its source.

        Peers open TCP connections to that source address, so it must be stable. Left to itself, the kernel may choose a
        virtual IP or, with IPv6, the newest or a temporary address.
        """
        if self.socket.family == socket.AF_INET6:
            place = (*target, 0, self.index)
            with contextlib.suppress(OSError):  # if the address is gone, fall back to any source address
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
        """Read pending datagrams, up to a fixed limit, and pass each to the callback `give`.

        Return how many were read, or None if the limit was reached and more may be waiting.
        """
        counts = [self._receive_from(sock, give) for sock in self.sockets]
        return None if _RECEIVE_AT_ONCE in counts else sum(counts)

    def _receive_from(self, sock: _Socket, give: Receive) -> int:
        for count in range(_RECEIVE_AT_ONCE):
            try:
                data, source = sock.recvfrom(_RECEIVE_BYTES)
            except BlockingIOError, InterruptedError:
                return count
            except OSError:
                continue  # an ICMP error from an earlier send to a peer that is not running
            give(self, data, source[:2])
        return _RECEIVE_AT_ONCE

    def peers_heard(self, since: Milliseconds) -> tuple[str, ...]:
        """Return the sorted names of the peers whose packets arrived on this link since the given time."""
        return tuple(sorted(name for name, heard in self.heard.items() if heard.at >= since))

    def narrow_paths(self) -> tuple[NarrowPath, ...]:
        """Return the paths on this link that drop large packets (MTU black holes), sorted by peer."""
        return tuple(self.narrow[name] for name in sorted(self.narrow))

    def renew(self, plan: LinkPlan, ends: LinkEnds) -> None:
        """Replace the link's socket with a new one. If this raises LinkError, nothing has changed."""
        new = open_link(plan, ends, self.bind)
        self.socket.close()
        self.socket, self.device, self.index = new.socket, new.device, new.index

    def retarget(self, plan: LinkPlan, targets: tuple[tuple[str, int], ...]) -> None:
        """Apply new destinations and multicast options.

        An address that was removed from ha.cf stays in use while a peer is still active at it. See
        `heartbeat.network.link_manager`.
        """
        gone = {address for address, _ in self.targets} - {address for address, _ in targets}
        self.guests |= {name: heard.address for name, heard in self.heard.items() if heard.address in gone}
        if plan != self.plan and isinstance(line := plan.lines[0], Mcast):
            set_multicast(self.socket, line.ttl, loop=line.loop)
        self.plan, self.targets = plan, targets

    def close(self) -> None:
        """Close the sockets."""
        for sock in self.sockets:
            sock.close()


def open_links(links: tuple[Link, ...], bind: str | None) -> list[UdpLink]:
    """Open all links. `bind` is the local unicast address if several nodes share a machine.

    If this raises LinkError, no link is left open.
    """
    opened: list[UdpLink] = []
    with contextlib.ExitStack() as undo:
        for plan in plan_links(links):
            opened.append(open_link(plan, locate(plan, bind), bind))
            undo.callback(opened[-1].close)
        make_names_unique(opened, ())
        undo.pop_all()
    return opened


def plan_links(links: Sequence[Link]) -> list[LinkPlan]:
    """Resolve host names and group ha.cf lines into links. This can block. Raises LinkError."""
    return group_links(links, {link: address_of(link) for link in links if isinstance(link, Ucast)})


def group_links(links: Sequence[Link], addresses: Mapping[Link, str]) -> list[LinkPlan]:
    """Group ha.cf lines into links, with unicast links last. Omit the `ucast` lines that are not in `addresses`."""
    found = {link: addresses[link] for link in links if isinstance(link, Ucast) and link in addresses}
    # Many machines resolve their own name to a loopback address, which is not their address on the link.
    vague = {link for link, address in found.items() if is_loopback(address) and _is_name_elsewhere(link)}
    told = {(link.device, link.port) for link in links if isinstance(link, Ucast) and link not in vague}
    groups: dict[tuple[str, int, bool], dict[Link, str]] = {}
    for link, address in found.items():
        if link not in vague or (link.device, link.port) not in told:
            groups.setdefault((link.device, link.port, is_ipv6(address)), {})[link] = address
    others = [LinkPlan((link,)) for link in links if not isinstance(link, Ucast)]
    return [*others, *(LinkPlan(tuple(group), tuple(dict.fromkeys(group.values()))) for group in groups.values())]


def _is_name_elsewhere(link: Ucast) -> bool:
    return parsed(link.address) is None and link.device != "lo"


def locate(plan: LinkPlan, bind: str | None, present: UdpLink | None = None) -> LinkEnds:
    """Find the interface and addresses for a link. Raises LinkUnavailable.

    If the link is already open as `present`, it keeps its local address for as long as that is suitable.
    """
    line, previous = plan.lines[0], present.local if present else ""
    require_device(plan.device)
    if plan.is_ipv6:
        require_ipv6()
    device = addressed_interface(plan.device, {*plan.addresses, previous} - {""})
    index = require_device(device)
    bound = _bound(plan, bind) if isinstance(line, Ucast) else ""
    with _as_link_error(plan.name, line.port):
        own = [address for address in plan.addresses if (address == bound if bound else is_local(address, device))]
        # The first address of another interface may be a virtual IP that arrived before the node's own address.
        is_on_device = not plan.is_ipv6 and ipv4_address(device, previous) == previous
        kept = previous if is_on_device or (present and present.index == index) else ""
        local = bound or (own[0] if own else _own_address(plan, device, kept))
    match line:
        case Bcast():
            targets = [broadcast_address(device, local)]
            if not targets[0]:
                raise LinkUnavailable(
                    f"the interface {device} has no broadcast address. Check that it is configured and up. For IPv6, "
                    "use mcast or ucast"
                )
        case Mcast():
            targets = [line.group]
        case Ucast():
            targets = [address for address in plan.addresses if address not in own]
    return LinkEnds(device, index, local, tuple((address, line.port) for address in targets))


def open_link(plan: LinkPlan, ends: LinkEnds, bind: str | None) -> UdpLink:
    """Open the socket of a link. Raises LinkError."""
    line = plan.lines[0]
    with _as_link_error(plan.name, line.port), contextlib.ExitStack() as undo:
        sock = undo.enter_context(udp_socket(ends.device, plan.family))
        match line:
            case Bcast():
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
                sock.bind(("", line.port))
            case Mcast():
                _join_group(sock, line, ends.index)
            case Ucast():
                with contextlib.suppress(OSError):  # multicast packets belong to another link
                    sock.setsockopt(*_MULTICAST_ALL[plan.family], 0)
                place = _bound(plan, bind), line.port
                sock.bind((*place, 0, ends.index) if plan.is_ipv6 else place)
        undo.pop_all()
    directed = isinstance(line, Ucast)
    return UdpLink(plan.name, ends.device, line.port, ends.local, sock, ends.targets, directed, ends.index, plan, bind)


def make_names_unique(opened: Sequence[UdpLink], taken: Iterable[str]) -> None:
    """Append the port number to link names that would otherwise be identical."""
    names = [*(name.partition(" port ")[0] for name in taken), *(link.name for link in opened)]
    for link in opened:
        if names.count(link.name) > 1:
            link.name += f" port {link.port}"


def _join_group(sock: socket.socket, link: Mcast, index: int) -> None:
    group, interface = socket.inet_pton(sock.family, link.group), struct.pack("@i", index)
    # Bind to the group address, so that other traffic to this port is not received.
    if sock.family == socket.AF_INET6:
        sock.bind((link.group, link.port, 0, index))
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, group + interface)
    else:
        sock.bind((link.group, link.port))
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, group + bytes(4) + interface)
    set_multicast_interface(sock, index)
    set_multicast(sock, link.ttl, loop=link.loop)


def set_multicast_interface(sock: socket.socket, index: int) -> None:
    """Select the interface for a socket's outgoing multicast packets. Raises OSError."""
    if sock.family == socket.AF_INET6:
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, index)
    else:
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, bytes(8) + struct.pack("@i", index))


def set_multicast(sock: socket.socket, hops: int, *, loop: bool) -> None:
    """Set a socket's multicast TTL and loopback option. Raises OSError."""
    if sock.family == socket.AF_INET6:
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, hops)
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, int(loop))
    else:
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, hops)
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, int(loop))


def _bound(plan: LinkPlan, bind: str | None) -> str:
    """Return the `--bind` address if it has the link's address family, or an empty string."""
    return canonical_address(bind) if bind and is_ipv6(bind) == plan.is_ipv6 else ""


def _own_address(plan: LinkPlan, device: str, previous: str = "") -> str:
    if plan.is_ipv6:
        ends = plan.ipv6_ends(device)
        return previous if previous in ends else next(iter(ends), "")
    first = ipv4_address(device)
    return previous if first and previous and is_local(previous) else first


def own_ipv6_addresses(links: Sequence[Link]) -> dict[Link, str]:
    """Return this machine's address for each IPv6 link in ha.cf, or "" for a link on which it has no address.

    Raises LinkError.
    """
    return {
        line: _own_address(plan, addressed_interface(plan.device, plan.addresses))
        for plan in plan_links(links)
        if plan.is_ipv6
        for line in plan.lines
    }


def udp_socket(device: str, family: socket.AddressFamily = socket.AF_INET) -> socket.socket:
    """Create a UDP socket that is restricted to `device`, if given, and not yet bound to a port. Raises OSError."""
    sock = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC)
    try:
        if family == socket.AF_INET6:  # an IPv4 link may use the same port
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
def _as_link_error(name: str, port: int) -> Iterator[None]:
    """Convert an OSError into a LinkError that names the link and the likely cause."""
    try:
        yield
    except OSError as error:
        way_out = {
            errno.EACCES: f"; port {port} requires root, so run as root or set udpport to 1024 or higher",
            errno.EADDRINUSE: f"; another program uses UDP port {port}",
            errno.EADDRNOTAVAIL: "; the address is not configured on this machine",
        }.get(error.errno or 0, "")
        kind = LinkUnavailable if error.errno in (errno.EADDRNOTAVAIL, errno.ENODEV) else LinkError
        raise kind(f"{name}: cannot be opened: {error.strerror}{way_out}") from error


def require_device(device: str) -> int:
    """Return the index of an interface. Raises LinkUnavailable if it does not exist."""
    try:
        return interface_index(device)
    except OSError:
        known = ", ".join(interface_names())
        raise LinkUnavailable(f"there is no network interface {device}; this machine has {known}") from None


def require_ipv6() -> None:
    """Raise LinkUnavailable if the kernel has no IPv6 support."""
    try:
        socket.socket(socket.AF_INET6, socket.SOCK_DGRAM).close()
    except OSError as error:
        raise LinkUnavailable(
            f"this machine has no IPv6 ({error.strerror}); was it booted with ipv6.disable=1?"
        ) from None


def address_of(link: Ucast) -> str:
    """Resolve the address of a `ucast` line, preferring IPv4 so that all nodes make the same choice.

    Raises LinkError.
    """
    if link.only_ipv6:
        families = [socket.AF_INET6]
    elif ipv4_address(link.device):
        families = [socket.AF_INET, socket.AF_INET6]
    else:  # an IPv4-only query would wait for DNS even if /etc/hosts has an IPv6 entry
        families = [socket.AF_UNSPEC]
    found = next(_looked_up(link.address, families))
    return min(found, key=lambda address: is_loopback(address) and _is_name_elsewhere(link))


def resolve(name: str) -> str:
    """Resolve a host name, preferring IPv4 unless only the IPv6 address has a route. Raises LinkError."""
    if parsed(name) is not None:
        return name
    first = ""
    for found in _looked_up(name, [socket.AF_INET, socket.AF_INET6]):
        if own_address_to(found[0]):
            return found[0]
        first = first or found[0]
    return first


def _looked_up(name: str, families: Sequence[socket.AddressFamily]) -> Iterator[list[str]]:
    """Resolve a host name one address family at a time, and yield the addresses found for each.

    Raise LinkError if the name has no address in any family.
    """
    reasons: list[str] = []
    for family in families:
        try:
            yield look_up(name, family)
        except (OSError, UnicodeError) as error:
            reasons.append(str(error.strerror if isinstance(error, OSError) else error))
    if len(reasons) == len(families):
        wanted = "an IPv6 address" if families == [socket.AF_INET6] else "an IPv4 or IPv6 address"
        raise LinkUnavailable(f"the host name {name} does not resolve to {wanted} ({reasons[0]})")
