"""Values that are kept in files of each node in the place of the CIB, which more people may read.

The parameter's value in the CIB is then `MARK`, as Pacemaker's cibsecret writes it, and the executor puts the value
from this node's file in its place when it runs an agent.
"""

import os
from pathlib import Path

from ipc.directories import NodeDirectories

MARK = "lrm://"
BROUGHT = "secrets"
"""In the run directory of a remote machine: the values that a member has sent."""
BYTES_MAX = 64 * 1024
"""What an environment variable can hold is not much more."""


class NoSecret(Exception):
    """This node has no file with the value, or it can't be used; the text says why."""


def secret_path(directories: NodeDirectories, resource: str, name: str) -> Path:
    """The file with the value of a parameter. Raises NoSecret for names that can't be those of files."""
    for part in (resource, name):
        if not part or "/" in part or "\0" in part or part in (".", ".."):
            raise NoSecret(f"{part!r} can't be the name of a file")
    return directories.state / "secrets" / resource / name


def brought_path(directories: NodeDirectories, resource: str, name: str) -> Path:
    """Where a remote machine has the value for a while. Raises NoSecret."""
    return (
        directories.run / BROUGHT / secret_path(directories, resource, name).relative_to(directories.state / "secrets")
    )


def read_secret(directories: NodeDirectories, resource: str, name: str) -> str:
    """The value. Raises NoSecret."""
    brought = brought_path(directories, resource, name)
    path = brought if os.path.exists(brought) else secret_path(directories, resource, name)
    try:
        with path.open("rb") as file:
            data = file.read(BYTES_MAX + 1)
    except OSError as error:
        raise NoSecret(f"the value of {name} can't be read from {path}: {error.strerror}") from None
    if len(data) > BYTES_MAX:
        raise NoSecret(f"{path} is longer than {BYTES_MAX} bytes")
    return data.decode(errors="replace").removesuffix("\n")
