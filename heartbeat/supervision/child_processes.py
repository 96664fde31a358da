"""Start the daemon's child processes once their predecessors have exited, watch them by pidfd, and terminate them."""

import asyncio
import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from heartbeat.file_changes import Death
from heartbeat.lock_file import is_locked
from heartbeat.realtime_scheduling import starved_ms
from heartbeat.supervision.events import ChildAttached, ProcessExited, ProcessStarted, ProcessStarved
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.log.rotation import OUTPUT_VARIABLE, child_output, sighup_blocked
from ipc.supervision import ProcessName
from ipc.system import syscalls

LOCK_POLL_S = 0.1
CRASH_ANNOUNCER_LOCK = "last-words.lock"
_CLEAN_EXIT = "exit code 0"
END_S_MAX = 5.0
"""How long child processes may take to exit after SIGTERM, once all resources are stopped."""

Give = Callable[[ProcessStarted | ProcessExited], None]
CommandOf = Callable[[str], tuple[list[str], dict[str, str]]]
"""A function that returns the command line and additional environment for a named child process."""


@dataclass(slots=True)
class _Watched:
    process: ProcessName
    pid: int
    pidfd: int
    popen: subprocess.Popen[bytes] | None
    """The process object, or None if a previous heartbeat daemon started the process."""


class Children:
    """Starts and kills child processes for the supervisor, and reports their start and exit as events."""

    def __init__(
        self,
        directories: NodeDirectories,
        command_of: CommandOf,
        output: Path,
        give: Give,
        note: Callable[[Note], None],
    ) -> None:
        """Create the manager of the child processes.

        Their standard output and standard error go to the file `output`.
        """
        self._directories = directories
        self._command_of = command_of
        self._output = output
        self._give = give
        self._note = note
        self._starting: dict[ProcessName, asyncio.Task[None]] = {}
        self._watched: dict[int, _Watched] = {}
        self._none_left = asyncio.Event()
        self._earlier: list[Path] = []
        """The locks that a previous daemon's executor or crash announcer held when this daemon started."""
        self.deaths: dict[ProcessName, Death] = {}
        """The last unexpected exit of each child process."""

    def find_earlier(self) -> bool:
        """Return whether a previous heartbeat daemon's lrmd, or the helper that announces its crash, is still running.

        If so, the new lrmd is started only after that process has exited.
        """
        run = self._directories.run
        self._earlier = [path for path in (run / "lrmd.lock", run / CRASH_ANNOUNCER_LOCK) if is_locked(path)]
        return bool(self._earlier)

    def start(self, process: ProcessName) -> None:
        """Start a child daemon as soon as any previous instance of it has released its lock file."""
        task = asyncio.get_running_loop().create_task(self._start(process))
        self._starting[process] = task
        task.add_done_callback(_reraise)

    def attached(self, event: ChildAttached) -> None:
        """Handle a connection from a child daemon.

        If it was started by a previous heartbeat daemon, supervise it from now on instead of starting a new instance.
        """
        if event.pid in self._watched:
            return
        waiting = self._starting.pop(event.process, None)
        if waiting is not None:
            waiting.cancel()
        with contextlib.suppress(OSError):  # it has already exited, which its closed connection reports
            self._watch(event.process, event.pid, None)

    def kill(self, pid: int) -> None:
        """Send SIGKILL to a child by pidfd, which is safe against PID reuse."""
        watched = self._watched.get(pid)
        if watched is not None:
            _signal(watched, signal.SIGKILL)

    def starvation(self) -> list[ProcessStarved]:
        """Return the total time that each child has waited for a CPU."""
        return [ProcessStarved(each.process, each.pid, starved_ms(each.pid)) for each in self._watched.values()]

    def reopen_logs(self) -> None:
        """Send SIGHUP to all children, so that they reopen their log file."""
        for watched in self._watched.values():
            _signal(watched, signal.SIGHUP)

    async def end_all(self) -> None:
        """Send SIGTERM to all children, and SIGKILL to any that remain after END_S_MAX."""
        for task in self._starting.values():
            task.cancel()
        for watched in self._watched.values():
            _signal(watched, signal.SIGTERM)
        if self._watched:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._none_left.wait(), END_S_MAX)
        self.kill_all()

    def kill_all(self) -> None:
        """Send SIGKILL to all children."""
        for watched in list(self._watched.values()):
            _signal(watched, signal.SIGKILL)

    async def _start(self, process: ProcessName) -> None:
        locks = [self._directories.run / f"{process}.lock", *(self._earlier if process == "lrmd" else ())]
        told = False
        while any(is_locked(lock) for lock in locks):
            if not told:
                told = True
                text = f"The {process} process of a previous heartbeat daemon is still running; waiting for it to exit"
                self._note(Note("warning", "process.waiting", text, {"process": process}))
            await asyncio.sleep(LOCK_POLL_S)
        if process == "lrmd":
            self._earlier = []  # from now on, this daemon's own processes hold these locks
        self._starting.pop(process, None)
        try:
            popen = self._spawn(process)
        except OSError as error:
            self._give(ProcessExited(process, 0, f"cannot be started: {error.strerror}"))
            return
        if process == "lrmd":
            _make_killable(popen.pid)
        self._watch(process, popen.pid, popen)
        self._give(ProcessStarted(process, popen.pid))

    def run_detached(self, module: str) -> None:
        """Run a module as a detached process that outlives the daemon."""
        try:
            self._spawn(module)
        except OSError as error:
            self._note(Note("error", "process.failed", f"{module} cannot be started: {error.strerror}"))

    def _spawn(self, process: str) -> subprocess.Popen[bytes]:
        command, environment = self._command_of(process)
        output = child_output(self._output)
        own = {OUTPUT_VARIABLE: str(self._output), **self._directories.environment()}
        try:
            with sighup_blocked():
                return subprocess.Popen(
                    command,
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=output,
                    cwd="/",
                    env={**os.environ, **own, **environment},
                    start_new_session=True,
                )
        finally:
            os.close(output)

    def _watch(self, process: ProcessName, pid: int, popen: subprocess.Popen[bytes] | None) -> None:
        watched = _Watched(process, pid, syscalls.pidfd_open(pid), popen)
        self._watched[pid] = watched
        self._none_left.clear()
        asyncio.get_running_loop().add_reader(watched.pidfd, self._exited, watched)

    def _exited(self, watched: _Watched) -> None:
        process = watched.process
        asyncio.get_running_loop().remove_reader(watched.pidfd)
        os.close(watched.pidfd)
        del self._watched[watched.pid]
        if not self._watched:
            self._none_left.set()
        how = _status(watched.popen)
        if how != _CLEAN_EXIT:
            self.deaths[process] = Death(process, how, int(time.time()))
        self._give(ProcessExited(process, watched.pid, how))


def _make_killable(pid: int) -> None:
    """Let the OOM killer kill a process, by removing the protection that it inherited from the systemd unit.

    Otherwise resources would inherit that protection from lrmd, and a resource that leaks memory could take down the
    machine. lrmd itself is at little risk: it uses little memory, and resources keep running if it is killed.
    """
    with contextlib.suppress(OSError):
        Path(f"/proc/{pid}/oom_score_adj").write_text("0", encoding="ascii")


def _reraise(task: asyncio.Task[None]) -> None:
    if not task.cancelled():
        task.result()


def _status(popen: subprocess.Popen[bytes] | None) -> str:
    if popen is None:
        return "exit status unknown (started by a previous heartbeat daemon)"
    code = popen.wait()
    return f"exit code {code}" if code >= 0 else f"signal {signal.Signals(-code).name.removeprefix('SIG')}"


def _signal(watched: _Watched, number: signal.Signals) -> None:
    with contextlib.suppress(ProcessLookupError):
        syscalls.pidfd_send_signal(watched.pidfd, number)
