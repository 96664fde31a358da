"""Sends this node's operation results to the DC, and keeps each one until it is in the CIB.

The DC's acknowledgement follows its patch in the same ordered stream, so the local replica has the result by then. Any
CIB that a later DC chooses is at least as new. Only then may lrmd discard the result.

Until then, the result is resent periodically and with every join request. A result that is lost with a message, a DC or
a view therefore still arrives before the scheduler runs without it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Never

from crmd.events import ToExecutor
from crmd.outbox import Outbox, TellDc
from crmd.peer_messages import ResultKey, Results, result_key
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds
from ipc.timers import ResendDelay
from lrmd.messages import Acknowledge, Finished

RESEND_TIMER = Timer(TimerOwner.RECORDER, "resend")


class Recorder:
    """Holds this node's operation results, oldest first, until the DC confirms that it has recorded them.

    The call ID alone does not identify a result, because all results of a recurring operation share one call ID.
    """

    def __init__(self, outbox: Outbox[Never], resend_ms: int) -> None:
        self._outbox = outbox
        self._delay = ResendDelay(resend_ms)
        self._open: dict[ResultKey, Finished] = {}

    def unrecorded(self) -> tuple[Finished, ...]:
        """Return the unacknowledged results, oldest first."""
        return tuple(self._open.values())

    def keep(self, result: Finished, now: Milliseconds) -> None:
        """Store a new or repeated result and send it to the DC."""
        self._open[result_key(result)] = result
        self._send((result,), self._delay.first(now))

    def _send(self, results: tuple[Finished, ...], resend_at: Milliseconds) -> None:
        self._outbox.put(TellDc(Results(results)))
        self._outbox.timer(RESEND_TIMER, resend_at)

    def recorded(self, keys: Iterable[ResultKey]) -> None:
        """Discard the operation results that the DC has recorded, and tell lrmd that it need not keep them either."""
        closed = [key for key in keys if self._open.pop(key, None) is not None]
        still_open = {key.call_id for key in self._open}
        for key in closed:
            if key.call_id not in still_open:
                self._outbox.put(ToExecutor(Acknowledge(key.call_id)))
        if closed and not self._open:
            self._outbox.cancel(RESEND_TIMER)

    def expired(self, now: Milliseconds, *, has_dc: bool) -> None:
        """Resend to the DC all operation results that it has not acknowledged.

        The delay does not grow without a DC, because a result that arrives during a join must follow soon after it.
        """
        if self._open:
            self._send(self.unrecorded(), self._delay.next(now) if has_dc else self._delay.first(now))
