"""Make this machine's daemons reopen their log files, without applying edits of the configuration files.

The arbiter and the web console log to the journal, so they have no files to reopen.
"""

from __future__ import annotations

import os
import signal

import msgspec

from crmd.remote_access.remote_node_certificates import is_remote_machine
from heartbeat.file_changes import ReloadResult, TakeFiles
from ipc import exit_codes
from ipc.access.permission_denied_reply import NotPermitted
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from ipc.transport.blocking_client import BlockingConnection, DaemonUnreachable
from manage.nodes.joining import remoted_control

ANSWER_S_MAX = 60.0


def reopen_logs(directories: NodeDirectories) -> None:
    """Reopen the logs of the member or remote node, if one runs here. Raises Failure, OSError."""
    if not is_remote_machine(directories.config):
        _reopen_on_member(directories)
    elif pid := remoted_control.running_pid(directories):
        os.kill(pid, signal.SIGHUP)


def _reopen_on_member(directories: NodeDirectories) -> None:
    """Make the local heartbeat daemon reopen its logs.

    This uses a dry run of a configuration reload, which reopens the logs as a side effect.
    """
    try:
        with BlockingConnection(directories.heartbeat_socket, timeout_s=ANSWER_S_MAX) as connection:
            connection.send(msgspec.msgpack.encode(TakeFiles(trial=True)))
            answer = msgspec.msgpack.decode(connection.receive(), type=ReloadResult | NotPermitted)
    except DaemonUnreachable:
        return
    if isinstance(answer, NotPermitted):
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, "cannot reopen the log files: run this command as root")
