"""Measure process pauses and round-trip times to peers, to find the shortest safe deadtime.

Once enabled, measurement continues across restarts, because the longest pause may be rare, such as a nightly snapshot.
"""

import asyncio
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from heartbeat.file_changes import MeasuredDay
from heartbeat.packets import Echo
from ipc.files.atomic_write import replace_file
from ipc.log.record import Note
from ipc.transport.safe_decoding import from_json

FILE = "times.json"
"""The file in the state directory that holds the measurements. It exists only while measurement is enabled."""
SAMPLE_MS = 20
"""The sampling interval. A pause is measured between two samples, so it can be overestimated by this much."""
ECHO_MS = 1000
KEEP_MS = 60_000
DAYS_KEPT = 30
DAY_S = 86_400

Send = Callable[[str, int, bool], None]
"""A function that sends an `Echo`, given the recipient, the request time and whether it is a reply."""


def _clock_us() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000


class TimeMeter:
    """Records each day's longest daemon stall and longest network round-trip time, and saves them to a file."""

    def __init__(
        self, state: Path, peers: Callable[[], tuple[str, ...]], send: Send, note: Callable[[Note], None]
    ) -> None:
        """Create the meter for daemon stalls and round-trip times.

        `peers` returns the nodes to which an `Echo` can currently be sent.
        """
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
        """The daily measurements, oldest first, or None if measurement is disabled."""
        return None if self._days is None else tuple(map(msgspec.structs.replace, self._days))

    def begin(self) -> None:
        """Resume the latency measurements if they were enabled before the daemon restarted."""
        try:
            self._days = from_json(self._path.read_bytes(), list[MeasuredDay])
        except FileNotFoundError:
            return
        except (OSError, msgspec.MsgspecError) as error:
            self._note(
                Note(
                    "warning", "times.unread", f"Cannot read {self._path}; restarting the timing measurements: {error}"
                )
            )
        self.switch(on=True)

    def switch(self, *, on: bool) -> None:
        """Enable the latency measurements or, if `on` is false, disable them and delete the results."""
        self.close()
        self._days = (self._days or []) if on else None
        if on:
            self._looked_ms = self._keep_at = _clock_us() // 1000
            self._sample()
        else:
            self._schedule_write()

    def close(self) -> None:
        """Stop taking latency measurements."""
        if self._timer is not None:
            self._timer.cancel()

    def on_echo(self, echo: Echo) -> None:
        """Handle a packet that measures round-trip time.

        Always answer a peer's request, even if measurement is disabled here. For a reply to this node's own request,
        record the round-trip time.
        """
        if not echo.is_answer:
            self._send(echo.sender.name, echo.asked_at_us, True)
        elif self._days and (took_us := _clock_us() - echo.asked_at_us) > self._days[-1].round_trip_us:
            self._days[-1].round_trip_us, self._days[-1].peer = took_us, echo.sender.name

    def _sample(self) -> None:
        assert self._days is not None
        now, wall = _clock_us() // 1000, int(time.time())
        if not self._days or self._days[-1].day != wall // DAY_S:
            self._days = [*self._days[1 - DAYS_KEPT :], MeasuredDay(wall // DAY_S)]
        today, gap_ms, self._looked_ms = self._days[-1], now - self._looked_ms, now
        today.measured_ms += gap_ms
        if gap_ms > today.pause_ms:
            today.pause_ms, today.pause_at = gap_ms, wall
            if gap_ms > 2 * SAMPLE_MS:
                self._keep_at = now  # save now, because this pause may get the node fenced
        if now >= self._echo_at and (peers := self._peers()):
            self._echo_at, self._turn = now + ECHO_MS, self._turn + 1
            self._send(peers[self._turn % len(peers)], _clock_us(), False)
        if now >= self._keep_at:
            self._keep_at = now + KEEP_MS
            self._schedule_write()
        self._timer = asyncio.get_running_loop().call_later(SAMPLE_MS / 1000, self._sample)

    def _schedule_write(self) -> None:
        self._is_unwritten = True
        if self._writing is None or self._writing.done():
            self._writing = asyncio.get_running_loop().create_task(self._write())

    async def _write(self) -> None:
        """Write the measurements in a thread, so that a hung disk does not pause the daemon."""
        while self._is_unwritten:
            self._is_unwritten = False
            try:
                if self._days is None:
                    await asyncio.to_thread(self._path.unlink, missing_ok=True)
                else:
                    await asyncio.to_thread(replace_file, self._path, msgspec.json.encode(self._days))
            except OSError as error:
                self._note(Note("info", "times.unkept", f"Cannot write {self._path}: {error.strerror}"))
