"""One change of the configuration: its lines, what keeps it from being taken back, and the documents for that."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from cib.tree.xml import parse_xml, to_line
from console.actions.orders import Order
from console.history.cache import FileCache
from console.history.node_archive import Missing, NodeArchive
from console.history.undoing import GO_BACK, TAKE_BACK, Documents, InTheWay, clashes
from console.history.versions import Version, configuration, find, kept, told
from manage.actions.taking_back import changed_secrets
from manage.comparison import configuration_differences
from manage.language.secret_values import without_secrets

_WHOLE = 1_000_000
"""Lines around a difference: all."""


class Changes(Struct, frozen=True):
    """What somebody changed, and whether that can be taken back."""

    version: Version
    lines: list[str]
    """What went (-) and what came (+), in the language of crm; secrets are masked."""
    compared_with: str = ""
    """The lines tell what differs from this version to that one, or to `now`; empty: what it changed itself."""
    secrets: list[str] = field(default_factory=list)
    """Objects of which a password was changed that this node does not know."""
    in_the_way: list[InTheWay] = field(default_factory=list)
    """What was changed again since, so that this can't be taken back by itself."""
    later: list[Version] = field(default_factory=list)
    """What was changed after it, the newest first: all that goes with it when somebody goes back to it."""
    orders: list[Order] = field(default_factory=list)
    """What can be ordered, for `previews`: to take it back, to go back to it."""
    missing: list[Missing] = field(default_factory=list)


def documents_of(archive: NodeArchive, name: str, memory: FileCache) -> Documents:
    """A version that a node has kept, and the one before it, as they are. Raises Failure."""
    found = find(kept(archive, memory), name, archive.node)
    before, after = (
        configuration(archive, file, memory).to_bytes().decode() if file is not None else ""
        for file in (found.before, found.file)
    )
    return Documents(told(archive, found, memory), before, after, archive.masked)


def for_others(found: Documents) -> Documents:
    """The same without secrets: consoles do not tell them to each other."""
    if found.masked:
        return found
    hidden = changed_secrets(found.before.encode(), found.after.encode()) if found.before else []
    before, after = (
        to_line(without_secrets(parse_xml(text.encode()))) if text else "" for text in (found.before, found.after)
    )
    return replace(found, before=before, after=after, masked=True, hidden=hidden)


def changes_in(found: Documents, current: bytes, later: Sequence[Version], missing: Sequence[Missing]) -> Changes:
    """All about a change, against the configuration that is in force. `current`: empty where nothing can be changed."""
    version = found.version
    lines = _lines(found.before.encode(), found.after.encode()) if found.before else []
    in_the_way = clashes(found, current, later) if current else []
    orders = []
    if current and found.before and not in_the_way and not found.hidden:
        orders.append(Order(TAKE_BACK, version.version))
    if current and later:
        orders.append(Order(GO_BACK, version.version))
    return Changes(
        version, lines, secrets=found.hidden, in_the_way=in_the_way, later=list(later), orders=orders,
        missing=list(missing),
    )  # fmt: skip


def compared(told: Changes, found: Documents, other: str, document: bytes, *, masked: bool) -> Changes:
    """The same with what differs from the version to another document. `masked`: that has no secrets."""
    before, after = found.after.encode(), document
    if found.masked or masked:  # what only one of them has masked does not differ
        before, after = (to_line(without_secrets(parse_xml(each))).encode() for each in (before, after))
    return replace(told, lines=_lines(before, after), compared_with=other)


def _lines(before: bytes, after: bytes) -> list[str]:
    """The objects that differ, whole, with what went and what came. Raises Failure."""
    objects: list[list[str]] = []
    for line in configuration_differences(before, after, ("", ""), _WHOLE)[3:]:
        if not objects or not line[1:2].isspace():
            objects.append([])
        objects[-1].append(line)
    return [line for each in objects if any(line[0] in "+-" for line in each) for line in each]
