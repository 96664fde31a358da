"""Runs slow computations in child processes, so that they can be cancelled and do not block pages.

Each child is forked and therefore already has the CIB. Its only output is a return value.

A child inherits every lock that another thread held during the fork, such as that of an XML parser or of a module that
is being imported, and no thread is left to release it. Many of these locks are private to libraries. A child that stops
making progress is therefore replaced by a new one.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import resource
import signal
import time
import traceback
from collections.abc import Callable
from typing import NoReturn

import msgspec

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError
from manage.frontend.page_render_thread import PageThread
from ocf.lib import process_table

PROCESSOR_S_MAX = 80
"""The CPU time after which the kernel kills a child."""
ELAPSED_S_MAX = 90.0
"""The wall-clock timeout of a computation, including all attempts."""
STALL_S = 1.0
"""How long the first child may be blocked. The limit doubles with each attempt, so a legitimate wait can complete."""
AT_ONCE_MAX = 4
_FOUND, _REFUSED = b"+", b"-"


class _Refusal(msgspec.Struct):
    """A Failure, serialised for transfer from the child to the parent."""

    rc: int
    text: str
    details: tuple[str, ...]


class ForkedWorker[Result]:
    """Runs a limited number of computations concurrently in forked children. Each returns a value of type `kind`."""

    def __init__(self, engine: PageThread, kind: type[Result]) -> None:
        self._engine, self._kind = engine, kind
        self._room = asyncio.Semaphore(AT_ONCE_MAX)

    async def run(self, prepare: Callable[[], Callable[[], Result]]) -> Result:
        """Run a computation in a forked child and return its result.

        `prepare` is called before each attempt, in the page rendering thread, and returns the function to run. Raise
        Failure on errors. Cancellation kills the child.
        """
        async with self._room:
            left_s, stall_s = ELAPSED_S_MAX, STALL_S
            while left_s > 0:
                process, pipe = await self._start(prepare)
                began = time.monotonic()
                try:
                    with contextlib.suppress(TimeoutError):
                        async with asyncio.timeout(left_s):
                            return self._read(await _read_to_end(process, pipe, stall_s))
                finally:
                    _end(process, pipe)
                left_s -= time.monotonic() - began
                stall_s *= 2
        return self._read(b"")

    async def _start(self, prepare: Callable[[], Callable[[], Result]]) -> tuple[int, int]:
        forking = asyncio.ensure_future(self._engine.run(lambda: _fork(prepare())))
        try:
            return await asyncio.shield(forking)
        except asyncio.CancelledError:
            forking.add_done_callback(_end_late)
            raise

    def _read(self, data: bytes) -> Result:
        if data[:1] == _FOUND:
            return msgspec.msgpack.decode(data[1:], type=self._kind)
        if data[:1] == _REFUSED:
            refusal = msgspec.msgpack.decode(data[1:], type=_Refusal)
            raise Failure(refusal.rc, refusal.text, refusal.details)
        raise Failure(exit_codes.TIMEOUT, "the simulation process exceeded its time limit or ended without a result")


def _fork(work: Callable[[], object]) -> tuple[int, int]:
    """Fork a child that runs `work`. Return its PID and the read end of its result pipe."""
    answers, answering = os.pipe()
    process = os.fork()
    if process == 0:
        _work(work, answering)
    os.close(answering)
    os.set_blocking(answers, False)
    return process, answers


def _work(work: Callable[[], object], answering: int) -> NoReturn:
    """Run `work` in the child, write the result and exit. Control must never return to the parent's code."""
    try:
        # Inherited descriptors would keep browser connections open.
        os.closerange(3, answering)
        os.closerange(answering + 1, resource.getrlimit(resource.RLIMIT_NOFILE)[0])
        signal.set_wakeup_fd(-1)
        resource.setrlimit(resource.RLIMIT_CPU, (PROCESSOR_S_MAX, PROCESSOR_S_MAX))
        gc.disable()
        try:
            answer = _FOUND + msgspec.msgpack.encode(work())
        except Failure as error:
            details = () if isinstance(error, LanguageError) else tuple(error.details)
            answer = _REFUSED + msgspec.msgpack.encode(_Refusal(error.rc, error.text, details))
        with open(answering, "wb") as file:
            file.write(answer)
    except Exception:
        os.write(2, traceback.format_exc().encode())  # The parent reports the missing result.
    finally:
        os._exit(0)


async def _read_to_end(process: int, pipe: int, stall_s: float) -> bytes:
    """Read a child's pipe until end of file. Raise TimeoutError if the child is blocked for `stall_s` seconds."""
    loop, found, ended = asyncio.get_running_loop(), bytearray(), asyncio.Event()

    def receive() -> None:
        with contextlib.suppress(BlockingIOError):
            data = os.read(pipe, 1 << 20)
            found.extend(data)
            if not data:
                ended.set()

    loop.add_reader(pipe, receive)
    try:
        previous = None
        while not ended.is_set():
            cpu_s = None if found else _cpu_s_if_blocked(process)
            if cpu_s is not None and cpu_s == previous:
                raise TimeoutError
            previous = cpu_s
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(stall_s):
                    await ended.wait()
    finally:
        loop.remove_reader(pipe)
    return bytes(found)


def _cpu_s_if_blocked(process: int) -> float | None:
    """Return the CPU time that a sleeping process has used. Return None if it is running or waiting for a CPU."""
    used = process_table.usage(process)
    return used.cpu_s + used.children_cpu_s if used.is_sleeping else None


def _end(process: int, pipe: int) -> None:
    """Close the result pipe, then kill and reap the child."""
    os.close(pipe)
    os.kill(process, signal.SIGKILL)
    # A large process takes a while to release its memory.
    asyncio.get_running_loop().run_in_executor(None, os.waitpid, process, 0)


def _end_late(forking: asyncio.Future[tuple[int, int]]) -> None:
    if not forking.cancelled() and forking.exception() is None:
        _end(*forking.result())
