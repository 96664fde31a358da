"""The record of an unfinished DRBD setup, and the rule for when a later run may overwrite the disks."""

from __future__ import annotations

import re
from pathlib import Path

import msgspec
from msgspec import Struct

from ipc.files.node_directories import NodeDirectories
from manage.common.atomic_files import write_atomically
from manage.fencing.sbd.inspection.shared_disks import require_blank, require_unused
from manage.nodes.remote_execution.run_on_nodes import run_everywhere, script
from manage.procedures.procedure import ProcedureError
from manage.wizards.drbd_request import DrbdRequest

# DRBD writes past the page cache of its backing device.
_CONTENT = """\
[ -b "$1" ] || exit 0
blockdev --flushbufs "$1"
wipefs --no-act --noheadings --output TYPE "$1" | sed 's/^/Signature: /'
LC_ALL=C dumpe2fs -h "$1" 2>/dev/null || true
"""


class SetupRecord(Struct, frozen=True):
    """Exists on the node that has the data, from the first change until the commit."""

    disk: str
    peer: str
    minor: int
    port: int
    filesystem: str
    """The UUID of the new filesystem."""
    mounts: int = 0
    """How often the setup has mounted the filesystem. It is written before each mount."""


class DiskContent(Struct, frozen=True):
    """The signatures on a disk, and the fields of its ext4 superblock."""

    signatures: frozenset[str]
    superblock: dict[str, str]

    @property
    def mounts(self) -> int:
        return int(self.superblock.get("Mount count", "0"))


def _path(request: DrbdRequest) -> Path:
    return NodeDirectories.from_environment().state / f"drbd-setup-{request.name}.json"


def read_record(request: DrbdRequest) -> SetupRecord | None:
    try:
        return msgspec.json.decode(_path(request).read_bytes(), type=SetupRecord)
    except FileNotFoundError, msgspec.MsgspecError:
        return None


def write_record(request: DrbdRequest, record: SetupRecord) -> None:
    write_atomically(_path(request), msgspec.json.encode(record), 0o600)


def delete_record(request: DrbdRequest) -> None:
    _path(request).unlink(missing_ok=True)


def read_content(request: DrbdRequest, node: str) -> DiskContent:
    disk = request.backing_device
    text = run_everywhere([node], script("disk-content", _CONTENT, disk), f"cannot read {disk}")[node]
    fields = re.findall(r"(?m)^([\w ]+): +(.*?) *$", text)
    return DiskContent(frozenset(value for name, value in fields if name == "Signature"), dict(fields))


def require_overwritable(request: DrbdRequest, record: SetupRecord | None) -> bool:
    """Raise Failure unless the disks are empty or hold only an unfinished copy. Return whether it can be continued."""
    disk, has_copy = request.backing_device, []
    for node in request.nodes:
        content = read_content(request, node)
        is_ours = record is not None and (record.disk, record.peer) == (disk, request.peer)
        if record is not None and is_ours and content.superblock.get("Filesystem UUID") == record.filesystem:
            # The record outlives a run that is killed just after its commit, so only the filesystem can prove that no
            # service has used it. Every mount raises its mount count, and only fsck resets that count.
            was_checked = content.superblock.get("Last checked") != content.superblock.get("Filesystem created")
            if content.mounts > record.mounts or was_checked:
                raise _in_use(request, node)
            has_copy.append(node)
        elif is_ours and content.signatures == {"drbd"}:
            continue
        elif "drbd" in content.signatures:
            raise _in_use(request, node)
        elif not request.size or content.signatures:
            require_unused([node], disk)
            require_blank([node], disk)
    return record is not None and record.mounts > 0 and has_copy == request.nodes


def _in_use(request: DrbdRequest, node: str) -> ProcedureError:
    return ProcedureError(
        f"{request.backing_device} on {node} belongs to a DRBD device that has been in use, so it may have newer data "
        f"than {', '.join(request.directories)}",
        ("  Choose an empty disk. To manage the existing device, run the drbd wizard without 'disk'.",),
    )
