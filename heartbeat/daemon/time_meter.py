"""Measures what a short deadtime has to allow for: how long this process stands still, and round trips to its peers.

It measures all the time once it was asked to, also after a restart: the longest pause may be a snapshot at night.
"""

import asyncio
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from heartbeat.file_changes import MeasuredDay
from heartbeat.packets import Echo
from ipc.decoding import from_json
from ipc.note import Note
from ipc.whole_files import replace_file

FILE = "times.json"
"""In the state directory; it is there while the node measures."""
LOOK_MS = 20
"""A pause is the time between two looks, so it is told as up to this much longer than it was."""
ECHO_MS = 1000
KEEP_MS = 60_000
DAYS_KEPT = 30
DAY_S = 86_400

Send = Callable[[str, int, bool], None]
"""Sends an Echo: to whom, when it was asked for, whether it is the answer."""


def _clock_us() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000


class TimeMeter:
    """Owns the measured days and their file."""

    def __init__(
        self, state: Path, peers: Callable[[], tuple[str, ...]], send: Send, note: Callable[[Note], None]
    ) -> None:
        """`peers`: those that may be sent an Echo now."""
        self._path = state / FILE
        self._peers = peers
        self._send = send
        self._note = note
        self._days: list[MeasuredDay] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._looked_ms = self._echo_at = self._keep_at = self._turn = 0
        self._writing: asyncio.Task[None] | None = None
        self._is_unwritten = False

    @property
    def days(self) -> tuple[MeasuredDay, ...] | None:
        """Oldest first; None while it does not measure."""
        return None if self._days is None else tuple(map(msgspec.structs.replace, self._days))

    def begin(self) -> None:
        """Go on measuring if an earlier process did."""
        try:
            self._days = from_json(self._path.read_bytes(), list[MeasuredDay])
        except FileNotFoundError:
            return
        except (OSError, msgspec.MsgspecError) as error:
            self._note(Note("warning", "times.unread", f"{self._path} can't be read, measuring begins anew: {error}"))
        self.switch(on=True)

    def switch(self, *, on: bool) -> None:
        """Measure from now on, or forget all."""
        self.close()
        self._days = (self._days or []) if on else None
        if on:
            self._looked_ms = self._keep_at = _clock_us() // 1000
            self._look()
        else:
            self._keep()

    def close(self) -> None:
        """Look no more."""
        if self._timer is not None:
            self._timer.cancel()

    def came(self, echo: Echo) -> None:
        """An Echo for this node. All nodes answer, whether they measure or not."""
        if not echo.is_answer:
            self._send(echo.sender.name, echo.asked_at_us, True)
        elif self._days and (took_us := _clock_us() - echo.asked_at_us) > self._days[-1].round_trip_us:
            self._days[-1].round_trip_us, self._days[-1].peer = took_us, echo.sender.name

    def _look(self) -> None:
        assert self._days is not None
        now, wall = _clock_us() // 1000, int(time.time())
        if not self._days or self._days[-1].day != wall // DAY_S:
            self._days = [*self._days[1 - DAYS_KEPT :], MeasuredDay(wall // DAY_S)]
        today, gap_ms, self._looked_ms = self._days[-1], now - self._looked_ms, now
        today.measured_ms += gap_ms
        if gap_ms > today.pause_ms:
            today.pause_ms, today.pause_at = gap_ms, wall
            if gap_ms > 2 * LOOK_MS:
                self._keep_at = now  # this very pause may cost the node its power
        if now >= self._echo_at and (peers := self._peers()):
            self._echo_at, self._turn = now + ECHO_MS, self._turn + 1
            self._send(peers[self._turn % len(peers)], _clock_us(), False)
        if now >= self._keep_at:
            self._keep_at = now + KEEP_MS
            self._keep()
        self._timer = asyncio.get_running_loop().call_later(LOOK_MS / 1000, self._look)

    def _keep(self) -> None:
        self._is_unwritten = True
        if self._writing is None or self._writing.done():
            self._writing = asyncio.get_running_loop().create_task(self._write())

    async def _write(self) -> None:
        """In a thread: a disk that hangs must cause no pause."""
        while self._is_unwritten:
            self._is_unwritten = False
            try:
                if self._days is None:
                    await asyncio.to_thread(self._path.unlink, missing_ok=True)
                else:
                    await asyncio.to_thread(replace_file, self._path, msgspec.json.encode(self._days))
            except OSError as error:
                self._note(Note("info", "times.unkept", f"{self._path} can't be written: {error.strerror}"))
