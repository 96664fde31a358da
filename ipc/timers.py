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
