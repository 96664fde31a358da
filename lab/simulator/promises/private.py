"""Private attributes: readable wherever something is ordered later, in no CIB, and over with their node's membership.

An agent ends after its answer, and what waits for its result is ordered after that. So it is enough that every order
finds, where it arrives, all that was answered before it was given.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from crmd.messages import Done
from crmd.recorded.orders import TransitionKey
from lab.simulator.promises.broken import Watch

if TYPE_CHECKING:
    from crmd.messages import ClientReply
    from crmd.peer_messages import Term
    from ipc.note import Note
    from lab.simulator.controller import ControllerProcess
    from lab.simulator.scenario import Scenario
    from lab.simulator.world import World
    from lrmd.messages import Execute

PROMISE = 12
AGENT = -1
"""The number of the agents' connection to a controller. That of a request is its value."""
POSITION = "position"


class _Noted(NamedTuple):
    value: int
    life: int
    term: Term
    controller: ControllerProcess
    dc: ControllerProcess | None
    """Where all controllers of a view die, the next ones may count the same term again."""


class PrivateWatch(Watch):
    """Told of each answer to an agent, and of each order where it is given and where it arrives."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        super().__init__(world, scenario)
        self._last: dict[str, _Noted] = {}
        self._lives: dict[tuple[str, int], int] = {}
        """By node and value: the life in which it was noted."""
        self._owed: dict[tuple[str, int, int, int, int], dict[str, int]] = {}
        """By DC, view, round, transition and action: the values that the order has to find at least."""

    def answered(self, controller: ControllerProcess, reply: ClientReply) -> None:
        """An agent hears what became of its note."""
        if isinstance(reply, Done):
            node, term = controller.machine.name, controller.term()
            machine = controller.machine.cluster.machines.get(term.dc)
            dc = None if machine is None else machine.controller
            noted = self._last[node] = _Noted(reply.id, controller.lives()[node], term, controller, dc)
            self._lives[node, noted.value] = noted.life
            self.world.reached["private attributes"] += 1

    def noted(self, dc: ControllerProcess, note: Note) -> None:
        """A controller says what it decided."""
        if note.event == "transition.aborted" and POSITION in note.text:
            self.fail(PROMISE, f"a private attribute ends a transition: {note.text}")
        if note.event == "order" and self._last:
            term = dc.term()
            order = (term.dc, term.view, term.round, int(note.fields["transition"]), int(note.fields["action"]))
            self._owed[order] = {node: last.value for node, last in self._last.items() if _is_kept(node, last, dc)}

    def forwarded(self, member: ControllerProcess, order: Execute) -> None:
        """A member gives an order to its executor."""
        stamp, key = order.stamp, TransitionKey.parse(order.operation.transition_key)
        if key is None or not stamp.view or not self._last:
            return  # a node that is in no view stops things by itself, and can't know who is a member
        here, lives = member.machine.name, member.lives()
        owed = self._owed.pop((stamp.dc, stamp.view, stamp.round, key.transition, key.action), {})
        for node in self.scenario.nodes:
            value = int(member.private(node).get(POSITION, 0))
            if value < owed.get(node, 0):
                text = f"{here} begins {order.operation.action} {order.operation.resource} and reads {value} of {node}"
                self.fail(PROMISE, f"{text}, which had noted {owed[node]} before that was ordered")
            if self._lives.get((node, value), lives.get(node)) != lives.get(node):
                self.fail(PROMISE, f"{here} reads {value} of {node}, whose membership of then is over")
        if member.core.document.root.xpath(f"status/node_state/transient_attributes/*/nvpair[@name='{POSITION}']"):
            self.fail(PROMISE, f"the CIB of {here} has a private attribute")
        self.world.reached["orders that found private attributes"] += bool(owed)


def _is_kept(node: str, noted: _Noted, dc: ControllerProcess) -> bool:
    """Whether a DC has to have it: it made the change itself, or the controller that heard so serves it."""
    writer, term = noted.controller, dc.term()
    serves = writer.alive and bool(writer.core.dc) and writer.term() == term
    return (noted.dc is dc and noted.term == term) or (serves and writer.lives()[node] == noted.life)
