"""Query and change IP addresses, interfaces and routes through netlink. Only this module imports pyroute2.

It uses pyroute2's message codecs over a plain socket. The socket class of pyroute2 creates an event loop, which takes
longer than all the rest of starting a virtual IP.
"""

import errno
import fcntl
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from types import TracebackType
from typing import Any, Protocol

from pyroute2 import netns
from pyroute2.netlink.rtnl.ifaddrmsg import ifaddrmsg
from pyroute2.netlink.rtnl.ifinfmsg import ifinfmsg
from pyroute2.netlink.rtnl.marshal import MarshalRtnl
from pyroute2.netlink.rtnl.rtmsg import rtmsg

# linux/rtnetlink.h and linux/netlink.h
_NEW_LINK, _GET_LINK = 16, 18
_NEW_ADDRESS, _DELETE_ADDRESS, _GET_ADDRESS = 20, 21, 22
_GET_ROUTE = 26
_ERROR, _DONE = 2, 3
_REQUEST, _MULTI, _ACK, _DUMP, _EXCLUSIVE, _CREATE = 0x1, 0x2, 0x4, 0x300, 0x200, 0x400

_DUMP_INTERRUPTED = 0x10
_SET_LINK = 19
_HEADER = struct.Struct("=IHHII")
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
_HAS_PROTOCOL = any(name == "IFA_PROTO" for name, *_ in ifaddrmsg.nla_map)
_NO_NAMESPACE = (errno.ENOENT, errno.EINVAL)
_FOREVER = 2**32 - 1
_NAME_BYTES = 15
"""The maximum length of an interface name. Only alternative names may be longer."""
_MAIN_TABLE = 254
_HOST_SCOPE = 254
_UNICAST = 1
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


class _Message(Protocol):
    """A decoded netlink message."""

    def get_attr(self, name: str) -> Any: ...  # noqa: ANN401

    def __getitem__(self, field: str) -> Any: ...  # noqa: ANN401

    def __setitem__(self, field: str, value: object) -> None: ...


class _RouteSocket:
    """A route netlink socket that handles one request at a time."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self._socket.settimeout(_TIMEOUT_S)
        self._socket.bind((0, 0))
        self._marshal = MarshalRtnl()
        self._sequence = 0

    def request(self, kind: int, flags: int, message: Any) -> list[_Message]:  # noqa: ANN401
        """Send a request and return its replies. Raise OSError with the kernel's error code on failure."""
        header = message["header"]
        header["type"], header["flags"], header["pid"] = kind, flags | _REQUEST, 0
        for _ in range(_DUMPS):
            self._sequence += 1
            header["sequence_number"] = self._sequence
            message.reset()
            message.encode()
            self._socket.send(message.data)
            answers = self._read_replies(flags)
            if answers is not None:
                return answers
        raise OSError(errno.EINTR, "netlink dump was repeatedly interrupted by network changes")

    def request_encoded(self, kind: int, body: bytes) -> None:
        """Send an encoded request and wait for its acknowledgement. Raise OSError on failure."""
        self._sequence += 1
        self._socket.send(_HEADER.pack(_HEADER.size + len(body), kind, _REQUEST | _ACK, self._sequence, 0) + body)
        self._read_replies(_ACK)

    def _read_replies(self, flags: int) -> list[_Message] | None:
        """Return the replies to the last request, or None if a dump was interrupted and may be incomplete."""
        answers: list[_Message] = []
        whole = True
        while True:
            for answer in self._marshal.parse(self._socket.recv(_READ_BYTES)):
                header = answer["header"]
                if header["sequence_number"] != self._sequence:
                    continue
                whole = whole and not header["flags"] & _DUMP_INTERRUPTED
                if header["type"] == _ERROR and answer["error"]:
                    code = abs(answer["error"])
                    raise OSError(code, os.strerror(code))
                if header["type"] in (_ERROR, _DONE):
                    return answers if whole else None
                answers.append(answer)
                if not header["flags"] & _MULTI and not flags & _ACK:
                    return answers

    def close(self) -> None:
        self._socket.close()


class Kernel:
    """A netlink connection to the kernel's network configuration. Use it as a context manager."""

    def __init__(self, namespace: str = "", *, create: bool = False) -> None:
        """Open the connection, in the named network namespace if given. Raise `KernelRefused` on failure."""
        try:
            if namespace:
                if not (create or os.path.isfile(os.path.join(netns.NETNS_RUN_DIR, namespace))):
                    raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))
                netns.setns(namespace, flags=os.O_CREAT if create else 0)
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
        family = socket.AF_INET6 if ":" in ip else socket.AF_INET
        wanted = socket.inet_pton(family, ip)
        found = []
        question = ifaddrmsg()
        question["family"] = family
        messages = self._kernel.request(_GET_ADDRESS, _DUMP, question)
        # The kernel lists IPv4 addresses oldest first, and IPv6 addresses newest first.
        newest_first = messages if family == socket.AF_INET6 else messages[::-1]
        oldest = {(message["index"], message["scope"]): message for message in newest_first}
        for message in messages:
            # On a point-to-point link, IFA_ADDRESS is the peer's address.
            text = message.get_attr("IFA_LOCAL") or message.get_attr("IFA_ADDRESS")
            if text is not None and socket.inet_pton(family, text) == wanted:
                found.append(self._address(message, text, first=oldest[message["index"], message["scope"]] is message))
        return found

    def own_addresses(self) -> list[str]:
        """Return all IP addresses of the machine, IPv4 first, except those on the loopback interface."""
        found = [each for each in self._kernel.request(_GET_ADDRESS, _DUMP, ifaddrmsg()) if each["index"] != LOOPBACK]
        return [each.get_attr("IFA_LOCAL") or each.get_attr("IFA_ADDRESS") for each in found]

    def own_macs(self) -> set[bytes]:
        """Return the MAC addresses of all interfaces."""
        return {self._interface(link).mac for link in self._kernel.request(_GET_LINK, _DUMP, ifinfmsg())}

    def interface(self, name: str) -> KernelInterface | None:
        """Return the interface with this name or alternative name, or None."""
        question = ifinfmsg()
        question["attrs"] = [("IFLA_IFNAME" if len(name) <= _NAME_BYTES else "IFLA_ALT_IFNAME", name)]
        try:
            return next((self._interface(link) for link in self._kernel.request(_GET_LINK, 0, question)), None)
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
        family = socket.AF_INET6 if ":" in ip else socket.AF_INET
        wanted = socket.inet_pton(family, ip)

        def is_usable(route: _Message) -> bool:
            index, destination = route.get_attr("RTA_OIF"), route.get_attr("RTA_DST")
            return (
                (index == interface.index if interface else index not in (None, LOOPBACK))
                and protocol in (None, route["proto"])
                and (not destination or _covers(socket.inet_pton(family, destination), route["dst_len"], wanted))
            )

        def rank(route: _Message) -> tuple[bool, bool, int, int]:
            fits = _is_connected(route) and (prefix is None or route["dst_len"] <= prefix)
            return _is_connected(route), fits, route["dst_len"], -(route.get_attr("RTA_PRIORITY") or 0)

        best = max(filter(is_usable, self._routes(family)), key=rank, default=None)
        if best is None:
            return None
        return Route(self._name(best.get_attr("RTA_OIF")), best["dst_len"] if _is_connected(best) else None)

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
        attributes: list[tuple[str, object]] = [("IFA_LOCAL", ip), ("IFA_ADDRESS", ip)]
        attributes += [("IFA_BROADCAST", broadcast)] if broadcast else []
        attributes += [("IFA_LABEL", label)] if label else []
        attributes += [("IFA_FLAGS", flags)] if flags else []
        attributes += [("IFA_PROTO", _OWN_PROTOCOL)] if _HAS_PROTOCOL else []
        if preferred_s is not None:
            times = {"ifa_preferred": preferred_s, "ifa_valid": _FOREVER, "cstamp": 0, "tstamp": 0}
            attributes.append(("IFA_CACHEINFO", times))
        try:
            self._kernel.request(
                _NEW_ADDRESS, _ACK | _CREATE | _EXCLUSIVE, _address_message(interface.index, ip, prefix, attributes)
            )
        except OSError as error:
            if error.errno != errno.EEXIST:
                raise KernelRefused(error.errno, f"{ip}/{prefix} on {interface.name}: {error.strerror}") from error

    def remove(self, address: Address) -> None:
        """Remove an address if it exists, keeping the others in its subnet. Raise `KernelRefused` on failure."""
        attributes: list[tuple[str, object]] = [("IFA_LOCAL", address.ip), ("IFA_ADDRESS", address.peer)]
        message = _address_message(address.index, address.ip, address.prefix, attributes)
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
                self._kernel.request_encoded(_SET_LINK, _promote_secondaries_request(address.index, promote=True))
            try:
                yield
            finally:
                if not on:
                    self._kernel.request_encoded(_SET_LINK, _promote_secondaries_request(address.index, promote=False))

    def _promotes(self, index: int) -> bool:
        question = ifinfmsg()
        question["index"] = index
        link = self._kernel.request(_GET_LINK, 0, question)[0]
        families = link.get_attr("IFLA_AF_SPEC")
        settings = families.get_attr("AF_INET") if families is not None else None
        return bool(settings and settings["promote_secondaries"])

    def set_up(self, interface: KernelInterface) -> None:
        """Bring an interface up. Raises KernelRefused."""
        order = ifinfmsg()
        order["index"], order["flags"], order["change"] = interface.index, _IFF_UP, _IFF_UP
        try:
            self._kernel.request(_NEW_LINK, _ACK, order)
        except OSError as error:
            raise KernelRefused(error.errno, f"cannot bring up {interface.name}: {error.strerror}") from error

    def _name(self, index: int) -> str:
        if not self._names:
            links = self._kernel.request(_GET_LINK, _DUMP, ifinfmsg())
            self._names = {link["index"]: str(link.get_attr("IFLA_IFNAME")) for link in links}
        return self._names.get(index, "")

    def _address(self, message: _Message, ip: str, *, first: bool) -> Address:
        flags = message.get_attr("IFA_FLAGS") or message["flags"]
        return Address(
            ip=ip,
            peer=message.get_attr("IFA_ADDRESS") or ip,
            prefix=message["prefixlen"],
            interface=self._name(message["index"]),
            index=message["index"],
            label=message.get_attr("IFA_LABEL") or "",
            tentative=bool(flags & _IFA_F_TENTATIVE),
            duplicate=bool(flags & _IFA_F_DADFAILED),
            automatic=not flags & _IFA_F_PERMANENT or message.get_attr("IFA_PROTO") in _KERNEL_PROTOCOLS,
            first=first,
            marked=message.get_attr("IFA_PROTO") == _OWN_PROTOCOL,
        )

    def _interface(self, link: _Message) -> KernelInterface:
        mac = bytes.fromhex((link.get_attr("IFLA_ADDRESS") or "").replace(":", ""))
        flags, details = link["flags"], link.get_attr("IFLA_LINKINFO")
        return KernelInterface(
            name=link.get_attr("IFLA_IFNAME"),
            index=link["index"],
            up=bool(flags & _IFF_UP),
            mac=mac if len(mac) == 6 else b"",
            resolves=len(mac) == 6 and not flags & (_IFF_LOOPBACK | _IFF_NOARP),
            has_link=bool(flags & _IFF_RUNNING),
            kind=(details.get_attr("IFLA_INFO_KIND") or "") if details is not None else "",
        )

    def _routes(self, family: int) -> Iterator[_Message]:
        """Yield the unicast routes of the main table."""
        question = rtmsg()
        question["family"] = family
        for route in self._kernel.request(_GET_ROUTE, _DUMP, question):
            if route["type"] == _UNICAST and route.get_attr("RTA_TABLE") == _MAIN_TABLE:
                yield route


def _is_connected(route: _Message) -> bool:
    return bool(route["dst_len"]) and not (route.get_attr("RTA_GATEWAY") or route.get_attr("RTA_VIA"))


def _address_message(index: int, ip: str, prefix: int, attributes: list[tuple[str, object]]) -> _Message:
    message: _Message = ifaddrmsg()
    message["family"] = socket.AF_INET6 if ":" in ip else socket.AF_INET
    message["scope"] = _HOST_SCOPE if ip.startswith("127.") else 0
    message["prefixlen"], message["index"], message["attrs"] = prefix, index, attributes
    return message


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


# linux/if_link.h, linux/ip.h
_AF_SPEC = 26
_INET_CONF = 1
_PROMOTE_SECONDARIES = 20
_NESTED = 0x8000


def _promote_secondaries_request(index: int, *, promote: bool) -> bytes:
    """Build the body of an RTM_SETLINK message that sets promote_secondaries on an interface. See rtnetlink(7)."""
    value = _attribute(_PROMOTE_SECONDARIES, struct.pack("=I", promote))
    inet = _attribute(socket.AF_INET | _NESTED, _attribute(_INET_CONF | _NESTED, value))
    return struct.pack("=BxHiII", socket.AF_UNSPEC, 0, index, 0, 0) + _attribute(_AF_SPEC | _NESTED, inet)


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


def _attribute(kind: int, value: bytes) -> bytes:
    """Encode a netlink attribute. The value's length must be a multiple of four, because no padding is added."""
    return struct.pack("=HH", 4 + len(value), kind) + value
