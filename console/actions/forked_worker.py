"""Runs slow computations in child processes, so that they can be cancelled and do not block pages.

Each child is forked and therefore already has the CIB. Its only output is a return value.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import os
import resource
import signal
import traceback
from collections.abc import Callable
from typing import Generic, NoReturn, TypeVar

import msgspec

from console.page_render_thread import PageThread
from ipc import exit_codes
from manage.common.crm_syntax_errors import LanguageError
from manage.common.tool_error import Failure

Result = TypeVar("Result")
PROCESSOR_S_MAX = 80
"""The CPU time after which the kernel kills a child."""
ELAPSED_S_MAX = 90.0
"""The wall-clock timeout of a child. A child can deadlock on a lock that another thread held during the fork."""
AT_ONCE_MAX = 4
_FOUND, _REFUSED = b"+", b"-"


class _Refusal(msgspec.Struct):
    """A Failure, serialised for transfer from the child to the parent."""

    rc: int
    text: str
    details: tuple[str, ...]


class ForkedWorker(Generic[Result]):
    """Runs a limited number of computations concurrently in forked children. Each returns a value of type `kind`."""

    def __init__(self, engine: PageThread, kind: type[Result]) -> None:
        self._engine, self._kind = engine, kind
        self._room = asyncio.Semaphore(AT_ONCE_MAX)

    async def run(self, prepare: Callable[[], Callable[[], Result]]) -> Result:
        """Run a computation in a forked child and return its result.

        `prepare` is called first, in the page rendering thread, and returns the function to run. Raise Failure on
        errors. Cancellation kills the child.
        """
        async with self._room:
            forking = asyncio.ensure_future(self._engine.run(lambda: _fork(prepare())))
            try:
                process, pipe = await asyncio.shield(forking)
            except asyncio.CancelledError:
                forking.add_done_callback(_end_late)
                raise
            try:
                async with asyncio.timeout(ELAPSED_S_MAX):
                    data = await _read_to_end(pipe)
            except TimeoutError:
                data = b""
            finally:
                _end(process, pipe)
        return self._read(data)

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
            answer = _REFUSED + msgspec.msgpack.encode(_Refusal(error.rc, error.text, tuple(error.details)))
        except LanguageError as error:
            answer = _REFUSED + msgspec.msgpack.encode(_Refusal(exit_codes.DATA_ERROR, str(error), ()))
        with open(answering, "wb") as file:
            file.write(answer)
    except Exception:
        os.write(2, traceback.format_exc().encode())  # The parent reports the missing result.
    finally:
        os._exit(0)


async def _read_to_end(pipe: int) -> bytes:
    """Read a pipe until end of file."""
    loop, found, ended = asyncio.get_running_loop(), bytearray(), asyncio.Event()

    def receive() -> None:
        with contextlib.suppress(BlockingIOError):
            data = os.read(pipe, 1 << 20)
            found.extend(data)
            if not data:
                ended.set()

    loop.add_reader(pipe, receive)
    try:
        await ended.wait()
    finally:
        loop.remove_reader(pipe)
    return bytes(found)


def _end(process: int, pipe: int) -> None:
    """Close the result pipe, then kill and reap the child."""
    os.close(pipe)
    os.kill(process, signal.SIGKILL)
    # A large process takes a while to release its memory.
    asyncio.get_running_loop().run_in_executor(None, os.waitpid, process, 0)


def _end_late(forking: asyncio.Future[tuple[int, int]]) -> None:
    if not forking.cancelled() and forking.exception() is None:
        _end(*forking.result())
