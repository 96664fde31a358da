"""The CIB that a command works on: what its environment names."""

from __future__ import annotations

import os
import sys

from crmsh.caller.shadow_copies import shadow_path
from ipc import exit_codes
from ipc.blocking import BlockingConnection, DaemonUnreachable
from ipc.directories import NodeDirectories
from manage.backend import Backend, FileBackend, LiveBackend
from manage.ground.failure import Failure


def acting_user() -> str:
    """The user for whom the tools are told to work (CIB_user); the cluster believes that of root and hacluster only."""
    return os.environ.get("CIB_user", "")  # noqa: SIM112


def is_live() -> bool:
    """Whether the environment names neither a file nor a shadow copy; see `open_backend`."""
    return not os.environ.get("CIB_file") and not os.environ.get("CIB_shadow")  # noqa: SIM112


def open_backend(
    shadow: str = "", environ: dict[str, str] | None = None, timeout_s: float = 0, user: str | None = None
) -> Backend:
    """The CIB that the environment or `shadow` names; the live one where neither does.

    `shadow` "live" is the one that copies are made of: that of CIB_file, else the cluster's.

    `timeout_s` limits the wait for each answer of the cluster (0: the client's own limit). `user`: whose access lists
    hold; None: see `acting_user`.
    """
    env = dict(os.environ) if environ is None else environ
    if shadow and shadow != "live":
        return file_backend(str(shadow_path(shadow)), shadow, user)
    if path := env.get("CIB_file"):
        return file_backend(path, user=user)
    if not shadow and (name := env.get("CIB_shadow")):
        return file_backend(str(shadow_path(name)), name, user)
    return live_backend(timeout_s, user)


def refuse_beside_the_node(backend: Backend, what: str) -> None:
    """For what acts on machines: raise Failure where the commands work on a copy, and the cluster is there to be hit.

    A file on a machine where no node runs is all that there is, and no trial.
    """
    if backend.live:
        return
    is_shadow = os.path.exists(shadow_path(backend.name))
    if is_shadow or _node_runs():
        where = f"the {'shadow copy' if is_shadow else 'file'} {backend.name}"
        text = f"{what} acts on the machines of the cluster, but the commands work on {where}: nothing was done"
        raise Failure(exit_codes.UNSAFE, text)


def _node_runs() -> bool:
    """Its socket may be left of the last run; who may not use it has to take it for alive."""
    try:
        BlockingConnection(NodeDirectories.from_environment().heartbeat_socket).close()
    except DaemonUnreachable as error:
        return isinstance(error.__cause__, (PermissionError, BlockingIOError, TimeoutError))
    return True


def live_backend(timeout_s: float = 0, user: str | None = None) -> LiveBackend:
    """The cluster of this node. Arguments: see `open_backend`."""
    return LiveBackend(timeout_s, acting_user() if user is None else user, _tell)


def file_backend(path: str, name: str = "", user: str | None = None) -> FileBackend:
    """The document in a file; `-` is standard input. `user`: see `open_backend`."""
    kind = _StandardStreams if path == "-" else FileBackend
    return kind(path, name, acting_user() if user is None else user)


def _tell(sentence: str) -> None:
    sys.stderr.write(f"INFO: {sentence}\n")


class _StandardStreams(FileBackend):
    """The document on standard input; a changed one goes to standard output."""

    _data: bytes | None = None

    def content(self) -> bytes:
        """There is only one reading of it, and what is written counts from then on."""
        if self._data is None:
            self._data = sys.stdin.buffer.read()
        return self._data

    def write(self, data: bytes) -> None:
        """Answer with the document."""
        self._data = data
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()
