"""The rtnetlink(7) operations that links need. pyroute2 is too large for a daemon whose memory is locked."""

import socket
import struct

_HEADER, _IFINFOMSG, _ATTRIBUTE = struct.Struct("=IHHII"), struct.Struct("=4xi8x"), struct.Struct("=HH")
_RTM_NEWLINK, _RTM_GETLINK, _NLM_F_REQUEST = 16, 18, 1
_IFLA_MASTER, _IFLA_LINKINFO, _IFLA_INFO_SLAVE_KIND, _NLA_TYPE_MASK = 10, 18, 4, 0x3FFF
_RTMGRP_LINK, _RTMGRP_IPV4_IFADDR, _RTMGRP_IPV6_IFADDR = 0x1, 0x10, 0x100
_REPLY_BYTES = 65_536


def subscribe_to_interfaces() -> socket.socket:
    """Return a socket that becomes readable when an interface or address changes. Raises OSError."""
    sock = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.NETLINK_ROUTE)
    try:
        sock.bind((0, _RTMGRP_LINK | _RTMGRP_IPV4_IFADDR | _RTMGRP_IPV6_IFADDR))
    except OSError:
        sock.close()
        raise
    return sock


def master_of(index: int) -> int:
    """Return the index of the bridge or bond that has an interface as its port, or 0. Raises OSError.

    A VRF does not count, because its interfaces keep their own addresses.
    """
    size = _HEADER.size + _IFINFOMSG.size
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as sock:
        sock.send(_HEADER.pack(size, _RTM_GETLINK, _NLM_F_REQUEST, 1, 0) + _IFINFOMSG.pack(index))
        reply = sock.recv(_REPLY_BYTES)
    found = _attributes(reply[size:]) if _HEADER.unpack_from(reply)[1] == _RTM_NEWLINK else {}
    if _IFLA_MASTER not in found or _attributes(found.get(_IFLA_LINKINFO, b"")).get(_IFLA_INFO_SLAVE_KIND) == b"vrf\0":
        return 0
    return int(struct.unpack("=I", found[_IFLA_MASTER])[0])


def _attributes(data: bytes) -> dict[int, bytes]:
    found, offset = {}, 0
    while offset + _ATTRIBUTE.size <= len(data):
        length, kind = _ATTRIBUTE.unpack_from(data, offset)
        found[kind & _NLA_TYPE_MASK] = data[offset + _ATTRIBUTE.size : offset + length]
        offset += max(_ATTRIBUTE.size, (length + 3) & ~3)
    return found
