"""The bodies of the rtnetlink(7) messages for addresses, interfaces and routes.

The constants are those of linux/if_addr.h, linux/if_link.h, linux/ip.h and linux/rtnetlink.h.
"""

import os
import socket
import struct
import sys
from collections.abc import Mapping

from ipc.system.netlink_encoding import NESTED, decode_attributes, encode_attributes

IFA_ADDRESS, IFA_LOCAL, IFA_LABEL, IFA_BROADCAST, IFA_CACHEINFO, IFA_FLAGS, IFA_PROTO = 1, 2, 3, 4, 6, 8, 11
_IFLA_ADDRESS, _IFLA_IFNAME, _IFLA_LINKINFO, _IFLA_AF_SPEC, _IFLA_ALT_IFNAME = 1, 3, 18, 26, 53
_IFLA_INFO_KIND, _IFLA_INET_CONF, _IPV4_DEVCONF_PROMOTE_SECONDARIES = 1, 1, 20
_RTA_DST, _RTA_OIF, _RTA_GATEWAY, _RTA_PRIORITY, _RTA_TABLE, _RTA_VIA = 1, 4, 5, 6, 15, 18
_RTN_UNICAST, _RT_TABLE_MAIN = 1, 254

_IFADDRMSG = struct.Struct("=BBBBI")
"""Family, prefix length, flags, scope and interface index."""
_IFINFOMSG = struct.Struct("=4xiII")
"""Interface index, flags and the mask of the flags to change."""
_RTMSG = struct.Struct("=BB3xBxB4x")
"""Family, prefix length of the destination, protocol and type."""
_NAME_BYTES = 15
"""The maximum length of an interface name. Only alternative names may be longer."""


class AddressReply:
    """The kernel's description of an IPv4 or IPv6 address."""

    def __init__(self, body: bytes) -> None:
        family, self.prefix, flags, self.scope, self.index = _IFADDRMSG.unpack_from(body)
        found = decode_attributes(body[_IFADDRMSG.size :])
        # On a point-to-point link, IFA_ADDRESS is the peer's address.
        self.packed = found.get(IFA_LOCAL) or found[IFA_ADDRESS]
        self.ip = socket.inet_ntop(family, self.packed)
        self.peer = socket.inet_ntop(family, found.get(IFA_ADDRESS, self.packed))
        self.label = _text(found, IFA_LABEL)
        self.flags = _number(found, IFA_FLAGS) or flags
        self.protocol = _number(found, IFA_PROTO)


class LinkReply:
    """The kernel's description of an interface."""

    def __init__(self, body: bytes) -> None:
        self.index, self.flags, _ = _IFINFOMSG.unpack_from(body)
        self._found = found = decode_attributes(body[_IFINFOMSG.size :])
        self.name = _text(found, _IFLA_IFNAME)
        self.hardware_address = found.get(_IFLA_ADDRESS, b"")
        self.kind = _text(_nested(found, _IFLA_LINKINFO), _IFLA_INFO_KIND)

    @property
    def promotes_secondaries(self) -> bool:
        """The interface's IPv4 setting promote_secondaries."""
        settings = _nested(_nested(self._found, _IFLA_AF_SPEC), socket.AF_INET).get(_IFLA_INET_CONF)
        return bool(settings and memoryview(settings).cast("I")[_IPV4_DEVCONF_PROMOTE_SECONDARIES - 1])


class RouteReply:
    """The kernel's description of a route."""

    def __init__(self, body: bytes) -> None:
        _, self.prefix, self.protocol, kind = _RTMSG.unpack_from(body)
        found = decode_attributes(body[_RTMSG.size :])
        self.destination = found.get(_RTA_DST, b"")
        self.index = _number(found, _RTA_OIF)
        """The outgoing interface, or 0 if the route has none or several."""
        self.metric = _number(found, _RTA_PRIORITY)
        self.is_main_unicast = kind == _RTN_UNICAST and _number(found, _RTA_TABLE) == _RT_TABLE_MAIN
        self.is_connected = bool(self.prefix) and _RTA_GATEWAY not in found and _RTA_VIA not in found


def address_request(family: int, index: int = 0, prefix: int = 0, scope: int = 0) -> bytes:
    """Return the start of a request about addresses. Attributes may follow."""
    return _IFADDRMSG.pack(family, prefix, 0, scope, index)


def link_request(index: int = 0, set_flags: int = 0) -> bytes:
    """Return a request about the interface `index`, or about all interfaces."""
    return _IFINFOMSG.pack(index, set_flags, set_flags)


def named_link_request(name: str) -> bytes:
    """Return a request about the interface with this name or alternative name."""
    encoded = os.fsencode(name)
    kind = _IFLA_IFNAME if len(encoded) <= _NAME_BYTES else _IFLA_ALT_IFNAME
    return link_request() + encode_attributes({kind: encoded + b"\0"})


def promote_secondaries_request(index: int, *, promote: bool) -> bytes:
    """Return a request that sets promote_secondaries on an interface."""
    value = encode_attributes({_IPV4_DEVCONF_PROMOTE_SECONDARIES: struct.pack("=I", promote)})
    for kind in (_IFLA_INET_CONF, socket.AF_INET, _IFLA_AF_SPEC):
        value = encode_attributes({kind | NESTED: value})
    return link_request(index) + value


def route_request(family: int) -> bytes:
    """Return a request about all routes of an address family."""
    return _RTMSG.pack(family, 0, 0, 0)


def _number(found: Mapping[int, bytes], kind: int) -> int:
    return int.from_bytes(found.get(kind, b""), sys.byteorder)


def _text(found: Mapping[int, bytes], kind: int) -> str:
    return os.fsdecode(found.get(kind, b"").partition(b"\0")[0])


def _nested(found: Mapping[int, bytes], kind: int) -> dict[int, bytes]:
    return decode_attributes(found.get(kind, b""))
