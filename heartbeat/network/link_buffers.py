"""Room in the kernel for the heartbeats of all nodes: each names all others, and news makes all speak at once.

Source: socket(7). The kernel doubles what is asked for, and charges a datagram with its bookkeeping.
"""

import contextlib
import socket
from collections.abc import Collection

ROUNDS = 4
"""So many wait while the process does not get its turn."""
_HEARTBEAT_BYTES, _BYTES_PER_NODE = 400, 32
"""With its seal and the sender's name; beside the name of each who is heard."""
_BOOKKEEPING_BYTES = 1024
_SO_SNDBUFFORCE, _SO_RCVBUFFORCE = 32, 33
_OPTIONS = ((socket.SO_RCVBUF, _SO_RCVBUFFORCE, "rmem_max"), (socket.SO_SNDBUF, _SO_SNDBUFFORCE, "wmem_max"))


def round_bytes(nodes: Collection[str]) -> int:
    """What is to be asked for, for one heartbeat of each."""
    heartbeat = _HEARTBEAT_BYTES + sum(len(name) + _BYTES_PER_NODE for name in nodes)
    return len(nodes) * (heartbeat + _BOOKKEEPING_BYTES)


def fit_buffers(sock: socket.socket, nodes: Collection[str]) -> list[str]:
    """Enlarge both where they are too small; with `ucast` a node sends as many as it gets.

    Returns the settings of the system that are needed where not even one round fits.
    """
    one = round_bytes(nodes)
    needed = []
    for option, forced, limit in _OPTIONS:
        if sock.getsockopt(socket.SOL_SOCKET, option) >= 2 * ROUNDS * one:
            continue
        try:
            sock.setsockopt(socket.SOL_SOCKET, forced, ROUNDS * one)
        except OSError:  # without CAP_NET_ADMIN, as in a container: up to the system's limit
            with contextlib.suppress(OSError):
                sock.setsockopt(socket.SOL_SOCKET, option, ROUNDS * one)
        if sock.getsockopt(socket.SOL_SOCKET, option) < 2 * one:
            needed.append(f"net.core.{limit}={ROUNDS * one}")
    return needed
