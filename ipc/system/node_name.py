"""Decides the name of the local node, for all daemons, tools and agents.

The name is stored at setup, so that a later change of the host name has no effect. The file is in the state directory,
because administrators copy the configuration directory between nodes, and backups include it.
"""

import contextlib
import os
import zlib
from collections.abc import Iterator
from pathlib import Path

from ipc.files.atomic_write import replace_file
from ipc.files.node_directories import NodeDirectories

FILE_NAME = "node-name"
"""The file with the name. The run directory has a copy for users who cannot read the state directory."""
ORIGIN_FILE_NAME = "node-name.origin"
"""The file that identifies the machine that last used the name: a checksum of its IDs, and its host name."""
MACHINE_IDS = (Path("/etc/machine-id"), Path("/sys/class/dmi/id/product_uuid"))
_BYTES_MAX = 1024
_chosen: list[str] = []


def host_name() -> str:
    """Return the machine's host name. Use `local_node_name` to identify the node."""
    return os.uname().nodename


def local_node_name(directories: NodeDirectories | None = None) -> str:
    """Return the local node's name: the stored name, or else the host name."""
    return _chosen[-1] if _chosen else stored_node_name(directories) or host_name()


def stored_node_name(directories: NodeDirectories | None = None) -> str:
    """Return the stored name, or an empty string.

    If both the machine's IDs and its host name have changed, it is a clone that is meant to be another node. The stored
    name then belongs to the original and is ignored.
    """
    directories = directories or NodeDirectories.from_environment()
    if not os.access(directories.state, os.X_OK):
        return _read(directories.run / FILE_NAME)
    machine, _, host = _read(directories.state / ORIGIN_FILE_NAME).partition(" ")
    is_clone = host not in ("", host_name()) and machine != _machine_checksum()
    return "" if is_clone else _read(directories.state / FILE_NAME)


@contextlib.contextmanager
def chosen_node_name(name: str) -> Iterator[None]:
    """Make `name` the local node's name in this process, for a setup that has not stored it yet."""
    _chosen.append(name)
    try:
        yield
    finally:
        _chosen.pop()


def store_node_name(directories: NodeDirectories, name: str) -> None:
    """Store the name of the local node. Files that are up to date are not written. Raises OSError."""
    _update(directories.state / FILE_NAME, name, 0o644)
    _update(directories.state / ORIGIN_FILE_NAME, f"{_machine_checksum()} {host_name()}", 0o600)


def publish_node_name(directories: NodeDirectories, name: str) -> None:
    """Make the name known to unprivileged users until the next boot. Raises OSError."""
    _update(directories.run / FILE_NAME, name, 0o644)


def forget_node_name(directories: NodeDirectories) -> None:
    """Delete the stored name, so that the host name applies again. Raises OSError."""
    for path in (directories.state / FILE_NAME, directories.state / ORIGIN_FILE_NAME, directories.run / FILE_NAME):
        path.unlink(missing_ok=True)


def _machine_checksum() -> str:
    return f"{zlib.crc32(' '.join(map(_read, MACHINE_IDS)).encode()):08x}"


def _update(path: Path, text: str, mode: int) -> None:
    if _read(path) != text:
        replace_file(path, f"{text}\n".encode(errors="replace"), mode)


def _read(path: Path) -> str:
    try:
        with path.open("rb") as file:
            return file.read(_BYTES_MAX).decode("utf-8-sig", "replace").strip()
    except OSError:
        return ""
