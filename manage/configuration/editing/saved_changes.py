"""Store uncommitted changes in files, so that they survive the loss of a session.

A file holds the configuration before and after the changes, with secrets masked. Files are not locked: after a lost SSH
connection, the old shell may keep running for hours.
"""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from pathlib import Path

import msgspec
from msgspec import Struct

from cib.access.masking import find_masks, find_secrets, values_by_key
from cib.tree.xml import Element, MalformedXml, parse_xml, remove_element, to_line, without_status
from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.files.permissions import make_directory
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from manage.common.atomic_files import write_atomically
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.masked_secrets import owner_of
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.working_copy import WorkingCopy


class SavedChanges(Struct, frozen=True):
    """A summary of one session's uncommitted changes."""

    id: str
    saved_at: int
    """In seconds since 1970."""
    pid: int
    """The process ID of the shell, which may still be running."""
    changed: list[str]


class RecoveredChanges(Struct, frozen=True):
    """A working copy that was read from a file, and warnings about the input that it lacks."""

    copy: WorkingCopy
    omissions: list[str]


class _File(Struct, frozen=True):
    saved_at: int
    pid: int
    before: str
    after: str
    changed_secrets: list[str]
    """The keys of the masked places that the session added or changed."""
    omissions: list[str]


class ChangeStore:
    """A private directory with the saved changes to one CIB. Its methods raise Failure or OSError."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def identifiers(self) -> list[str]:
        return sorted(path.stem for path in self._directory.glob("[!.]*.json"))

    def save(self, identifier: str, copy: WorkingCopy, omissions: Sequence[str], obscure: tuple[str, ...]) -> None:
        before, after = without_status(copy.base), without_status(copy.cib)
        old, new = _mask(before, obscure), _mask(after, obscure)
        secrets = [name for name, value in new.items() if old.get(name) != value]
        content = _File(int(time.time()), os.getpid(), to_line(before), to_line(after), secrets, list(omissions))
        for directory in (self._directory.parent, self._directory):
            make_directory(directory, 0o700)
        write_atomically(self._path(identifier), msgspec.json.encode(content), 0o600)

    def remove(self, identifier: str) -> None:
        self._path(identifier).unlink(missing_ok=True)

    def summary(self, identifier: str) -> SavedChanges:
        content, before, after = self._read(identifier)
        changed = touched_names(WorkingCopy.between(before, after))
        changed += [owner_of(place) for place in find_masks(after) if place.key in content.changed_secrets]
        return SavedChanges(identifier, content.saved_at, content.pid, list(dict.fromkeys(changed)))

    def recover(self, identifier: str, current: Element) -> RecoveredChanges:
        """Return the saved changes, with the values that the secrets have in the CIB `current`."""
        content, before, after = self._read(identifier)
        values = values_by_key(configuration_in(current))
        masks = [(place, place.key) for place in (*find_masks(before), *find_masks(after))]
        lost = [
            f"{place.name} of {owner_of(place)} is a secret and was not saved: set it again"
            for place in find_masks(after)
            if place.key in content.changed_secrets or place.key not in values
        ]
        for place, key in masks:
            if key in values:
                place.write(values[key])
            elif place.attribute == "value" and place.element.tag in ("nvpair", "recipient"):
                remove_element(place.element)
        return RecoveredChanges(WorkingCopy.between(before, after), [*content.omissions, *lost])

    def _path(self, identifier: str) -> Path:
        return self._directory / f"{identifier}.json"

    def _read(self, identifier: str) -> tuple[_File, Element, Element]:
        path = self._path(identifier)
        try:
            content = from_json(read_whole(path), _File)
            return content, parse_xml(content.before.encode()), parse_xml(content.after.encode())
        except (msgspec.DecodeError, UnicodeError, MalformedXml) as error:
            text = f"{path} is damaged or not UTF-8 ({error}): run 'crm configure recover discard {identifier}'"
            raise Failure(exit_codes.DATA_ERROR, text) from None


def _mask(cib: Element, obscure: tuple[str, ...]) -> dict[str, str]:
    """Mask the secrets in a CIB, and return their values by `Place.key`."""
    found = {place: masked for place, masked in find_secrets(cib, obscure).items() if place.value}
    values = {place.key: place.value for place in found}
    for place, masked in found.items():
        place.write(masked)
    return values
