"""Run a remote node's executor, for which this daemon acts as both supervisor and controller."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import time
from collections.abc import Callable
from pathlib import Path

import msgspec

from crmd.events import ExecutorConnected, ExecutorGone, FromExecutor
from heartbeat.lock_file import is_locked
from heartbeat.realtime_scheduling import starved_ms
from heartbeat.supervision.child_processes import Children
from heartbeat.supervision.events import ProcessExited, ProcessStarted
from heartbeat.supervision.supervisor import ATTACH_MS, HANG_MS
from ipc import exit_codes
from ipc.access.permission_table import Privilege, may
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.module_command import module_command
from ipc.pause_aware_timeout import PauseAwareTimeout
from ipc.supervision import Attach, StopEverything, ViewState
from ipc.system.boot_clock import boot_clock
from ipc.transport import unix_sockets
from lrmd.client import ExecutorClient
from lrmd.messages import Agents, ControllerToExecutor, Hello, ListAgents
from remoted.events import VIEW, EmptyExecutor, Event, LifeBegan, SelfStopFinished

CONTROLLER = "crmd"
"""The client name from which the executor accepts action requests."""
FIRST_PAUSE_S = 0.05
LONGEST_PAUSE_S = 5.0
"""The maximum restart delay. The backoff is reset if the executor ran for longer than this."""
_ENDS = {"exit code 0": exit_codes.OK, "exit code 1": exit_codes.ERROR}
"""The exit statuses of an executor that was told to stop all resources: success, or a failed stop."""
_LIVENESS_REQUEST = ListAgents(0, standard="none")
"""A cheap request that the executor's event loop answers in every state. The core never uses request number 0."""
_LIVENESS_REPLY = Agents(0, ())


def kill_orphaned_executor(directories: NodeDirectories) -> None:
    """Kill an executor process that a previous run of the daemon left behind, because it is no longer monitored for
    hangs.

    Resource agents that are running are not killed. The next executor waits for them and finishes stopping the
    resources.
    """
    lock = directories.run / "lrmd.lock"
    with contextlib.suppress(OSError, ValueError):
        if is_locked(lock) and (pid := int(lock.read_text(encoding="ascii"))) > 1:
            os.kill(pid, signal.SIGKILL)


class _HangWatch:
    """Detects a hung executor, which would neither monitor resources nor stop them when the lease expires.

    The timeouts are the same as on a cluster node. Time during which the whole machine was paused does not count.
    """

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self._patience = PauseAwareTimeout("", ATTACH_MS, boot_clock())
        self._heard = False

    def record_activity(self) -> None:
        """Record that the executor has sent a message."""
        self._heard = True

    async def until_it_hangs(self, ask: Callable[[ListAgents], None]) -> None:
        """Wait until the executor stops responding. The callback `ask` is called periodically to request a response."""
        step, starved = self._patience.step(boot_clock()), starved_ms(self._pid)
        while True:
            ask(_LIVENESS_REQUEST)
            await asyncio.sleep((step.at - boot_clock()) / 1000)
            now, before, starved = boot_clock(), starved, starved_ms(self._pid)
            if self._heard:
                self._heard, self._patience = False, PauseAwareTimeout("", HANG_MS, now)
                step = self._patience.step(now)
            elif (following := self._patience.fired(now, max(0, starved - before))) is not None:
                step = following
            else:
                return


class ExecutorProcess:
    """Starts the remote node's executor process, and restarts it when it exits.

    The exit of one executor is always reported to the node's state machine before any event from the next executor.
    """

    def __init__(
        self, directories: NodeDirectories, output: Path, post: Callable[[Event], None], note: Callable[[Note], None]
    ) -> None:
        """Create the supervisor of the executor process, but do not start the executor yet.

        The executor logs to the file `output`.
        """
        self._directories = directories
        self._post = post
        self._note = note
        self._children = Children(directories, module_command, output, self._child_changed, self._child_note)
        self._exits: asyncio.Queue[str] = asyncio.Queue()
        self._pid = 0
        self._watch = _HangWatch(0)
        self._watching: asyncio.Task[None] | None = None
        self._incarnation = 0
        self._stop_at = 0
        self._draining: EmptyExecutor | None = None
        self._supervised: unix_sockets.Connection | None = None
        self._client: ExecutorClient | None = None
        self._talking = asyncio.Lock()

    async def run(self) -> int:
        """Run the executor, restarting it as needed, until the daemon shuts down. Return the exit code."""
        async with await unix_sockets.serve(self._directories.heartbeat_socket, self._attached):
            while True:
                self._incarnation = max(self._incarnation + 1, time.time_ns() // 1_000_000)
                self._post(LifeBegan(self._incarnation))
                code = await self._run_incarnation()
                emptied, self._draining = self._draining, None
                self._post(SelfStopFinished())
                if emptied is not None and emptied.ends:
                    return code

    def send(self, message: ControllerToExecutor) -> None:
        """Send a message to the executor.

        If no executor is connected, the message is dropped. This is safe, because the remote node's state machine has
        already been notified of the disconnection.
        """
        if self._client is not None:
            self._client.send(Hello(CONTROLLER, message.generation) if isinstance(message, Hello) else message)

    def drain(self, order: EmptyExecutor) -> None:
        """Instruct the executor to stop all resources and exit, now or as soon as it connects."""
        self._draining = order
        self._send_stop_request()
        if not self._pid:
            kill_orphaned_executor(self._directories)

    def stop_at(self, at: int) -> None:
        """Set the time at which the executor stops all resources on its own, or 0 for never."""
        self._stop_at = at
        self._send_view()

    def reopen_logs(self) -> None:
        """Signal the executor to reopen its log file."""
        self._children.reopen_logs()

    async def _run_incarnation(self) -> int:
        pause_s = FIRST_PAUSE_S
        while True:
            began = time.monotonic()
            self._children.start("lrmd")
            how = await self._exits.get()
            async with self._talking:
                if self._draining is not None and how in _ENDS:
                    return _ENDS[how]
            self._note(Note("error", "process.died", f"lrmd has exited ({how}); restarting it"))
            pause_s = FIRST_PAUSE_S if time.monotonic() - began > LONGEST_PAUSE_S else min(2 * pause_s, LONGEST_PAUSE_S)
            await asyncio.sleep(pause_s)

    def _child_changed(self, event: ProcessStarted | ProcessExited) -> None:
        if isinstance(event, ProcessStarted):
            self._pid, self._watch = event.pid, _HangWatch(event.pid)
            self._watching = asyncio.create_task(self._kill_when_it_hangs(event.pid))
            self._watching.add_done_callback(lambda done: done.cancelled() or done.result())
        else:
            self._pid = 0
            if self._watching is not None:
                self._watching.cancel()
            self._exits.put_nowait(event.status)

    async def _kill_when_it_hangs(self, pid: int) -> None:
        """Kill the executor if it hangs. Its resources keep running, and the next executor takes them over."""
        await self._watch.until_it_hangs(self.send)
        self._note(Note("error", "process.hangs", "lrmd is not responding; killing and restarting it"))
        self._children.kill(pid)

    def _child_note(self, note: Note) -> None:
        self._note(Note(note.level, note.event, note.text.replace("heartbeat", "pacekeeper-remoted"), note.fields))

    async def _attached(self, connection: unix_sockets.Connection) -> None:
        """Accept a connection only from the executor that this daemon started.

        An executor left by a previous daemon is rejected, and then stops its resources and exits.
        """
        if not may(connection.who, Privilege.BE_DAEMON) or not self._pid or connection.peer.pid != self._pid:
            return
        if await connection.receive() != msgspec.msgpack.encode(Attach("lrmd", self._pid)):
            return
        async with self._talking:
            self._supervised = connection
            self._send_view()
            self._send_stop_request()
            controlling = asyncio.create_task(self._control(self._pid))
            while await connection.receive() is not None:
                pass
            self._supervised = None
            await controlling

    async def _control(self, pid: int) -> None:
        while self._supervised is not None and self._pid == pid:
            try:
                self._client = await ExecutorClient.connect(self._directories)
            except OSError:
                pass
            else:
                self._post(ExecutorConnected())
                async for message in self._client.events():
                    self._watch.record_activity()
                    if message != _LIVENESS_REPLY:
                        self._post(FromExecutor(message))
                self._client.close()
                self._client = None
                self._post(ExecutorGone())
            await asyncio.sleep(FIRST_PAUSE_S)

    def _send_view(self) -> None:
        if self._supervised is not None:
            self._supervised.send(msgspec.msgpack.encode(ViewState(VIEW, self._incarnation, self._stop_at)))

    def _send_stop_request(self) -> None:
        if self._supervised is not None and self._draining is not None:
            self._supervised.send(msgspec.msgpack.encode(StopEverything(self._draining.reason, self._draining.leave)))
