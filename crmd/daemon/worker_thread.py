"""A worker thread for blocking calls that returns results to the event loop with minimal latency."""

import asyncio
import os
from collections import deque
from collections.abc import Callable
from queue import SimpleQueue
from threading import Thread


class WorkerThread:
    """Runs blocking jobs one at a time in a single thread.

    Using this class instead of `ThreadPoolExecutor` makes a CIB configuration change about 5% faster. An executor
    thread keeps the GIL for cleanup after it has signalled a result, which delays the event loop. This thread signals
    the result as its last step before sleeping.
    """

    def __init__(self, name: str) -> None:
        """Start the thread, which does not delay process exit. Requires a running event loop."""
        self._loop = asyncio.get_running_loop()
        self._work: SimpleQueue[Callable[[], Callable[[], None]] | None] = SimpleQueue()
        self._ended: deque[Callable[[], None]] = deque()
        self._bell = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        self._loop.add_reader(self._bell, self._deliver_results)
        Thread(target=self._run, name=name, daemon=True).start()

    def put[Result](
        self, work: Callable[[], Result], ended: Callable[[Result], None], broken: Callable[[BaseException], None]
    ) -> None:
        """Queue a job. The event loop then calls `ended` with its result or `broken` with its exception."""

        def carry_out() -> Callable[[], None]:
            try:
                result = work()
            except BaseException as error:
                raised = error
                return lambda: broken(raised)
            return lambda: ended(result)

        self._work.put(carry_out)

    async def do[Result](self, work: Callable[[], Result]) -> Result:
        """Queue a job and wait for its result."""
        done: asyncio.Future[Result] = self._loop.create_future()

        def ended(result: Result) -> None:
            if not done.cancelled():
                done.set_result(result)

        def broken(error: BaseException) -> None:
            if not done.cancelled():
                done.set_exception(error)

        self.put(work, ended, broken)
        return await done

    def close(self) -> None:
        """Stop the thread after the queued jobs, and discard their results."""
        self._work.put(None)
        self._loop.remove_reader(self._bell)

    def _run(self) -> None:
        while (work := self._work.get()) is not None:
            self._ended.append(work())
            os.eventfd_write(self._bell, 1)
        os.close(self._bell)

    def _deliver_results(self) -> None:
        os.eventfd_read(self._bell)
        while self._ended:
            self._ended.popleft()()
