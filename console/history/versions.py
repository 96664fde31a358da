"""Who changed what in the configuration: each version that a node has kept, against the one before it."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from cib.document import Document
from cib.errors import CibError
from console.history.cache import FileCache, stamp
from console.history.node_archive import Missing, NodeArchive
from ipc import exit_codes
from ipc.digits import is_number
from manage.ground.errors import did_you_mean
from manage.ground.failure import Failure
from manage.history.commits import KeptVersion, configuration_in, head_in, kept_versions_in, words_between
from manage.history.kept_file import KeptFile
from manage.status.change_words import may_undo

READ_BYTES_MAX = 8 << 20
"""So much is compared at once, the newest versions first: what was found out is known from then on."""
NAMED_MAX = 5
"""So many changes stand in a title."""


class Version(Struct, frozen=True):
    """A change of the configuration. `at` in seconds since the epoch."""

    version: str
    """What came of it, as admin_epoch.epoch."""
    at: float
    changed: tuple[str, ...] = ()
    """What it was about, in a few words each; empty: that is not known, or nothing that has a name."""
    followed: str = ""
    """The version before it, as far as one is kept; empty: none is."""
    user: str = ""
    program: str = ""
    node: str = ""
    """Where that was done."""
    kept_by: tuple[str, ...] = ()
    """The nodes that have it; the first one knows best what it changed."""
    unread: bool = False
    """There was too much to be compared at once: what it changed is told when it is asked for again."""

    @property
    def title(self) -> str:
        """What it was about, as a sentence begins; names keep their letters."""
        if not self.changed:
            return (
                f"Version {self.version}" if self.unread
                else "Something without a name" if self.followed
                else "The oldest version that is kept"
            )  # fmt: skip
        more = len(self.changed) - NAMED_MAX
        text = ", ".join(self.changed[:NAMED_MAX]) + (f" and {more} more" if more > 0 else "")
        return text[:1].upper() + text[1:] if " " in self.changed[0] else f"Changed {text}"  # An id has no spaces.

    @property
    def skipped(self) -> bool:
        """Whether others were made between it and the one that it is compared with."""
        return bool(self.followed) and number_of(self.version) != (
            number_of(self.followed)[0], number_of(self.followed)[1] + 1,
        )  # fmt: skip


class Versions(Struct, frozen=True):
    """All that are kept, the newest first."""

    versions: list[Version]
    missing: list[Missing]


def number_of(version: str) -> tuple[int, int]:
    """By which versions are ordered."""
    epochs = [int(part) if is_number(part) else 0 for part in version.split(".")]
    return epochs[0], epochs[1] if len(epochs) > 1 else 0


def kept(archive: NodeArchive, memory: FileCache) -> list[KeptVersion]:
    """The versions of one node with their files, the newest first. What can't be read is none. Raises Failure."""
    heads = []
    for file in archive.versions:
        try:
            heads.append((file, memory.of(("head", stamp(archive.node, file)), partial(head_in, file))))
        except Failure as error:
            if error.rc not in (exit_codes.NO_INPUT, exit_codes.DATA_ERROR, exit_codes.NO_SUCH):
                raise
    return kept_versions_in(heads, archive.zone)


def versions_of(
    archive: NodeArchive, memory: FileCache, since: float = 0, until: float = float("inf")
) -> list[Version]:
    """Those of a node that were made in a time frame. Raises Failure."""
    found, left = list[Version](), READ_BYTES_MAX
    for each in kept(archive, memory):
        if since <= each.at < until:
            key = _name_of(archive, each)
            is_known = each.before is None or memory.knows(key)
            is_read = is_known or left > 0
            left -= 0 if is_known else each.file.size
            found.append(told(archive, each, memory, is_read=is_read))
    return found


def told(archive: NodeArchive, one: KeptVersion, memory: FileCache, *, is_read: bool = True) -> Version:
    """One version for people."""
    head, changed = one.head, _words(archive, one, memory) if is_read else ()
    return Version(
        head.version, one.at, changed, one.followed, head.user, head.client, head.origin, (archive.node,), not is_read
    )


def _name_of(archive: NodeArchive, one: KeptVersion) -> Hashable:
    """By which it is remembered what a version changed."""
    return "words", stamp(archive.node, one.file), stamp(archive.node, one.before) if one.before is not None else None


def _words(archive: NodeArchive, one: KeptVersion, memory: FileCache) -> tuple[str, ...]:
    before = one.before
    if before is None:
        return ()

    def compare() -> tuple[str, ...]:
        try:
            return words_between(configuration(archive, before, memory), configuration(archive, one.file, memory))
        except (Failure, CibError):
            return ()  # one of the two is damaged; the page of the version says so

    return memory.of(_name_of(archive, one), compare)


def configuration(archive: NodeArchive, file: KeptFile, memory: FileCache) -> Document:
    """A kept document without its status, for reading. Raises Failure."""
    return memory.large(("configuration", stamp(archive.node, file)), lambda: configuration_in(file))


def makers(deeds: Iterable[str], versions: Sequence[Version]) -> dict[str, Version]:
    """For each deed the version that it is in force by, where that is certain. `versions`: the newest first."""
    found = {}
    for deed in deeds:
        telling = {deed, *may_undo(deed)}
        last = next((one for one in versions if one.unread or not telling.isdisjoint(one.changed)), None)
        if last is not None and deed in last.changed and not last.skipped:
            found[deed] = last
    return found


def all_versions(parts: Iterable[Iterable[Version]]) -> list[Version]:
    """What several nodes have kept, the newest first. Who has the nearest one before it knows best what was changed."""
    found: dict[tuple[str, ...], Version] = {}
    for one in (one for part in parts for one in part):
        # Parts of a split cluster count alike, each for itself.
        key = one.version, one.node, one.program, one.user
        known = found.get(key)
        if known is None:
            found[key] = one
            continue
        best, other = (one, known) if _knows_more(one, known) else (known, one)
        found[key] = replace(best, kept_by=tuple(dict.fromkeys((*best.kept_by, *other.kept_by))))
    return sorted(found.values(), key=lambda one: (number_of(one.version), one.at), reverse=True)


def _knows_more(one: Version, other: Version) -> bool:
    return (number_of(one.followed), not one.unread) > (number_of(other.followed), not other.unread)


def covering(versions: Iterable[Version], name: str) -> Version:
    """The version of this name; of one that is not kept by itself, the one that has its changes. Raises Failure."""
    known = list(versions)
    wanted = number_of(name)
    for one in reversed(known):
        if one.version == name or (one.followed and number_of(one.followed) < wanted < number_of(one.version)):
            return one
    near = did_you_mean(name, [one.version for one in known])
    raise Failure(exit_codes.NO_SUCH, f"no node has kept version '{name}' of the configuration{near}")


def find(versions: Iterable[KeptVersion], name: str, node: str) -> KeptVersion:
    """The version that somebody names. Raises Failure."""
    known = list(versions)
    found = next((each for each in known if each.head.version == name), None)
    if found is None:
        near = did_you_mean(name, [each.head.version for each in known])
        raise Failure(exit_codes.NO_SUCH, f"{node} has not kept version '{name}' of the configuration{near}")
    return found
