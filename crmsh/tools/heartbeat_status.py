"""Query the local heartbeat daemon for its nodes, links and quorum."""

from __future__ import annotations

import msgspec

from heartbeat.messages import Status, StatusQuery
from ipc.access.permission_denied_reply import NotPermitted
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from ipc.transport.blocking_client import BlockingConnection, DaemonUnreachable

ASK_S_MAX = 5.0


def ask_heartbeat(refused: int) -> Status | None:
    """Return the heartbeat daemon's status, or None if it is not running.

    If access is denied, raise Failure with the exit code passed in `refused`.
    """
    try:
        with BlockingConnection(NodeDirectories.from_environment().heartbeat_socket, timeout_s=ASK_S_MAX) as connection:
            connection.send(msgspec.msgpack.encode(StatusQuery()))
            answer = msgspec.msgpack.decode(connection.receive(), type=Status | NotPermitted)
    except DaemonUnreachable, TimeoutError:
        return None
    if isinstance(answer, NotPermitted):
        raise Failure(refused, answer.text)
    return answer
