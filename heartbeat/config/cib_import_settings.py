"""The ha.cf settings that are copied into the CIB when a classic Heartbeat configuration is imported."""

from typing import Literal

import msgspec


class StonithLine(msgspec.Struct, frozen=True):
    """A `stonith` or `stonith_host` line of ha.cf. It may contain passwords."""

    line: int
    words: tuple[str, ...]
    """The directive followed by its arguments."""


class ForImport(msgspec.Struct, frozen=True):
    """The nodes, failback policy and fence devices that are imported from ha.cf into the CIB."""

    nodes: tuple[str, ...]
    auto_failback: Literal["on", "off", "legacy"]
    stonith: tuple[StonithLine, ...] = ()


NOTHING_NAMED = ForImport((), "legacy")
