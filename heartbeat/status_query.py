"""Blocking queries of the local heartbeat daemon's status."""

import msgspec

from heartbeat.messages import Status, StatusQuery
from ipc.files.node_directories import NodeDirectories
from ipc.transport.blocking_client import BlockingConnection, DaemonUnreachable


def running_status(directories: NodeDirectories) -> Status | None:
    """Return the status of the local daemon, or None if it does not answer."""
    try:
        with BlockingConnection(directories.heartbeat_socket, timeout_s=5.0) as connection:
            connection.send(msgspec.msgpack.encode(StatusQuery()))
            return msgspec.msgpack.decode(connection.receive(), type=Status)
    except DaemonUnreachable, TimeoutError, msgspec.MsgspecError:
        return None


def current_view(directories: NodeDirectories) -> int:
    """Return the number of the local daemon's view, or 0 if it has none or does not answer."""
    try:
        status = running_status(directories)
    except OSError:
        return 0
    return 0 if status is None or status.view is None else status.view.number
