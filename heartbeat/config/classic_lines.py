"""What ha.cf says that becomes a part of the CIB, where the classic files are imported."""

from typing import Literal

import msgspec


class StonithLine(msgspec.Struct, frozen=True):
    """A `stonith TYPE CONFIGFILE` or `stonith_host HOST TYPE PARAM...` line of ha.cf; its words may be secrets."""

    line: int
    words: tuple[str, ...]
    """The directive first."""


class ForImport(msgspec.Struct, frozen=True):
    """What the import takes from a valid ha.cf."""

    nodes: tuple[str, ...]
    auto_failback: Literal["on", "off", "legacy"]
    stonith: tuple[StonithLine, ...] = ()


NOTHING_NAMED = ForImport((), "legacy")
