"""Runs the health check in the background on the DC.

The check is *attended* while a client or an alert uses its result, and then follows every change. Otherwise only the
scheduler uses it, to prefer ready nodes, and it runs rarely.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress

import msgspec

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options, resources
from cib.document import Document
from cib.typed_views.status_view import node_states, remote_states
from crmd.alerts.events import AlertEvent
from crmd.alerts.health_changes import HealthChanges
from crmd.daemon.background_job import run_job
from crmd.health_report import EXPIRE_HEALTH, HealthReport, HealthRun
from crmd.messages import ClusterState, Output
from ipc import entry_points
from ipc.log.record import Note
from ipc.module_command import child_command
from ipc.transport.safe_decoding import from_json

DEMAND_S = 3600.0
"""How long the check stays attended after the last request for its result."""
UNATTENDED_S = 300.0
"""The pause between two unattended runs, unless `health-check-interval` is longer."""
PAUSE_MIN_S = 10.0
"""The shortest pause between two runs, however often the result is expired."""
BUSY_MAX_S = 30.0
"""How long a run waits for a transition to end, so that it does not slow down a failover."""
TIMEOUT_S = 180.0
POLL_S = 2.0


async def _run_check(with_problems: bool) -> tuple[bytes, str]:
    options = ["--problems"] if with_problems else []
    return await run_job([*child_command(entry_points.HEALTH_CHECK), *options], b"", TIMEOUT_S)


def _has_movable_server(document: Document) -> bool:
    """Return whether a server fails over between nodes, so that the nodes' readiness can affect its placement."""
    paths = ("configuration/resources/primitive", "configuration/resources/group/primitive")
    movable = {each.get("id") for path in paths for each in document.root.iterfind(path)}
    return any(each.id in movable and each.runs_a_server for each in resources(document))


def _joined_nodes(document: Document) -> set[tuple[str, int]]:
    """Return the online members and remote nodes, with the times that distinguish their incarnations."""
    members = {(each.uname, each.crmd) for each in node_states(document) if each.crmd and each.join == "member"}
    return members | {(each.name, each.in_ccm) for each in remote_states(document) if each.in_ccm}


class HealthMonitor:
    """Runs the cluster health check in the background when it is due, and keeps the last result."""

    def __init__(
        self,
        cluster: Callable[[], tuple[ClusterState, Document]],
        has_alert: Callable[[], bool],
        alert: Callable[[list[AlertEvent]], None],
        note: Callable[[Note], None],
        clock: Callable[[], float] = time.monotonic,
        run_check: Callable[[bool], Awaitable[tuple[bytes, str]]] = _run_check,
    ) -> None:
        self._cluster, self._has_alert, self._alert, self._note = cluster, has_alert, alert, note
        self._clock, self._run_check = clock, run_check
        self._report = HealthReport(b"")
        self._changes = HealthChanges()
        self._requested_at = self._finished_at = -math.inf
        self._due_since = math.inf
        self._checked: tuple[int, ...] = ()
        """The membership view and configuration version of the last run. Empty once its result has been expired."""
        self._checked_nodes: set[tuple[str, int]] | None = None
        """The nodes that were online at the last run. None once a client has expired its result."""
        self._has_server: tuple[tuple[int, ...], bool] = ((), False)
        """A configuration version, and the result of `_has_movable_server` for it."""
        self._wakeup = asyncio.Event()

    def answer(self, request: int) -> Output:
        """Answer a client's request to read the last health check result (READ_HEALTH) or to discard it
        (EXPIRE_HEALTH).

        This never waits for a check to finish.
        """
        if request == EXPIRE_HEALTH:
            self._checked, self._checked_nodes = (), None
            return Output(0, 0, b"")
        if not self._is_attended():
            self._finished_at = -math.inf  # An unattended result has not followed the changes.
        self._requested_at = self._clock()
        self._wakeup.set()
        return Output(0, 0, msgspec.json.encode(self._current()))

    def expire(self) -> None:
        """Schedule the next attended health check early, because the last result may be outdated."""
        self._checked = ()

    async def run(self) -> None:
        """Run the health check whenever it is due, until cancelled."""
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(POLL_S):
                    await self._wakeup.wait()
            self._wakeup.clear()
            await self.run_if_due()

    async def run_if_due(self) -> None:
        """Run the health check once if it is due."""
        now, has_alert = self._clock(), self._has_alert()
        if not has_alert:
            self._changes = HealthChanges()
        state, document = self._cluster()
        if state.dc != state.node:
            self._finished_at, self._changes = -math.inf, HealthChanges()
            return
        if not (self._is_attended() or self._scheduler_needs_result(state, document)):
            return
        inputs, interval = (state.view, *state.cib_version[:2]), self._interval()
        is_current = inputs == self._checked
        if interval and not self._is_attended():
            # A node that has just joined counts as ready until it has been checked.
            is_current = self._checked_nodes is not None and _joined_nodes(document) <= self._checked_nodes
            interval = max(interval, UNATTENDED_S)
        pause = max(interval if is_current else 0, PAUSE_MIN_S)
        if not interval or now - self._finished_at < pause:
            return
        self._due_since = min(self._due_since, now)
        if state.idle or now - self._due_since >= BUSY_MAX_S:
            self._checked, self._checked_nodes, self._due_since = inputs, _joined_nodes(document), math.inf
            self._finish(state.cib_version[:2], *await self._run_check(has_alert))

    def _is_attended(self) -> bool:
        return self._has_alert() or self._clock() - self._requested_at <= DEMAND_S

    def _scheduler_needs_result(self, state: ClusterState, document: Document) -> bool:
        if self._has_server[0] != (version := state.cib_version[:2]):
            self._has_server = version, _has_movable_server(document)
        return self._has_server[1]

    def _finish(self, configuration: tuple[int, ...], output: bytes, error: str) -> None:
        self._finished_at = self._clock()
        try:
            run = from_json(output, HealthRun)
        except msgspec.MsgspecError:
            text = f"the background health check failed: {error}"
            if text != self._report.reason:
                self._note(Note("warning", "health.failed", text))
            self._report = HealthReport(b"", text)
            self._alert(self._changes.failed(text))
        else:
            self._report = HealthReport(
                run.findings, failover=run.failover, replication=run.replication, configuration=configuration
            )
            self._alert(self._changes.checked(run.problems))

    def _current(self) -> HealthReport:
        interval = self._interval()
        if not interval:
            return HealthReport(b"", "the background health check is disabled (health-check-interval=0)")
        if self._clock() - self._finished_at > interval + BUSY_MAX_S + TIMEOUT_S:
            return HealthReport(b"", "the background health check has not finished yet", is_pending=True)
        return self._report

    def _interval(self) -> float:
        return EffectiveOptions(cluster_options(self._cluster()[1]).values).milliseconds("health-check-interval") / 1000
