"""Query and change IP addresses, interfaces and routes through netlink."""

import errno
import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache, partial
from types import TracebackType

from pyroute2.netlink import NLA_F_NESTED, NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_EXCL, nla, nlmsg, rtnl
from pyroute2.netlink.rtnl.ifaddrmsg import (
    IFA_F_DADFAILED,
    IFA_F_NODAD,
    IFA_F_NOPREFIXROUTE,
    IFA_F_PERMANENT,
    IFA_F_TENTATIVE,
    ifaddrmsg,
)
from pyroute2.netlink.rtnl.ifinfmsg import IFF_LOOPBACK, IFF_NOARP, IFF_RUNNING, IFF_UP, ifinfmsg
from pyroute2.netlink.rtnl.rtmsg import rtmsg
lazy from pyroute2 import netns

from ipc.files.descriptors import exclusive_lock
from ipc.system.netlink import Filter, Message, RouteSocket, local_address, message

_KERNEL_PROTOCOLS = (1, 2, 3)
"""IFAPROT_KERNEL_LO, _RA and _LL of linux/if_addr.h. Kernels before 5.18 report no protocol."""
_OWN_PROTOCOL = 112
"""The address protocol that marks the addresses that `Kernel.add` has added. Kernels before 5.18 ignore it."""
_HAS_PROTOCOL = any(name == "IFA_PROTO" for name, *_ in ifaddrmsg.nla_map)
"""False in older versions of pyroute2."""
_NO_NAMESPACE = (errno.ENOENT, errno.EINVAL)
_FOREVER = 2**32 - 1
_HOST_SCOPE = 254
_MAIN_TABLE = 254
_NAME_BYTES = 15
"""The maximum length of an interface name. Only alternative names may be longer."""
_PREFIX_OFFSET = 17
"""The position of the prefix length in an encoded route."""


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
    """The address is not marked, and the interface has no older address of the same family and scope."""
    marked: bool = False
    """The kernel reports that `Kernel.add` added the address."""


@dataclass(frozen=True, slots=True)
class Route:
    """A route to an address."""

    interface: str
    subnet_prefix: int | None
    """The prefix length of the directly connected subnet, or None for a default route or a route through a gateway."""


class Kernel:
    """A netlink connection to the kernel's network configuration. Use it as a context manager."""

    def __init__(self, namespace: str = "", *, create: bool = False) -> None:
        """Open the connection, in the named network namespace if given. Raise `KernelRefused` on failure."""
        try:
            if namespace:
                _enter_namespace(namespace, create=create)
            self._kernel = RouteSocket()
        except OSError as error:
            refusal = NoSuchNamespace if namespace and error.errno in _NO_NAMESPACE else KernelRefused
            raise refusal(error.errno, f"network namespace {namespace}: {error.strerror}") from error
        self._names: dict[int, str] = {}

    def __enter__(self) -> Kernel:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, value: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._kernel.close()

    def addresses(self, ip: str) -> list[Address]:
        """Return every assignment of an IP address to an interface."""
        wanted = _packed(ip)

        def look_up(only: Filter | None) -> list[Address]:
            dump = self._dump(rtnl.RTM_GETADDR, ifaddrmsg, _family(ip), only)
            return [each for each in self._addresses(dump) if _packed(each.ip) == wanted]

        # Decoding the other addresses is slow with many virtual IPs, and only `Address.first` needs them.
        found = look_up(lambda encoded: wanted in encoded)
        return found if all(each.marked for each in found) else look_up(None)

    def own_addresses(self) -> list[str]:
        """Return all IP addresses of the machine, IPv4 first, except those on the loopback interface."""
        return [each.ip for each in self.all_addresses() if each.index != LOOPBACK]

    def all_addresses(self) -> list[Address]:
        """Return all assignments of IP addresses to interfaces, IPv4 first."""
        dumps = (self._dump(rtnl.RTM_GETADDR, ifaddrmsg, family) for family in (socket.AF_INET, socket.AF_INET6))
        return [each for dump in dumps for each in self._addresses(dump)]

    def neighbours_of(self, ip: str) -> list[Address]:
        """Return the machine's other addresses whose subnets contain `ip`, except those on the loopback interface."""
        wanted, dump = _packed(ip), self._dump(rtnl.RTM_GETADDR, ifaddrmsg, _family(ip))
        others = (each for each in self._addresses(dump) if each.index != LOOPBACK and _packed(each.ip) != wanted)
        return [each for each in others if _network(_packed(each.peer), each.prefix) == _network(wanted, each.prefix)]

    def own_macs(self) -> set[bytes]:
        """Return the MAC addresses of all interfaces."""
        return {_interface(link).mac for link in self._kernel.request(rtnl.RTM_GETLINK, NLM_F_DUMP, ifinfmsg())}

    def interface(self, name: str) -> KernelInterface | None:
        """Return the interface with this name or alternative name, or None."""
        encoded = os.fsencode(name)
        attribute = "IFLA_IFNAME" if len(encoded) <= _NAME_BYTES else "IFLA_ALT_IFNAME"
        try:
            return _interface(self._kernel.link(attrs=[(attribute, encoded)]))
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
        """Return the route that best identifies the link on which an address belongs.

        Directly connected subnets come first, then routes that contain the whole subnet `ip/prefix`, then the longest
        prefix, then the lowest metric. Routes on the loopback interface count only if `interface` selects it.

        The main table has no route to a subnet whose interface is down, is in a VRF, or uses policy routing. The
        interfaces' addresses reveal such a subnet, which takes precedence over a route through a gateway.
        """
        network = cache(partial(_network, _packed(ip)))

        def may_cover(encoded: bytes) -> bool:
            prefix = encoded[_PREFIX_OFFSET]
            return not prefix or network(prefix) in encoded

        def is_usable(route: Message) -> bool:
            index, destination = route.get_attr("RTA_OIF"), route.get_attr("RTA_DST")
            return (
                (route["type"], route.get_attr("RTA_TABLE")) == (rtnl.rt_type["unicast"], _MAIN_TABLE)
                and (index == interface.index if interface else index not in (None, LOOPBACK))
                and protocol in (None, route["proto"])
                and (not destination or _packed(destination) == network(route["dst_len"]))
            )

        def rank(route: Message) -> tuple[bool, bool, int, int]:
            fits = _is_connected(route) and (prefix is None or route["dst_len"] <= prefix)
            return _is_connected(route), fits, route["dst_len"], -(route.get_attr("RTA_PRIORITY") or 0)

        routes = self._dump(rtnl.RTM_GETROUTE, rtmsg, _family(ip), may_cover)
        best = max(filter(is_usable, routes), key=rank, default=None)
        if best is not None and _is_connected(best):
            return Route(self._name(best.get_attr("RTA_OIF")), best["dst_len"])
        neighbours = self.neighbours_of(ip) if protocol in (None, rtnl.rt_proto["kernel"]) else []
        if candidates := [each for each in neighbours if interface is None or each.index == interface.index]:
            nearest = max(candidates, key=lambda each: (prefix is None or each.prefix <= prefix, each.prefix))
            return Route(nearest.interface, nearest.prefix)
        return None if best is None else Route(self._name(best.get_attr("RTA_OIF")), None)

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
        lifetimes = {"ifa_preferred": preferred_s, "ifa_valid": _FOREVER, "cstamp": 0, "tstamp": 0}
        optional = {
            "IFA_PROTO": _HAS_PROTOCOL and _OWN_PROTOCOL,
            "IFA_BROADCAST": broadcast,
            "IFA_LABEL": os.fsencode(label),
            "IFA_FLAGS": (IFA_F_NODAD if nodad else 0) | (IFA_F_NOPREFIXROUTE if noprefixroute else 0),
            "IFA_CACHEINFO": None if preferred_s is None else lifetimes,
        }
        request = _address_request(interface.index, ip, ip, prefix, *(each for each in optional.items() if each[1]))
        try:
            self._kernel.request(rtnl.RTM_NEWADDR, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL, request)
        except OSError as error:
            if error.errno != errno.EEXIST:
                raise KernelRefused(error.errno, f"{ip}/{prefix} on {interface.name}: {error.strerror}") from error

    def remove(self, address: Address) -> None:
        """Remove an address if it exists, keeping the others in its subnet. Raise `KernelRefused` on failure."""
        request = _address_request(address.index, address.ip, address.peer, address.prefix)
        try:
            with self._promoting(address):
                self._kernel.request(rtnl.RTM_DELADDR, NLM_F_ACK, request)
        except OSError as error:
            if error.errno not in (errno.EADDRNOTAVAIL, errno.ENODEV):
                raise KernelRefused(error.errno, f"{address.ip} on {address.interface}: {error.strerror}") from error

    @contextmanager
    def _promoting(self, address: Address) -> Iterator[None]:
        """Temporarily enable promote_secondaries, so that removing an address keeps the others in its subnet."""
        if ":" in address.ip:
            yield  # IPv6 has no secondary addresses
            return
        # All agents in this network namespace share the lock. It prevents one agent from resetting the
        # `promote_secondaries` sysctl while another still needs it.
        with exclusive_lock("/proc/thread-self/ns/net"):
            settings = self._kernel.link(index=address.index).get_nested("IFLA_AF_SPEC", "AF_INET")
            on = settings and settings["promote_secondaries"]
            if not on:
                self._set_promotion(address.index, 1)
            try:
                yield
            finally:
                if not on:
                    self._set_promotion(address.index, 0)

    def _set_promotion(self, index: int, value: int) -> None:
        nested: object = value
        for name in ("PROMOTE_SECONDARIES", "IFLA_INET_CONF", "AF_INET"):
            nested = {"attrs": [(name, nested)]}
        request = message(_Ipv4Settings, index=index, attrs=[("IFLA_AF_SPEC", nested)])
        self._kernel.request(rtnl.RTM_SETLINK, NLM_F_ACK, request)

    def set_up(self, interface: KernelInterface) -> None:
        """Bring an interface up. Raises KernelRefused."""
        request = message(ifinfmsg, index=interface.index, flags=IFF_UP, change=IFF_UP)
        try:
            self._kernel.request(rtnl.RTM_NEWLINK, NLM_F_ACK, request)
        except OSError as error:
            raise KernelRefused(error.errno, f"cannot bring up {interface.name}: {error.strerror}") from error

    def _name(self, index: int) -> str:
        if index not in self._names:
            try:
                self._names[index] = socket.if_indextoname(index)
            except OSError:  # the interface has just been deleted
                return ""
        return self._names[index]

    def _addresses(self, dump: list[Message]) -> Iterator[Address]:
        """Convert a dump of one address family."""
        # The kernel lists IPv4 addresses oldest first, and IPv6 addresses newest first.
        newest_first = dump if dump and dump[0]["family"] == socket.AF_INET6 else dump[::-1]
        oldest = {(each["index"], each["scope"]): each for each in newest_first}
        for each in dump:
            flags, protocol = each.get_attr("IFA_FLAGS") or each["flags"], each.get_attr("IFA_PROTO")
            yield Address(
                ip=local_address(each),
                peer=each.get_attr("IFA_ADDRESS") or local_address(each),
                prefix=each["prefixlen"],
                interface=self._name(each["index"]),
                index=each["index"],
                label=os.fsdecode(each.get_attr("IFA_LABEL") or ""),
                tentative=bool(flags & IFA_F_TENTATIVE),
                duplicate=bool(flags & IFA_F_DADFAILED),
                automatic=not flags & IFA_F_PERMANENT or protocol in _KERNEL_PROTOCOLS,
                first=protocol != _OWN_PROTOCOL and oldest[each["index"], each["scope"]] is each,
                marked=protocol == _OWN_PROTOCOL,
            )

    def _dump(self, kind: int, body: type, family: int, wanted: Filter | None = None) -> list[Message]:
        """Return the addresses or routes of one address family.

        A kernel without IPv6 answers a request for that family with the entries of all other families.
        """
        replies = self._kernel.request(kind, NLM_F_DUMP, message(body, family=family), wanted)
        return [each for each in replies if each["family"] == family]


def _interface(link: Message) -> KernelInterface:
    mac, flags = bytes.fromhex((link.get_attr("IFLA_ADDRESS") or "").replace(":", "")), link["flags"]
    return KernelInterface(
        name=os.fsdecode(link.get_attr("IFLA_IFNAME")),
        index=link["index"],
        up=bool(flags & IFF_UP),
        mac=mac if len(mac) == 6 else b"",
        resolves=len(mac) == 6 and not flags & (IFF_LOOPBACK | IFF_NOARP),
        has_link=bool(flags & IFF_RUNNING),
        kind=link.get_nested("IFLA_LINKINFO", "IFLA_INFO_KIND") or "",
    )


def _is_connected(route: Message) -> bool:
    return bool(route["dst_len"]) and not (route.get_attr("RTA_GATEWAY") or route.get_attr("RTA_VIA"))


def _enter_namespace(name: str, *, create: bool) -> None:
    """Move this thread into a named network namespace. Raises OSError."""
    if not (create or os.path.isfile(os.path.join(netns.NETNS_RUN_DIR, name))):
        raise OSError(errno.ENOENT, os.strerror(errno.ENOENT))
    netns.setns(name, flags=os.O_CREAT if create else 0)


def _family(ip: str) -> int:
    return socket.AF_INET6 if ":" in ip else socket.AF_INET


def _packed(ip: str) -> bytes:
    return socket.inet_pton(_family(ip), ip)


def _address_request(index: int, ip: str, peer: str, prefix: int, *attributes: tuple[str, object]) -> Message:
    scope = _HOST_SCOPE if ip.startswith("127.") else 0
    attrs = [("IFA_LOCAL", ip), ("IFA_ADDRESS", peer), *attributes]
    return message(ifaddrmsg, family=_family(ip), index=index, prefixlen=prefix, scope=scope, attrs=attrs)


def _network(ip: bytes, prefix: int) -> bytes:
    """Return a packed address with its host bits cleared."""
    bits = max(0, len(ip) * 8 - prefix)
    return (int.from_bytes(ip) >> bits << bits).to_bytes(len(ip))


# Removing an IPv4 address while keeping the other addresses in its subnet.
#
# The first address of a subnet on an interface is primary, and the others are secondary. Removing the primary address
# also removes the secondary ones, unless promote_secondaries is enabled, which it is not by default. We enable it for
# the duration of the removal. The kernel then promotes a secondary address atomically, and all addresses keep their
# flags, labels, lifetimes and routes. Adding them back afterwards would interrupt their clients and monitors, and would
# lose the routes that refer to them.
#
# The setting is changed through netlink, because /proc/sys is read-only in many containers.


class _Ipv4Settings(nlmsg):  # type: ignore[misc]
    """A request that sets promote_secondaries. `ifinfmsg` knows only the layout in which the kernel reports it."""

    fields = ifinfmsg.fields
    nla_map = ((26, "IFLA_AF_SPEC", "Families", NLA_F_NESTED),)

    class Families(nla):  # type: ignore[misc]
        nla_map = ((2, "AF_INET", "Inet", NLA_F_NESTED),)

        class Inet(nla):  # type: ignore[misc]
            nla_map = ((1, "IFLA_INET_CONF", "Settings", NLA_F_NESTED),)

            class Settings(nla):  # type: ignore[misc]
                nla_map = ((20, "PROMOTE_SECONDARIES", "uint32"),)
