"""Performs tasks for clients on other nodes: running a command for root, inspecting the node, or reading incidents.

Commands run only if ha.cf allows them and cluster traffic is encrypted. Their results are kept for a while, because a
reply is lost if the membership changes. Output is fetched in chunks so that it does not delay other messages.
"""

from __future__ import annotations

import asyncio
import os
import pwd
import shlex
import signal
import zlib
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import IO

import msgspec

from cib.disk.archived_versions import ARCHIVE_TOPIC, ArchiveChunk, read_archived
from crmd.daemon.health_inspection_runner import Inspector
from crmd.events import NodeTaskDone, RunNodeTask
from crmd.incidents.last_drill_result import LAST_DRILL, load_drill_result
from crmd.incidents.storage import DIRECTORY, IncidentFiles
from crmd.messages import Failed, InspectNode, Output, ReadIncidents, ReadOutput, RunCommand
from crmd.request_origin import one_line
from heartbeat.client import ask_status
from heartbeat.messages import why_no_commands
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.system import syscalls
from ipc.transport.safe_decoding import from_json
from lrmd.agent_environment import base_environment

PIECE_BYTES = 256 * 1024
OUTPUT_BYTES_MAX = 1 << 30
ERRORS_BYTES = 16 * 1024
"""The number of bytes returned from the end of a command's standard error."""
RUNNING_MAX = 32
KEPT_S = 60.0
"""How long a result is kept after the command exits or a chunk of its output is fetched."""
_SIZE_S = 0.5
_ORDINARY = ("/bin/sh", "-c", '{ echo 0 >/proc/self/oom_score_adj; } 2>/dev/null; cd 2>/dev/null; exec "$@"', "sh")
"""A wrapper that drops OOM protection and enters the home directory, which could block if it is on a file server."""


@dataclass(slots=True)
class _CommandResult:
    code: int
    out: IO[bytes]
    err: bytes
    expiry: asyncio.TimerHandle | None = None


class NodeTasks:
    """Runs commands and inspections on this node for clients on other nodes.

    Each task reports its result to the controller in exactly one `NodeTaskDone` event.
    """

    def __init__(
        self,
        directories: NodeDirectories,
        incidents: IncidentFiles,
        post: Callable[[NodeTaskDone], None],
        note: Callable[[Note], None],
    ) -> None:
        self._directories = directories
        self._incidents = incidents
        self._post = post
        self._note = note
        self._tasks: set[asyncio.Task[None]] = set()
        self._commands: dict[int, asyncio.Task[_CommandResult]] = {}
        self._running = 0
        self._inspector = Inspector()
        self._reading = asyncio.Lock()

    def begin(self, node_task: RunNodeTask) -> None:
        """Start a task without waiting for it."""
        task = asyncio.create_task(self._answer(node_task))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def close(self) -> None:
        """Cancel all tasks and kill running commands, without sending replies."""
        for task in (*self._tasks, *self._commands.values()):
            task.cancel()

    async def _answer(self, node_task: RunNodeTask) -> None:
        try:
            reply = await self._do(node_task)
        except OSError as error:
            reply = Failed(0, exit_codes.IO_ERROR, str(error))
        self._post(NodeTaskDone(node_task.sender, node_task.number, reply))

    async def _do(self, node_task: RunNodeTask) -> Output | Failed:
        request = node_task.request
        if isinstance(request, ReadIncidents):
            async with self._reading:
                return Output(0, 0, await asyncio.to_thread(self._read_incidents, request.since_ms))
        if isinstance(request, ReadOutput):
            return await self._output_chunk(request.key, request.offset)
        if isinstance(request, InspectNode) and request.topic == ARCHIVE_TOPIC:
            return await asyncio.to_thread(self._read_archive, request.question)
        if isinstance(request, InspectNode):
            result = await self._inspector.run(request.topic, request.question)
            return Output(0, result.code, result.out, result.err)
        if self._running >= RUNNING_MAX:
            return Failed(
                0, exit_codes.UNAVAILABLE, f"the node is already running the maximum of {RUNNING_MAX} remote commands"
            )
        return await self._command(request, node_task.asker or node_task.sender)

    def _read_incidents(self, since_ms: int) -> bytes:
        if since_ms == LAST_DRILL:
            return zlib.compress(msgspec.json.encode(load_drill_result(self._directories.state / DIRECTORY)))
        return zlib.compress(msgspec.json.encode(self._incidents.account(since_ms)))

    def _read_archive(self, question: bytes) -> Output | Failed:
        try:
            wanted = from_json(question, ArchiveChunk)
        except msgspec.MsgspecError as error:
            return Failed(0, exit_codes.PROTOCOL, f"invalid request for an archived version: {error}")
        out = read_archived(self._directories.cib, wanted.version, wanted.offset, PIECE_BYTES)
        return Output(0, 0, out, more=len(out) == PIECE_BYTES)

    async def _command(self, request: RunCommand, asker: str) -> Output | Failed:
        line = one_line(shlex.join(request.words), 500)
        if why := why_no_commands(await ask_status(self._directories)):
            self._note(Note("notice", "command.refused", f"rejected a remote command from {asker}: {why}"))
            return Failed(0, exit_codes.UNAVAILABLE, why)
        self._note(Note("notice", "command.run", f"running a remote command for {asker}: {line}"))
        account = pwd.getpwuid(os.geteuid())
        environment = base_environment(os.environ, self._directories, self._directories.run / "commands")
        environment |= {"HOME": account.pw_dir, "USER": account.pw_name, "LOGNAME": account.pw_name}
        work = self._run(request.words, request.given, request.timeout_ms, environment)
        self._commands[request.key] = asyncio.create_task(work)
        return await self._output_chunk(request.key, 0)

    async def _output_chunk(self, key: int, offset: int) -> Output | Failed:
        if key not in self._commands:
            return Failed(
                0,
                exit_codes.NO_SUCH,
                "the result of the remote command is not available, because the cluster membership changed",
            )
        try:
            ran = await asyncio.shield(self._commands[key])
        except OSError:
            self._commands.pop(key, None)
            raise
        if ran.expiry is not None:
            ran.expiry.cancel()
        ran.expiry = asyncio.get_running_loop().call_later(KEPT_S, self._forget, key, ran)
        out = os.pread(ran.out.fileno(), PIECE_BYTES, offset)
        return Output(0, ran.code, out, ran.err, more=offset + len(out) < os.fstat(ran.out.fileno()).st_size)

    def _forget(self, key: int, ran: _CommandResult) -> None:
        del self._commands[key]
        ran.out.close()

    async def _run(
        self, words: Sequence[str], given: bytes, limit_ms: int, environment: dict[str, str]
    ) -> _CommandResult:
        """Run a command, or raise `OSError`.

        Output goes to files, because background children could hold a pipe open.
        """
        self._running += 1
        out = _output_file()
        try:
            with os.fdopen(syscalls.memfd_create("given"), "w+b") as taken, _output_file() as err:
                taken.write(given)
                taken.seek(0)
                process = await asyncio.create_subprocess_exec(
                    *_ORDINARY, *words, stdin=taken, stdout=out, stderr=err, env=environment, umask=0o022,
                    cwd="/", start_new_session=True,
                )  # fmt: skip
                why = await _wait_within_limits(process, limit_ms, (out, err))
                size = os.fstat(err.fileno()).st_size
                said = os.pread(err.fileno(), ERRORS_BYTES, max(0, size - ERRORS_BYTES)) + why.encode()
        except BaseException:
            out.close()
            raise
        finally:
            self._running -= 1
        code = process.returncode or 0
        return _CommandResult(code if code >= 0 else 128 - code, out, said)


def _output_file() -> IO[bytes]:
    """Return a file in memory. With a file in /tmp, a stalled disk would block the controller."""
    return os.fdopen(syscalls.memfd_create("output"), "w+b")


async def _wait_within_limits(process: asyncio.subprocess.Process, limit_ms: int, files: Sequence[IO[bytes]]) -> str:
    """Wait for the process, killing it if it exceeds the time or output limit. Return the reason if it was killed."""
    why = f"the command timed out after {limit_ms / 1000:g} s and was killed"
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(limit_ms / 1000):
                while sum(os.fstat(file.fileno()).st_size for file in files) <= OUTPUT_BYTES_MAX:
                    with suppress(TimeoutError):
                        await asyncio.wait_for(process.wait(), _SIZE_S)
                        return ""
                why = f"the command was killed because its output exceeded {OUTPUT_BYTES_MAX >> 20} MiB"
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    await process.wait()
    return why
