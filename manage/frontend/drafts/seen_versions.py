"""Keeps the configurations that users have seen, so that an edit is made on the version that it was written for."""

from __future__ import annotations

import hashlib
import secrets
import zlib

from cib.tree.xml import Element, parse_xml, serialise
from manage.configuration.editing.sections import configuration_in

VERSIONS_MAX = 100
BYTES_MAX = 8 << 20
"""The limits for each user. The version that was seen longest ago is dropped first."""


class SeenVersions:
    """The recent configurations of each user, whose ACL may hide parts. Only the page rendering thread may use it."""

    def __init__(self) -> None:
        self._kept: dict[str, dict[str, tuple[bytes, bytes]]] = {}
        """The checksum of the configuration and the compressed CIB, by user and key."""

    def remember(self, user: str, cib: Element) -> str:
        """Store a CIB without status, and return its key. The key is the version number unless that is ambiguous."""
        kept = self._kept.setdefault(user, {})
        checksum = _checksum(cib)
        version = version_number(cib)
        key = next((key for key in kept if key.partition("-")[0] == version and kept[key][0] == checksum), None)
        if key is None:
            # A CIB file can be edited without a change of its version.
            key = f"{version}-{secrets.token_hex(4)}" if version in kept else version
        kept[key] = kept.pop(key) if key in kept else (checksum, zlib.compress(serialise(cib), 1))
        while len(kept) > VERSIONS_MAX or (len(kept) > 2 and sum(len(data) for _, data in kept.values()) > BYTES_MAX):
            del kept[next(iter(kept))]
        return key

    def find(self, user: str, key: str, now: Element) -> Element | None:
        """Return the CIB that has a key, or None if it is no longer known. `now` is the current CIB."""
        found = self._kept.get(user, {}).get(key)
        if found is None:
            return now if key == version_number(now) else None
        return now if found[0] == _checksum(now) else parse_xml(zlib.decompress(found[1]))


def version_number(cib: Element) -> str:
    """Return the version of a configuration as `admin_epoch.epoch`."""
    return f"{cib.get('admin_epoch', '0')}.{cib.get('epoch', '0')}"


def _checksum(cib: Element) -> bytes:
    return hashlib.sha256(serialise(configuration_in(cib))).digest()
