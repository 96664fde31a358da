"""Select the CIB that a command works on (live, file or shadow) from the environment."""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING

from ipc import exit_codes
from ipc.lazy_import import on_demand
from ipc.tool_error import Failure
from manage.cib_backend import Backend, FileBackend, LiveBackend
from manage.common.text_files import piped

if TYPE_CHECKING:
    from crmsh.invocation import local_node, shadow_copies
else:
    local_node = on_demand("crmsh.invocation.local_node")
    shadow_copies = on_demand("crmsh.invocation.shadow_copies")


def acting_user() -> str:
    """Return the user named by CIB_user. The cluster honours this variable only for root and hacluster."""
    return os.environ.get("CIB_user", "")  # noqa: SIM112


def is_live() -> bool:
    """Return whether the environment selects the live CIB rather than a file or a shadow CIB."""
    return not os.environ.get("CIB_file") and not os.environ.get("CIB_shadow")  # noqa: SIM112


def open_backend(
    shadow: str = "", environ: dict[str, str] | None = None, timeout_s: float = 0, user: str | None = None
) -> Backend:
    """Open the CIB selected by `shadow` or the environment, by default the live CIB.

    The shadow name "live" selects the source of shadow CIBs: CIB_file if set, otherwise the cluster. `timeout_s` limits
    the wait for each reply (0 uses the client's default). `user` is the user whose ACLs apply, by default
    `acting_user`.
    """
    env = dict(os.environ) if environ is None else environ
    if shadow and shadow != "live":
        return file_backend(str(shadow_copies.shadow_path(shadow)), shadow, user)
    if path := env.get("CIB_file"):
        return file_backend(path, user=user)
    if not shadow and (name := env.get("CIB_shadow")):
        return file_backend(str(shadow_copies.shadow_path(name)), name, user)
    return live_backend(timeout_s, user)


def reject_on_trial_copy(backend: Backend, what: str) -> None:
    """Raise Failure if a command that affects real machines is used with a shadow CIB or a CIB file, where the user
    expects only a trial.

    As an exception, a CIB file is allowed if no cluster is running on this machine.
    """
    if backend.live:
        return
    is_shadow = os.path.exists(shadow_copies.shadow_path(backend.name))
    if is_shadow or local_node.is_running():
        where = f"the {'shadow CIB' if is_shadow else 'file'} {backend.name}"
        text = f"{what} affects the real cluster nodes, so it cannot be used with {where}: nothing was done"
        raise Failure(exit_codes.UNSAFE, text)


def live_backend(timeout_s: float = 0, user: str | None = None) -> LiveBackend:
    """Open the live CIB. For the arguments, see `open_backend`."""
    return LiveBackend(timeout_s, acting_user() if user is None else user, _print_info)


def file_backend(path: str, name: str = "", user: str | None = None) -> FileBackend:
    """Open a CIB file, or standard input for `-`. For `user`, see `open_backend`."""
    kind = _StandardStreams if path == "-" else FileBackend
    return kind(path, name, acting_user() if user is None else user)


def _print_info(sentence: str) -> None:
    sys.stderr.write(f"INFO: {sentence}\n")


class _StandardStreams(FileBackend):
    """A backend that reads the CIB from standard input and writes the changed CIB to standard output."""

    _data: bytes | None = None

    def content(self) -> bytes:
        """Return the last document written, or else standard input, which is read only once."""
        if self._data is None:
            self._data = piped(sys.stdin)
        return self._data

    def write(self, data: bytes) -> None:
        """Write the document to standard output."""
        self._data = data
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()
