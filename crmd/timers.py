"""The controller's timers as values: who waits, for what, and what it is about; and which of them are set."""

from __future__ import annotations

from enum import Enum

import msgspec

from ipc.patience import LATE_MS, STEP_MS_MAX, STRETCH_MAX
from ipc.timers import CancelTimer, SetTimer
from ipc.units import Milliseconds


class Whose(Enum):
    """Who is told that a timer fired."""

    ELECTION = "election"
    MEMBER = "member"
    RECORDER = "recorder"
    LEAVING = "leaving"
    TOOLS = "tools"
    REMOTE = "remote"
    DC = "dc"
    """They end with its term."""


class Timer(msgspec.Struct, frozen=True):
    """One thing to be reminded of. Setting it again moves it."""

    whose: Whose
    what: str
    about: tuple[int, ...] = ()
    """The numbers of what it concerns, where there may be several."""

    def of(self, *numbers: int) -> Timer:
        """The same about this one; without numbers, the kind of it."""
        return Timer(self.whose, self.what, numbers)

    @property
    def name(self) -> str:
        """As the shell knows it: `dc.action.17.4`."""
        return ".".join((self.whose.value, self.what, *map(str, self.about)))

    def at(self, at: int) -> SetTimer:
        """The effect that sets it."""
        return SetTimer(self.name, Milliseconds(at))

    def off(self) -> CancelTimer:
        """The effect that forgets it."""
        return CancelTimer(self.name)


def timer_of(name: str) -> Timer | None:
    """The timer of this name; None where it is one of the CIB's replica or the fencer, which have their own."""
    whose, _, rest = name.partition(".")
    if whose not in _VALUES:
        return None
    what, *about = rest.split(".")
    return Timer(Whose(whose), what, tuple(map(int, about)))


_VALUES = {whose.value for whose in Whose}


class Timers:
    """Those that are set, by name."""

    def __init__(self) -> None:
        self._at: dict[str, Milliseconds] = {}
        self._times_put_off: dict[str, int] = {}

    def asked(self, effect: SetTimer | CancelTimer) -> None:
        """One is set, moved or forgotten."""
        self._times_put_off.pop(effect.name, None)
        if isinstance(effect, SetTimer):
            self._at[effect.name] = effect.at
        else:
            self._at.pop(effect.name, None)

    def put_off(self, name: str, now: Milliseconds) -> SetTimer | None:
        """A limit for others has come. If it came late this process did not run, and their answers may be waiting
        unread: the same timer again, a few times at most."""
        late_ms, times = now - self._at.get(name, now), self._times_put_off.get(name, 0)
        if late_ms <= LATE_MS or times >= STRETCH_MAX:
            return None
        self._times_put_off[name] = times + 1
        self._at[name] = Milliseconds(now + min(late_ms, STEP_MS_MAX))
        return SetTimer(name, self._at[name])

    def fired(self, name: str) -> None:
        """Its time has come."""
        self._at.pop(name, None)

    @property
    def waiting(self) -> tuple[SetTimer, ...]:
        """All that are set, the next first."""
        in_order = sorted((at, name) for name, at in self._at.items())
        return tuple(SetTimer(name, at) for at, name in in_order)

    def of(self, whose: Whose) -> tuple[Timer, ...]:
        """Those of one part."""
        timers = (timer_of(name) for name in self._at)
        return tuple(timer for timer in timers if timer is not None and timer.whose is whose)
