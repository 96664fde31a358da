"""The node's child processes: started once nothing of an earlier life is there, watched by pidfd, ended at the end."""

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
from heartbeat.realtime import starved_ms
from heartbeat.supervision.events import ChildAttached, ProcessExited, ProcessStarted, ProcessStarved
from ipc.directories import NodeDirectories
from ipc.note import Note
from ipc.output import OUTPUT_VARIABLE, open_output, rotation_waits
from ipc.supervision import ProcessName

LOCK_POLL_S = 0.1
LAST_WORDS_LOCK = "last-words.lock"
_WELL = "exit code 0"
END_S_MAX = 5.0
"""How long children may take to end after SIGTERM, when nothing of the cluster's runs here any more."""

Give = Callable[[ProcessStarted | ProcessExited], None]
CommandOf = Callable[[str], tuple[list[str], dict[str, str]]]
"""The command of a child by its name, and what its environment needs beside ours."""


@dataclass(slots=True)
class _Watched:
    process: ProcessName
    pid: int
    pidfd: int
    popen: subprocess.Popen[bytes] | None
    """None: the child of an earlier heartbeat."""


class Children:
    """Performs StartProcess and KillProcess; gives ProcessStarted and ProcessExited."""

    def __init__(
        self,
        directories: NodeDirectories,
        command_of: CommandOf,
        output: Path,
        give: Give,
        note: Callable[[Note], None],
    ) -> None:
        """`output`: the file that the children's standard output and error go to."""
        self._directories = directories
        self._command_of = command_of
        self._output = output
        self._give = give
        self._note = note
        self._starting: dict[ProcessName, asyncio.Task[None]] = {}
        self._watched: dict[int, _Watched] = {}
        self._none_left = asyncio.Event()
        self._earlier: list[Path] = []
        """Locks that an earlier heartbeat's executor, and who speaks for that life, held when this one began."""
        self.deaths: dict[ProcessName, Death] = {}
        """The last one of each, those aside that ended in good order."""

    def find_earlier(self) -> bool:
        """Whether something of an earlier heartbeat is still at work here; no lrmd is started beside it."""
        run = self._directories.run
        self._earlier = [path for path in (run / "lrmd.lock", run / LAST_WORDS_LOCK) if is_locked(path)]
        return bool(self._earlier)

    def start(self, process: ProcessName) -> None:
        """Start it as soon as no process of an earlier life holds its lock."""
        task = asyncio.get_running_loop().create_task(self._start(process))
        self._starting[process] = task
        task.add_done_callback(_raise_mistakes)

    def attached(self, event: ChildAttached) -> None:
        """A child connected. One of an earlier life is watched too, and no other is started beside it."""
        if event.pid in self._watched:
            return
        waiting = self._starting.pop(event.process, None)
        if waiting is not None:
            waiting.cancel()
        with contextlib.suppress(OSError):  # gone already: the end of its connection tells that
            self._watch(event.process, event.pid, None)

    def kill(self, pid: int) -> None:
        """SIGKILL, to exactly this process."""
        watched = self._watched.get(pid)
        if watched is not None:
            _signal(watched, signal.SIGKILL)

    def starvation(self) -> list[ProcessStarved]:
        """How long each has waited for a processor."""
        return [ProcessStarved(each.process, each.pid, starved_ms(each.pid)) for each in self._watched.values()]

    def reopen_logs(self) -> None:
        """SIGHUP to all: the file that they write to was renamed."""
        for watched in self._watched.values():
            _signal(watched, signal.SIGHUP)

    async def end_all(self) -> None:
        """SIGTERM to all, SIGKILL to those that are still there after END_S_MAX."""
        for task in self._starting.values():
            task.cancel()
        for watched in self._watched.values():
            _signal(watched, signal.SIGTERM)
        if self._watched:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._none_left.wait(), END_S_MAX)
        self.kill_all()

    def kill_all(self) -> None:
        """SIGKILL to all that are there."""
        for watched in list(self._watched.values()):
            _signal(watched, signal.SIGKILL)

    async def _start(self, process: ProcessName) -> None:
        locks = [self._directories.run / f"{process}.lock", *(self._earlier if process == "lrmd" else ())]
        told = False
        while any(is_locked(lock) for lock in locks):
            if not told:
                told = True
                text = f"{process} of an earlier heartbeat is still running; waiting until it has settled and ended"
                self._note(Note("warning", "process.waiting", text, {"process": process}))
            await asyncio.sleep(LOCK_POLL_S)
        if process == "lrmd":
            self._earlier = []  # from now on that lock is held by who will speak for this very life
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

    def run_apart(self, module: str) -> None:
        """Run a module as a program that outlives this process: nobody waits for it."""
        try:
            self._spawn(module)
        except OSError as error:
            self._note(Note("error", "process.failed", f"{module} cannot be started: {error.strerror}"))

    def _spawn(self, process: str) -> subprocess.Popen[bytes]:
        command, environment = self._command_of(process)
        output = open_output(self._output)
        own = {OUTPUT_VARIABLE: str(self._output), **self._directories.environment()}
        try:
            with rotation_waits():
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
        watched = _Watched(process, pid, os.pidfd_open(pid), popen)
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
        if how != _WELL:
            self.deaths[process] = Death(process, how, int(time.time()))
        self._give(ProcessExited(process, watched.pid, how))


def _make_killable(pid: int) -> None:
    """Where memory runs out, the kernel spares this process, if its unit says so; and all that it started, by descent.

    Services are started by lrmd, and must not be spared: one that takes all memory would cost the machine. For lrmd
    itself the loss is small: it is as little as heartbeat, and what it runs survives it.
    """
    with contextlib.suppress(OSError):
        Path(f"/proc/{pid}/oom_score_adj").write_text("0", encoding="ascii")


def _raise_mistakes(task: asyncio.Task[None]) -> None:
    if not task.cancelled():
        task.result()


def _status(popen: subprocess.Popen[bytes] | None) -> str:
    if popen is None:
        return "the child of an earlier heartbeat is gone"
    code = popen.wait()
    return f"exit code {code}" if code >= 0 else f"signal {signal.Signals(-code).name.removeprefix('SIG')}"


def _signal(watched: _Watched, number: signal.Signals) -> None:
    with contextlib.suppress(ProcessLookupError):
        signal.pidfd_send_signal(watched.pidfd, number)
