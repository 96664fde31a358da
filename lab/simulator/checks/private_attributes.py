"""Checks private-attributes: values are visible to later actions, absent from the CIB, and end with the membership.

An agent exits after its update is acknowledged, and dependent actions are requested after that. It is therefore enough
to check that each action sees all values that were acknowledged before it was requested.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from crmd.messages import ClientReply, Done
from crmd.peer_messages import Term
from crmd.recorded.transition_actions import TransitionKey
from ipc.log.record import Note
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.inspection import ControllerView, MachineView
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from lrmd.messages import Execute

AGENT = -1
"""The client id of the simulated agents. Each of their requests uses its value as the request id."""
POSITION = "position"


class _Noted(NamedTuple):
    value: int
    life: int
    term: Term
    controller: ControllerView
    dc: ControllerView | None
    """The DC's process. The term alone is ambiguous, because it can be reused after all controllers have died."""


class PrivateWatch(Watch):
    """Compares acknowledged private attributes with the values that later actions see."""

    def __init__(self, world: World, scenario: Scenario, members: Mapping[str, MachineView]) -> None:
        super().__init__(world, scenario)
        self._members = members
        self._last: dict[str, _Noted] = {}
        self._incarnations: dict[tuple[str, int], int] = {}
        """For each node and value, the generation in which the value was set."""
        self._owed: dict[tuple[str, int, int, int, int], dict[str, int]] = {}
        """The minimum values that an action must see, by DC, view, round, transition and action."""

    def answered(self, controller: ControllerView, reply: ClientReply) -> None:
        """Record the reply to an agent's attribute update."""
        if isinstance(reply, Done):
            node, term = controller.node, controller.term()
            machine = self._members.get(term.dc)
            dc = None if machine is None else machine.controller
            noted = self._last[node] = _Noted(reply.id, controller.generations()[node], term, controller, dc)
            self._incarnations[node, noted.value] = noted.life
            self.world.reached["private attributes"] += 1

    def noted(self, dc: ControllerView, note: Note) -> None:
        """Record the values that a newly requested action must see, and check that no update aborts a transition."""
        if note.event == "transition.aborted" and POSITION in note.text:
            self.fail(Invariant.PRIVATE_ATTRIBUTES, f"a private attribute aborts a transition: {note.text}")
        if note.event == "order" and self._last:
            term = dc.term()
            order = (term.dc, term.view, term.round, int(note.fields["transition"]), int(note.fields["action"]))
            self._owed[order] = {node: last.value for node, last in self._last.items() if _is_kept(node, last, dc)}

    def forwarded(self, member: ControllerView, order: Execute) -> None:
        """Check the private attributes that a member has when it passes an action to its executor."""
        stamp, key = order.stamp, TransitionKey.parse(order.operation.transition_key)
        if key is None or not stamp.view or not self._last:
            return  # A node without a view stops its resources by itself and cannot know the membership.
        here, incarnations = member.node, member.generations()
        owed = self._owed.pop((stamp.dc, stamp.view, stamp.round, key.transition, key.action), {})
        for node in self.scenario.nodes:
            value = int(member.private(node).get(POSITION, 0))
            if value < owed.get(node, 0):
                text = (
                    f"{here} begins {order.operation.action} of {order.operation.resource} and reads {value} for {node}"
                )
                self.fail(
                    Invariant.PRIVATE_ATTRIBUTES, f"{text}, which had set {owed[node]} before the action was requested"
                )
            if self._incarnations.get((node, value), incarnations.get(node)) != incarnations.get(node):
                self.fail(
                    Invariant.PRIVATE_ATTRIBUTES, f"{here} reads {value} for {node}, which an earlier incarnation set"
                )
        if member.core.document.root.xpath(f"status/node_state/transient_attributes/*/nvpair[@name='{POSITION}']"):
            self.fail(Invariant.PRIVATE_ATTRIBUTES, f"the CIB of {here} has a private attribute")
        self.world.reached["orders that found private attributes"] += bool(owed)


def _is_kept(node: str, noted: _Noted, dc: ControllerView) -> bool:
    """Return whether the DC must know a value, because it made the change or the writer has joined it."""
    writer, term = noted.controller, dc.term()
    serves = writer.alive and bool(writer.core.dc) and writer.term() == term
    return (noted.dc is dc and noted.term == term) or (serves and writer.generations()[node] == noted.life)
