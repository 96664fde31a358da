"""Decides when and how the DC rolls back a live drill whose command has died.

Node clocks may differ, so the timeout runs on the local clock from the moment this node became DC. A premature rollback
is harmless, because the command stops acting once the drill's mark is gone.
"""

from __future__ import annotations

from enum import Enum, auto

import msgspec

from crmd.running_drill_record import RETURN_MS, SILENCE_MS, START_EVERY_MS, DrillMark
from ipc.log.record import Note

STARTS_WITHIN_S = 2 * 3600
"""The node of an older drill is not started. The mark may come from a backup, and the node may be down on purpose."""


class Undo(Enum):
    """One step in undoing the changes of a live drill, which is a failure test on the running cluster."""

    RELEASE = auto()
    """Take the node out of the standby that the drill set."""
    START = auto()
    """Start the cluster software on the node over SSH."""
    ERASE = auto()


class DrillObservation(msgspec.Struct, frozen=True):
    """The DC's current information about a live drill, which is a failure test on the running cluster."""

    mark: DrillMark
    alive: str
    """The drill command's last keepalive value. It is empty if there is none, for example because its node was lost."""
    is_held: bool
    is_member: bool
    is_going: bool
    """Whether the node is shutting down or being fenced."""
    age_s: int


class DrillWatch:
    """Detects that the command running a live failure drill has stopped responding, so the drill must be rolled back.

    Once a rollback has begun, it is never cancelled.
    """

    def __init__(self) -> None:
        self._key = self._alive = ""
        self._heard_at = self._start_at = 0
        self._given_up_at: int | None = None

    def check(self, seen: DrillObservation | None, now: int) -> list[Undo | Note]:
        """Check whether a live failure drill must be rolled back, and return the rollback steps to run and the messages
        to log.

        Later calls return the same step again until it has succeeded. `seen` is the drill's current state, or None if
        no drill is running or this node is not the DC.
        """
        if seen is None or seen.mark.key != self._key:
            self._key, self._heard_at, self._given_up_at = seen.mark.key if seen else "", now, None
        if seen is None:
            return []
        if self._given_up_at is not None:
            return self._undo(seen, now, now - self._given_up_at)
        if seen.alive and seen.alive != self._alive:
            self._alive, self._heard_at = seen.alive, now
        if now - self._heard_at < SILENCE_MS:
            return []
        self._given_up_at = self._start_at = now
        text = (
            f"{seen.mark.text}: the drill command on {seen.mark.origin} stopped responding, so the DC is "
            "rolling the drill back"
        )
        return [Note("warning", "drill.given_up", text, {"node": seen.mark.node}), *self._undo(seen, now, 0)]

    def _undo(self, seen: DrillObservation, now: int, waited_ms: int) -> list[Undo | Note]:
        mark = seen.mark
        if mark.kind == "move" or (seen.is_member and not seen.is_going):
            return [Undo.ERASE]
        if waited_ms >= RETURN_MS or seen.age_s > STARTS_WITHIN_S:
            text = f"{mark.text}: {mark.node} has not rejoined the cluster; run 'crm cluster start' on that node"
            return [Note("error", "drill.node_away", text, {"node": mark.node}), Undo.ERASE]
        steps: list[Undo | Note] = [Undo.RELEASE] if seen.is_held else []
        if mark.by_ssh and not seen.is_member and not seen.is_going and now >= self._start_at:
            self._start_at = now + START_EVERY_MS
            steps.append(Undo.START)
        return steps
