"""Detects a cluster node on this machine."""

from ipc.files.node_directories import NodeDirectories
from ipc.transport.blocking_client import BlockingConnection, DaemonUnreachable


def is_running() -> bool:
    """Return whether the cluster is running on this machine.

    The socket may be stale, so try to connect. If access is denied, assume that the cluster is running.
    """
    try:
        BlockingConnection(NodeDirectories.from_environment().heartbeat_socket).close()
    except DaemonUnreachable as error:
        return isinstance(error.__cause__, (PermissionError, BlockingIOError, TimeoutError))
    return True
