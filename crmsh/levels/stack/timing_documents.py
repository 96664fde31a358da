"""The JSON documents of `crm cluster timing`, one for each cluster stack."""

from __future__ import annotations

from msgspec import Struct

from heartbeat.file_changes import TimesNow
from manage.stack.native.heartbeat_timing import Proposal


class Timing(Struct, frozen=True):
    """The heartbeat timeouts and measurements of the native stack."""

    nodes: dict[str, TimesNow]
    offline: tuple[str, ...]
    proposal: Proposal | None
    """Null until there are enough measurements."""


class NodeTimeouts(Struct, frozen=True):
    """The timeouts of the Corosync that runs on a node."""

    token_ms: int
    consensus_ms: int
    deadtime_ms: int
    """The time after which an unresponsive node is declared lost."""


class CorosyncTiming(Struct, frozen=True):
    """The timeouts of the Corosync stack."""

    nodes: dict[str, NodeTimeouts]
