"""The details of one configuration change: its diff and whether it can be undone."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from cib.access.masking import without_secrets
from cib.replication.version_history import ChainEntry
from cib.tree.xml import parse_xml, to_line
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.configuration.editing.text_diff import configuration_differences
from manage.configuration.versions.archived_versions import is_version
from manage.configuration.versions.recorded_changes import change_at, commits_of_change
from manage.configuration.versions.undo import changed_secrets
from manage.frontend.actions.catalogue import Order
from manage.frontend.history.cache import FileCache
from manage.frontend.history.configuration_versions import (
    Version,
    archived_versions,
    configuration,
    describe_version,
    find,
    place_in_history,
)
from manage.frontend.history.node_history_files import Missing, NodeArchive
from manage.frontend.history.rollback import ROLL_BACK, UNDO_VERSION, Documents, InTheWay, clashes
from manage.state.history.log_file_handle import StoredFile

_WHOLE = 1_000_000
"""A diff context large enough to include every line."""


class Changes(Struct, frozen=True):
    """The diff of a configuration version, with the options for undoing it."""

    version: Version
    lines: list[str]
    """The diff in crm syntax, with secrets masked."""
    compared_with: str = ""
    """The version that the diff leads to, or `now`. If empty, the diff shows this version's own changes."""
    secrets: list[str] = field(default_factory=list)
    """The objects with a changed password that is not available on this node."""
    in_the_way: list[InTheWay] = field(default_factory=list)
    """Later changes to the same objects, which prevent undoing this change alone."""
    later: list[Version] = field(default_factory=list)
    """The later versions, newest first. Rolling back to this version undoes all of them."""
    orders: list[Order] = field(default_factory=list)
    """The available undo and rollback actions, which can be sent to `previews`."""
    missing: list[Missing] = field(default_factory=list)
    obstacle: str = ""
    """Why the change cannot be undone from this version, apart from `secrets` and `in_the_way`."""


def documents_of(archive: NodeArchive, name: str, memory: FileCache) -> Documents:
    """Load an archived configuration, and the same configuration without the change that led to it. Raises Failure."""
    versions = archived_versions(archive, memory)
    found = find(versions, name, archive.node)
    version = describe_version(archive, found, memory)

    def text_of(file: StoredFile | None) -> str:
        return configuration(archive, file, memory).to_bytes().decode() if file is not None else ""

    def read(entry: ChainEntry) -> bytes:
        data = text_of(next((each.file for each in versions if each.head.version == str(entry.version)), None)).encode()
        if not is_version(data, entry):
            raise Failure(exit_codes.NO_SUCH, f"{archive.node} has not archived version {entry.version}")
        return data

    plain = Documents(version, text_of(found.before), text_of(found.file), archive.masked)
    if not (place := place_in_history(archive, name)) or not plain.before:
        return replace(plain, obstacle="the version before it was not archived" if version.skipped else "")
    if (last := commits_of_change(archive.history, place)[-1]) != place:
        return replace(plain, obstacle=f"the same command continued until version {archive.history[last].version}")
    try:
        change = change_at(archive.history, place, read)
    except Failure as error:
        return replace(plain, obstacle=error.text)
    return replace(plain, before=change.before.decode(), moved=change.intent.moved, moved_from=change.intent.moved_from)


def masked_for_peers(found: Documents) -> Documents:
    """Mask the secrets in a configuration version and its predecessor, before they are sent to another node's
    console.
    """
    if found.masked:
        return found
    hidden = changed_secrets(found.before.encode(), found.after.encode()) if found.before else []
    before, after = (
        to_line(without_secrets(parse_xml(text.encode()))) if text else "" for text in (found.before, found.after)
    )
    return replace(found, before=before, after=after, masked=True, hidden=hidden)


def changes_in(found: Documents, current: bytes, later: Sequence[Version], missing: Sequence[Missing]) -> Changes:
    """Return the diff between an archived configuration version and its predecessor, with the available undo and
    rollback actions.

    `current` is the cluster's current configuration. For a read-only source, pass an empty value, so that no actions
    are offered.
    """
    version = found.version
    lines = _lines(found.before.encode(), found.after.encode()) if found.before else []
    in_the_way = clashes(found, current, later) if current and not found.obstacle else []
    orders = []
    if current and found.before and not (in_the_way or found.hidden or found.obstacle):
        orders.append(Order(UNDO_VERSION, version.version))
    if current and later:
        orders.append(Order(ROLL_BACK, version.version))
    return Changes(
        version, lines, secrets=found.hidden, in_the_way=in_the_way, later=list(later), orders=orders,
        missing=list(missing), obstacle=found.obstacle,
    )  # fmt: skip


def compared(told: Changes, found: Documents, other: str, document: bytes, *, masked: bool) -> Changes:
    """Compare an archived configuration version with `document`, and return a copy of `told` that holds this diff.

    Set `masked` if the secrets in `document` are masked. They are then masked on both sides, so that they do not appear
    as differences.
    """
    before, after = found.after.encode(), document
    if found.masked or masked:  # Mask both sides, so that masking is not shown as a change.
        before, after = (to_line(without_secrets(parse_xml(each))).encode() for each in (before, after))
    return replace(told, lines=_lines(before, after), compared_with=other)


def _lines(before: bytes, after: bytes) -> list[str]:
    """Return a diff that shows each changed object in full. Raises Failure."""
    objects: list[list[str]] = []
    for line in configuration_differences(before, after, ("", ""), _WHOLE)[3:]:
        if not objects or not line[1:2].isspace():
            objects.append([])
        objects[-1].append(line)
    return [line for each in objects if any(line[0] in "+-" for line in each) for line in each]
