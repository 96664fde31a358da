"""Saves scheduler inputs to disk without blocking the event loop."""

import asyncio
from collections.abc import Callable

from crmd.daemon.scheduler_input_files import InputFiles
from ipc.log.record import Note

MAX_WAITING = 8
"""The maximum number of queued inputs. Further inputs are dropped if the disk cannot keep up."""


class InputWriter:
    """Writes scheduler inputs sequentially in a worker thread."""

    def __init__(self, files: InputFiles, note: Callable[[Note], None]) -> None:
        self._files = files
        self._note = note
        self._waiting: asyncio.Queue[tuple[int, str, bytes, int, int]] = asyncio.Queue(MAX_WAITING)

    def keep(self, transition: int, severity: str, document: bytes, at: int, limit: int) -> None:
        """Queue a transition's scheduler input for saving.

        `at` is the Unix time of the scheduler run, and `limit` is pe-input-series-max.
        """
        if not limit:
            return
        try:
            self._waiting.put_nowait((transition, severity, document, at, limit))
        except asyncio.QueueFull:
            self._note(
                Note(
                    "info",
                    "pengine.input_skipped",
                    f"the scheduler input of transition {transition} was not saved because the disk is too slow",
                )
            )

    async def run(self) -> None:
        """Write queued inputs until cancelled."""
        while True:
            transition, severity, document, at, limit = await self._waiting.get()
            try:
                path = await asyncio.to_thread(self._files.keep, transition, document, severity, at, limit)
            except OSError as error:
                self._note(Note("warning", "pengine.input_lost", f"cannot save a scheduler input: {error}"))
                continue
            text = f"saved the scheduler input of transition {transition} in {path}"
            self._note(Note("notice", "pengine.input", text, {"transition": transition, "file": path.name}))
