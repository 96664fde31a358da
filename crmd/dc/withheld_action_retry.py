"""Guarantees another scheduler run whenever the DC withholds part of the scheduler's plan.

Each filter requests a run when the event that it waits for occurs. This module does not rely on that. It compares the
planned graph with the executed one, so it covers every filter, and a missed event causes only a delay.
"""

from __future__ import annotations

from crmd.dc.outbox import DcOutbox
from crmd.recorded.transition_actions import interval_ms
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds
from pengine.graph import Action, Graph

WITHHELD_TIMER = Timer(TimerOwner.DC, "withheld")
FIRST_DELAY_MS = 5000
MAX_DELAY_MS = 60_000


class WithheldActions:
    """The planned actions that the DC removed from the last transition because they were not safe yet.

    While there are any, a retry timer or a scheduler run is always pending.
    """

    def __init__(self, outbox: DcOutbox) -> None:
        self._outbox = outbox
        self._delay_ms = FIRST_DELAY_MS
        self._actions: list[Action] = []
        self._is_partial = False

    def decided(self, planned: Graph, allowed: Graph, now: Milliseconds, *, partial: bool) -> None:
        """Record which of the scheduler's `planned` actions the DC withheld as unsafe, and set a timer to retry them.

        `allowed` is the graph without those actions. The timer is also set if the scheduler skipped some resources
        (`partial`). Otherwise, if nothing was withheld, it is cancelled.
        """
        was_withholding = self._actions or self._is_partial
        self._actions, self._is_partial = [], partial
        if allowed is not planned:
            kept = {action.id for synapse in allowed.synapses for action in synapse.actions}
            self._actions = [each for synapse in planned.synapses for each in synapse.actions if each.id not in kept]
        if self._actions or partial:
            self._outbox.timer(WITHHELD_TIMER, now + self._delay_ms)
        elif was_withholding:
            self._delay_ms = FIRST_DELAY_MS
            self._outbox.cancel(WITHHELD_TIMER)

    def expired(self) -> None:
        """Double the retry interval for withheld actions when the retry timer (WITHHELD_TIMER) fires.

        The backoff avoids constant scheduler runs for actions that stay blocked for hours.
        """
        self._delay_ms = min(2 * self._delay_ms, MAX_DELAY_MS)

    def may_include_probe(self, node: str) -> bool:
        """Return whether the actions that were removed from the last transition may include a probe on this node."""
        probes = (each for each in self._actions if each.task == "monitor" and not interval_ms(each))
        return self._is_partial or any(each.node_name == node for each in probes)
