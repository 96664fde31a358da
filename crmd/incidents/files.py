"""What a node keeps of incidents: `ended`, a line of JSON for each, and `open`, which is written anew at each change.

They are for people who look back, so a crash may lose the last one, and what can't be read is passed over.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from crmd.incidents.chronicle import UnfinishedIncidents
from crmd.incidents.records import Incident
from crmd.incidents.released import bring_up_to_date
from crmd.incidents.starts import Starts
from ipc.decoding import from_json
from ipc.digits import is_number
from ipc.modes import make_directory

DIRECTORY = "incidents"
ENDED, OPEN, STARTS = "ended.jsonl", "open.json", "starts.json"
BYTES_MAX = 4 << 20
"""Beyond it the oldest quarter goes."""
AGE_MAX_MS = 2 * 366 * 86_400_000
ONLY_STARTS = 1 << 62


class NodeIncidents(msgspec.Struct, omit_defaults=True):
    """All that one node has to tell. Times are milliseconds since the epoch."""

    since: int
    """From when on it is complete, as far as the node ran; 0: it has none."""
    incidents: list[Incident]
    starts: Starts | None = None
    """Told only to who asks for a time after which there are no incidents: `ONLY_STARTS`."""

    def __post_init__(self) -> None:
        bring_up_to_date(self.incidents)


class IncidentFiles:
    """The files in one directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def unfinished(self) -> tuple[UnfinishedIncidents | None, int]:
        """What the last controller has left, and when it was known to run last."""
        path = self._directory / OPEN
        try:
            return from_json(path.read_bytes(), UnfinishedIncidents), int(path.stat().st_mtime * 1000)
        except (OSError, msgspec.MsgspecError):
            return None, 0

    def keep(self, ended: Sequence[bytes], unfinished: bytes | None) -> None:
        """Add what is over, and note what is not (None: as before) and that this node runs. Raises OSError."""
        make_directory(self._directory, 0o750)
        if ended:
            with (self._directory / ENDED).open("ab") as file:
                # The line before may have been cut short by a full disk.
                file.write(b"\n" + b"\n".join(ended))
            self._prune()
        if unfinished is None:
            os.utime(self._directory / OPEN)
        else:
            self._replace(OPEN, unfinished)

    def starts(self) -> Starts | None:
        """What was kept of them."""
        try:
            return from_json((self._directory / STARTS).read_bytes(), Starts)
        except (OSError, msgspec.MsgspecError):
            return None

    def keep_starts(self, starts: Starts) -> None:
        """Raises OSError."""
        make_directory(self._directory, 0o750)
        self._replace(STARTS, msgspec.json.encode(starts))

    def account(self, since: int) -> NodeIncidents:
        """Those that were not over by a time. Raises OSError."""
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
        """A first line with a time says up to when incidents were dropped."""
        path, oldest = self._directory / ENDED, int(time.time() * 1000) - AGE_MAX_MS
        with path.open("rb") as file:
            first = next(_read([file.readline() for _ in range(3)]), None)
        if path.stat().st_size <= BYTES_MAX and (first is None or first.ended >= oldest):
            return
        room = BYTES_MAX * 3 // 4
        kept: list[bytes] = []
        for line in reversed(self._lines()):
            if (incident := next(_read([line]), None)) is None:
                continue
            room -= len(line) + 1
            if incident.ended < oldest or (room < 0 and kept):
                kept.append(b"%d" % incident.ended)
                break
            kept.append(line)
        self._replace(ENDED, b"\n".join(reversed(kept)))

    def _replace(self, name: str, data: bytes) -> None:
        draft = self._directory / f"{name}.new"
        draft.write_bytes(data)
        draft.replace(self._directory / name)


def _read(lines: Sequence[bytes]) -> Iterator[Incident]:
    for line in lines:
        with suppress(msgspec.MsgspecError):
            incident = from_json(line, Incident)
            if incident.steps and incident.seen_by:
                yield incident
