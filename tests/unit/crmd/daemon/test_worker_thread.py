"""The worker thread runs jobs in order without blocking the event loop."""

from __future__ import annotations

import asyncio
import threading

import pytest

from crmd.daemon.worker_thread import WorkerThread


def test_results_and_errors_reach_the_event_loop_in_order() -> None:
    heard: list[object] = []

    async def scenario() -> None:
        here = threading.get_ident()
        thread = WorkerThread("test")
        may_end = threading.Event()

        def hear(what: object) -> None:
            assert threading.get_ident() == here
            heard.append(what)

        def refuse() -> int:
            raise OSError(28, "full")

        thread.put(lambda: may_end.wait(60), hear, hear)
        thread.put(refuse, hear, hear)
        thread.put(threading.get_ident, lambda it: hear(it != here), hear)
        await asyncio.sleep(0.01)
        assert heard == [], "the loop goes on while the first one lasts"
        may_end.set()
        assert await thread.do(lambda: "last") == "last"
        with pytest.raises(OSError, match="full"):
            await thread.do(refuse)
        thread.close()

    asyncio.run(scenario())
    assert [str(what) for what in heard] == ["True", "[Errno 28] full", "True"]


def test_cancelled_caller_receives_no_result() -> None:
    async def scenario() -> None:
        thread = WorkerThread("test")
        may_end = threading.Event()
        waiting = asyncio.create_task(thread.do(lambda: may_end.wait(60)))
        await asyncio.sleep(0.01)
        waiting.cancel()
        await asyncio.sleep(0)
        may_end.set()
        assert await thread.do(lambda: 7) == 7
        thread.close()
        thread.put(lambda: 8, lambda _: pytest.fail("it was closed"), lambda _: pytest.fail("it was closed"))
        await asyncio.sleep(0.05)

    asyncio.run(scenario())
