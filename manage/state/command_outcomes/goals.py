"""The states that a command can request."""

from __future__ import annotations

from enum import Enum, auto

from msgspec import Struct


class Wanted(Enum):
    """The kinds of requested state."""

    STARTED = auto()
    """All members run in their role, and no failure keeps an instance stopped."""
    RESTARTED = auto()
    """All members run in their role, in as many instances as before."""
    MOVED_TO = auto()
    """As RESTARTED, on the node. A promotable resource is promoted there."""
    MOVED_FROM = auto()
    """As RESTARTED, and no part is active on the node."""
    PROMOTED = auto()
    DEMOTED = auto()
    STOPPED = auto()
    BANNED = auto()
    """No part of the resource is active on the node."""
    EVACUATED = auto()
    """No resource is active on the node."""
    AVAILABLE = auto()
    """The resource, or every resource, runs unless it is stopped on purpose."""
    SERVED = auto()
    """As AVAILABLE, but a clone may lack instances because of earlier failures."""
    CONFIRMED = auto()
    """The user has confirmed the outages that the command causes."""


class Goal(Struct, frozen=True):
    """A requested state of a resource or node."""

    wanted: Wanted
    resource: str = ""
    node: str = ""
