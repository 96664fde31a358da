"""Sends alerts to a worker process, so that the controller never waits for an alert agent."""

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
from crmd.alerts.agent_runner import USERS, AlertEnded, AlertRun, user
from crmd.alerts.configuration import AlertTarget, alerts
from crmd.alerts.environment import variables
from crmd.alerts.event_detection import AlertWatch
from crmd.alerts.events import AlertEvent
from crmd.events import CibPatched, CibReplaced, Effect, Event
from ipc import entry_points
from ipc.access.secret_masking import MASK, is_masked, masked_output, masked_url
from ipc.files.node_directories import NodeDirectories
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note
from ipc.log.rotation import sighup_blocked
from ipc.module_command import child_command
from ipc.time_units import WallSeconds
from lrmd.agent_environment import base_environment

MAX_OPEN = 200
"""The maximum number of queued and running alerts. Further alerts are dropped."""
LINE_MAX = 1 << 20
"""The maximum length of a reply line from the worker, in bytes."""


class AlertDispatcher:
    """Watches the controller's events, and queues a run of each alert agent that is configured for the event."""

    def __init__(
        self, node: str, directories: NodeDirectories, note: Callable[[Note], None], command: Sequence[str] = ()
    ) -> None:
        """Create the alert dispatcher. Tests can pass `command` to replace the process that runs the alert agents."""
        self._watch = AlertWatch(node)
        self._note = note
        self._counted = RateLimitedLog(note)
        self._command = list(command) or child_command(entry_points.ALERT_WORKER)
        self._environment = base_environment(os.environ, directories, directories.run / "commands")
        self._alerts: tuple[AlertTarget, ...] | None = None
        """The configured alerts, or None until the configuration has been read."""
        self._sequence = 0
        self._open: dict[int, AlertTarget] = {}
        self._waiting: asyncio.Queue[AlertRun | None] = asyncio.Queue()
        """Queued agent runs. None only starts the worker, so that it need not be started during a recovery."""
        self._writer: asyncio.StreamWriter | None = None
        self._listening: asyncio.Task[None] | None = None

    def observe(self, event: Event, effects: Sequence[Effect], document: Document, *, is_dc: bool) -> None:
        """Queue the alerts for an event that the controller handled.

        They are sent only after the controller's own I/O for that event has been performed.
        """
        if self._alerts is None or any(_may_change_configuration(effect) for effect in effects):
            self._alerts = alerts(document)
            if self._alerts and self._writer is None:
                self._waiting.put_nowait(None)
        wanted, now = self._alerts, time.time()
        attributes = is_dc and any("attribute" in alert.kinds for alert in wanted)
        self.dispatch(self._watch.detect(event, effects, document, WallSeconds(int(now)), attributes=attributes))

    def wants_health(self) -> bool:
        """Return whether an alert is configured for health findings."""
        return any("health" in alert.kinds for alert in self._alerts or ())

    def dispatch(self, events: list[AlertEvent]) -> None:
        """Add a timestamp to each event, and queue it for every alert agent that is configured to receive it."""
        if events and self._alerts:
            asyncio.get_running_loop().call_soon(self._dispatch, events, self._alerts, datetime.now().astimezone())

    def _dispatch(self, events: list[AlertEvent], wanted: tuple[AlertTarget, ...], at: datetime) -> None:
        for event in events:
            for alert in wanted:
                if alert.wants(event):
                    self._put(alert, event, at)

    def _put(self, alert: AlertTarget, event: AlertEvent, at: datetime) -> None:
        if len(self._open) >= MAX_OPEN:
            text = f"dropped a {event.kind} event for alert {alert.id}: {MAX_OPEN} alerts are already queued or running"
            self._counted.log("dropped", Note("warning", "alert.dropped", text, {"alert": alert.id}))
            return
        self._sequence += 1
        self._open[self._sequence] = alert
        environment = self._environment | variables(alert, event, self._sequence, at)
        self._waiting.put_nowait(AlertRun(self._sequence, alert.id, alert.path, alert.timeout_ms, environment))

    async def run(self) -> None:
        """Send queued alerts to the worker process that runs the alert agents.

        When this coroutine is cancelled, the worker finishes the remaining alerts and exits.
        """
        try:
            while True:
                await self._send_to_worker(await self._waiting.get())
        finally:
            while not self._waiting.empty():
                await self._send_to_worker(self._waiting.get_nowait())
            if self._listening is not None:
                self._listening.cancel()
            if self._writer is not None:
                self._writer.close()
                with suppress(OSError):
                    await self._writer.wait_closed()

    async def _send_to_worker(self, run: AlertRun | None) -> None:
        try:
            if self._writer is None:
                self._writer = await self._start()
            if run is not None:
                self._writer.write(msgspec.json.encode(run) + b"\n")
                await self._writer.drain()
        except OSError as error:
            self._open.clear()
            self._counted.log("lost", Note("error", "alert.lost", f"an alert could not be run: {error}"))

    async def _start(self) -> asyncio.StreamWriter:
        process, ours = self._worker()
        reader, writer = await asyncio.open_connection(sock=ours, limit=LINE_MAX)
        self._listening = asyncio.create_task(self._listen(reader, process))
        if user() not in ("", USERS[0]):
            text = f"user {USERS[0]} does not exist on this node, so alert agents run as {user()}"
            self._note(Note("warning", "alert.user", text))
        return writer

    def _worker(self) -> tuple[subprocess.Popen[bytes], socket.socket]:
        # asyncio would kill its own child when the loop ends, but the worker must finish its alerts.
        ours, theirs = socket.socketpair()
        with theirs, sighup_blocked():
            return subprocess.Popen(self._command, stdin=theirs.fileno(), start_new_session=True), ours

    async def _listen(self, reader: asyncio.StreamReader, process: subprocess.Popen[bytes]) -> None:
        with suppress(OSError):
            while line := await reader.readline():
                self._ended(msgspec.json.decode(line, type=AlertEnded))
        if self._writer is not None:
            self._writer.close()
            self._writer = None
        code = await asyncio.to_thread(process.wait)
        text = f"the alert worker exited unexpectedly (unfinished alerts: {len(self._open)})"
        self._open.clear()
        self._counted.log("lost", Note("error", "alert.lost", text, {"exit": code}))

    def _ended(self, ended: AlertEnded) -> None:
        alert = self._open.pop(ended.sequence, None)
        fields: dict[str, str | int | bool] = {"alert": ended.alert, "took_ms": ended.took_ms}
        if not ended.problem:
            self._note(Note("info", "alert.told", f"alert {ended.alert} was sent", fields))
            return
        said = _masked(ended.output, alert).strip().rpartition("\n")[2]
        text = f"alert {ended.alert} failed: {ended.problem}" + (f" ({said})" if said else "")
        self._counted.log(f"failed {ended.alert}", Note("warning", "alert.failed", text, fields))


def _masked(output: str, alert: AlertTarget | None) -> str:
    """Return an alert agent's output without the secrets in its recipient and attributes."""
    if alert is not None:
        output = output.replace(alert.recipient, masked_url(alert.recipient) or alert.recipient)
        for value in (value for name, value in alert.variables.items() if value and is_masked(name, value)):
            output = output.replace(value, MASK)
    return masked_output(output)


def _may_change_configuration(effect: Effect) -> bool:
    return isinstance(effect, CibReplaced) or (isinstance(effect, CibPatched) and effect.patch.changes_configuration)
