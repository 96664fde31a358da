"""What happened: logs and versions of all nodes as one time line."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import takewhile

from msgspec import Struct, field
from msgspec.structs import replace

from console.history.cache import FileCache
from console.history.node_archive import Missing, NodeArchive
from console.history.pictures import words_of
from console.history.time_range import written
from console.history.versions import Version, all_versions, versions_of
from manage.ground.failure import Failure
from manage.ground.packing import plain_name
from manage.history.log_entry import LogEntry
from manage.history.log_window import Window, following
from manage.history.narration import tell
from manage.history.timeline import Happening, Kind, joined
from manage.report.masking import Masking

AFTER_S = 600.0
"""So long after the time frame the end of a transition that began in it is looked for."""
PART = 2000
"""So many things one node tells for one page."""
PAGE = 200
"""So many things are told at once."""
READ_AGAIN_MAX, READ_AGAIN_BYTES = 30, 64 << 10
"""Of decisions that no log tells of so many are read again, and none that is larger, packed."""
SAME_DEED_S = 2.0
"""A log that does not name the version means one that was written so close to it."""


class TimelineFilter(Struct, frozen=True):
    """What somebody asks for. Times in seconds since the epoch, `until` not included."""

    since: float
    until: float
    kinds: tuple[Kind, ...] = ()
    """Empty: all."""
    text: str = ""
    """Only what has this in it: a resource, a node, a user, a word."""

    def fits(self, one: Happening) -> bool:
        """Whether it is asked for."""
        if self.kinds and one.kind not in self.kinds:
            return False
        told = (one.text, one.user, one.program, one.version, one.outcome, *one.resources, *one.nodes)
        return not self.text or any(self.text.lower() in each.lower() for each in told)


class Story(Struct, frozen=True):
    """What happened, the newest first."""

    happenings: list[Happening]
    versions: list[Version] = field(default_factory=list)
    """Of that time, as far as no happening names them."""
    since: float = 0.0
    """From when on nothing is missing of what the nodes below `missing` do not lack."""
    more: bool = False
    """Whether there may be more between what was asked for and `since`."""
    missing: list[Missing] = field(default_factory=list)


def story_of(archive: NodeArchive, wanted: TimelineFilter, memory: FileCache) -> Story:
    """The part of one node, not yet brought together with others. Raises Failure."""
    window, missing = written(archive, wanted.since, wanted.until, everything=False)
    happenings = tell(archive.node, window.entries, lambda: _after(archive, wanted.until))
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
    """What comes behind the time frame, as far as it can be read."""
    with suppress(OSError, Failure):
        yield from following(archive.logs, archive.node, until, until + AFTER_S, archive.zone)


def _without_log(archive: NodeArchive, window: Window, until: float, memory: FileCache) -> Iterator[Happening]:
    """Decisions that only their kept input tells of."""
    told = {plain_name(entry.fields.get("file", "")) for entry in window.entries if entry.event == "pengine.input"}
    left = READ_AGAIN_MAX
    for file in takewhile(lambda file: file.changed_at >= window.since, archive.inputs):
        name = plain_name(file.name)
        if file.changed_at < until and name not in told:
            is_read = left > 0 and file.size <= READ_AGAIN_BYTES
            left -= is_read
            words = words_of(archive, file, memory) if is_read else ""
            yield Happening(
                file.changed_at, "transition", words or "Decided what to do", "", (archive.node,),
                outcome="what came of it is not in the log",
                transition=f"{archive.node}:{name}",
            )  # fmt: skip


def _gaps(archive: NodeArchive, wanted: TimelineFilter, window: Window) -> list[Missing]:
    if wanted.since and window.begins is not None and window.begins - wanted.since > AFTER_S:
        return [Missing(archive.node, "its log begins then", window.begins)]
    return []


def together(parts: Sequence[Story], wanted: TimelineFilter, missing: Iterable[Missing] = ()) -> Story:
    """The parts of several nodes as one: the newest PAGE things."""
    since = max([wanted.since, *(part.since for part in parts if part.more)])
    told = joined(part.happenings for part in parts)
    told = _with_versions(told, all_versions(part.versions for part in parts))
    told = sorted((one for one in told if since <= one.at < wanted.until and wanted.fits(one)), key=lambda one: -one.at)
    more = any(part.more for part in parts)
    if len(told) > PAGE:
        # What happened at the same moment stays together: the next page begins before it.
        since, more = told[PAGE - 1].at, True
        told = [one for one in told if one.at >= since]
    return Story(told, [], since, more, [*missing, *(each for part in parts for each in part.missing)])


def _with_versions(told: list[Happening], versions: list[Version]) -> list[Happening]:
    """Changes as their versions tell them: what was changed is in the documents, who did it often in the log alone."""
    places = {one.version: place for place, one in enumerate(told) if one.version}
    found = list(told)
    for version in reversed(versions):
        place = places.get(version.version)
        if place is None:
            place = next((place for place, one in enumerate(found) if _is_deed(one, version)), None)
        if place is None:
            found.append(_of_version(version))
        else:
            one = found[place]
            # The log has a change once it was answered, when its consequences had begun already.
            at = min(one.at, version.at) if version.at > one.at - SAME_DEED_S else one.at
            text = one.text if version.skipped or not version.changed else version.title
            found[place] = replace(one, at=at, text=text, version=version.version)
    return found


def _is_deed(one: Happening, version: Version) -> bool:
    """Whether the log means this version without naming it."""
    return (
        one.kind == "change" and not one.version and not one.level and one.program == version.program
        and version.at - SAME_DEED_S <= one.at <= version.at + SAME_DEED_S
    )  # fmt: skip


def _of_version(version: Version) -> Happening:
    return Happening(
        version.at, "change", version.title, "", version.kept_by, user=version.user,
        program=version.program, version=version.version, nodes=(version.node,) if version.node else (),
    )  # fmt: skip
