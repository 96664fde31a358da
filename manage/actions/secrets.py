"""Write, remove and compare secret parameter values, which are stored in files on each node instead of the CIB.

The behaviour follows Pacemaker's cibsecret. `ipc.access.secret_files` defines the file locations.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from hashlib import sha256
from typing import TypeVar

from msgspec import Struct

from ipc import exit_codes
from ipc.access.secret_files import NoSecret, read_secret, secret_path
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import confine, make_directory
from manage.actions.run_on_nodes import NodeResult, command_error_text, is_local_node, run_on
from manage.common.atomic_files import write_atomically
from manage.common.tool_error import Failure

_T = TypeVar("_T")
_TIMEOUT_S = 30.0
_WRITE = (
    'umask 077 && mkdir -p "${1%/*}" && chmod 700 "${1%/*}" "${1%/*/*}" && cat >"$1.new" && chmod 600 "$1.new" && '
    'mv "$1.new" "$1"'
)
_ABSENT = "absent"


class Secret(Struct, frozen=True):
    """A resource parameter whose value is stored in a file on each node."""

    resource: str
    name: str

    @property
    def path(self) -> str:
        """The path of the secret's file, which is the same on all nodes. Raises Failure."""
        return str(_convert_errors(lambda: secret_path(NodeDirectories.from_environment(), self.resource, self.name)))

    def read(self) -> str:
        """Return the value stored on this node. Raises Failure."""
        return _convert_errors(lambda: read_secret(NodeDirectories.from_environment(), self.resource, self.name))

    def has_value(self, value: str) -> bool:
        """Return whether this node stores the given value."""
        try:
            return self.read() == value
        except Failure:
            return False

    def write(self, value: str, nodes: Sequence[str]) -> list[str]:
        """Store the value locally and then on the other nodes. Return their errors; a local error raises Failure."""
        path = self.path
        _make_directory(path)
        write_atomically(path, value.encode(), 0o600)
        others = [node for node in nodes if not is_local_node(node)]
        return _failures(run_on(others, ["sh", "-c", _WRITE, "sh", path], _TIMEOUT_S, value.encode()))

    def remove(self, nodes: Sequence[str]) -> list[str]:
        """Remove the secret's file from the given nodes, and return any error messages."""
        return _failures(run_on(nodes, ["rm", "-f", "--", self.path], _TIMEOUT_S))

    def compare(self, nodes: Sequence[str]) -> dict[str, str]:
        """Compare this secret's file on each other node with the local file.

        Return an error message for each node, which is empty if the files match.
        """
        self.read()
        with open(self.path, "rb") as file:
            ours = sha256(file.read()).hexdigest()
        script = f'if [ -e "$1" ]; then sha256sum <"$1"; else echo {_ABSENT}; fi'
        found = {}
        others = [node for node in nodes if not is_local_node(node)]
        for ran in run_on(others, ["sh", "-c", script, "sh", self.path], _TIMEOUT_S):
            output = ran.out.split()[:1]
            if ran.code:
                found[ran.node] = f"could not be checked: {command_error_text(ran)}"
            elif output == [_ABSENT]:
                found[ran.node] = "the value is missing"
            else:
                found[ran.node] = "" if output == [ours] else "the value differs"
        return found


def stored_secrets() -> list[Secret]:
    """Return the secrets stored on this node, sorted. Raises Failure."""
    top = NodeDirectories.from_environment().state / "secrets"
    try:
        # Avoid glob(), which treats an unreadable directory as empty.
        found = sorted(path for own in top.iterdir() if own.is_dir() for path in own.iterdir())
        return [Secret(path.parent.name, path.name) for path in found if path.suffix != ".new"]
    except FileNotFoundError:
        return []
    except OSError as error:
        raise Failure(exit_codes.NO_PERMISSION, f"cannot read {top}: {error.strerror}") from None


def _make_directory(path: str) -> None:
    own = os.path.dirname(path)
    secrets = os.path.dirname(own)
    try:
        make_directory(os.path.dirname(secrets), 0o750)
        for directory in (secrets, own):
            make_directory(directory, 0o700)
            confine(directory, 0o700)
    except OSError as error:
        raise Failure(exit_codes.CANNOT_CREATE, f"cannot create {own}: {error.strerror}") from None


def _failures(all_ran: list[NodeResult]) -> list[str]:
    return [f"{ran.node}: {ran.err.strip() or f'exit code {ran.code}'}" for ran in all_ran if ran.code]


def _convert_errors(read: Callable[[], _T]) -> _T:
    try:
        return read()
    except NoSecret as error:
        raise Failure(exit_codes.NO_SUCH, str(error)) from None
