"""Merges the logs and configuration versions of all nodes into one timeline."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import takewhile

from msgspec import Struct, field
from msgspec.structs import replace

from cib.values.version import ConfigurationVersion
from ipc.tool_error import Failure
from manage.common.compression import plain_name
from manage.common.secrets_in_files import Masking
from manage.frontend.history.cache import FileCache
from manage.frontend.history.configuration_versions import Version, all_versions, versions_of
from manage.frontend.history.node_history_files import Missing, NodeArchive
from manage.frontend.history.node_log import read_entries
from manage.frontend.history.past_cluster_states import plan_summary
from manage.state.history.log_entry import LogEntry
from manage.state.history.newest_log_entries import Window, entries_after
from manage.state.history.timeline import Happening, Kind
from manage.state.history.timeline import merge_timelines as joined
from manage.state.history.timeline_builder import build_timeline

AFTER_S = 600.0
"""How far past the time range the log is searched for the end of a transition."""
PART = 2000
"""The maximum number of events that one node returns."""
PAGE = 200
"""The number of events per page."""
READ_AGAIN_MAX, READ_AGAIN_BYTES = 30, 64 << 10
"""The maximum number and compressed size of scheduler inputs that are replayed because the log does not
mention them.
"""
SAME_CHANGE_S = 2.0
"""The time tolerance for matching a logged change that has no version number to an archived version."""


class TimelineFilter(Struct, frozen=True):
    """A timeline query. Times are in seconds since the epoch, and `until` is exclusive."""

    since: float
    until: float
    kinds: tuple[Kind, ...] = ()
    """The event types to include. Empty selects all."""
    text: str = ""
    """A search string, such as a resource, node or user name."""

    def matches(self, one: Happening) -> bool:
        """Return whether an event matches the type and text filters."""
        if self.kinds and one.kind not in self.kinds:
            return False
        told = (one.text, one.user, one.program, one.version, one.outcome, *one.resources, *one.nodes)
        return not self.text or any(self.text.lower() in each.lower() for each in told)


class Story(Struct, frozen=True):
    """A timeline of cluster events, newest first."""

    happenings: list[Happening]
    versions: list[Version] = field(default_factory=list)
    """Configuration versions in the time range that have not been merged into the events."""
    since: float = 0.0
    """The time from which the timeline is complete, except for the nodes in `missing`."""
    more: bool = False
    """Whether the requested range may have more events before `since`."""
    missing: list[Missing] = field(default_factory=list)


def node_timeline(archive: NodeArchive, wanted: TimelineFilter, memory: FileCache) -> Story:
    """Return the timeline of a single node. Raises Failure."""
    window, missing = read_entries(archive, wanted.since, wanted.until, everything=False)
    happenings = build_timeline(archive.node, window.entries, lambda: _after(archive, wanted.until))
    happenings += _without_log(archive, window, wanted.until, memory)
    chosen = [one for one in happenings if not wanted.kinds or one.kind in wanted.kinds]
    chosen.sort(key=lambda one: one.at)
    since, more = window.since, window.since > wanted.since
    if len(chosen) > PART:
        chosen = chosen[-PART:]
        since, more = chosen[0].at, True
    masking = Masking()
    return Story(
        [replace(one, text=masking.text(one.text), outcome=masking.text(one.outcome)) for one in chosen],
        versions_of(archive, memory, since, wanted.until) if not wanted.kinds or "change" in wanted.kinds else [],
        since, more, [*missing, *_gaps(archive, wanted, window)],
    )  # fmt: skip


def _after(archive: NodeArchive, until: float) -> Iterator[LogEntry]:
    """Yield the readable log entries that follow the time range."""
    with suppress(OSError, Failure):
        yield from entries_after(archive.logs, archive.node, until, until + AFTER_S, archive.zone)


def _without_log(archive: NodeArchive, window: Window, until: float, memory: FileCache) -> Iterator[Happening]:
    """Yield events for saved scheduler inputs that the log does not mention."""
    told = {plain_name(entry.fields.get("file", "")) for entry in window.entries if entry.event == "pengine.input"}
    left = READ_AGAIN_MAX
    for file in takewhile(lambda file: file.changed_at >= window.since, archive.inputs):
        name = plain_name(file.name)
        if file.changed_at < until and name not in told:
            is_read = left > 0 and file.size <= READ_AGAIN_BYTES
            left -= is_read
            words = plan_summary(archive, file, memory) if is_read else ""
            yield Happening(
                file.changed_at, "transition", words or "Scheduler run", "", (archive.node,),
                outcome="outcome not logged",
                transition=f"{archive.node}:{name}",
            )  # fmt: skip


def _gaps(archive: NodeArchive, wanted: TimelineFilter, window: Window) -> list[Missing]:
    if wanted.since and window.begins is not None and window.begins - wanted.since > AFTER_S:
        return [Missing(archive.node, "the log has no earlier entries", window.begins)]
    return []


def merge_timelines(parts: Sequence[Story], wanted: TimelineFilter, missing: Iterable[Missing] = ()) -> Story:
    """Merge the timelines of several nodes and return the newest page."""
    since = max([wanted.since, *(part.since for part in parts if part.more)])
    told = joined(part.happenings for part in parts)
    told = _with_versions(told, all_versions(part.versions for part in parts))
    told = sorted(
        (one for one in told if since <= one.at < wanted.until and wanted.matches(one)), key=lambda one: -one.at
    )
    more = any(part.more for part in parts)
    if len(told) > PAGE:
        # Keep simultaneous events on one page, because the next page ends before their timestamp.
        since, more = told[PAGE - 1].at, True
        told = [one for one in told if one.at >= since]
    return Story(told, [], since, more, [*missing, *(each for part in parts for each in part.missing)])


def _with_versions(told: list[Happening], versions: list[Version]) -> list[Happening]:
    """Add details from archived CIB versions to the configuration changes found in the log.

    Both sources are needed: the archive shows what changed, while often only the log shows who changed it.
    """
    places = {one.version: place for place, one in enumerate(told) if one.version}
    found = list(told)
    for version in reversed(versions):
        place = places.get(version.version)
        if place is None:
            place = next((place for place, one in enumerate(found) if _is_same_change(one, version)), None)
        if place is None:
            found.append(_of_version(version))
        else:
            one = found[place]
            # A change is logged when it is acknowledged, which can be after its first effects.
            at = min(one.at, version.at) if version.at > one.at - SAME_CHANGE_S else one.at
            is_described = version.intent or (version.changed and not version.skipped)
            found[place] = replace(
                one, at=at, text=version.title if is_described else one.text, version=version.version
            )
    return _one_per_change(found, versions)


def _one_per_change(told: list[Happening], versions: list[Version]) -> list[Happening]:
    """Combine the commits of each command that recorded its intent into one event, which links to the last version."""
    by_name = {each.version: each for each in versions if each.intent}
    changes: dict[str, Happening] = {}
    others = []
    for one in sorted(told, key=lambda one: ConfigurationVersion.parse(one.version)):
        if (version := by_name.get(one.version)) is None:
            others.append(one)
        elif (first := changes.setdefault(version.change, one)) is not one:
            changes[version.change] = replace(first, text=replace(version, changed=()).title, version=one.version)
    return [*others, *changes.values()]


def _is_same_change(one: Happening, version: Version) -> bool:
    """Return whether a logged change without a version number corresponds to this version."""
    return (
        one.kind == "change" and not one.version and not one.level and one.program == version.program
        and version.at - SAME_CHANGE_S <= one.at <= version.at + SAME_CHANGE_S
    )  # fmt: skip


def _of_version(version: Version) -> Happening:
    return Happening(
        version.at, "change", version.title, "", version.kept_by, user=version.user,
        program=version.program, version=version.version, nodes=(version.node,) if version.node else (),
    )  # fmt: skip
