"""Builds the configuration history by comparing each archived version with its predecessor."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from functools import partial

from msgspec import Struct
from msgspec.structs import replace

from cib.document import Document
from cib.values.version import ConfigurationVersion, has_gap
from ipc import exit_codes
from ipc.change_intent import Intent, common_intent
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.frontend.history.cache import FileCache, stamp
from manage.frontend.history.node_history_files import Missing, NodeArchive
from manage.state.history.cib_versions import (
    ArchivedVersion,
    archived_versions_in,
    changes_between,
    configuration_in,
    read_cib_header,
)
from manage.state.history.log_file_handle import StoredFile
from manage.state.status.config_change_summary import labels_that_may_undo

READ_BYTES_MAX = 8 << 20
"""The amount of uncached data compared per request, starting with the newest versions."""
NAMED_MAX = 5
"""The maximum number of changes named in a title."""


class Version(Struct, frozen=True):
    """A configuration version with its author and changes. `at` is in seconds since the epoch."""

    version: str
    """The version number, as admin_epoch.epoch."""
    at: float
    changed: tuple[str, ...] = ()
    """Short descriptions of the changes. Empty if they are unknown or affect no named object."""
    followed: str = ""
    """The previous archived version, if any."""
    user: str = ""
    program: str = ""
    node: str = ""
    """The node on which the change was made."""
    kept_by: tuple[str, ...] = ()
    """The nodes that archived the version. The first has the closest predecessor."""
    unread: bool = False
    """Whether the comparison was deferred to a later request because of the size limit."""
    change: str = ""
    """The id of the recorded change. The versions that one command committed have the same id."""
    intent: str = ""
    """What the command did, such as `moved web to node2`, if it recorded that."""

    @property
    def title(self) -> str:
        """Return a capitalised summary of the changes, preserving the case of IDs."""
        more = len(self.changed) - NAMED_MAX
        text = ", ".join(self.changed[:NAMED_MAX]) + (f" and {more} more" if more > 0 else "")
        if self.intent:
            return self.intent[:1].upper() + self.intent[1:] + (f" ({text})" if text else "")
        if not self.changed:
            return (
                f"Version {self.version}" if self.unread
                else "Unnamed change" if self.followed
                else "Oldest archived version"
            )  # fmt: skip
        return text[:1].upper() + text[1:] if " " in self.changed[0] else f"Changed {text}"  # An id has no spaces.

    @property
    def skipped(self) -> bool:
        """Return whether versions are missing between this one and its archived predecessor."""
        return bool(self.followed) and has_gap(self.followed, self.version)


class Versions(Struct, frozen=True):
    """All archived configuration versions, newest first."""

    versions: list[Version]
    missing: list[Missing]


def archived_versions(archive: NodeArchive, memory: FileCache) -> list[ArchivedVersion]:
    """Return a node's archived versions, newest first, skipping unreadable files. Raises Failure."""
    heads = []
    for file in archive.versions:
        try:
            heads.append((file, memory.get(("head", stamp(archive.node, file)), partial(read_cib_header, file))))
        except Failure as error:
            if error.rc not in (exit_codes.NO_INPUT, exit_codes.DATA_ERROR, exit_codes.NO_SUCH):
                raise
    return archived_versions_in(heads, archive.zone)


def versions_of(
    archive: NodeArchive, memory: FileCache, since: float = 0, until: float = float("inf")
) -> list[Version]:
    """Return a node's configuration versions in a time range. Raises Failure."""
    found, left = list[Version](), READ_BYTES_MAX
    for each in archived_versions(archive, memory):
        if since <= each.at < until:
            key = _cache_key(archive, each)
            is_known = each.before is None or memory.contains(key)
            is_read = is_known or left > 0
            left -= 0 if is_known else each.file.size
            found.append(describe_version(archive, each, memory, is_read=is_read))
    return found


def describe_version(archive: NodeArchive, one: ArchivedVersion, memory: FileCache, *, is_read: bool = True) -> Version:
    """Describe an archived version. Its changes are computed only if `is_read` is true."""
    head, changed = one.head, _change_descriptions(archive, one, memory) if is_read else ()
    place = place_in_history(archive, head.version)
    intent = Intent() if place is None else common_intent(archive.history[place].intents)
    return Version(
        head.version, one.at, changed, one.followed, head.user, head.client, head.origin, (archive.node,), not is_read,
        intent.id, intent.text,
    )  # fmt: skip


def place_in_history(archive: NodeArchive, version: str) -> int | None:
    """Return the position of a version in a node's version history, or None if the history does not list it."""
    wanted = ConfigurationVersion.parse(version)
    return next((place for place, entry in enumerate(archive.history) if entry.version == wanted), None)


def _cache_key(archive: NodeArchive, one: ArchivedVersion) -> Hashable:
    """Return the cache key for a version's list of changes."""
    return "words", stamp(archive.node, one.file), stamp(archive.node, one.before) if one.before is not None else None


def _change_descriptions(archive: NodeArchive, one: ArchivedVersion, memory: FileCache) -> tuple[str, ...]:
    before = one.before
    if before is None:
        return ()

    def compare() -> tuple[str, ...]:
        try:
            return changes_between(configuration(archive, before, memory), configuration(archive, one.file, memory))
        except Failure:
            return ()  # One file is damaged, which the version's page reports.

    return memory.get(_cache_key(archive, one), compare)


def configuration(archive: NodeArchive, file: StoredFile, memory: FileCache) -> Document:
    """Load an archived CIB without its status. The result is cached and must not be modified. Raises Failure."""
    return memory.large(("configuration", stamp(archive.node, file)), lambda: configuration_in(file))


def introducing_versions(deeds: Iterable[str], versions: Sequence[Version]) -> dict[str, Version]:
    """Return the archived configuration version in which each of the changes in `deeds` was made.

    A change is omitted if its version cannot be determined with certainty. `versions` must be sorted newest first.
    """
    found = {}
    for deed in deeds:
        telling = {deed, *labels_that_may_undo(deed)}
        last = next((one for one in versions if one.unread or not telling.isdisjoint(one.changed)), None)
        if last is not None and deed in last.changed and not last.skipped:
            found[deed] = last
    return found


def all_versions(parts: Iterable[Iterable[Version]]) -> list[Version]:
    """Merge the lists of archived configuration versions from several nodes, newest first.

    A node's archive can have gaps. If several nodes have the same version, use the archive with the smallest gap before
    that version, because it gives the most precise diff.
    """
    found: dict[tuple[str, ...], Version] = {}
    for one in (one for part in parts for one in part):
        # Partitions can assign the same version number to different changes.
        key = one.version, one.node, one.program, one.user
        known = found.get(key)
        if known is None:
            found[key] = one
            continue
        best, other = (one, known) if _knows_more(one, known) else (known, one)
        best = best if best.change else replace(best, change=other.change, intent=other.intent)
        found[key] = replace(best, kept_by=tuple(dict.fromkeys((*best.kept_by, *other.kept_by))))
    return sorted(found.values(), key=lambda one: (ConfigurationVersion.parse(one.version), one.at), reverse=True)


def _knows_more(one: Version, other: Version) -> bool:
    first, second = ((ConfigurationVersion.parse(each.followed), not each.unread) for each in (one, other))
    return first > second


def covering(versions: Iterable[Version], name: str) -> Version:
    """Return the named configuration version.

    If it was not archived, return the next archived version, which includes its changes. Raises Failure.
    """
    known = list(versions)
    wanted = ConfigurationVersion.parse(name)
    for one in reversed(known):
        if one.version == name or (
            one.followed and ConfigurationVersion.parse(one.followed) < wanted < ConfigurationVersion.parse(one.version)
        ):
            return one
    near = did_you_mean(name, [one.version for one in known])
    raise Failure(exit_codes.NO_SUCH, f"no node has archived configuration version '{name}'{near}")


def find(versions: Iterable[ArchivedVersion], name: str, node: str) -> ArchivedVersion:
    """Return the named version from a node's archive. Raises Failure."""
    known = list(versions)
    found = next((each for each in known if each.head.version == name), None)
    if found is None:
        near = did_you_mean(name, [each.head.version for each in known])
        raise Failure(exit_codes.NO_SUCH, f"{node} has not archived configuration version '{name}'{near}")
    return found
