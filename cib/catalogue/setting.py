"""The entry of the catalogue."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec


class Setting(msgspec.Struct, frozen=True):
    """Something that can be set by name."""

    name: str
    kind: str
    """boolean, duration, integer, nonnegative_integer, percentage, port, score, select, string, time_of_day, timeout or
    version."""
    default: str
    """What holds where nothing else is set. Empty: nothing."""
    short: str
    more: str = ""
    words: tuple[str, ...] = ()
    """All values of a `select`."""
    old_words: tuple[str, ...] = ()
    """Values that are still understood."""
    older: tuple[str, ...] = ()
    """Names that it had before; they count where it is not set by the present one."""
    advanced: bool = False
    deprecated: bool = False
    generated: bool = False
    """The cluster writes it itself."""
    private: bool = False
    """A mark that a program leaves for itself: nobody sets it, and no list of options shows it."""
    ignored: str = ""
    """Why it has no effect here (`without_effect`); empty: it has one, which tests/unit/options shows."""

    @property
    def names(self) -> tuple[str, ...]:
        """All names under which it may stand, the present one first."""
        return (self.name, *self.older)


def without_effect(setting: Setting, why: str) -> Setting:
    """Return a setting of Pacemaker's that has no meaning here, and says so wherever it is described."""
    return msgspec.structs.replace(setting, more=f"Accepted, and without effect here: {why}.", ignored=why)


def by_name(settings: Iterable[Setting]) -> dict[str, Setting]:
    """Return the settings by all their names."""
    return {name: setting for setting in settings for name in setting.names}
