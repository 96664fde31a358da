"""Named timers: a core asks for them with an effect and gets them back as an event."""

import msgspec

from ipc.time_units import Milliseconds


class SetTimer(msgspec.Struct, frozen=True, tag=True):
    """A state machine's request to set a timer.

    At the time `at`, in monotonic milliseconds, the state machine receives the event `TimerFired(name)`. Any existing
    timer with the same name is replaced.
    """

    name: str
    at: Milliseconds


class CancelTimer(msgspec.Struct, frozen=True, tag=True):
    """A state machine's request to cancel the named timer. It has no effect if that timer is not set."""

    name: str


class TimerFired(msgspec.Struct, frozen=True, tag=True):
    """Event: the named timer has expired."""

    name: str


RESEND_FACTOR_MAX = 16


class ResendDelay:
    """The delay before a message is resent, with exponential backoff.

    A missing reply usually means that the receiver is overloaded. At a fixed interval, the duplicates from many senders
    could take all of its time.
    """

    def __init__(self, first_ms: int) -> None:
        self._first_ms = self._delay_ms = first_ms

    def first(self, now: Milliseconds) -> Milliseconds:
        """Return the time at which to resend a new message."""
        self._delay_ms = self._first_ms
        return Milliseconds(now + self._delay_ms)

    def next(self, now: Milliseconds) -> Milliseconds:
        """Return the time at which to resend a message that has just been resent."""
        self._delay_ms = min(2 * self._delay_ms, RESEND_FACTOR_MAX * self._first_ms)
        return Milliseconds(now + self._delay_ms)
