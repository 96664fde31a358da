"""Notices that the same is decided again and again although nothing happened, and slows it down (pure).

Some actions bring nothing: one that always fails in the same way, one that is refused, one that changes nothing that
the policy engine reads. It wants the same at once then, some ten times a second: the log and the kept inputs fill up,
and nobody sees why. Much that is repeated gets somewhere, though: a resource that fails a few times reaches its
migration-threshold, and one that is restarted at each failure shall be restarted at once. So the first repetitions are
free, and pauses count from the begin of a transition. They grow; where something was done, they stay short.

Whatever happens in the cluster by itself, or by somebody's will, ends the pause at once, and the count with it.
"""

from __future__ import annotations

from collections.abc import Iterable

from ipc.units import Milliseconds
from pengine.graph import PSEUDO_EVENT, Action

FREE = 10
"""Repetitions without a pause."""
FREE_IN_VAIN = 3
"""The same where nothing of it was done."""
FIRST_PAUSE_MS = 1000
LONGEST_PAUSE_MS = 5000
LONGEST_IN_VAIN_MS = 60_000
TOLD_ACTIONS = 3
"""So many actions are named to people."""


class Repetition:
    """Compares each graph with the one before."""

    def __init__(self) -> None:
        self._last: frozenset[str] = frozenset()
        self._quiet = False
        """Whether nothing happened since the last graph but what it brought about."""
        self._times = 0
        """How often the last graph was decided again."""
        self._began = Milliseconds(0)
        self.resources: tuple[str, ...] = ()
        """The resources of the actions that repeat."""
        self._why: dict[str, str] = {}
        """By action of the last graph: how it failed."""
        self.until = Milliseconds(0)
        """Nothing is to be computed before; 0: nothing repeats."""

    def happened(self) -> None:
        """Something happened that the last graph did not bring about."""
        self._quiet = False
        self.until = Milliseconds(0)

    def decided(self, actions: Iterable[Action]) -> None:
        """This is to be carried out."""
        real = [action for action in actions if action.kind != PSEUDO_EVENT]
        wanted = frozenset(map(_name, real))
        if wanted and self._quiet and wanted == self._last:
            self._times += 1
            self.resources = tuple(dict.fromkeys(each.resource.id for each in real if each.resource is not None))
        else:
            self._times, self.until = 0, Milliseconds(0)
        self._last, self._quiet = wanted, True
        self._why.clear()

    def begins(self, now: Milliseconds) -> None:
        """Its first action is about to be done."""
        self._began = now

    def failed(self, action: Action, why: str) -> None:
        """An action of it failed."""
        self._why[_name(action)] = why

    def over(self, *, in_vain: bool) -> None:
        """It is over; `in_vain`: something failed, and nothing was done."""
        beyond = self._times - (FREE_IN_VAIN if in_vain else FREE)
        longest = LONGEST_IN_VAIN_MS if in_vain else LONGEST_PAUSE_MS
        if self._quiet and beyond >= 0:
            self.until = Milliseconds(self._began + min(FIRST_PAUSE_MS * 2 ** min(beyond, 10), longest))

    @property
    def reason(self) -> str:
        """What repeats and why, for people; empty while nothing does."""
        if not self.until:
            return ""
        named = sorted(self._last, key=lambda name: (name not in self._why, name))
        parts = [f"{name} ({self._why.get(name, 'done, and wanted again')})" for name in named[:TOLD_ACTIONS]]
        if more := len(named) - len(parts):
            parts.append(f"{more} more")
        return f"the same is tried again and again and brings nothing: {', '.join(parts)}"


def _name(action: Action) -> str:
    return f"{action.task_key} on {action.node_name}" if action.node_name else action.task_key
