"""The `Setting` type, which describes one configuration option."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec


class Setting(msgspec.Struct, frozen=True):
    """The definition of a named option: its type, default and description.

    `short` is one sentence without the final full stop. `more` holds any further sentences.
    """

    name: str
    kind: str
    """boolean, duration, integer, nonnegative_integer, percentage, port, score, select, string, time_of_day, timeout or
    version."""
    default: str
    """The value that applies if the option is not set. Empty if there is none."""
    short: str
    more: str = ""
    words: tuple[str, ...] = ()
    """The allowed values of a `select` option."""
    old_words: tuple[str, ...] = ()
    """Obsolete values that are still accepted."""
    older: tuple[str, ...] = ()
    """Former names, which apply unless the option is set under its current name."""
    advanced: bool = False
    deprecated: bool = False
    generated: bool = False
    """Whether the cluster sets the option itself."""
    private: bool = False
    """Whether the option is internal bookkeeping, and so omitted from option lists."""
    ignored: str = ""
    """The reason why Pacekeeper ignores the option. If empty, tests/unit/options must demonstrate its effect."""

    @property
    def names(self) -> tuple[str, ...]:
        """All names of the option, starting with the current one."""
        return (self.name, *self.older)


def without_effect(setting: Setting, why: str) -> Setting:
    """Mark a Pacemaker option as ignored by Pacekeeper, and put the reason in its description."""
    return msgspec.structs.replace(setting, more=f"This option is accepted but has no effect: {why}.", ignored=why)


def by_name(settings: Iterable[Setting]) -> dict[str, Setting]:
    """Index settings by their current and former names."""
    return {name: setting for setting in settings for name in setting.names}
