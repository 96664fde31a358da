"""Keeps the scheduler process running and sends it the CIB and its patches."""

import asyncio
import contextlib
import signal
import time
from collections import deque
from collections.abc import Callable, Sequence

from cib.patches.patch import Patch
from crmd.events import Scheduled, ScheduleFailed, ToPolicyEngine
from ipc import entry_points
from ipc.log.record import Note
from ipc.log.rotation import sighup_blocked
from ipc.module_command import child_command
from ipc.transport.framing import MAX_FRAME_BYTES, FrameReader, FrameTooLarge, encode_frame
from pengine.wire import (
    ApplyPatch,
    LoadDocument,
    Look,
    Outcome,
    Refused,
    Seen,
    Trace,
    WireError,
    WorkerRequest,
    decode_reply,
    encode_request,
)
from pengine.wire import Schedule as Question

WORK_LIMIT_S = 120.0
"""The scheduler is considered hung, and is killed, if one run takes longer than this."""
BACKLOG_BYTES_MAX = MAX_FRAME_BYTES
"""If more bytes than this wait in the pipe, patches are dropped and the whole CIB is sent before the next run."""
FIRST_PAUSE_S = 0.05
LONGEST_PAUSE_S = 5.0
_READ_BYTES = 256 * 1024


class SchedulerProcess:
    """Manages the scheduler process. Each call of `schedule` results in exactly one `Scheduled` or `ScheduleFailed`
    event for the controller.

    The scheduler receives the full CIB once, and afterwards only patches. If a patch is missed, the full CIB is sent
    again before the next run. Each request includes the CIB version and configuration digest, so that the scheduler can
    verify its copy.
    """

    def __init__(
        self,
        document: Callable[[], bytes],
        post: Callable[[Scheduled | ScheduleFailed], None],
        note: Callable[[Note], None],
        command: Sequence[str] | None = None,
        work_limit_s: float = WORK_LIMIT_S,
    ) -> None:
        """Create the manager of the scheduler process.

        `document` returns the CIB as XML, and tests can pass `command` to replace the process.
        """
        self._command = list(command) if command is not None else child_command(entry_points.SCHEDULER)
        self._work_limit_s = work_limit_s
        self._document = document
        self._post = post
        self._note = note
        self._process: asyncio.subprocess.Process | None = None
        self._loaded = False
        self._patches: list[ApplyPatch] = []
        """The unsent patches from the current event loop iteration."""
        self._outstanding: deque[ToPolicyEngine] = deque()
        """The unanswered requests, oldest first. They have all been sent if the process is running."""
        self._limit: asyncio.TimerHandle | None = None
        self._looking: asyncio.Future[Seen | None] | None = None

    async def run(self) -> None:
        """Run the scheduler process and restart it when it exits, until cancelled."""
        pause_s = FIRST_PAUSE_S
        try:
            while True:
                lived = await self._run_process()
                pause_s = FIRST_PAUSE_S if lived else min(pause_s * 2, LONGEST_PAUSE_S)
                await asyncio.sleep(pause_s)
        finally:
            if self._process is not None:
                await _reap(self._process)

    def reopen_logs(self) -> None:
        """Make the scheduler process reopen its log file after rotation."""
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                self._process.send_signal(signal.SIGHUP)

    def schedule(self, wanted: ToPolicyEngine) -> None:
        """Request a transition graph for the current CIB."""
        self._outstanding.append(wanted)
        if self._process is not None:
            self._send_schedule(wanted)
            if len(self._outstanding) == 1:
                self._restart_timeout()

    async def query(self, request: Look | Trace) -> Seen | None:
        """Ask the scheduler process for the state of each service, or for the causes of service interruptions.

        Return None if the scheduler is not running or is computing a transition.
        """
        if self._process is None or self._outstanding:
            return None
        self._bring_up_to_date()
        self._send(request)
        self._looking = asyncio.get_running_loop().create_future()
        return await self._looking

    def _seen(self, seen: Seen | None) -> None:
        if self._looking is not None and not self._looking.done():
            self._looking.set_result(seen)
        if seen is not None and seen.trouble:
            self._invalidate()

    def patched(self, patch: Patch) -> None:
        """Queue a CIB patch for the scheduler process.

        It is sent later, so that it does not delay the reply to the client that changed the CIB.
        """
        if not self._loaded:
            return
        if not self._patches:
            asyncio.get_running_loop().call_soon(self._send_patches)
        self._patches.append(ApplyPatch(patch, time.time_ns() // 1_000_000))

    def _send_patches(self) -> None:
        """Send the queued patches."""
        patches, self._patches = self._patches, []
        if not patches or not self._loaded or self._process is None or self._process.stdin is None:
            return
        if self._process.stdin.transport.get_write_buffer_size() > BACKLOG_BYTES_MAX:
            self._loaded = False
            return
        self._send(*patches)

    def replaced(self) -> None:
        """Invalidate the scheduler's copy after the CIB was replaced."""
        self._invalidate()

    def _invalidate(self) -> None:
        """Mark the scheduler's CIB as stale, so that it is sent again before the next request."""
        self._loaded = False
        self._patches.clear()

    async def _run_process(self) -> bool:
        """Start the scheduler process and read its replies until it exits. Return whether it replied at all."""
        pipe = asyncio.subprocess.PIPE
        try:
            with sighup_blocked():
                process = await asyncio.create_subprocess_exec(*self._command, stdin=pipe, stdout=pipe)
        except OSError as error:
            self._note(Note("error", "pengine.start_failed", f"cannot start the scheduler: {error}"))
            return False
        self._process = process
        self._invalidate()
        for wanted in self._outstanding:
            self._send_schedule(wanted)
        self._restart_timeout()
        answered = await self._listen(process)
        self._process = None
        self._seen(None)
        self._restart_timeout()
        code = await _reap(process)
        self._note(Note("warning", "pengine.ended", "the scheduler exited and will be restarted", {"exit": code}))
        while self._outstanding:
            request = self._outstanding.popleft().request
            self._post(ScheduleFailed(request, f"the scheduler died (exit code {code})"))
        return answered

    async def _listen(self, process: asyncio.subprocess.Process) -> bool:
        assert process.stdout is not None
        frames = FrameReader()
        answered = False
        while data := await process.stdout.read(_READ_BYTES):
            try:
                for payload in frames.feed(data):
                    self._on_reply(payload)
                    answered = True
            except (FrameTooLarge, WireError) as error:
                self._note(Note("error", "pengine.garbled", f"cannot decode the scheduler's reply: {error}"))
                return answered
        return answered

    def _on_reply(self, payload: bytes) -> None:
        reply = decode_reply(payload)
        if isinstance(reply, Seen):
            self._seen(reply)
            return
        if not self._outstanding or self._outstanding[0].request != reply.request:
            raise WireError(f"the scheduler's reply to request {reply.request} is out of sequence")
        self._outstanding.popleft()
        self._restart_timeout()
        match reply:
            case Outcome():
                self._post(Scheduled(reply.request, reply.graph, reply.notes, reply.plans, reply.topics))
            case Refused():
                self._loaded = False
                self._post(ScheduleFailed(reply.request, reply.reason))

    def _bring_up_to_date(self) -> None:
        self._send_patches()
        if not self._loaded:
            self._send(LoadDocument(self._document(), time.time_ns() // 1_000_000))
            self._loaded = True

    def _send_schedule(self, wanted: ToPolicyEngine) -> None:
        self._bring_up_to_date()
        self._send(Question(wanted.request, wanted.at, wanted.version, wanted.configuration, wanted.busy, wanted.lost))

    def _send(self, *messages: WorkerRequest) -> None:
        assert self._process is not None
        assert self._process.stdin is not None
        self._process.stdin.write(b"".join(encode_frame(encode_request(message)) for message in messages))

    def _restart_timeout(self) -> None:
        """Restart the timeout for the oldest unanswered request."""
        if self._limit is not None:
            self._limit.cancel()
        self._limit = None
        if self._outstanding and self._process is not None:
            self._limit = asyncio.get_running_loop().call_later(self._work_limit_s, self._hangs)

    def _hangs(self) -> None:
        text = f"killing the scheduler because it has not responded for {self._work_limit_s:g} s"
        self._note(Note("error", "pengine.hangs", text))
        self._kill()

    def _kill(self) -> None:
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                self._process.kill()


async def _reap(process: asyncio.subprocess.Process) -> int:
    """Kill the process if it is still running, and return its exit code.

    Its remaining output must be drained. `wait` returns only after the pipes close, and asyncio stops reading a pipe
    whose buffer is full.
    """
    with contextlib.suppress(ProcessLookupError):
        process.kill()
    assert process.stdout is not None
    while await process.stdout.read(_READ_BYTES):
        pass
    return await process.wait()
