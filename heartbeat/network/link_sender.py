"""Send on a cluster link from a process other than the daemon, such as the crash announcer."""

import socket

from heartbeat.config.links import Mcast
from heartbeat.crash_announcement_plan import LinkTarget
from heartbeat.network.interfaces import family_of
from heartbeat.network.links import UdpLink, set_multicast, set_multicast_interface, udp_socket


def link_target(link: UdpLink) -> LinkTarget:
    """Return the interface and destinations that another process needs in order to send on a link."""
    line = link.plan.lines[0]
    return LinkTarget(link.device, link.reaches, line.ttl if isinstance(line, Mcast) else 1)


def open_send_socket(way: LinkTarget) -> socket.socket:
    """Open a send-only socket for a cluster link.

    The socket does not bind the link's configured port, so that it cannot take incoming packets away from a restarted
    heartbeat daemon. Raises OSError.
    """
    sock = udp_socket(way.device, family_of(way.targets[0][0]) if way.targets else socket.AF_INET)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        set_multicast_interface(sock, socket.if_nametoindex(way.device))
        set_multicast(sock, way.hops, loop=True)
    except OSError:
        sock.close()
        raise
    return sock
