"""Simulates failures every night in a low-priority process on the DC, and sends an alert about new risks.

The other members fetch the result, so that a new DC has a baseline and knows whether the drill has already run.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from pathlib import Path

import msgspec

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options, nodes
from cib.document import Document
from crmd.alerts.events import AlertEvent, drill_event
from crmd.daemon.background_job import run_job
from crmd.incidents.last_drill_result import (
    LAST_DRILL,
    Drilled,
    decode_drill_reply,
    decode_drill_result,
    load_drill_result,
    newest_drill,
    save_drill_result,
)
from crmd.messages import ClientReply, ClusterState, Output, ReadIncidents
from ipc import entry_points
from ipc.log.record import Note
from ipc.module_command import child_command

DRILL_CLIENT = -2
"""The internal client number for fetching drill results from other members."""
LATE_MAX = timedelta(hours=3)
"""A missed drill still runs if it is overdue by no more than this."""
BUSY_MAX = timedelta(minutes=30)
"""How long to wait for the cluster to become idle, because the drill ignores actions in progress."""
LONGEST_S = 1800.0
ANSWER_S = 30.0


class NightlyDrill:
    """Schedules the nightly drill, a simulation of cluster failures, and holds its latest known result."""

    def __init__(
        self,
        directory: Path,
        now: Callable[[], tuple[ClusterState, Document]],
        ask: Callable[[ReadIncidents], None],
        tell: Callable[[list[AlertEvent]], None],
        note: Callable[[Note], None],
        clock: Callable[[], datetime] = lambda: datetime.now().astimezone(),
        command: Sequence[str] = (),
    ) -> None:
        """Create the task that runs the nightly failure simulation (drill).

        `ask` submits a client request, and tests can pass `command` to replace the drill process.
        """
        self._directory, self._now, self._ask, self._send_alerts, self._note = directory, now, ask, tell, note
        self._clock, self._began = clock, clock()
        self._command = list(command) or child_command(entry_points.NIGHTLY_DRILL)
        self._last: Drilled | None = None
        self._tried: datetime | None = None
        """The scheduled time of the last drill that this node started. A failed drill is not retried."""
        self._asked = 0
        self._waiting: asyncio.Future[ClientReply] | None = None

    async def run(self) -> None:
        """Run the nightly failure simulation (drill) whenever it is due.

        The schedule is evaluated every minute, because `drill-time` or the system time may change, or another node may
        become the DC.
        """
        while True:
            await asyncio.sleep(60 - self._clock().second)
            await self.run_if_due()

    def due(self) -> datetime | None:
        """Return the time for which the latest nightly drill was scheduled, if this node still needs its result.

        Return None if the drill is disabled, already done or attempted, or too long overdue.
        """
        now = self._clock()
        try:
            hour, minute = EffectiveOptions(cluster_options(self._now()[1]).values).text("drill-time").split(":")
            at = now.replace(hour=int(hour), minute=int(minute), second=0, microsecond=0)
        except ValueError, OverflowError:  # drill-time=never
            return None
        at -= timedelta(days=at > now)
        last = newest_drill([self._last], int(now.timestamp()))
        is_done = at == self._tried or (last is not None and last.at >= at.timestamp())
        return None if is_done or now - at > LATE_MAX else at

    async def run_if_due(self) -> None:
        """Obtain the result of the nightly failure simulation (drill) if it is due.

        The DC runs the simulation, and the other nodes only fetch the result.
        """
        if self.due() is None:
            return
        await self._learn(await asyncio.to_thread(load_drill_result, self._directory), is_kept=True)
        state, at = self._now()[0], self.due()
        if at is None or not state.dc or not state.quorate:
            return
        if state.dc != state.node:
            await self._learn(await self._fetch_result(state.dc))
        elif state.idle or self._clock() - at >= BUSY_MAX:
            for member in state.members:
                await self._learn(await self._fetch_result(member) if member != state.node else None)
            # A cluster that was created after the scheduled time has not missed a drill.
            if self.due() == at and (self._last is not None or self._began < at + timedelta(minutes=1)):
                self._tried = at
                await self._drill()

    def on_reply(self, reply: ClientReply) -> None:
        """Deliver a member's reply to the pending request."""
        if reply.id == self._asked and self._waiting is not None and not self._waiting.done():
            self._waiting.set_result(reply)

    async def _fetch_result(self, member: str) -> Drilled | None:
        self._asked += 1
        self._waiting = asyncio.get_running_loop().create_future()
        self._ask(ReadIncidents(self._asked, member, LAST_DRILL))
        with suppress(TimeoutError):
            reply = await asyncio.wait_for(self._waiting, ANSWER_S)
            return await asyncio.to_thread(decode_drill_reply, reply.out) if isinstance(reply, Output) else None
        return None

    async def _learn(self, drilled: Drilled | None, *, is_kept: bool = False) -> None:
        if drilled is not None and newest_drill([self._last, drilled], int(self._clock().timestamp())) is drilled:
            self._last = drilled
            if not is_kept:
                await self._keep(drilled)

    async def _keep(self, drilled: Drilled) -> None:
        try:
            await asyncio.to_thread(save_drill_result, self._directory, drilled)
        except OSError as error:
            self._note(Note("notice", "drill.not_kept", f"cannot save the result of the nightly drill: {error}"))

    async def _drill(self) -> None:
        found = await self._simulate()
        if isinstance(found, str):
            self._note(Note("warning", "drill.failed", f"the nightly drill could not be run: {found}"))
            return
        state = self._now()[0]
        if state.dc != state.node or not state.quorate:
            self._tried = None  # The cluster changed during the drill, so the next DC repeats it.
            return
        if found.alert:
            self._note(Note("warning", "drill.worse", f"the nightly drill found that {found.alert}"))
            self._send_alerts([drill_event(found.about, _id_of(self._now()[1], found.about), found.alert)])
        else:
            self._note(Note("info", "drill.done", "the nightly drill found no new risks"))
        self._last = found
        await self._keep(found)

    async def _simulate(self) -> Drilled | str:
        """Run the drill process and return its result or an error message."""
        out, error = await run_job(self._command, msgspec.json.encode(self._last), LONGEST_S)
        return await asyncio.to_thread(decode_drill_result, out) or error


def _id_of(document: Document, name: str) -> str:
    return next((node.id for node in nodes(document) if node.uname == name), name)
