"""Runs cluster tools on the host on behalf of processes in a container.

A caller writes a name to the pipe `ask` and gets two pipes with that name. It writes its arguments to one. From the
other, it reads a shell script that reproduces the tool's output and exit code. All input is untrusted: the directory
identifies the container, and `crmsh.invocation.bundle_restrictions` restricts the options.
"""

import asyncio
import contextlib
import os
import re
import shlex
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from ipc import exit_codes
from ipc.files.directory_writer import DirectoryWriter
from lrmd.containers.shared_tool_directory import ASK, CALLS, TOOLS, VARIABLES

MAX_RUNNING = 8
"""The maximum number of concurrent tools per container."""
MAX_CALLS = 64
"""The maximum number of running and queued calls. Further callers get no pipes."""
REQUEST_BYTES = 1024 * 1024
PIPE_LIMIT_S = 10.0
"""The timeout for a caller to send its request, and again to read the reply."""

_NAME = re.compile(rb"[0-9a-f-]{1,64}")
_READ_BYTES = 64 * 1024


class ToolRequest(NamedTuple):
    """A tool invocation requested from inside a container."""

    tool: str
    words: tuple[str, ...]
    environment: dict[str, str]
    standard_input: bytes


class ToolAnswer(NamedTuple):
    """The exit code and output of a tool."""

    exit_code: int
    output: str
    errors: str


def read_request(data: bytes) -> ToolRequest:
    """Parse a container's request to run a cluster command-line tool on the host.

    Raise `ValueError` if it is invalid.
    """
    if len(data) > REQUEST_BYTES:
        raise ValueError(f"the arguments and input are longer than {REQUEST_BYTES} bytes")
    *head, rest = data.split(b"\0", len(VARIABLES) + 2)
    tool, *values, count = (each.decode() for each in head)
    if tool not in TOOLS:
        raise ValueError(f"the only tools available in a bundle are {', '.join(TOOLS)}")
    *words, standard_input = rest.split(b"\0", min(int(count), len(rest)))
    if len(words) != int(count):
        raise ValueError("the argument list is incomplete")
    environment = {name: value for name, value in zip(VARIABLES, values, strict=True) if value}
    return ToolRequest(tool, tuple(each.decode() for each in words), environment, standard_input)


def as_script(answer: ToolAnswer) -> bytes:
    """Return a shell script that prints a tool's output and exits with its exit code."""
    output, errors = shlex.quote(answer.output), shlex.quote(answer.errors)
    return f"printf %s {output}\nprintf %s {errors} >&2\nexit {answer.exit_code}\n".encode(errors="replace")


class ToolCalls:
    """Runs cluster command-line tools on behalf of one container, from construction until `close`."""

    def __init__(
        self,
        directory: Path,
        run: Callable[[ToolRequest], Awaitable[ToolAnswer]],
        writer: DirectoryWriter | None = None,
    ) -> None:
        """Start listening for a container's requests to run cluster tools.

        They arrive on a named pipe in `directory`. Raise `OSError` on failure.
        """
        self._calls = directory / CALLS
        self._run = run
        self._writer = writer or DirectoryWriter(directory)
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._turns = asyncio.Semaphore(MAX_RUNNING)
        self._loop = asyncio.get_running_loop()
        for left in self._calls.iterdir():
            self._remove(left)
        self._ask = os.open(directory / ASK, os.O_RDWR | os.O_NONBLOCK)
        self._loop.add_reader(self._ask, self._asked)

    def close(self) -> None:
        """Stop accepting the container's requests to run cluster tools.

        Requests in progress are cancelled and get no reply.
        """
        self._loop.remove_reader(self._ask)
        os.close(self._ask)
        for task in self._tasks.values():
            task.cancel()

    def _asked(self) -> None:
        try:
            names = os.read(self._ask, _READ_BYTES).split()
        except BlockingIOError:
            return
        for name in [each.decode() for each in names[:MAX_CALLS] if _NAME.fullmatch(each)]:
            if name not in self._tasks and len(self._tasks) < MAX_CALLS:
                self._tasks[name] = self._loop.create_task(self._serve(name))

    async def _serve(self, name: str) -> None:
        # A caller that exits or times out (TimeoutError is an OSError), or a full disk, must not crash the executor.
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            stack.callback(self._tasks.pop, name)
            words = self._pipe(stack, f"{name}.words", os.O_RDONLY)
            answer = self._pipe(stack, f"{name}.answer", os.O_RDWR)
            async with asyncio.timeout(PIPE_LIMIT_S):
                data = await self._read(words)
            try:
                request = read_request(data)
            except ValueError as error:
                answered = ToolAnswer(exit_codes.USAGE, "", f"The container's host cannot run this command: {error}\n")
            else:
                async with self._turns:
                    answered = await self._run(request)
            async with asyncio.timeout(PIPE_LIMIT_S):
                await self._write(answer, as_script(answered))

    def _pipe(self, stack: contextlib.ExitStack, name: str, flags: int) -> int:
        """Create and open a named pipe. It gets its final name only after its owner is set."""
        new, path, owner = self._calls / "new", self._calls / name, os.fstat(self._ask)

        def create() -> None:
            new.unlink(missing_ok=True)
            os.mkfifo(new, 0o600)
            os.chown(new, owner.st_uid, owner.st_gid)

        self._writer.write(new, create)
        descriptor = os.open(new, flags | os.O_NONBLOCK)
        stack.callback(os.close, descriptor)
        stack.callback(self._remove, path)
        self._writer.write(path, partial(new.rename, path))
        return descriptor

    def _remove(self, path: Path) -> None:
        self._writer.write(path, partial(path.unlink, missing_ok=True))

    async def _read(self, descriptor: int) -> bytes:
        data = b""
        while len(data) <= REQUEST_BYTES:
            await self._ready(descriptor, self._loop.add_reader, self._loop.remove_reader)
            with contextlib.suppress(BlockingIOError):
                if not (more := os.read(descriptor, _READ_BYTES)):
                    break
                data += more
        return data

    async def _write(self, descriptor: int, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            try:
                rest = rest[os.write(descriptor, rest) :]
            except BlockingIOError:
                await self._ready(descriptor, self._loop.add_writer, self._loop.remove_writer)

    @staticmethod
    async def _ready(
        descriptor: int, add: Callable[[int, Callable[[], None]], None], remove: Callable[[int], object]
    ) -> None:
        ready = asyncio.Event()
        add(descriptor, ready.set)
        try:
            await ready.wait()
        finally:
            remove(descriptor)
