"""What this machine says of its interfaces, addresses and names. Sources: netdevice(7), ip(7), ipv6(7)."""

import contextlib
import fcntl
import socket
import struct
from collections.abc import Iterator
from ipaddress import IPv6Address
from pathlib import Path

from heartbeat.addresses import OwnAddress, is_ipv6, is_link_local, parsed, without_zone, zone_of

SocketAddress = tuple[str, int] | tuple[str, int, int, int]

_SIOCGIFADDR, _SIOCGIFBRDADDR, _SIOCGIFMTU = 0x8915, 0x8919, 0x8921
_TEMPORARY, _DUPLICATE, _DEPRECATED, _TENTATIVE = 0x01, 0x08, 0x20, 0x40
"""IFA_F_… of linux/if_addr.h."""
_IPV6_ADDRESSES = Path("/proc/net/if_inet6")
_MTU_DISCOVER = {socket.AF_INET: (socket.IPPROTO_IP, 10), socket.AF_INET6: (socket.IPPROTO_IPV6, 23)}
_PMTUDISC_PROBE = 3


def family_of(address: str) -> socket.AddressFamily:
    """For a socket that is to reach it."""
    return socket.AF_INET6 if is_ipv6(address) else socket.AF_INET


def socket_address(address: str, port: int, device: str = "") -> SocketAddress:
    """As sockets take it; `device` is the zone of an address that needs one and has none. Raises OSError."""
    if not is_ipv6(address):
        return address, port
    zone = zone_of(address) or (device if is_link_local(address) else "")
    return without_zone(address), port, 0, socket.if_nametoindex(zone) if zone else 0


def ipv6_addresses() -> list[OwnAddress]:
    """All of this machine; none where its kernel has no IPv6."""
    try:
        lines = _IPV6_ADDRESSES.read_text(errors="replace").splitlines()
    except OSError:
        return []
    found = []
    for digits, _, prefix, _, marks, device in map(str.split, lines):
        address, flags = str(IPv6Address(int(digits, 16))), int(marks, 16)
        states = not flags & (_TENTATIVE | _DUPLICATE), bool(flags & _TEMPORARY), bool(flags & _DEPRECATED)
        found.append(OwnAddress(device, address, int(prefix, 16), *states))
    return found


def ipv4_address(device: str) -> str:
    """The device's first one; empty when there is none."""
    return _ipv4(device, _SIOCGIFADDR)


def broadcast_address(device: str) -> str:
    """Of the device's first IPv4 address; empty when there is none."""
    return _ipv4(device, _SIOCGIFBRDADDR)


def _ipv4(device: str, request: int) -> str:
    try:
        address = socket.inet_ntoa(_ask(device, request)[4:8])
    except OSError:
        return ""
    return "" if address == "0.0.0.0" else address


def mtu_of(device: str, family: socket.AddressFamily) -> int:
    """The largest packet that is sent there; routers may have announced a smaller one for IPv6. Raises OSError."""
    if family == socket.AF_INET6:
        with contextlib.suppress(OSError):
            return int(Path("/proc/sys/net/ipv6/conf", device, "mtu").read_text())
    return int(struct.unpack_from("=i", _ask(device, _SIOCGIFMTU))[0])


def _ask(device: str, request: int) -> bytes:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        return fcntl.ioctl(sock, request, struct.pack("40s", device.encode()[:15]))[16:]


def is_local(address: str, device: str = "") -> bool:
    """Whether this machine has the address, and can use it. `device`: as with `socket_address`."""
    if is_ipv6(address):
        bare, zone = without_zone(address), zone_of(address) or device
        return any(each.is_usable and each.is_meant(bare, zone) for each in ipv6_addresses())
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        try:
            sock.bind((address, 0))
            sock.connect((address, 9))  # with ip_nonlocal_bind any address can be bound, but not sent from
        except OSError:
            return False
    return True


def own_address_to(address: str) -> str:
    """From which address this machine would send there; empty where it can't. Nothing is sent."""
    try:
        with socket.socket(family_of(address), socket.SOCK_DGRAM) as trying:
            trying.connect(socket_address(address, 9))
            return str(trying.getsockname()[0])
    except OSError:
        return ""


def look_up(name: str, family: socket.AddressFamily = socket.AF_UNSPEC) -> list[str]:
    """The addresses of a host name, those of IPv4 first, or an address itself. Raises OSError."""
    if (address := parsed(name)) is not None:
        return [str(address)]
    found = socket.getaddrinfo(name, None, family, socket.SOCK_DGRAM)
    return sorted(dict.fromkeys(without_zone(str(each[4][0])) for each in found), key=is_ipv6)


@contextlib.contextmanager
def uncut(sock: socket.socket) -> Iterator[None]:
    """Meanwhile nobody cuts what it sends into pieces, whatever routers have said of the way."""
    option = _MTU_DISCOVER[sock.family]
    before = sock.getsockopt(*option)
    sock.setsockopt(*option, _PMTUDISC_PROBE)
    try:
        yield
    finally:
        sock.setsockopt(*option, before)
