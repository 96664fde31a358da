"""Typed identifiers for the controller's timers, and the record of which timers are pending."""

from __future__ import annotations

from enum import Enum

import msgspec

from ipc.pause_aware_timeout import LATE_MS, STEP_MS_MAX, STRETCH_MAX
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer


class TimerOwner(Enum):
    """The component that handles a timer when it fires."""

    ELECTION = "election"
    MEMBER = "member"
    RECORDER = "recorder"
    LEAVING = "leaving"
    TOOLS = "tools"
    REMOTE = "remote"
    DC = "dc"
    """The DC, whose timers are cancelled when its term ends."""


class Timer(msgspec.Struct, frozen=True):
    """Identifies a timer. Setting a pending timer again reschedules it."""

    whose: TimerOwner
    what: str
    about: tuple[int, ...] = ()
    """The numbers that distinguish timers of the same kind, such as a transition number and an action ID."""

    def of(self, *numbers: int) -> Timer:
        """Return a separate instance of this timer, identified by `numbers`.

        For example, each action gets its own timer, identified by the transition number and action ID.
        """
        return Timer(self.whose, self.what, numbers)

    @property
    def name(self) -> str:
        """The name under which the event loop knows this timer, such as `dc.action.17.4`."""
        return ".".join((self.whose.value, self.what, *map(str, self.about)))

    def at(self, at: int) -> SetTimer:
        """Return a request that asks the event loop to fire this timer at the time `at`."""
        return SetTimer(self.name, Milliseconds(at))

    def off(self) -> CancelTimer:
        """Return a request that asks the event loop to cancel this timer."""
        return CancelTimer(self.name)


def timer_of(name: str) -> Timer | None:
    """Parse a name such as `dc.action.17.4` into a `Timer`.

    Return None for the timers of the CIB replica and the fencer, which use a different naming scheme.
    """
    whose, _, rest = name.partition(".")
    if whose not in _VALUES:
        return None
    what, *about = rest.split(".")
    return Timer(TimerOwner(whose), what, tuple(map(int, about)))


_VALUES = {whose.value for whose in TimerOwner}


class Timers:
    """Tracks the controller's pending timers by name."""

    def __init__(self) -> None:
        self._at: dict[str, Milliseconds] = {}
        self._times_put_off: dict[str, int] = {}

    def record(self, effect: SetTimer | CancelTimer) -> None:
        """Record that a timer was set, rescheduled or cancelled."""
        self._times_put_off.pop(effect.name, None)
        if isinstance(effect, SetTimer):
            self._at[effect.name] = effect.at
        else:
            self._at.pop(effect.name, None)

    def postpone(self, name: str, now: Milliseconds) -> SetTimer | None:
        """Extend the timeout for another node's reply if its timer fired late. Return None if the timeout must take
        effect now.

        A late timer means that this process stalled, so the reply may have arrived but not been read yet. A timeout is
        extended at most `STRETCH_MAX` times.
        """
        late_ms, times = now - self._at.get(name, now), self._times_put_off.get(name, 0)
        if late_ms <= LATE_MS or times >= STRETCH_MAX:
            return None
        self._times_put_off[name] = times + 1
        self._at[name] = Milliseconds(now + min(late_ms, STEP_MS_MAX))
        return SetTimer(name, self._at[name])

    def fired(self, name: str) -> None:
        """Remove a timer that has fired."""
        self._at.pop(name, None)

    @property
    def waiting(self) -> tuple[SetTimer, ...]:
        """All pending timers, earliest first."""
        in_order = sorted((at, name) for name, at in self._at.items())
        return tuple(SetTimer(name, at) for at, name in in_order)

    def owned_by(self, whose: TimerOwner) -> tuple[Timer, ...]:
        """Return the pending timers of one component."""
        timers = (timer_of(name) for name in self._at)
        return tuple(timer for timer in timers if timer is not None and timer.whose is whose)
