"""Measures a run's coverage of controller state transitions and lost message types."""

from __future__ import annotations

from collections import Counter

from crmd.peer_messages import FencerEnvelope, ReplicaEnvelope, decode
from crmd.states import TABLE, FsaInput, FsaStep, StateMachine
from heartbeat.events import ControllerSaid
from heartbeat.messages import Delivered, Transmit
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.native_messaging import MessagingProcess

STEPS = tuple(
    f"{state.value} {happened.value}"
    for state, row in TABLE.items()
    for happened, entry in row.items()
    if isinstance(entry, FsaStep)
)
"""All transitions of the controller's state machine."""


class PeerMessages:
    """Tracks the messages between controllers that were sent but not delivered."""

    def __init__(self) -> None:
        self._open: Counter[bytes] = Counter()

    def sent(self, payload: bytes, receivers: int) -> None:
        """Record that a message was sent to the given number of receivers."""
        self._open[payload] += receivers

    def delivered(self, payload: bytes) -> None:
        """Record that a message reached one receiver."""
        self._open[payload] -= 1

    def lost(self) -> Counter[str]:
        """Return the number of undelivered messages of each type."""
        found: Counter[str] = Counter()
        for payload, count in (+self._open).items():
            message = decode(payload)
            is_wrapped = isinstance(message, ReplicaEnvelope | FencerEnvelope)
            inner = f".{type(message.message).__name__}" if is_wrapped else ""  # type: ignore[union-attr]
            found[f"lost message {type(message).__name__}{inner}"] += count
        return found


class CountingMessaging(MessagingProcess):
    """A simulated heartbeat process that counts its controller's messages and state transitions."""

    def __init__(self, machine: SimulatedMachine, messages: PeerMessages) -> None:
        super().__init__(machine)
        self._messages = messages

    def dispatch(self, event: object) -> None:
        """Handle an event, recording any message that the controller sends."""
        if isinstance(event, ControllerSaid) and isinstance(said := event.message, Transmit):
            view = self.machine.cluster.invariants.membership.find(self.machine.name, said.view)
            self._messages.sent(said.payload, len(said.to) or (len(view.members) - 1 if view else 0))
        super().dispatch(event)

    def tell(self, kind: str, message: object) -> None:
        """Send a message to a child, recording any delivery from a peer."""
        if isinstance(message, Delivered):
            self._messages.delivered(message.payload)
        super().tell(kind, message)

    def start_child(self, kind: str) -> None:
        """Start a child, and give a new controller a state machine that counts its transitions."""
        before = self.machine.controller
        super().start_child(kind)
        if (controller := self.machine.controller) is not None and controller is not before:
            controller.core._machine = _CountingMachine(self.world.reached)  # noqa: SLF001


class _CountingMachine(StateMachine):
    def __init__(self, reached: Counter[str]) -> None:
        super().__init__()
        self._reached = reached

    def apply(self, happened: FsaInput) -> FsaStep:
        self._reached[f"step {self.state.value} {happened.value}"] += 1
        return super().apply(happened)
