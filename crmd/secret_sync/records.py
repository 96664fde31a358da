"""The versions of resource secrets, their stored form, and the rule that decides which copy is newer (pure)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from hashlib import sha256

import msgspec

from ipc.access.secret_files import BYTES_MAX

UNVERSIONED = 0
"""The version of a value without a version file, such as a value that a release before 1.2 stored."""
VERSION_PREFIX = "version-"
TEMPORARY_SUFFIX = ".new"
_VERSION_MAX = 1 << 63

SecretKey = tuple[str, str]
"""A resource and the name of its parameter."""
StoredFiles = Mapping[str, tuple[bytes, int]]
"""The content and modification time in nanoseconds of each file, by its path within the secrets directory."""


class SecretRecord(msgspec.Struct, frozen=True):
    """One node's copy of a secret."""

    resource: str
    name: str
    version: int
    value: bytes | None
    """None if the secret was deleted or lost."""
    is_lost: bool = False
    """Whether the value's file has disappeared although the secret was not deleted."""

    @property
    def key(self) -> SecretKey:
        return self.resource, self.name

    def __repr__(self) -> str:
        return f"<secret {self.resource}/{self.name}, version {self.version}>"


Records = dict[SecretKey, SecretRecord]


class VersionFile(msgspec.Struct, frozen=True):
    """The second line of a version file. The first line is the version, which a shell script must be able to read."""

    resource: str
    name: str
    digest: str
    """The SHA-256 sum of the value that has this version, or empty if the secret was deleted."""


def supersedes(offered: SecretRecord, own: SecretRecord | None) -> bool:
    """Return whether `offered` must replace a node's own copy. Unversioned values never replace each other."""
    if offered.is_lost or own is None:
        return not offered.is_lost
    if own.is_lost:
        return offered.version >= own.version
    return offered.version != UNVERSIONED and _rank(offered) > _rank(own)


def newest(copies: Iterable[Records]) -> tuple[Records, list[SecretKey]]:
    """Return the newest copy of each secret, and separately the secrets whose unversioned values differ."""
    best: Records = {}
    conflicts: set[SecretKey] = set()
    for record in (record for each in copies for record in each.values() if not record.is_lost):
        if supersedes(record, best.get(record.key)):
            best[record.key] = record
            conflicts.discard(record.key)
        elif best[record.key].version == UNVERSIONED and record != best[record.key]:
            conflicts.add(record.key)
    return {key: record for key, record in best.items() if key not in conflicts}, sorted(conflicts)


def updates_for(own: Records, current: Records) -> list[SecretRecord]:
    """Return the records of `current` that a node with the records `own` needs."""
    return [record for key, record in current.items() if supersedes(record, own.get(key))]


def describe_difference(own: Records, other: Records, key: SecretKey) -> str:
    """Return how another node's value of a secret differs from the local value, or "" if both are equal."""
    if key not in other or other[key].value is None:
        return "the value is missing"
    return "" if key in own and own[key].value == other[key].value else "the value differs"


def version_file(record: SecretRecord) -> tuple[str, bytes]:
    """Return the name and content of a record's version file.

    The file is not in the resource's subdirectory, where it could be mistaken for a secret.
    """
    details = msgspec.json.encode(VersionFile(record.resource, record.name, _digest(record.value)))
    return VERSION_PREFIX + _digest("/".join(record.key).encode())[:32], b"%d\n%s\n" % (record.version, details)


def parse_files(files: StoredFiles) -> Records:
    """Return the records in a secrets directory. A damaged version file leaves its value unversioned."""
    records: Records = {}
    for path, (content, _modified) in files.items():
        resource, _, name = path.partition("/")
        if name and path.isprintable() and not name.endswith(TEMPORARY_SUFFIX) and len(content) <= BYTES_MAX:
            records[resource, name] = SecretRecord(resource, name, UNVERSIONED, content)
    for path, (content, _modified) in files.items():
        is_version_file = path.startswith(VERSION_PREFIX) and "/" not in path
        if is_version_file and (record := _versioned(content, files)) and version_file(record)[0] == path:
            records[record.key] = record
    return records


def _versioned(content: bytes, files: StoredFiles) -> SecretRecord | None:
    first, _, second = content.partition(b"\n")
    try:
        version, details = int(first), msgspec.json.decode(second, type=VersionFile)
    except ValueError, RecursionError, msgspec.DecodeError:
        return None
    if not UNVERSIONED < version < _VERSION_MAX:
        return None
    value, modified = files.get(f"{details.resource}/{details.name}", (None, 0))
    if value is None or len(value) > BYTES_MAX:
        return SecretRecord(details.resource, details.name, version, None, is_lost=bool(details.digest))
    if _digest(value) != details.digest:  # An administrator has written the file since.
        version = max(version + 1, modified)
    return SecretRecord(details.resource, details.name, version, value)


def _digest(value: bytes | None) -> str:
    return "" if value is None else sha256(value).hexdigest()


def _rank(record: SecretRecord) -> tuple[int, bool, bytes]:
    return record.version, record.value is None, record.value or b""
