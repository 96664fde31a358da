"""An order, and what orders of one kind have in common."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from console.actions.dry_run import MemoryBackend
from manage.backend import Backend


class Order(Struct, frozen=True):
    """One thing to be done."""

    action: str
    """A key of `orders.KINDS`."""
    name: str = ""
    """Of a resource, node or ticket; empty for the cluster. Several resources are parted by blanks: no id has any."""
    node: str = ""
    """Where a resource is to move, or where its failures are forgotten; empty: anywhere else, everywhere."""

    @property
    def names(self) -> list[str]:
        """All that it is about."""
        return self.name.split()


Tell = Callable[[str], None]
"""Gets sentences while an order is carried out."""
Work = Callable[[Backend, Order, Tell], None]
"""Carries an order out. Raises Failure, LanguageError; then nothing was done."""
Rehearsal = Callable[[MemoryBackend, Order, Tell], None]
"""Changes a copy as if the order had been carried out."""


class OrderKind(Struct, frozen=True):
    """What orders of one action have in common."""

    words: str
    """On a button beside others for the same thing."""
    title: str
    """The same where it stands alone, with {} for the thing."""
    command: str
    """Of the shell, without what it is given; empty where no single one does it."""
    work: Work
    last: tuple[str, ...] = ()
    """What the command's line ends with."""
    takes_node: bool = False
    takes_many: bool = False
    """Several resources at once."""
    ends_itself: bool = False
    """Only a running cluster can do it: in the end the configuration is as before."""
    is_live: bool = False
    """Only a running cluster can do it."""
    rehearsal: Rehearsal | None = None
    """What shows on a copy where this leads, where the work itself can't."""
    leads_nowhere: bool = False
    """Nothing is started, stopped or moved on account of it: the policy engine need not be asked."""
    damage: str = ""
    """What a mistake does, with {} for the thing. Whoever orders it types the name, and has logged in lately."""
    back: str = ""
    """The action that takes it back, where that is not in the configuration."""


def needs_cluster(kind: OrderKind) -> bool:
    """Whether there has to be a cluster that runs."""
    return kind.ends_itself or kind.is_live


def rehearse(kind: OrderKind, trial: MemoryBackend, order: Order, tell: Tell) -> None:
    """Carry an order out on a copy. Raises as its work does."""
    (kind.rehearsal or kind.work)(trial, order, tell)
