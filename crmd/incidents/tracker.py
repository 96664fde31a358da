"""Queries the scheduler process for service states after each change, stores incidents and sends service alerts."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial

import msgspec

from cib.document import Document
from crmd.alerts.events import AlertEvent, service_event
from crmd.events import Effect, Event
from crmd.incidents.operation_timings import Starts
from crmd.incidents.outage_detection import IncidentBuilder, UnfinishedIncidents
from crmd.incidents.recorder import PAUSE_MS, IncidentRecorder
from crmd.incidents.storage import IncidentFiles
from ipc.files.background_writer import BackgroundWriter
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note
from pengine.causes.incident_events import Result
from pengine.explain.availability_types import Service
from pengine.wire import Look, Seen, Trace

PAUSE_S = PAUSE_MS / 1000
PAUSE_FACTOR = 10
"""While changes keep arriving, the pause between queries is this multiple of the last query's duration."""
ALIVE_S = 60.0
"""The interval for recording that this node is running. It bounds the start of an outage if all nodes crash."""
WAITING_MAX = 256
"""The maximum number of queued writes of ended incidents. Further incidents are lost."""
CLOSE_S = 0.5
PRUNE_ABOVE = 256
"""The least number of operation timings at which those of deleted resources are dropped."""

Ask = Callable[[Look | Trace], Awaitable[Seen | None]]


class IncidentTracker:
    """Runs `IncidentRecorder` inside the daemon, and performs its scheduler queries, file I/O and alerts."""

    def __init__(
        self,
        node: str,
        deadtime_ms: int,
        files: IncidentFiles,
        look: Ask,
        tell: Callable[[list[AlertEvent]], None],
        note: Callable[[Note], None],
    ) -> None:
        """Create the incident tracker.

        `look` queries the scheduler process about the current CIB, and returns None if that process is unavailable.
        """
        self._node = node
        self._files = files
        self._query = look
        self._send_alerts = tell
        self._counted = RateLimitedLog(note)
        self._recorder = IncidentRecorder(node, deadtime_ms)
        self._changed = asyncio.Event()
        self._reported: dict[str, tuple[str, bool]] | None = None
        self._writer = BackgroundWriter(WAITING_MAX)
        self._written = b""
        self._starts = Starts(_wall_ms() // 1000)
        self._prune_above = PRUNE_ABOVE

    @property
    def seen(self) -> Seen | None:
        """The last known state of the services."""
        return self._recorder.seen

    def observe(self, event: Event, effects: Sequence[Effect], document: Document, now: int) -> None:
        """Record an event that the controller handled at monotonic time `now`."""
        if self._recorder.observe(event, effects, document, _wall_ms(), now):
            self._changed.set()

    async def run(self) -> None:
        """Load the saved state, then update and store incidents after each change, until cancelled."""
        try:
            await self._track()
        finally:
            self._writer.wait(CLOSE_S)

    async def _track(self) -> None:
        kept, alive_at = await asyncio.to_thread(self._files.unfinished)
        chronicle = IncidentBuilder(self._node, kept or UnfinishedIncidents(_wall_ms()), alive_at)
        if (starts := await asyncio.to_thread(self._files.starts)) is not None:
            self._starts = starts
        pause_s, looked = PAUSE_S, False
        while True:
            with suppress(TimeoutError):
                await asyncio.wait_for(self._changed.wait(), ALIVE_S)
            if not self._changed.is_set():
                self._keep([], chronicle if looked else None)
                if self._recorder.state is not None and self._recorder.state.idle and not chronicle.untraced:
                    await self._query(Trace((), forget_before=_wall_ms() - int(ALIVE_S * 1000)))
                continue
            await asyncio.sleep(pause_s)
            begun = time.monotonic()
            looked = await self._update_once(chronicle) or looked
            pause_s = max(PAUSE_S, PAUSE_FACTOR * (time.monotonic() - begun)) if self._changed.is_set() else PAUSE_S
            await self._trace(chronicle)

    async def _update_once(self, chronicle: IncidentBuilder) -> bool:
        self._changed.clear()
        state, request = self._recorder.state, self._recorder.state_query(_wall_ms())
        if state is None or request is None:
            return False
        seen = await self._query(request)
        ended = self._recorder.apply_states(chronicle, seen)
        if seen is None or ended is None:
            if seen is None:
                self._changed.set()
            else:
                self._counted.log(
                    "look",
                    Note(
                        "warning",
                        "incidents.unseen",
                        f"cannot determine the service states, so incidents are not being recorded: {seen.trouble}",
                    ),
                )
            return False
        self._alert_on_changes(seen.services, seen.state, is_dc=state.dc == self._node)
        self._keep([msgspec.json.encode(each) for each in ended], chronicle)
        if seen.results:
            self._prune_starts()
            await asyncio.to_thread(self._keep_starts, seen.results)
        return True

    async def _trace(self, chronicle: IncidentBuilder) -> None:
        while (request := self._recorder.trace(chronicle)) is not None:
            if (answer := await self._query(request)) is None:
                self._changed.set()
                return
            if answer.trouble:
                text = f"the cause of an incident could not be determined: {answer.trouble}"
                self._counted.log("trace", Note("warning", "incidents.untraced", text))
            if answer.causes:
                ended = self._recorder.apply_causes(chronicle, answer.causes)
                self._keep([msgspec.json.encode(each) for each in ended], chronicle)

    def _prune_starts(self) -> None:
        """Drop the timings of deleted resources, but only once the timings have doubled, as this reads the CIB."""
        if len(self._starts.operations) > self._prune_above and self._recorder.document is not None:
            self._starts.forget_deleted(self._recorder.document)
            self._prune_above = max(PRUNE_ABOVE, 2 * len(self._starts.operations))

    def _keep_starts(self, results: Sequence[Result]) -> None:
        if self._starts.record(results):
            copy = msgspec.json.decode(msgspec.json.encode(self._starts), type=Starts)
            self._writer.submit(partial(self._files.keep_starts, copy), "starts")

    def _alert_on_changes(self, services: Sequence[Service], state: str, *, is_dc: bool) -> None:
        """Send alerts for services whose state has changed, if this node is the DC.

        Other nodes only remember the states, so that they can detect changes if they become the DC.
        """
        before, self._reported = self._reported, {each.name: (each.state, each.is_served) for each in services}
        if before is not None and is_dc:
            changed = [each for each in services if before.get(each.name, ("runs", True)) != self._reported[each.name]]
            self._send_alerts([service_event(each, state) for each in changed])

    def _keep(self, ended: list[bytes], chronicle: IncidentBuilder | None) -> None:
        """Save the ended and open incidents in the background, so that a stalled disk delays no alert.

        Nothing is saved while `chronicle` is None, which means that the service states have not been received since
        startup.
        """
        if chronicle is None:
            return
        unfinished = msgspec.json.encode(chronicle.unfinished)
        loop = asyncio.get_running_loop()

        def write() -> None:
            try:
                self._files.keep(ended, unfinished if unfinished != self._written else None)
                self._written = unfinished
            except OSError as error:
                self._written = b""
                with suppress(RuntimeError):  # The event loop has closed.
                    loop.call_soon_threadsafe(self._log_loss, str(error))

        if not self._writer.submit(write, None if ended else "open"):
            self._log_loss("the disk is not responding")

    def _log_loss(self, reason: str) -> None:
        self._counted.log("disk", Note("info", "incidents.lost", f"cannot save the incident records: {reason}"))


def _wall_ms() -> int:
    return time.time_ns() // 1_000_000
