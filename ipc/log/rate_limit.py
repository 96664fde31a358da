"""Rate limiting for log messages that a client can trigger at will."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass

from msgspec.structs import replace

from ipc.log.record import Note

PAUSE_S = 60.0
"""The interval between summaries of suppressed messages."""


@dataclass(slots=True)
class _Counts:
    count: int = 0
    left_out: int = 0
    last: Note | None = None


class RateLimitedLog:
    """A log that limits repeated messages.

    It writes the first few messages with the same cause, and then only a periodic count of the suppressed ones. It
    requires a running event loop.
    """

    def __init__(self, note: Callable[[Note], None]) -> None:
        self._note = note
        self._told: dict[str, _Counts] = {}

    def log(self, cause: str, note: Note, most: int = 1) -> None:
        """Write a log record, subject to a rate limit.

        The argument `most` is the maximum number of records per minute with the same `cause`.
        """
        told = self._told.get(cause)
        if told is None:
            told = self._told[cause] = _Counts()
            asyncio.get_running_loop().call_later(PAUSE_S, self._sum_up, cause)
        if told.count < most:
            told.count += 1
            self._note(note)
        else:
            told.left_out += 1
            told.last = note

    def _sum_up(self, cause: str) -> None:
        told = self._told.pop(cause)
        if told.last is None:
            return
        text = f"Repeated {told.left_out} more times within {PAUSE_S:g} s, most recently: {told.last.text}"
        self._note(replace(told.last, text=text, fields=told.last.fields | {"times": told.left_out}))
        # If the messages continue, log only another summary.
        self._told[cause] = _Counts(count=1 << 30)
        asyncio.get_running_loop().call_later(PAUSE_S, self._sum_up, cause)
