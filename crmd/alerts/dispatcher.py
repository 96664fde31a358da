"""Has alerts run beside the controller, which waits for none of them."""

from __future__ import annotations

import asyncio
import os
import socket
import subprocess
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime

import msgspec

from cib.document import Document
from crmd.alerts.configuration import AlertTarget, alerts
from crmd.alerts.environment import variables
from crmd.alerts.events import AlertEvent
from crmd.alerts.running import USERS, AlertEnded, AlertRun, user
from crmd.alerts.watching import AlertWatch
from crmd.events import CibPatched, CibReplaced, Effect, Event
from ipc.counted_notes import CountedNotes
from ipc.directories import NodeDirectories
from ipc.module_command import child_command
from ipc.note import Note
from ipc.output import rotation_waits
from ipc.units import WallSeconds
from lrmd.agent_environment import base_environment

MAX_OPEN = 200
"""Runs that are not over yet, those that wait included; what comes while there are so many is left out."""
LINE_MAX = 1 << 20
"""Of the worker's answers."""


class Alerts:
    """Looks at what the controller does, and tells it to whom the configuration names."""

    def __init__(
        self, node: str, directories: NodeDirectories, note: Callable[[Note], None], command: Sequence[str] = ()
    ) -> None:
        """`command` starts another process than ours, for tests."""
        self._watch = AlertWatch(node)
        self._note = note
        self._counted = CountedNotes(note)
        self._command = list(command) or child_command("crmd.alerts.worker")
        self._environment = base_environment(os.environ, directories, directories.run / "commands")
        self._alerts: tuple[AlertTarget, ...] | None = None
        """None: the configuration has to be read."""
        self._sequence = 0
        self._open: set[int] = set()
        self._waiting: asyncio.Queue[AlertRun | None] = asyncio.Queue()
        """None: only have the process ready, so that it is not started in the middle of a recovery."""
        self._writer: asyncio.StreamWriter | None = None
        self._listening: asyncio.Task[None] | None = None

    def saw(self, event: Event, effects: Sequence[Effect], document: Document, *, is_dc: bool) -> None:
        """The controller dealt with an event. What is to be told is told after it has done what came of it."""
        if self._alerts is None or any(_may_configure(effect) for effect in effects):
            self._alerts = alerts(document)
            if self._alerts and self._writer is None:
                self._waiting.put_nowait(None)
        wanted, now = self._alerts, time.time()
        attributes = is_dc and any("attribute" in alert.kinds for alert in wanted)
        self.tell(self._watch.see(event, effects, document, WallSeconds(int(now)), attributes=attributes))

    def wants_health(self) -> bool:
        """Return whether an alert is configured for health findings."""
        return any("health" in alert.kinds for alert in self._alerts or ())

    def tell(self, events: list[AlertEvent]) -> None:
        """Tell what has just happened."""
        if events and self._alerts:
            asyncio.get_running_loop().call_soon(self._tell, events, self._alerts, datetime.now().astimezone())

    def _tell(self, events: list[AlertEvent], wanted: tuple[AlertTarget, ...], at: datetime) -> None:
        for event in events:
            for alert in wanted:
                if alert.wants(event):
                    self._put(alert, event, at)

    def _put(self, alert: AlertTarget, event: AlertEvent, at: datetime) -> None:
        if len(self._open) >= MAX_OPEN:
            text = f"alert {alert.id} is not told of a {event.kind} event: {MAX_OPEN} runs of alerts are not over yet"
            self._counted.tell("dropped", Note("warning", "alert.dropped", text, {"alert": alert.id}))
            return
        self._sequence += 1
        self._open.add(self._sequence)
        environment = self._environment | variables(alert, event, self._sequence, at)
        self._waiting.put_nowait(AlertRun(self._sequence, alert.id, alert.path, alert.timeout_ms, environment))

    async def run(self) -> None:
        """Give the process what is to be run, until cancelled; then it has the rest, and ends when that is done."""
        try:
            while True:
                await self._give(await self._waiting.get())
        finally:
            while not self._waiting.empty():
                await self._give(self._waiting.get_nowait())
            if self._listening is not None:
                self._listening.cancel()
            if self._writer is not None:
                self._writer.close()
                with suppress(OSError):
                    await self._writer.wait_closed()

    async def _give(self, run: AlertRun | None) -> None:
        try:
            if self._writer is None:
                self._writer = await self._start()
            if run is not None:
                self._writer.write(msgspec.json.encode(run) + b"\n")
                await self._writer.drain()
        except OSError as error:
            self._open.clear()
            self._counted.tell("lost", Note("error", "alert.lost", f"an alert could not be run: {error}"))

    async def _start(self) -> asyncio.StreamWriter:
        process, ours = self._worker()
        reader, writer = await asyncio.open_connection(sock=ours, limit=LINE_MAX)
        self._listening = asyncio.create_task(self._listen(reader, process))
        if user() not in ("", USERS[0]):
            text = f"this machine has no user {USERS[0]}: alerts are run as {user()}"
            self._note(Note("warning", "alert.user", text))
        return writer

    def _worker(self) -> tuple[subprocess.Popen[bytes], socket.socket]:
        # No child of asyncio's: those are killed when the loop ends, and this one has to finish what it is at.
        ours, theirs = socket.socketpair()
        with theirs, rotation_waits():
            return subprocess.Popen(self._command, stdin=theirs.fileno(), start_new_session=True), ours

    async def _listen(self, reader: asyncio.StreamReader, process: subprocess.Popen[bytes]) -> None:
        with suppress(OSError):
            while line := await reader.readline():
                self._ended(msgspec.json.decode(line, type=AlertEnded))
        if self._writer is not None:
            self._writer.close()
            self._writer = None
        code = await asyncio.to_thread(process.wait)
        text = f"the process that runs alerts ended, with {len(self._open)} that were not over"
        self._open.clear()
        self._counted.tell("lost", Note("error", "alert.lost", text, {"exit": code}))

    def _ended(self, ended: AlertEnded) -> None:
        self._open.discard(ended.sequence)
        fields: dict[str, str | int | bool] = {"alert": ended.alert, "took_ms": ended.took_ms}
        if not ended.problem:
            self._note(Note("info", "alert.told", f"alert {ended.alert} was told", fields))
            return
        said = ended.output.strip().rpartition("\n")[2]
        text = f"alert {ended.alert} failed: {ended.problem}" + (f" ({said})" if said else "")
        self._counted.tell(f"failed {ended.alert}", Note("warning", "alert.failed", text, fields))


def _may_configure(effect: Effect) -> bool:
    return isinstance(effect, CibReplaced) or (isinstance(effect, CibPatched) and effect.patch.changes_configuration)
