"""Query the local network interfaces and addresses, and resolve host names. Sources: netdevice(7), ip(7), ipv6(7)."""

import contextlib
import fcntl
import socket
import struct
from collections.abc import Collection, Iterator
from ipaddress import IPv6Address
from pathlib import Path
from typing import TYPE_CHECKING

from heartbeat.ip_addresses import OwnAddress, is_ipv6, is_link_local, parsed, without_zone, zone_of
from ipc.files.optional_files import text_or_empty
from ipc.lazy_import import on_demand

if TYPE_CHECKING:
    from ipc.system import netlink
else:
    netlink = on_demand("ipc.system.netlink", preload=False)  # most commands that import this module do not need it

SocketAddress = tuple[str, int] | tuple[str, int, int, int]

_SIOCGIFADDR, _SIOCGIFBRDADDR, _SIOCGIFMTU, _SIOCGIFINDEX = 0x8915, 0x8919, 0x8921, 0x8933
_TEMPORARY, _DUPLICATE, _DEPRECATED, _TENTATIVE = 0x01, 0x08, 0x20, 0x40
"""The IFA_F_* address flags from linux/if_addr.h."""
_INTERFACES = Path("/proc/net/dev")
_IPV6_ADDRESSES = Path("/proc/net/if_inet6")
_MTU_DISCOVER = {socket.AF_INET: (socket.IPPROTO_IP, 10), socket.AF_INET6: (socket.IPPROTO_IPV6, 23)}
_PMTUDISC_PROBE = 3


def family_of(address: str) -> socket.AddressFamily:
    """Return the socket family for an address."""
    return socket.AF_INET6 if is_ipv6(address) else socket.AF_INET


def socket_address(address: str, port: int, device: str = "") -> SocketAddress:
    """Return a socket address tuple.

    For an IPv6 link-local address without a `%interface` suffix, `device` supplies the interface. Raises OSError.
    """
    if not is_ipv6(address):
        return address, port
    zone = zone_of(address) or (device if is_link_local(address) else "")
    return without_zone(address), port, 0, socket.if_nametoindex(zone) if zone else 0


def interface_names() -> list[str]:
    """Return the names of the network interfaces.

    `socket.if_nameindex` would stop all threads for as long as the kernel is reconfiguring an interface.
    """
    lines = text_or_empty(_INTERFACES, errors="surrogateescape").splitlines()
    return [line.partition(":")[0].strip() for line in lines if ":" in line]


def interface_index(device: str) -> int:
    """Return an interface's index. Raises OSError.

    For an unknown name, the kernel runs modprobe. Unlike `socket.if_nametoindex`, this does not block other threads.
    """
    return int(struct.unpack_from("=i", _ioctl(device, _SIOCGIFINDEX))[0])


def ipv6_addresses() -> list[OwnAddress]:
    """Return all local IPv6 addresses, or an empty list if the kernel has no IPv6 support."""
    lines = text_or_empty(_IPV6_ADDRESSES).splitlines()
    found = []
    for digits, _, prefix, _, marks, device in map(str.split, lines):
        address, flags = str(IPv6Address(int(digits, 16))), int(marks, 16)
        states = not flags & (_TENTATIVE | _DUPLICATE), bool(flags & _TEMPORARY), bool(flags & _DEPRECATED)
        found.append(OwnAddress(device, address, int(prefix, 16), *states))
    return found


def ipv4_address(device: str, preferred: str = "") -> str:
    """Return `preferred` if the interface has that IPv4 address, or else its first one, or an empty string."""
    return _ipv4(device, _SIOCGIFADDR, preferred)


def addressed_interface(device: str, own: Collection[str]) -> str:
    """Return the interface on which the IP traffic of `device` arrives: `device` itself, or its bridge or bond.

    The address may also be on a VLAN of the bridge, or on an internal port of Open vSwitch. Such an interface is
    recognised if it has one of the addresses in `own`.
    """
    top = device
    with contextlib.suppress(OSError):
        while master := netlink.master_of(interface_index(top)):
            top = socket.if_indextoname(master)
        if top != device:
            holders = [name for name in interface_names() if ipv4_address(name) in own]
            holders += [each.device for each in ipv6_addresses() if each.address in own]
            if top not in holders:
                return next((name for name in holders if name not in (device, "lo")), top)
    return top


def broadcast_address(device: str, local: str) -> str:
    """Return the broadcast address of `local`, or else of the interface's first address, or an empty string."""
    return _ipv4(device, _SIOCGIFBRDADDR, local)


def _ipv4(device: str, request: int, preferred: str) -> str:
    try:
        selector = struct.pack("=H2x4s", socket.AF_INET, socket.inet_aton(preferred)) if preferred else b""
        address = socket.inet_ntoa(_ioctl(device, request, selector)[4:8])
    except OSError:
        return ""
    return "" if address == "0.0.0.0" else address


def mtu_of(device: str, family: socket.AddressFamily) -> int:
    """Return an interface's MTU for an address family. Routers can advertise a smaller one for IPv6. Raises OSError."""
    if family == socket.AF_INET6:
        with contextlib.suppress(OSError):
            return int(Path("/proc/sys/net/ipv6/conf", device, "mtu").read_text())
    return int(struct.unpack_from("=i", _ioctl(device, _SIOCGIFMTU))[0])


def _ioctl(device: str, request: int, argument: bytes = b"") -> bytes:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        return fcntl.ioctl(sock, request, struct.pack("16s24s", device.encode()[:15], argument))[16:]


def is_local(address: str, device: str = "") -> bool:
    """Return whether `address` is a usable address of this machine.

    For an IPv6 link-local address without a `%interface` suffix, `device` supplies the interface.
    """
    if is_ipv6(address):
        bare, zone = without_zone(address), zone_of(address) or device
        return any(each.is_usable and each.matches(bare, zone) for each in ipv6_addresses())
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        try:
            sock.bind((address, 0))
            sock.connect((address, 9))  # with ip_nonlocal_bind any address can be bound, but not sent from
        except OSError:
            return False
    return True


def needs_device_binding(local: str, peer: str) -> bool:
    """Return whether a connection must be bound to its link's interface, because the routing table prefers another.

    Otherwise the binding is harmful. Linux answers ARP requests on every interface, so IPv4 replies can arrive on
    another interface on the same switch (ARP flux). A bound socket would not receive them.
    """
    return family_of(local) == socket.AF_INET6 or own_address_to(peer) != local


def own_address_to(address: str) -> str:
    """Return the source address for packets to `address`, or an empty string if there is no route. Sends nothing."""
    try:
        with socket.socket(family_of(address), socket.SOCK_DGRAM) as trying:
            trying.connect(socket_address(address, 9))
            return str(trying.getsockname()[0])
    except OSError:
        return ""


def look_up(name: str, family: socket.AddressFamily = socket.AF_UNSPEC) -> list[str]:
    """Resolve a host name or address to a list of addresses, IPv4 first. Raises OSError."""
    if (address := parsed(name)) is not None:
        return [str(address)]
    found = socket.getaddrinfo(name, None, family, socket.SOCK_DGRAM)
    return sorted(dict.fromkeys(without_zone(str(each[4][0])) for each in found), key=is_ipv6)


@contextlib.contextmanager
def without_fragmentation(sock: socket.socket) -> Iterator[None]:
    """Temporarily disable fragmentation on a socket and ignore the discovered path MTU."""
    option = _MTU_DISCOVER[sock.family]
    before = sock.getsockopt(*option)
    sock.setsockopt(*option, _PMTUDISC_PROBE)
    try:
        yield
    finally:
        sock.setsockopt(*option, before)
