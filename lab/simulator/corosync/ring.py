"""The state of a simulated Corosync ring and of each instance in it."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import Protocol

from heartbeat.corosync.messages import RingId
from lab.simulator.corosync.group import Group, Sent
from lab.simulator.corosync.votequorum import Votequorum
from lab.simulator.world import World


class RingProtocol(Protocol):
    """The protocol that orders the messages of all Corosync instances. `Totem` implements it."""

    world: World
    ids: dict[str, int]

    def await_token(self, sender: Corosync) -> None: ...


class CorosyncHost(Protocol):
    """The simulated process in which a Corosync instance runs."""

    alive: bool

    @property
    def stalled(self) -> bool:
        """Whether the process is paused."""


@dataclass(eq=False)
class Ring:
    """One Corosync membership and its totally ordered messages."""

    id: RingId
    members: list[Corosync]
    order: list[tuple[Corosync, Sent]] = field(default_factory=list)
    troubled_at: int | None = None
    """The time since which a member has been stalled or unreachable."""
    is_stuck: bool = False
    """Whether the token has reached a member that cannot pass it on."""
    is_lost: bool = False
    """Whether the ring has been abandoned."""
    waits: bool = True
    """Whether the next ring waits for the consensus timeout. It does not after a clean leave."""
    asked_at: int | None = None
    """The time since which the ring has been blocked waiting for the quorum device."""


class Corosync:
    """One running Corosync instance."""

    def __init__(self, totem: RingProtocol, name: str, host: CorosyncHost) -> None:
        self.name = name
        self.node = totem.ids[name]
        self.host = host
        self.ring = Ring(RingId(0, self.node), [self])
        self.delivered = 0
        """The number of the ring's messages that this instance has delivered."""
        self.outbox: deque[Sent] = deque()
        """Messages that were accepted from the client but not yet ordered. They may be sent in a later ring."""
        self.has_turn = False
        self.seeks_since: int | None = None
        self.refuses_until = 0
        """The time until which sending fails with "try again", as if the queues were full."""
        self.group = Group(totem.world, self.node, self._send)
        self.votequorum = Votequorum(totem.world, len(totem.ids))
        self._totem = totem

    @property
    def runs(self) -> bool:
        """Whether the instance is alive and not paused."""
        return self.host.alive and not self.host.stalled

    def _send(self, sent: Sent) -> bool:
        ring = self.ring
        if not self.runs or ring.is_lost or ring.asked_at is not None or self._totem.world.now < self.refuses_until:
            return False
        self.outbox.append(sent)
        self._totem.await_token(self)
        return True

    def deliver(self, upto: int) -> None:
        """Deliver the ring's messages up to the index `upto`."""
        while self.delivered < upto:
            sender, sent = self.ring.order[self.delivered]
            self.delivered += 1
            self.group.deliver(sender.node, sent)
