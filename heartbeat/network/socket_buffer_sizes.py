"""Size the socket buffers for a burst of heartbeats from all nodes.

Each heartbeat lists all other nodes, and a membership change makes all nodes send at once. The kernel doubles the
requested size and counts per-datagram overhead against it; see socket(7).
"""

import contextlib
import socket
from collections.abc import Collection

ROUNDS = 4
"""The number of heartbeats per node that the buffer must hold while the process is not scheduled."""
_HEARTBEAT_BYTES, _BYTES_PER_NODE = 400, 32
"""The fixed size of a heartbeat, and the extra size for each listed node, excluding its name."""
_BOOKKEEPING_BYTES = 1024
_SO_SNDBUFFORCE, _SO_RCVBUFFORCE = 32, 33
_OPTIONS = ((socket.SO_RCVBUF, _SO_RCVBUFFORCE, "rmem_max"), (socket.SO_SNDBUF, _SO_SNDBUFFORCE, "wmem_max"))


def round_bytes(nodes: Collection[str]) -> int:
    """Return the buffer size needed for one heartbeat from each node."""
    heartbeat = _HEARTBEAT_BYTES + sum(len(name) + _BYTES_PER_NODE for name in nodes)
    return len(nodes) * (heartbeat + _BOOKKEEPING_BYTES)


def fit_buffers(sock: socket.socket, nodes: Collection[str]) -> list[str]:
    """Enlarge a socket's buffers to suit the number of nodes.

    The send buffer grows too, because with unicast a node sends one heartbeat per peer. If kernel limits leave no room
    for one heartbeat per node, return the sysctl settings that the administrator must apply.
    """
    one = round_bytes(nodes)
    needed = []
    for option, forced, limit in _OPTIONS:
        if sock.getsockopt(socket.SOL_SOCKET, option) >= 2 * ROUNDS * one:
            continue
        try:
            sock.setsockopt(socket.SOL_SOCKET, forced, ROUNDS * one)
        except OSError:  # without CAP_NET_ADMIN, the system limit applies
            with contextlib.suppress(OSError):
                sock.setsockopt(socket.SOL_SOCKET, option, ROUNDS * one)
        if sock.getsockopt(socket.SOL_SOCKET, option) < 2 * one:
            needed.append(f"net.core.{limit}={ROUNDS * one}")
    return needed
