"""The rtnetlink(7) operations that links need."""

import socket
import struct

from ipc.system.netlink_encoding import Message, decode_attributes, decode_messages

_IFINFOMSG = struct.Struct("=4xi8x")
_RTM_NEWLINK, _RTM_GETLINK, _NLM_F_REQUEST = 16, 18, 1
_IFLA_MASTER, _IFLA_LINKINFO, _IFLA_INFO_SLAVE_KIND = 10, 18, 4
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
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as sock:
        sock.send(Message(_RTM_GETLINK, _NLM_F_REQUEST, 1, _IFINFOMSG.pack(index)).encode())
        reply = next(decode_messages(sock.recv(_REPLY_BYTES)))
    found = decode_attributes(reply.body[_IFINFOMSG.size :]) if reply.kind == _RTM_NEWLINK else {}
    details = decode_attributes(found.get(_IFLA_LINKINFO, b""))
    if _IFLA_MASTER not in found or details.get(_IFLA_INFO_SLAVE_KIND) == b"vrf\0":
        return 0
    return int(struct.unpack("=I", found[_IFLA_MASTER])[0])
