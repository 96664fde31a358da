"""The kernel's addresses, interfaces and routes: the one module that knows pyroute2.

Of pyroute2 this uses the message codecs over a plain socket: its own socket class brings an event loop for each
conversation, which costs a virtual address more time than everything else that it does.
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
"""How often a dump is asked for again when something changes meanwhile."""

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
_NO_NAMESPACE = (errno.ENOENT, errno.EINVAL)
_FOREVER = 2**32 - 1
_NAME_BYTES = 15
"""Only alternative names may be longer."""
_MAIN_TABLE = 254
_UNICAST = 1
_READ_BYTES = 256 * 1024
_TIMEOUT_S = 10


LOOPBACK = 1
"""The index of the interface lo in every network namespace."""


class KernelRefused(OSError):
    """The kernel said no; `strerror` says why."""


class NoSuchNamespace(KernelRefused):
    """The name does not refer to a network namespace."""


@dataclass(frozen=True, slots=True)
class KernelInterface:
    """A network interface."""

    name: str
    index: int
    up: bool
    """Administratively up."""
    mac: bytes
    """Hardware address; empty where it has none of six bytes."""
    resolves: bool
    """Whether neighbours are resolved on it by ARP or neighbour discovery."""
    has_link: bool = True
    kind: str = ""
    """The type of a virtual interface, such as macvlan."""


@dataclass(frozen=True, slots=True)
class Address:
    """An address that an interface has."""

    ip: str
    peer: str
    """The other end's on a point-to-point link, else the address itself."""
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


class _Message(Protocol):
    """A decoded netlink message."""

    def get_attr(self, name: str) -> Any: ...  # noqa: ANN401

    def __getitem__(self, field: str) -> Any: ...  # noqa: ANN401

    def __setitem__(self, field: str, value: object) -> None: ...


class _Conversation:
    """A route netlink socket: one question, its answers."""

    def __init__(self) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self._socket.settimeout(_TIMEOUT_S)
        self._socket.bind((0, 0))
        self._marshal = MarshalRtnl()
        self._sequence = 0

    def ask(self, kind: int, flags: int, message: Any) -> list[_Message]:  # noqa: ANN401
        """Send a request, collect what answers it. Raises OSError with the kernel's error code."""
        header = message["header"]
        header["type"], header["flags"], header["pid"] = kind, flags | _REQUEST, 0
        for _ in range(_DUMPS):
            self._sequence += 1
            header["sequence_number"] = self._sequence
            message.reset()
            message.encode()
            self._socket.send(message.data)
            answers = self._answers(flags)
            if answers is not None:
                return answers
        raise OSError(errno.EINTR, "the kernel's tables change all the time")

    def order(self, kind: int, body: bytes) -> None:
        """Send an order that is encoded already. Raises OSError with the kernel's error code."""
        self._sequence += 1
        self._socket.send(_HEADER.pack(_HEADER.size + len(body), kind, _REQUEST | _ACK, self._sequence, 0) + body)
        self._answers(_ACK)

    def _answers(self, flags: int) -> list[_Message] | None:
        """What answers the last request; None for a dump during which something changed: it may lack entries."""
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
        """Close the socket."""
        self._socket.close()


class Kernel:
    """A netlink socket; use as a context manager."""

    def __init__(self, namespace: str = "") -> None:
        """Open it, in the named network namespace if one is given. Raises KernelRefused."""
        try:
            if namespace:
                if not os.path.isfile(os.path.join(netns.NETNS_RUN_DIR, namespace)):
                    raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))
                netns.setns(namespace, flags=0)  # the default flags create a missing namespace
            self._kernel = _Conversation()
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
        """Every place where this address is configured."""
        family = socket.AF_INET6 if ":" in ip else socket.AF_INET
        wanted = socket.inet_pton(family, ip)
        found = []
        question = ifaddrmsg()
        question["family"] = family
        messages = self._kernel.ask(_GET_ADDRESS, _DUMP, question)
        # The kernel lists IPv4 addresses oldest first, and IPv6 addresses newest first.
        newest_first = messages if family == socket.AF_INET6 else messages[::-1]
        oldest = {(message["index"], message["scope"]): message for message in newest_first}
        for message in messages:
            # on a point-to-point link IFA_ADDRESS is the peer's
            text = message.get_attr("IFA_LOCAL") or message.get_attr("IFA_ADDRESS")
            if text is not None and socket.inet_pton(family, text) == wanted:
                found.append(self._address(message, text, first=oldest[message["index"], message["scope"]] is message))
        return found

    def own_addresses(self) -> list[str]:
        """All of this machine but the loopback's, those of IPv4 first."""
        found = [each for each in self._kernel.ask(_GET_ADDRESS, _DUMP, ifaddrmsg()) if each["index"] != LOOPBACK]
        return [each.get_attr("IFA_LOCAL") or each.get_attr("IFA_ADDRESS") for each in found]

    def interface(self, name: str) -> KernelInterface | None:
        """The interface of this name, which may be an alternative one."""
        question = ifinfmsg()
        question["attrs"] = [("IFLA_IFNAME" if len(name) <= _NAME_BYTES else "IFLA_ALT_IFNAME", name)]
        try:
            return next((self._interface(link) for link in self._kernel.ask(_GET_LINK, 0, question)), None)
        except OSError as error:
            if error.errno in (errno.ENODEV, errno.EINVAL, errno.ERANGE):
                return None
            raise KernelRefused(error.errno, f"{name}: {error.strerror}") from error

    def route_to(self, ip: str, interface: KernelInterface | None = None) -> tuple[str, int] | None:
        """Interface and prefix length of the most specific route of the main table that covers the address.

        A default route names its interface, but no network: its prefix length is that of a single host.
        """
        family = socket.AF_INET6 if ":" in ip else socket.AF_INET
        wanted = socket.inet_pton(family, ip)
        best: tuple[int, int] | None = None
        for prefix, index, network in self._routes(family):
            if (interface is None or interface.index == index) and _covers(network, prefix, wanted):
                best = max(best or (-1, 0), (prefix, index), key=lambda each: each[0])
        if best is None:
            return None
        prefix, index = best
        return self._name(index), prefix or (128 if family == socket.AF_INET6 else 32)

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
        """Add an address; one that is there already stays. Raises KernelRefused."""
        flags = (_IFA_F_NODAD if nodad else 0) | (_IFA_F_NOPREFIXROUTE if noprefixroute else 0)
        attributes: list[tuple[str, object]] = [("IFA_LOCAL", ip), ("IFA_ADDRESS", ip)]
        attributes += [("IFA_BROADCAST", broadcast)] if broadcast else []
        attributes += [("IFA_LABEL", label)] if label else []
        attributes += [("IFA_FLAGS", flags)] if flags else []
        if preferred_s is not None:
            times = {"ifa_preferred": preferred_s, "ifa_valid": _FOREVER, "cstamp": 0, "tstamp": 0}
            attributes.append(("IFA_CACHEINFO", times))
        try:
            self._kernel.ask(
                _NEW_ADDRESS, _ACK | _CREATE | _EXCLUSIVE, _address_message(interface.index, ip, prefix, attributes)
            )
        except OSError as error:
            if error.errno != errno.EEXIST:
                raise KernelRefused(error.errno, f"{ip}/{prefix} on {interface.name}: {error.strerror}") from error

    def remove(self, address: Address) -> None:
        """Remove an address, and no other one; one that is gone already is fine. Raises KernelRefused."""
        attributes: list[tuple[str, object]] = [("IFA_LOCAL", address.ip), ("IFA_ADDRESS", address.peer)]
        message = _address_message(address.index, address.ip, address.prefix, attributes)
        try:
            with self._promoting(address):
                self._kernel.ask(_DELETE_ADDRESS, _ACK, message)
        except OSError as error:
            if error.errno not in (errno.EADDRNOTAVAIL, errno.ENODEV):
                raise KernelRefused(error.errno, f"{address.ip} on {address.interface}: {error.strerror}") from error

    @contextmanager
    def _promoting(self, address: Address) -> Iterator[None]:
        """For a moment the removal of an address leaves the others of its network where they are."""
        if ":" in address.ip:
            yield  # there it always does
            return
        with _alone():
            on = self._promotes(address.index)
            if not on:
                self._kernel.order(_SET_LINK, _promotion_order(address.index, promote=True))
            try:
                yield
            finally:
                if not on:
                    self._kernel.order(_SET_LINK, _promotion_order(address.index, promote=False))

    def _promotes(self, index: int) -> bool:
        question = ifinfmsg()
        question["index"] = index
        link = self._kernel.ask(_GET_LINK, 0, question)[0]
        families = link.get_attr("IFLA_AF_SPEC")
        settings = families.get_attr("AF_INET") if families is not None else None
        return bool(settings and settings["promote_secondaries"])

    def set_up(self, interface: KernelInterface) -> None:
        """Bring an interface up. Raises KernelRefused."""
        order = ifinfmsg()
        order["index"], order["flags"], order["change"] = interface.index, _IFF_UP, _IFF_UP
        try:
            self._kernel.ask(_NEW_LINK, _ACK, order)
        except OSError as error:
            raise KernelRefused(error.errno, f"{interface.name} can't be brought up: {error.strerror}") from error

    def _name(self, index: int) -> str:
        if not self._names:
            links = self._kernel.ask(_GET_LINK, _DUMP, ifinfmsg())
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

    def _routes(self, family: int) -> Iterator[tuple[int, int, bytes]]:
        """(prefix length, interface's index, network) of each unicast route of the main table."""
        empty = bytes(16 if family == socket.AF_INET6 else 4)
        question = rtmsg()
        question["family"] = family
        for route in self._kernel.ask(_GET_ROUTE, _DUMP, question):
            index = route.get_attr("RTA_OIF")
            if index is None or route["type"] != _UNICAST or route.get_attr("RTA_TABLE") != _MAIN_TABLE:
                continue
            text = route.get_attr("RTA_DST")
            network = socket.inet_pton(family, text) if text else empty
            yield route["dst_len"], index, network


def _address_message(index: int, ip: str, prefix: int, attributes: list[tuple[str, object]]) -> _Message:
    message: _Message = ifaddrmsg()
    message["family"] = socket.AF_INET6 if ":" in ip else socket.AF_INET
    message["prefixlen"], message["index"], message["attrs"] = prefix, index, attributes
    return message


def _covers(network: bytes, prefix: int, ip: bytes) -> bool:
    bits = len(ip) * 8 - prefix
    return int.from_bytes(network, "big") >> bits == int.from_bytes(ip, "big") >> bits


# Removing an IPv4 address without the others of its network.
#
# The kernel calls the first address of a network on an interface primary and the others secondary. With the primary
# one all others go, unless the interface's setting promote_secondaries is on, which is off by default. It is on for
# the moment of a removal, and then as it was: in the same step of the kernel one of the others takes the first one's
# place, and all keep their flags, labels, lifetimes and routes. To put them back afterwards would leave clients and
# monitors of the other addresses without them for a while, and lose routes that name them.
#
# The setting is changed by netlink, because /proc/sys is read-only in many containers.


# linux/if_link.h, linux/ip.h
_AF_SPEC = 26
_INET_CONF = 1
_PROMOTE_SECONDARIES = 20
_NESTED = 0x8000


def _promotion_order(index: int, *, promote: bool) -> bytes:
    """The body of the RTM_SETLINK message that sets it on this interface (rtnetlink(7))."""
    value = _attribute(_PROMOTE_SECONDARIES, struct.pack("=I", promote))
    inet = _attribute(socket.AF_INET | _NESTED, _attribute(_INET_CONF | _NESTED, value))
    return struct.pack("=BxHiII", socket.AF_UNSPEC, 0, index, 0, 0) + _attribute(_AF_SPEC | _NESTED, inet)


@contextmanager
def _alone() -> Iterator[None]:
    """One at a time in this network namespace: else one would take the setting back while another still needs it."""
    descriptor = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def _attribute(kind: int, value: bytes) -> bytes:
    """All values here are whole words, so that nothing has to be filled up."""
    return struct.pack("=HH", 4 + len(value), kind) + value
