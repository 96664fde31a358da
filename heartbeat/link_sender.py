"""Sending on a link of ha.cf without being the process that listens there."""

import contextlib
import socket
import struct

from heartbeat.last_words_plan import LinkTarget
from heartbeat.links import UdpLink, udp_socket


def way_of(link: UdpLink) -> LinkTarget:
    """What another process needs to know, to reach those whom this link reaches."""
    hops = 1
    with contextlib.suppress(OSError):  # the socket of a device that is gone
        hops = link.socket.getsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL)
    return LinkTarget(link.device, link.reaches, hops)


def open_way(way: LinkTarget) -> socket.socket:
    """A socket to send with. It has a port of its own: what comes for the link is its successor's. Raises OSError."""
    sock = udp_socket(way.device)
    try:
        interface = bytes(8) + struct.pack("@i", socket.if_nametoindex(way.device))
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, interface)
        sock.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, way.hops)
    except OSError:
        sock.close()
        raise
    return sock
