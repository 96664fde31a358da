"""Rolls back an abandoned live drill on the DC, by performing the steps that `DrillWatch` returns."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable
from contextlib import suppress

from cib.configuration import node_id
from cib.document import Document
from cib.typed_views.transient_node_attributes import transient_values
from cib.values.attribute_names import SHUTDOWN
from crmd import running_drill_record
from crmd.dc.abandoned_drills import DrillObservation, DrillWatch, Undo
from crmd.messages import (
    ApplyCib,
    CibApplied,
    ClientReply,
    ClientRequest,
    ClusterState,
    Failed,
    FenceHistory,
    FenceRecords,
    PrivateValues,
    QueryPrivate,
)
from crmd.request_origin import one_line
from crmd.running_drill_record import DrillMark
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note
from ipc.system.boot_clock import boot_clock
from lrmd.agent_environment import base_environment

UNDO_CLIENT = -3
"""The internal client number of the rollback. Real connections are numbered from 1."""
POLL_S = 2.0
ANSWER_S = 30.0
START_S = 60.0


class DrillUndo:
    """Watches a live failure drill, and undoes its changes if the command that runs the drill has died."""

    def __init__(
        self,
        directories: NodeDirectories,
        now: Callable[[], tuple[ClusterState, Document]],
        ask: Callable[[ClientRequest], None],
        note: Callable[[Note], None],
    ) -> None:
        """Create the task that undoes the changes of a live failure drill if the drill command has died.

        The callback `ask` submits a client request to the controller.
        """
        self._directories = directories
        self._now = now
        self._ask = ask
        self._note = note
        self._counted = RateLimitedLog(note)
        self._last = 0
        self._open: asyncio.Future[ClientReply] | None = None

    async def run(self) -> None:
        """Periodically check for a live failure drill whose command has died, and undo the drill's changes.

        Run until cancelled.
        """
        watch = DrillWatch()
        while True:
            await asyncio.sleep(POLL_S)
            seen = await self._observe()
            for step in watch.check(seen, boot_clock()):
                if isinstance(step, Note):
                    self._counted.log(step.event, step)
                elif seen is not None:
                    await (self._start(seen.mark) if step is Undo.START else self._write(step, seen.mark))

    def on_reply(self, reply: ClientReply) -> None:
        """Deliver the controller's reply to the pending request."""
        if self._open is not None and reply.id == self._last and not self._open.done():
            self._open.set_result(reply)

    async def _observe(self) -> DrillObservation | None:
        state, document = self._now()
        mark = running_drill_record.read(document) if state.dc == state.node and state.quorate else None
        if mark is None:
            return None
        is_member = mark.node in state.members
        is_held = bool(running_drill_record.release(document, mark))
        stops = transient_values(document, node_id(document, mark.node)).get(SHUTDOWN, "0") != "0"
        said = await self._request(lambda number: QueryPrivate(number, mark.origin, running_drill_record.ALIVE))
        fencings = await self._request(lambda number: FenceHistory(number, mark.node))
        alive = said.values[0][2] if isinstance(said, PrivateValues) and said.values else ""
        is_reset = isinstance(fencings, FenceRecords) and any(not each.state.is_over for each in fencings.records)
        is_going = is_reset or (stops and is_member)
        return DrillObservation(mark, alive, is_held, is_member, is_going, int(time.time()) - mark.began)

    async def _write(self, step: Undo, mark: DrillMark) -> None:
        requests = (running_drill_record.erase if step is Undo.ERASE else running_drill_record.release)(
            self._now()[1], mark
        )
        reply = await self._request(lambda number: ApplyCib(number, tuple(requests)))
        if isinstance(reply, Failed):
            self._counted.log("write", Note("warning", "drill.kept", f"cannot roll back {mark.text} yet: {reply.text}"))
        elif isinstance(reply, CibApplied) and step is Undo.ERASE:
            self._note(Note("notice", "drill.undone", f"{mark.text} was rolled back", {"node": mark.node}))

    async def _start(self, mark: DrillMark) -> None:
        environment = base_environment(os.environ, self._directories, self._directories.run / "commands")
        try:
            process = await asyncio.create_subprocess_exec(
                "crm", "cluster", "start", mark.node, env=environment, cwd="/", stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT,
            )  # fmt: skip
            try:
                said = (await asyncio.wait_for(process.communicate(), START_S))[0].decode(errors="replace")
            finally:
                with suppress(ProcessLookupError):
                    process.kill()
        except OSError as error:
            said = str(error) or f"timed out after {START_S:g} s"
        text = f"{mark.text}: 'crm cluster start {mark.node}': {one_line(' '.join(said.split()))}"
        self._counted.log("start", Note("notice", "drill.start", text, {"node": mark.node}))

    async def _request(self, request: Callable[[int], ClientRequest]) -> ClientReply:
        self._last += 1
        self._open = asyncio.get_running_loop().create_future()
        self._ask(request(self._last))
        try:
            return await asyncio.wait_for(self._open, ANSWER_S)
        except TimeoutError:
            return Failed(0, exit_codes.TIMEOUT, f"no answer within {ANSWER_S:g} s")
