"""Queries about the other members. They need the controller's client, so they run in a separate process."""

import os

import msgspec

from heartbeat.file_changes import ReloadResult
from ipc import entry_points
from ipc.files.node_directories import NodeDirectories
from ipc.module_command import module_command
from ipc.system.programs import ProgramError, run_program
from ipc.transport.blocking_client import BlockingConnection, DaemonUnreachable

ANSWER_S_MAX = 20.0
"""The query timeout. It is short because administrators also restart nodes when the cluster is unresponsive."""


class QueryFailed(Exception):
    """The cluster did not answer; the message gives the reason."""


def member_trials(directories: NodeDirectories) -> dict[str, ReloadResult]:
    """Ask every member to check whether it could reload ha.cf and authkeys, without applying them.

    Return each member's result. Raises QueryFailed.
    """
    return _query(directories, "trials", dict[str, ReloadResult]) or {}


def restart_risks(directories: NodeDirectories) -> list[str]:
    """Return the reasons why this node must not be restarted now. Raises QueryFailed."""
    return _query(directories, "restart", list[str]) or []


def _query[Answer](directories: NodeDirectories, subject: str, kind: type[Answer]) -> Answer | None:
    """Run a query in a subprocess and return the decoded result, or None if the local controller is not running."""
    try:
        BlockingConnection(directories.crmd_socket).close()
    except DaemonUnreachable:  # the socket file may be left over from the last run
        return None
    command, environment = module_command(entry_points.CLUSTER_QUERIES)
    environment = {**os.environ, **environment, **directories.environment()}
    try:
        done = run_program([*command, subject], check=False, timeout_s=ANSWER_S_MAX, env=environment, cwd="/")
        if done.code:
            raise QueryFailed(done.problem)
        return msgspec.json.decode(done.raw_output, type=kind)
    except ProgramError, msgspec.MsgspecError:
        raise QueryFailed("the members did not answer") from None
