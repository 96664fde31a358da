"""Query and change IP addresses, interfaces and routes through netlink."""

import ctypes
import errno
import fcntl
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from types import TracebackType
from typing import TYPE_CHECKING

from ipc.lazy_import import on_demand
from ipc.system.netlink_encoding import Message, decode_messages, encode_attributes
from ocf.lib import route_messages
from ocf.lib.route_messages import AddressReply, LinkReply, RouteReply, link_request, promote_secondaries_request

if TYPE_CHECKING:
    from pyroute2 import netns
else:
    netns = on_demand("pyroute2.netns", preload=False)  # It is large, and needed only to create a namespace.

# linux/rtnetlink.h and linux/netlink.h
_NEW_LINK, _GET_LINK = 16, 18
_NEW_ADDRESS, _DELETE_ADDRESS, _GET_ADDRESS = 20, 21, 22
_GET_ROUTE = 26
_ERROR, _DONE = 2, 3
_REQUEST, _MULTI, _ACK, _DUMP, _EXCLUSIVE, _CREATE = 0x1, 0x2, 0x4, 0x300, 0x200, 0x400

_DUMP_INTERRUPTED = 0x10
_SET_LINK = 19
_DUMPS = 20
"""The maximum number of attempts at a dump that concurrent changes interrupt."""

_IFF_UP = 0x1
_IFF_LOOPBACK = 0x8
_IFF_RUNNING = 0x40
_IFF_NOARP = 0x80
_IFA_F_NODAD = 0x02
_IFA_F_DADFAILED = 0x08
_IFA_F_TENTATIVE = 0x40
_IFA_F_PERMANENT = 0x80
_IFA_F_NOPREFIXROUTE = 0x200
_KERNEL_PROTOCOLS = (1, 2, 3)
"""IFAPROT_KERNEL_LO, _RA and _LL of linux/if_addr.h. Kernels before 5.18 report no protocol."""
_OWN_PROTOCOL = 112
"""The address protocol that marks the addresses that `Kernel.add` has added. Kernels before 5.18 ignore it."""
_NAMESPACES = "/var/run/netns"
_CLONE_NEWNET = 0x40000000
_NO_NAMESPACE = (errno.ENOENT, errno.EINVAL)
_FOREVER = 2**32 - 1
_HOST_SCOPE = 254
_READ_BYTES = 256 * 1024
_TIMEOUT_S = 10


LOOPBACK = 1
"""The index of the interface lo in every network namespace."""


class KernelRefused(OSError):
    """The kernel rejected a netlink request. `strerror` gives the reason."""


class NoSuchNamespace(KernelRefused):
    """The named network namespace does not exist."""


@dataclass(frozen=True, slots=True)
class KernelInterface:
    """A network interface."""

    name: str
    index: int
    up: bool
    """Whether the interface is administratively up."""
    mac: bytes
    """The MAC address, or empty if the interface has no six-byte link-layer address."""
    resolves: bool
    """Whether the interface uses ARP or neighbour discovery."""
    has_link: bool = True
    kind: str = ""
    """The type of a virtual interface, such as macvlan."""


@dataclass(frozen=True, slots=True)
class Address:
    """An IP address that is assigned to an interface."""

    ip: str
    peer: str
    """The peer's address on a point-to-point link, otherwise the same as `ip`."""
    prefix: int
    interface: str
    index: int
    label: str
    tentative: bool
    duplicate: bool
    automatic: bool = False
    """The address expires, as with DHCP and SLAAC, or the kernel generated it."""
    first: bool = False
    """The interface has no older address of the same family and scope."""
    marked: bool = False
    """The kernel reports that `Kernel.add` added the address."""


@dataclass(frozen=True, slots=True)
class Route:
    """A route to an address."""

    interface: str
    subnet_prefix: int | None
    """The prefix length of the directly connected subnet, or None for a default route or a route through a gateway."""


class _RouteSocket:
    """A route netlink socket that handles one request at a time."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self._socket.settimeout(_TIMEOUT_S)
        self._socket.bind((0, 0))
        self._sequence = 0

    def request(self, kind: int, flags: int, body: bytes) -> list[bytes]:
        """Send a request and return its replies. Raise OSError with the kernel's error code on failure."""
        for _ in range(_DUMPS):
            self._sequence += 1
            self._socket.send(Message(kind, flags | _REQUEST, self._sequence, body).encode())
            answers = self._read_replies(flags)
            if answers is not None:
                return answers
        raise OSError(errno.EINTR, "netlink dump was repeatedly interrupted by network changes")

    def _read_replies(self, flags: int) -> list[bytes] | None:
        """Return the replies to the last request, or None if a dump was interrupted and may be incomplete."""
        answers: list[bytes] = []
        whole = True
        while True:
            for answer in decode_messages(self._socket.recv(_READ_BYTES)):
                if answer.sequence != self._sequence:
                    continue
                whole = whole and not answer.flags & _DUMP_INTERRUPTED
                if answer.kind == _ERROR and (code := abs(struct.unpack_from("=i", answer.body)[0])):
                    raise OSError(code, os.strerror(code))
                if answer.kind in (_ERROR, _DONE):
                    return answers if whole else None
                answers.append(answer.body)
                if not answer.flags & _MULTI and not flags & _ACK:
                    return answers

    def close(self) -> None:
        self._socket.close()


class Kernel:
    """A netlink connection to the kernel's network configuration. Use it as a context manager."""

    def __init__(self, namespace: str = "", *, create: bool = False) -> None:
        """Open the connection, in the named network namespace if given. Raise `KernelRefused` on failure."""
        try:
            if namespace:
                _enter_namespace(namespace, create=create)
            self._kernel = _RouteSocket()
        except OSError as error:
            refusal = NoSuchNamespace if namespace and error.errno in _NO_NAMESPACE else KernelRefused
            raise refusal(error.errno, f"network namespace {namespace}: {error.strerror}") from error
        self._names: dict[int, str] = {}

    def __enter__(self) -> "Kernel":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, value: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._kernel.close()

    def addresses(self, ip: str) -> list[Address]:
        """Return every assignment of an IP address to an interface."""
        family = _family(ip)
        wanted = socket.inet_pton(family, ip)
        messages = self._addresses(family)
        # The kernel lists IPv4 addresses oldest first, and IPv6 addresses newest first.
        newest_first = messages if family == socket.AF_INET6 else messages[::-1]
        oldest = {(each.index, each.scope): each for each in newest_first}
        found = (each for each in messages if each.packed == wanted)
        return [self._address(each, first=oldest[each.index, each.scope] is each) for each in found]

    def own_addresses(self) -> list[str]:
        """Return all IP addresses of the machine, IPv4 first, except those on the loopback interface."""
        found = self._addresses(socket.AF_INET) + self._addresses(socket.AF_INET6)
        return [each.ip for each in found if each.index != LOOPBACK]

    def own_macs(self) -> set[bytes]:
        """Return the MAC addresses of all interfaces."""
        return {self._interface(link).mac for link in self._links()}

    def interface(self, name: str) -> KernelInterface | None:
        """Return the interface with this name or alternative name, or None."""
        try:
            replies = self._kernel.request(_GET_LINK, 0, route_messages.named_link_request(name))
            return next((self._interface(LinkReply(each)) for each in replies), None)
        except OSError as error:
            if error.errno in (errno.ENODEV, errno.EINVAL, errno.ERANGE):
                return None
            raise KernelRefused(error.errno, f"{name}: {error.strerror}") from error

    def route_to(
        self,
        ip: str,
        interface: KernelInterface | None = None,
        *,
        prefix: int | None = None,
        protocol: int | None = None,
    ) -> Route | None:
        """Return the route in the main table that best identifies the link on which an address belongs.

        Directly connected subnets come first, then routes that contain the whole subnet `ip/prefix`, then the longest
        prefix, then the lowest metric. Routes on the loopback interface count only if `interface` selects it.
        """
        family = _family(ip)
        wanted = socket.inet_pton(family, ip)

        def is_usable(route: RouteReply) -> bool:
            return (
                route.is_main_unicast
                and (route.index == interface.index if interface else route.index not in (0, LOOPBACK))
                and protocol in (None, route.protocol)
                and _covers(route.destination, route.prefix, wanted)
            )

        def rank(route: RouteReply) -> tuple[bool, bool, int, int]:
            fits = route.is_connected and (prefix is None or route.prefix <= prefix)
            return route.is_connected, fits, route.prefix, -route.metric

        routes = map(RouteReply, self._dump(_GET_ROUTE, route_messages.route_request(family)))
        best = max(filter(is_usable, routes), key=rank, default=None)
        if best is None:
            return None
        return Route(self._name(best.index), best.prefix if best.is_connected else None)

    def add(
        self,
        interface: KernelInterface,
        ip: str,
        prefix: int,
        *,
        broadcast: str,
        label: str,
        nodad: bool,
        noprefixroute: bool,
        preferred_s: int | None = None,
    ) -> None:
        """Add an address to an interface unless it is already there. Raise `KernelRefused` on failure."""
        flags = (_IFA_F_NODAD if nodad else 0) | (_IFA_F_NOPREFIXROUTE if noprefixroute else 0)
        attributes = {route_messages.IFA_PROTO: bytes([_OWN_PROTOCOL])}
        if broadcast:
            attributes[route_messages.IFA_BROADCAST] = _packed(broadcast)
        if label:
            attributes[route_messages.IFA_LABEL] = os.fsencode(label) + b"\0"
        if flags:
            attributes[route_messages.IFA_FLAGS] = struct.pack("=I", flags)
        if preferred_s is not None:
            attributes[route_messages.IFA_CACHEINFO] = struct.pack("=II8x", preferred_s, _FOREVER)
        message = _address_message(interface.index, ip, ip, prefix) + encode_attributes(attributes)
        try:
            self._kernel.request(_NEW_ADDRESS, _ACK | _CREATE | _EXCLUSIVE, message)
        except OSError as error:
            if error.errno != errno.EEXIST:
                raise KernelRefused(error.errno, f"{ip}/{prefix} on {interface.name}: {error.strerror}") from error

    def remove(self, address: Address) -> None:
        """Remove an address if it exists, keeping the others in its subnet. Raise `KernelRefused` on failure."""
        message = _address_message(address.index, address.ip, address.peer, address.prefix)
        try:
            with self._promoting(address):
                self._kernel.request(_DELETE_ADDRESS, _ACK, message)
        except OSError as error:
            if error.errno not in (errno.EADDRNOTAVAIL, errno.ENODEV):
                raise KernelRefused(error.errno, f"{address.ip} on {address.interface}: {error.strerror}") from error

    @contextmanager
    def _promoting(self, address: Address) -> Iterator[None]:
        """Temporarily enable promote_secondaries, so that removing an address keeps the others in its subnet."""
        if ":" in address.ip:
            yield  # IPv6 has no secondary addresses
            return
        with _namespace_lock():
            on = self._promotes(address.index)
            if not on:
                self._kernel.request(_SET_LINK, _ACK, promote_secondaries_request(address.index, promote=True))
            try:
                yield
            finally:
                if not on:
                    self._kernel.request(_SET_LINK, _ACK, promote_secondaries_request(address.index, promote=False))

    def _promotes(self, index: int) -> bool:
        return LinkReply(self._kernel.request(_GET_LINK, 0, link_request(index))[0]).promotes_secondaries

    def set_up(self, interface: KernelInterface) -> None:
        """Bring an interface up. Raises KernelRefused."""
        try:
            self._kernel.request(_NEW_LINK, _ACK, link_request(interface.index, set_flags=_IFF_UP))
        except OSError as error:
            raise KernelRefused(error.errno, f"cannot bring up {interface.name}: {error.strerror}") from error

    def _name(self, index: int) -> str:
        if not self._names:
            self._names = {link.index: link.name for link in self._links()}
        return self._names.get(index, "")

    def _address(self, reply: AddressReply, *, first: bool) -> Address:
        return Address(
            ip=reply.ip,
            peer=reply.peer,
            prefix=reply.prefix,
            interface=self._name(reply.index),
            index=reply.index,
            label=reply.label,
            tentative=bool(reply.flags & _IFA_F_TENTATIVE),
            duplicate=bool(reply.flags & _IFA_F_DADFAILED),
            automatic=not reply.flags & _IFA_F_PERMANENT or reply.protocol in _KERNEL_PROTOCOLS,
            first=first,
            marked=reply.protocol == _OWN_PROTOCOL,
        )

    def _interface(self, link: LinkReply) -> KernelInterface:
        mac, flags = link.hardware_address, link.flags
        return KernelInterface(
            name=link.name,
            index=link.index,
            up=bool(flags & _IFF_UP),
            mac=mac if len(mac) == 6 else b"",
            resolves=len(mac) == 6 and not flags & (_IFF_LOOPBACK | _IFF_NOARP),
            has_link=bool(flags & _IFF_RUNNING),
            kind=link.kind,
        )

    def _links(self) -> list[LinkReply]:
        return [LinkReply(each) for each in self._kernel.request(_GET_LINK, _DUMP, link_request())]

    def _addresses(self, family: int) -> list[AddressReply]:
        return [AddressReply(each) for each in self._dump(_GET_ADDRESS, route_messages.address_request(family))]

    def _dump(self, kind: int, request: bytes) -> list[bytes]:
        """Return the addresses or routes of one address family, which is the first byte of requests and replies.

        A kernel without IPv6 answers a request for that family with the entries of all other families.
        """
        return [each for each in self._kernel.request(kind, _DUMP, request) if each[0] == request[0]]


def _enter_namespace(name: str, *, create: bool) -> None:
    """Move this thread into a named network namespace. Raises OSError."""
    path = os.path.join(_NAMESPACES, name)
    if os.path.isfile(path):
        with open(path, "rb", buffering=0) as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), _CLONE_NEWNET) != 0:
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    elif create:
        netns.setns(name, flags=os.O_CREAT)
    else:
        raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))


def _family(ip: str) -> int:
    return socket.AF_INET6 if ":" in ip else socket.AF_INET


def _packed(ip: str) -> bytes:
    return socket.inet_pton(_family(ip), ip)


def _address_message(index: int, ip: str, peer: str, prefix: int) -> bytes:
    head = route_messages.address_request(_family(ip), index, prefix, _HOST_SCOPE if ip.startswith("127.") else 0)
    return head + encode_attributes({route_messages.IFA_LOCAL: _packed(ip), route_messages.IFA_ADDRESS: _packed(peer)})


def _covers(network: bytes, prefix: int, ip: bytes) -> bool:
    bits = len(ip) * 8 - prefix
    return int.from_bytes(network, "big") >> bits == int.from_bytes(ip, "big") >> bits


# Removing an IPv4 address while keeping the other addresses in its subnet.
#
# The first address of a subnet on an interface is primary, and the others are secondary. Removing the primary address
# also removes the secondary ones, unless promote_secondaries is enabled, which it is not by default. We enable it for
# the duration of the removal. The kernel then promotes a secondary address atomically, and all addresses keep their
# flags, labels, lifetimes and routes. Adding them back afterwards would interrupt their clients and monitors, and would
# lose the routes that refer to them.
#
# The setting is changed through netlink, because /proc/sys is read-only in many containers.


@contextmanager
def _namespace_lock() -> Iterator[None]:
    """Hold a lock that is shared by all agents in this network namespace.

    The lock prevents one agent from resetting the `promote_secondaries` sysctl while another still needs it.
    """
    descriptor = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
