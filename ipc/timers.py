"""Named timers: a core asks for them with an effect and gets them back as an event."""

import msgspec

from ipc.time_units import Milliseconds


class SetTimer(msgspec.Struct, frozen=True, tag=True):
    """Effect: send `TimerFired(name)` at `at` (monotonic milliseconds); replaces a timer of the same name."""

    name: str
    at: Milliseconds


class CancelTimer(msgspec.Struct, frozen=True, tag=True):
    """Effect: cancel the named timer, if it is set."""

    name: str


class TimerFired(msgspec.Struct, frozen=True, tag=True):
    """Event: the named timer has expired."""

    name: str
