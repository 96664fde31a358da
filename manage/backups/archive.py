"""Encodes and decodes backups. A backup is a gzip-compressed tar file, so that standard tools can inspect it.

| Member | Content |
|---|---|
| `backup.json` | the origin, and the mode, owner and digest of the other members; also booth's files |
| `cib.xml` | the cluster configuration |
| `config/` | files from the configuration directory |
| `state/` | files from the state directory |
| `machine/` | other files, relative to the root directory |

A second tar file follows, with the resources' files and their attributes. `tar --ignore-zeros` shows it. Release 1.2
stops reading before it, and therefore still accepts the backup.

The archive is read in memory and never extracted, so its paths and links cannot affect the file system.
"""

from __future__ import annotations

import gzip
import io
import tarfile
import zlib
from hashlib import sha256
from pathlib import PurePosixPath
from typing import Annotated, Literal

import msgspec
from msgspec import Meta, Struct

from ipc import exit_codes
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from ipc.version import VERSION
from manage.backups.required_files import BOOTH
from manage.installation.system.upgraded_files import as_utf8
from manage.nodes.file_transfer.packed_files import PackedFile, from_tar, to_tar
from manage.nodes.joining.messages import Interface

FORMAT = 1
"""The format version. It changes only for incompatible changes, not for new fields that have defaults."""
BYTES_MAX = 256 * 1024 * 1024
"""The maximum uncompressed size of a backup."""
FILES_MAX = 10_000
_CONTENTS, _CIB = "backup.json", "cib.xml"
_EXPECTED = "expected a file created by 'crm cluster backup'"
Place = Literal["config", "state", "machine"]


class SavedFile(Struct, frozen=True):
    """A file in a backup."""

    place: Place
    name: str
    """The path, relative to the directory that `place` identifies."""
    content: bytes
    mode: int
    user: str = "root"
    group: str = "root"


class BackupOrigin(Struct, frozen=True):
    """The time of a backup and information about the node on which it was made."""

    node: str
    made_at: Annotated[int, Meta(ge=0, lt=2**36)]
    """Seconds since the epoch."""
    version: str
    interfaces: tuple[Interface, ...] = ()
    packaged: dict[str, str] = {}
    """The required files that were not saved because a package provides them, each with the package name."""
    tickets: tuple[str, ...] = ()
    """The tickets that were granted at the time."""
    has_console: bool = False
    has_sbd: bool = False


class SavedTree(Struct, frozen=True):
    """A file or directory of a resource that a backup contains completely, except for the `excluded` patterns."""

    path: str
    excluded: tuple[str, ...] = ()


class SavedServices(Struct, frozen=True):
    """The files of the resources."""

    trees: tuple[SavedTree, ...] = ()
    packages: tuple[str, ...] = ()
    addresses: tuple[str, ...] = ()
    """The permanent addresses of the node that made the backup."""
    files: dict[str, PackedFile] = {}
    """By absolute path. A directory outside `trees` is restored only if it is missing."""


class Backup(Struct, frozen=True):
    """A backup of a cluster. It excludes the packages and data of the managed services."""

    origin: BackupOrigin
    cib: bytes
    files: tuple[SavedFile, ...]
    services: SavedServices = SavedServices()


class _Entry(Struct, frozen=True):
    place: Place
    name: str
    mode: Annotated[int, Meta(ge=0, le=0o777)]
    user: str
    group: str
    sha256: str


class _InlineEntry(_Entry, frozen=True):
    content: bytes


class _Services(Struct, frozen=True):
    trees: tuple[SavedTree, ...]
    packages: tuple[str, ...]
    addresses: tuple[str, ...]
    size: Annotated[int, Meta(gt=0)]
    """The length of the second tar file."""
    sha256: str


class _Format(Struct, frozen=True):
    pacekeeper_backup: int


class _Contents(_Format, frozen=True):
    origin: BackupOrigin
    cib_sha256: str
    files: tuple[_Entry, ...]
    booth: tuple[_InlineEntry, ...] = ()
    """Booth's files. The format stores them here instead of as members of the archive."""
    services: _Services | None = None


def is_booth_file(place: Place, name: str) -> bool:
    """Return whether a saved file is directly in booth's configuration directory."""
    path = PurePosixPath(name)
    return place == "machine" and path.parent == BOOTH.relative_to("/") and path.name != ".." and "\0" not in name


def to_bytes(backup: Backup) -> bytes:
    """Encode a backup. Raises Failure if it exceeds the limits that apply when it is read."""
    files = [f for f in backup.files if not is_booth_file(f.place, f.name)]
    entries = tuple(_Entry(f.place, f.name, f.mode, f.user, f.group, _digest(f.content)) for f in files)
    booth = tuple(
        _InlineEntry(f.place, f.name, f.mode, f.user, f.group, _digest(f.content), f.content)
        for f in backup.files
        if is_booth_file(f.place, f.name)
    )
    saved, second = backup.services, to_tar(backup.services.files)
    services = _Services(saved.trees, saved.packages, saved.addresses, len(second), _digest(second))
    contents = msgspec.json.format(
        msgspec.json.encode(_Contents(FORMAT, backup.origin, _digest(backup.cib), entries, booth, services))
    )
    members = {_CONTENTS: contents, _CIB: backup.cib} | {f"{f.place}/{f.name}": f.content for f in files}
    plain = io.BytesIO()
    with tarfile.open(fileobj=plain, mode="w") as tar:
        for name, content in members.items():
            member = tarfile.TarInfo(name)
            member.size, member.mode, member.mtime = len(content), 0o600, backup.origin.made_at
            tar.addfile(member, io.BytesIO(content))
    plain.write(second)
    if plain.tell() > BYTES_MAX or len(members) > FILES_MAX:
        largest = max(members, key=lambda name: len(members[name]))
        text = (
            f"the backup is too large ({len(members)} files, {plain.tell() >> 20} MiB; the largest file is {largest})"
        )
        raise Failure(exit_codes.ERROR, f"{text}: the limits are {FILES_MAX} files and {BYTES_MAX >> 20} MiB")
    return gzip.compress(plain.getvalue(), compresslevel=6, mtime=0)


def from_bytes(data: bytes, source: str) -> Backup:
    """Decode a backup and verify its digests. Raises Failure if it is invalid or damaged."""
    plain, members = _members(data, source)
    if _CONTENTS not in members:
        raise _refused(source, f"is not a cluster backup ({_CONTENTS} is missing)")
    try:
        found = from_json(members[_CONTENTS], _Format).pacekeeper_backup
        if found != FORMAT:
            text = f"{source} has backup format {found}, but version {VERSION} supports only format {FORMAT}"
            raise Failure(exit_codes.DATA_ERROR, f"{text}. Install the version that created the backup")
        contents = from_json(members.pop(_CONTENTS), _Contents)
        for interface in contents.origin.interfaces:
            _ = interface.network
    except (msgspec.MsgspecError, ValueError) as error:
        raise _refused(source, f"is not a cluster backup ({_CONTENTS}: {error})") from None

    def read_member(name: str, digest: str) -> bytes:
        if name not in members:
            raise _refused(source, f"is damaged: {name!r} is missing")
        if _digest(members[name]) != digest:
            raise _refused(source, f"is damaged: the checksum of {name!r} does not match")
        return members.pop(name)

    members |= {f"{e.place}/{e.name}": e.content for e in contents.booth if is_booth_file(e.place, e.name)}
    cib = read_member(_CIB, contents.cib_sha256)
    files = []
    for entry in (*contents.files, *contents.booth):
        content = as_utf8(entry.place, entry.name, read_member(f"{entry.place}/{entry.name}", entry.sha256))
        files.append(SavedFile(entry.place, entry.name, content, entry.mode, entry.user, entry.group))
    if members:
        raise _refused(source, f"is damaged: it contains the unlisted file {next(iter(members))!r}")
    return Backup(contents.origin, cib, tuple(files), _services(contents.services, plain, source))


def _services(listed: _Services | None, plain: bytes, source: str) -> SavedServices:
    if listed is None:
        return SavedServices()
    second = plain[-listed.size :]
    if _digest(second) != listed.sha256:
        raise _refused(source, "is damaged: the checksum of the resources' files does not match")
    try:
        files = from_tar(second)
    except (ValueError, tarfile.TarError) as error:
        raise _refused(source, f"is damaged ({error})") from None
    for path in (*files, *(each.path for each in listed.trees)):
        if not path.startswith("/") or "\0" in path or {"", ".", ".."} & set(path.split("/")[1:]):
            raise _refused(source, f"is not a cluster backup ({path!r} is not a normalized path)")
    return SavedServices(listed.trees, listed.packages, listed.addresses, files)


def _members(data: bytes, source: str) -> tuple[bytes, dict[str, bytes]]:
    """Return the uncompressed backup, and the members of its first tar file."""
    found: dict[str, bytes] = {}
    try:
        plain = gzip.GzipFile(fileobj=io.BytesIO(data)).read(BYTES_MAX + 1)
        if len(plain) > BYTES_MAX:
            raise _refused(source, f"is larger than {BYTES_MAX >> 20} MiB when uncompressed")
        with tarfile.open(fileobj=io.BytesIO(plain), mode="r:") as tar:
            for member in tar:
                path = PurePosixPath(member.name)
                if member.isdir():
                    continue
                if not member.isreg() or member.issparse() or path.is_absolute() or ".." in path.parts:
                    raise _refused(
                        source,
                        f"is not a cluster backup ({member.name!r} is not a regular file with a path inside "
                        "the archive)",
                    )
                if str(path) in found or "\0" in member.name or len(found) == FILES_MAX:
                    raise _refused(
                        source,
                        f"is not a cluster backup ({member.name!r} is a duplicate, has an invalid name or "
                        "exceeds the file limit)",
                    )
                found[str(path)] = plain[member.offset_data : member.offset_data + member.size]
    except (OSError, EOFError, ValueError, zlib.error, tarfile.TarError) as error:
        raise _refused(source, f"is not a cluster backup, or is damaged ({error})") from None
    return plain, found


def _refused(source: str, text: str) -> Failure:
    return Failure(exit_codes.DATA_ERROR, f"{source} {text}: {_EXPECTED}")


def _digest(content: bytes) -> str:
    return sha256(content).hexdigest()
