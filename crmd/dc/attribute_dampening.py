"""Delays changes of dampened node attributes, so that the values of all nodes are written together.

When a router fails, one node notices first. Acting on its value alone would move resources to a node that is just as
isolated. Each change of the attribute on any node therefore restarts the delay.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from cib.requests import Request
from crmd.dc.action_execution import Execution
from crmd.dc.join import Join
from crmd.dc.outbox import DcOutbox, Upkeep
from crmd.messages import Done, UpdateAttribute
from crmd.outbox import SendToMembers
from crmd.peer_messages import Dampened, ForwardAnswer, Term
from crmd.recorded.attribute_delays import stored_delay_ms
from crmd.recorded.cib_view import CibView
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds

DAMPEN_TIMER = Timer(TimerOwner.DC, "dampen")


@dataclass(slots=True)
class _Waiting:
    """The unwritten values of one dampened attribute, by node."""

    number: int
    values: dict[str, str | None] = field(default_factory=dict)
    delays: dict[str, int | None] = field(default_factory=dict)
    """The stored delay that applied when each node's value was queued."""
    askers: list[tuple[str, int]] = field(default_factory=list)
    """The requests to answer after the write. Members resend unanswered requests to the next DC."""


class Dampening:
    """Holds the values of dampened attributes until their delay expires."""

    def __init__(self, outbox: DcOutbox, term: Term, cib: CibView, join: Join, execution: Execution) -> None:
        self._outbox = outbox
        self._term = term
        self._cib = cib
        self._join = join
        self._execution = execution
        self._waiting: dict[str, _Waiting] = {}
        self._last = 0

    def changed(self, origin: str, number: int, request: UpdateAttribute, now: Milliseconds) -> None:
        """Queue a node's new attribute value and restart the delay. An unchanged value does not restart it."""
        waiting = self._waiting.get(request.name)
        present = self._cib.transient(request.node).get(request.name)
        if waiting is not None:
            present = waiting.values.get(request.node, present)
        if present != request.value:
            if waiting is None:
                self._last += 1
                waiting = self._waiting[request.name] = _Waiting(self._last)
            waiting.values[request.node] = request.value
            waiting.delays[request.node] = stored_delay_ms(self._cib, request.node, request.name)
            self._broadcast(Dampened(self._term, request.name, request.node, request.value))
            self._outbox.timer(DAMPEN_TIMER.of(waiting.number), now + request.dampen_ms)
        if waiting is not None:
            waiting.askers.append((origin, number))
        else:
            self._outbox.send(origin, ForwardAnswer(number, Done(request.id, changed=False)))

    def check_delays(self, now: Milliseconds) -> None:
        """End the wait of each attribute whose stored delay has changed, as Pacemaker does."""
        for name, waiting in list(self._waiting.items()):
            if any(stored_delay_ms(self._cib, node, name) != delay for node, delay in waiting.delays.items()):
                self._outbox.cancel(DAMPEN_TIMER.of(waiting.number))
                self.flush(waiting.number, now)

    def flush(self, number: int, now: Milliseconds) -> None:
        """Write an attribute's queued values after its delay has expired, and answer the waiting requests."""
        name = next(name for name, waiting in self._waiting.items() if waiting.number == number)
        waiting = self._waiting.pop(name)
        requests: list[Request] = []
        for node, value in waiting.values.items():
            requests += self._cib.set_attribute(node, name, value, permanent=False)
        self._outbox.write(Upkeep(f"the attribute {name}"), requests)
        self._execution.abort(f"the attribute {name} changed", now)
        self._broadcast(Dampened(self._term, name))
        for origin, asked in waiting.askers:
            self._outbox.send(origin, ForwardAnswer(asked, Done(0)))

    def _broadcast(self, news: Dampened) -> None:
        """Send all cluster nodes a dampened attribute's new value, which is not in the CIB yet.

        Every node needs the value, because its resource agents can query the attributes of other nodes.
        """
        self._outbox.put(SendToMembers(self._join.reported_members(), news))
