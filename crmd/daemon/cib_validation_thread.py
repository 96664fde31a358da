"""Parses and validates large CIB documents in a thread, so that the event loop stays responsive."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from cib.operations import Validator
from cib.replication.background_validation import BackgroundResult, BackgroundWork, run_background_work


class ValidationThread:
    """Runs CIB parsing and validation jobs in order on one thread.

    This does not stall the event loop: libxml2 releases the GIL, and Python code yields it every few milliseconds. The
    queue stays short, because the CIB replica has at most one validation and one current parsing job pending.
    """

    def __init__(
        self, validator: Validator, post: Callable[[BackgroundResult], None], broken: Callable[[BaseException], None]
    ) -> None:
        """Create the thread that parses and validates CIBs.

        `post` receives results, and `broken` receives unexpected exceptions.
        """
        self._validator = validator
        self._post = post
        self._broken = broken
        self._loop = asyncio.get_running_loop()
        self._thread = ThreadPoolExecutor(max_workers=1, thread_name_prefix="apart")

    def put(self, work: BackgroundWork) -> None:
        """Queue a CIB parsing or validation job.

        Its result is delivered to the controller through the `post` callback.
        """
        self._loop.run_in_executor(self._thread, run_background_work, work, self._validator).add_done_callback(
            self._done
        )

    def close(self) -> None:
        """Cancel the queued jobs without waiting for the running one."""
        self._thread.shutdown(wait=False, cancel_futures=True)

    def _done(self, done: asyncio.Future[BackgroundResult]) -> None:
        if done.cancelled():
            return
        error = done.exception()
        if error is not None:
            self._broken(error)
        else:
            self._post(done.result())
