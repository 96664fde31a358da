"""Forked workers return a value or an error, time out, and inherit no connections."""

from __future__ import annotations

import asyncio
import os
import threading
import time

import pytest

from console import forked_worker
from console.forked_worker import ForkedWorker
from ipc.tool_error import Failure
from manage.frontend.page_render_thread import PageThread


def ask(work):
    async def play() -> list[int]:
        return await ForkedWorker(PageThread(), list[int]).run(lambda: work)

    return asyncio.run(play())


def test_work_runs_in_a_child_process() -> None:
    assert ask(lambda: [os.getpid()]) != [os.getpid()]
    assert len(ask(lambda: list(range(1_000_000)))) == 1_000_000


def test_failures_and_crashes_are_reported(capfd: pytest.CaptureFixture[str]) -> None:
    def refuse() -> list[int]:
        raise Failure(105, "there is no web", ("look again",))

    with pytest.raises(Failure) as refused:
        ask(refuse)
    assert (refused.value.rc, refused.value.text, refused.value.details) == (105, "there is no web", ("look again",))
    with pytest.raises(Failure, match="ended without a result"):
        ask(lambda: [1 // 0])
    assert "ZeroDivisionError" in capfd.readouterr().err


def test_endless_work_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(forked_worker, "ELAPSED_S_MAX", 0.1)
    with pytest.raises(Failure, match="ended without a result"):
        ask(lambda: time.sleep(1000))


def test_the_child_closes_inherited_descriptors() -> None:
    ours, theirs = os.pipe()

    async def play() -> bytes:
        working = asyncio.create_task(ForkedWorker(PageThread(), list[int]).run(lambda: lambda: time.sleep(1000)))
        await asyncio.sleep(0.1)
        os.close(theirs)
        try:
            return await asyncio.to_thread(os.read, ours, 1)  # it ends only when nobody has the other side any more
        finally:
            working.cancel()

    assert asyncio.run(play()) == b""
    os.close(ours)


def test_child_that_inherits_a_held_lock_is_replaced(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(forked_worker, "STALL_S", 0.02)
    held = threading.Lock()
    held.acquire()
    locks = [held]

    def prepare():
        lock = locks.pop() if locks else threading.Lock()
        return lambda: lock.acquire()

    assert asyncio.run(ForkedWorker(PageThread(), bool).run(prepare))


def test_work_that_waits_longer_than_the_stall_limit_completes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(forked_worker, "STALL_S", 0.02)
    assert ask(lambda: time.sleep(0.1) or [1]) == [1]
