"""Stores a node's incidents. Ended incidents are appended to ended.jsonl, and open.json is rewritten on each change.

The files are only used for reporting, so a crash may lose the last entry, and unreadable entries are skipped.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain
from pathlib import Path

import msgspec

from crmd.incidents.legacy_format import bring_up_to_date
from crmd.incidents.operation_timings import Starts
from crmd.incidents.outage_detection import UnfinishedIncidents
from crmd.incidents.records import Incident
from ipc.files.permissions import make_directory
from ipc.text.integer_parsing import is_number
from ipc.transport.safe_decoding import from_json

DIRECTORY = "incidents"
ENDED, OPEN, STARTS = "ended.jsonl", "open.json", "starts.json"
BYTES_MAX = 4 << 20
"""The size of ended.jsonl above which its oldest quarter is dropped."""
AGE_MAX_MS = 2 * 366 * 86_400_000
ONLY_STARTS = 1 << 62


class NodeIncidents(msgspec.Struct, omit_defaults=True):
    """The incident records of one node. Times are milliseconds since the epoch."""

    since: int
    """The time from which the records are complete while the node was running, or 0 if there are none."""
    incidents: list[Incident]
    starts: Starts | None = None
    """The operation timings, included only if the reserved time `ONLY_STARTS` was requested."""

    def __post_init__(self) -> None:
        bring_up_to_date(self.incidents)


class IncidentFiles:
    """Reads and writes the incident files in one directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def unfinished(self) -> tuple[UnfinishedIncidents | None, int]:
        """Return the open incidents that were saved before the controller restarted, and the time at which the
        controller was last known to be running.
        """
        path = self._directory / OPEN
        try:
            return from_json(path.read_bytes(), UnfinishedIncidents), int(path.stat().st_mtime * 1000)
        except OSError, msgspec.MsgspecError:
            return None, 0

    def keep(self, ended: Sequence[bytes], unfinished: bytes | None) -> None:
        """Append the ended incidents to the incident file and save the open ones, or raise `OSError`.

        If `unfinished` is None, only the file's timestamp is updated, to record that this node is running.
        """
        make_directory(self._directory, 0o750)
        if ended:
            with (self._directory / ENDED).open("ab") as file:
                # The line before may have been cut short by a full disk.
                file.write(b"\n" + b"\n".join(ended))
            self._prune()
        if unfinished is None:
            os.utime(self._directory / OPEN)
        else:
            self._replace(OPEN, [unfinished])

    def starts(self) -> Starts | None:
        """Return the saved operation timings, or None if they are missing or unreadable."""
        try:
            return from_json((self._directory / STARTS).read_bytes(), Starts)
        except OSError, msgspec.MsgspecError:
            return None

    def keep_starts(self, starts: Starts) -> None:
        """Save the operation timings, or raise `OSError`."""
        make_directory(self._directory, 0o750)
        self._replace(STARTS, [msgspec.json.encode(starts)])

    def account(self, since: int) -> NodeIncidents:
        """Return the incidents that had not ended by `since`, or raise `OSError`."""
        if since == ONLY_STARTS:
            return NodeIncidents(0, [], self.starts())
        lines = self._lines()
        ended = list(_read(lines))
        kept, _ = self.unfinished()
        begun = kept.since if kept is not None else min((each.began for each in ended), default=0)
        if lines[:1] and is_number(lines[0]):
            begun = max(begun, int(lines[0]))
        return NodeIncidents(
            begun, [*(each for each in ended if each.ended >= since), *(kept.incidents if kept else ())]
        )

    def _lines(self) -> list[bytes]:
        with suppress(FileNotFoundError):
            return [line for line in (self._directory / ENDED).read_bytes().splitlines() if line]
        return []

    def _prune(self) -> None:
        """Remove the oldest incidents from the incident file if they are too old or the file is too large.

        The file's first line then holds the end time of the newest incident that was removed. The file is streamed,
        because reading it whole would permanently add about twice its size to the memory of the process.
        """
        path, oldest = self._directory / ENDED, int(time.time() * 1000) - AGE_MAX_MS
        size = path.stat().st_size
        excess = size - BYTES_MAX * 3 // 4 if size > BYTES_MAX else 0
        removed_until = removed_bytes = 0
        with path.open("rb") as file:
            for incident in _read(file):
                is_last = file.tell() == size
                if incident.ended >= oldest and (removed_bytes >= excess or is_last):
                    break
                removed_until, removed_bytes = max(removed_until, incident.ended), file.tell()
            if removed_bytes:
                file.seek(removed_bytes)
                self._replace(ENDED, chain([b"%d\n" % removed_until], file))

    def _replace(self, name: str, parts: Iterable[bytes]) -> None:
        draft = self._directory / f"{name}.new"
        with draft.open("wb") as file:
            file.writelines(parts)
        draft.replace(self._directory / name)


def _read(lines: Iterable[bytes]) -> Iterator[Incident]:
    for line in lines:
        with suppress(msgspec.MsgspecError):
            incident = from_json(line, Incident)
            if incident.steps and incident.seen_by:
                yield incident
