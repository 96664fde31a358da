"""Reads the executor's saved state (`lrmd.saved_state_files`) from other processes.

The files survive a restart of the cluster software, but not a reboot. All versions write the fields that are read
here, so the files also show what the previous version has left running.
"""

from __future__ import annotations

from urllib.parse import quote

import msgspec

from ipc.files.node_directories import NodeDirectories


class _Start(msgspec.Struct):
    parameters: dict[str, str]
    has_run: bool = False


class _Resource(msgspec.Struct):
    started: _Start | None = None


def active_resources(directories: NodeDirectories) -> tuple[str, ...]:
    """Return the resources that may be active on this node."""
    return _read(directories, "order", tuple[str, ...]) or ()


def running_parameters(directories: NodeDirectories, resource: str) -> dict[str, str]:
    """Return the parameters with which a resource was last seen running. The result is empty after a stop."""
    saved = _read(directories, f"resource-{quote(resource, safe='')}", _Resource)
    return saved.started.parameters if saved and saved.started and saved.started.has_run else {}


def _read[T](directories: NodeDirectories, name: str, kind: type[T]) -> T | None:
    try:
        return msgspec.msgpack.decode((directories.run / "lrmd" / name).read_bytes(), type=kind)
    except OSError, msgspec.DecodeError:
        return None
