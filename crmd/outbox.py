"""The ordered queue into which the controller's components put their effects.

Components do not return effects, so a caller cannot drop one by mistake. The owner of the outbox performs them after
each call. `Common` lists the effects available to all components, and each component defines its own additional ones.
"""

from __future__ import annotations

from typing import Generic, TypeVar

import msgspec

from crmd.events import Effect
from crmd.peer_messages import PeerMessage
from crmd.timers import Timer
from ipc.log.record import Level, Note


class SendToMembers(msgspec.Struct, frozen=True, tag=True):
    """A request to send a message to the cluster members listed in `to`, which may include this node.

    If `to` is empty, the message goes to all other members.
    """

    to: tuple[str, ...]
    message: PeerMessage


class TellDc(msgspec.Struct, frozen=True, tag=True):
    """Send a message to the DC that this node has joined, or drop it if there is none."""

    message: PeerMessage


Common = Effect | SendToMembers | TellDc

Asked = TypeVar("Asked", contravariant=True)


class Outbox(Generic[Asked]):  # noqa: UP046 - type parameters cannot declare variance
    """An ordered queue of effects, which are a component's requests to send a message, set a timer or write a log
    record.

    Every queue accepts the effect types in `Common`. The type parameter adds those that are specific to the component.
    """

    def __init__(self) -> None:
        self.effects: list[Common | Asked] = []

    def put(self, effect: Common | Asked) -> None:
        """Queue an effect (an I/O request) for the controller to perform later."""
        self.effects.append(effect)

    def send(self, to: str, message: PeerMessage) -> None:
        """Queue a message to one member, or to all other members if `to` is empty."""
        self.effects.append(SendToMembers((to,) if to else (), message))

    def note(self, level: Level, event: str, text: str, **fields: str | int | bool) -> None:
        """Queue a log record."""
        self.effects.append(Note(level, event, text, fields))

    def timer(self, timer: Timer, at: int) -> None:
        """Set a timer."""
        self.effects.append(timer.at(at))

    def cancel(self, *timers: Timer) -> None:
        """Cancel timers."""
        self.effects += [timer.off() for timer in timers]


def take[Each](outbox: Outbox[Each]) -> list[Common | Each]:
    """Remove and return all queued effects (I/O requests), so that the caller can perform them."""
    effects, outbox.effects = outbox.effects, []
    return effects
