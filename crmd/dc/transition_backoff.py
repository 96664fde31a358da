"""Detects a transition that repeats without any external event, and applies a backoff.

An action may always fail, be rejected, or change nothing that the scheduler reads. The same transition would then run
about ten times a second, flooding the log and the saved inputs.

Some repetition is useful, for example until a resource reaches its migration-threshold. The first repetitions are
therefore not delayed, delays count from the start of a transition, and they stay short if any action succeeded. An
external event resets the backoff immediately.
"""

from __future__ import annotations

from collections.abc import Iterable

from ipc.time_units import Milliseconds
from pengine.graph import PSEUDO_EVENT, Action

FREE = 10
"""The number of repetitions before the backoff begins."""
FREE_IN_VAIN = 3
"""The number of repetitions before the backoff begins if no action succeeded."""
FIRST_PAUSE_MS = 1000
LONGEST_PAUSE_MS = 5000
LONGEST_IN_VAIN_MS = 60_000
NAMED_ACTIONS_MAX = 3
"""The maximum number of actions named in the notice."""


class Repetition:
    """Detects when a transition repeats the previous one, and computes how long to wait before trying again."""

    def __init__(self) -> None:
        self._last: frozenset[str] = frozenset()
        self._quiet = False
        """Whether no external event has occurred since the last transition was computed."""
        self._times = 0
        """The number of consecutive repetitions."""
        self._began = Milliseconds(0)
        self.resources: tuple[str, ...] = ()
        """The resources of the actions that repeat."""
        self._why: dict[str, str] = {}
        """The failure reason of each failed action in the last transition."""
        self.until = Milliseconds(0)
        """The end of the backoff, or 0 if there is none."""

    def on_external_event(self) -> None:
        """Reset the delay between repeated transitions, after an event that the last transition did not cause."""
        self._quiet = False
        self.until = Milliseconds(0)

    def decided(self, actions: Iterable[Action]) -> None:
        """Detect whether a newly computed transition repeats the previous one, by comparing their actions."""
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
        """Record the transition's start time.

        If the transition has to be repeated, the retry delay is measured from this time.
        """
        self._began = now

    def failed(self, action: Action, why: str) -> None:
        """Record why an action failed, for the status notice."""
        self._why[_name(action)] = why

    def on_transition_end(self, *, in_vain: bool) -> None:
        """Set the delay before a repeated transition may run, now that the current one has ended.

        `in_vain` means that at least one action failed and none succeeded.
        """
        beyond = self._times - (FREE_IN_VAIN if in_vain else FREE)
        longest = LONGEST_IN_VAIN_MS if in_vain else LONGEST_PAUSE_MS
        if self._quiet and beyond >= 0:
            self.until = Milliseconds(self._began + min(FIRST_PAUSE_MS * 2 ** min(beyond, 10), longest))

    @property
    def reason(self) -> str:
        """A message that describes the actions that the DC keeps repeating in successive transitions, or an empty
        string.
        """
        if not self.until:
            return ""
        named = sorted(self._last, key=lambda name: (name not in self._why, name))
        parts = [
            f"{name} ({self._why.get(name, 'scheduled again without an error')})" for name in named[:NAMED_ACTIONS_MAX]
        ]
        if more := len(named) - len(parts):
            parts.append(f"{more} more")
        return f"the same is tried again and again without progress (transition loop): {', '.join(parts)}"


def _name(action: Action) -> str:
    return f"{action.task_key} on {action.node_name}" if action.node_name else action.task_key
