"""Secret parameter values that are stored in files on each node, because more users can read the CIB.

The CIB contains the placeholder `MARK`, as with Pacemaker's cibsecret. The executor substitutes the value from the
local file when it runs an agent.
"""

import os
import shlex
from pathlib import Path

from ipc.access.placeholders import MARK as MARK
from ipc.files.node_directories import NodeDirectories

RECEIVED_SECRETS_DIRECTORY = "secrets"
"""The subdirectory of the run directory for secrets on a remote node, or on a member that cannot write to its disk."""
BYTES_MAX = 64 * 1024
"""The maximum size of a secret, which must fit into an environment variable."""


class NoSecret(Exception):
    """A secret's file is missing or unusable on this node. The message gives the reason."""


def secrets_directory(directories: NodeDirectories) -> Path:
    """Return the directory in which a member stores its secrets."""
    return directories.state / "secrets"


def relative_secret_path(resource: str, name: str) -> Path:
    """Return a secret's path within a secrets directory. Raises NoSecret if a name is not a valid file name."""
    for part in (resource, name):
        if not part or "/" in part or "\0" in part or part in (".", ".."):
            raise NoSecret(f"{part!r} is not a valid file name")
    return Path(resource, name)


def secret_path(directories: NodeDirectories, resource: str, name: str) -> Path:
    """Return the path of a secret parameter's file. Raises NoSecret."""
    return secrets_directory(directories) / relative_secret_path(resource, name)


def received_secret_path(directories: NodeDirectories, resource: str, name: str) -> Path:
    """Return the path at which a remote node temporarily stores a received secret. Raises NoSecret."""
    return directories.run / RECEIVED_SECRETS_DIRECTORY / relative_secret_path(resource, name)


def read_secret(directories: NodeDirectories, resource: str, name: str) -> str:
    """Return the value of a resource's secret parameter. Raises NoSecret."""
    brought = received_secret_path(directories, resource, name)
    path = brought if os.path.exists(brought) else secret_path(directories, resource, name)
    try:
        with path.open("rb") as file:
            data = file.read(BYTES_MAX + 1)
    except FileNotFoundError:
        command = f"crm resource secret {shlex.quote(resource)} set {shlex.quote(name)}"
        raise NoSecret(f"the secret {name} is missing on this node; run '{command}'") from None
    except OSError as error:
        raise NoSecret(f"cannot read the secret {name} from {path}: {error.strerror}") from None
    if len(data) > BYTES_MAX:
        raise NoSecret(f"{path} is longer than {BYTES_MAX} bytes")
    return data.decode(errors="replace").removesuffix("\n")
