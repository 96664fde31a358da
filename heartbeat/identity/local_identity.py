"""Track whether the peers accept this process under its node name (pure core)."""

from enum import Enum, auto

from msgspec.structs import replace

from heartbeat.messages import Member
from heartbeat.packets import Denial, Machine, Origin
from ipc.time_units import Milliseconds


class Reaction(Enum):
    """The step that a node takes after a peer has denied its admission."""

    IGNORE = auto()
    WAIT = auto()
    """Join no view while `LocalIdentity.objection` is set."""
    RENEW = auto()
    """Begin an incarnation with a generation above the one that the peer knows."""
    RESET = auto()
    """Reboot, because the node's memory and resources are older than the cluster's knowledge of the node."""


class LocalIdentity:
    """The origin that this process advertises, and the peers' objections to it."""

    def __init__(self, origin: Origin | None, stored: Machine) -> None:
        """Create the identity of this process. `stored` is the hardware on which the state file was last used."""
        if origin is not None and not origin.machine.addresses:  # the network cards may appear later
            origin = replace(origin, machine=replace(origin.machine, addresses=stored.addresses))
        self._origin = origin
        self.machine = stored if origin is None else origin.machine
        self.has_moved = self.machine.differs_from(stored)
        """Whether the disk comes from other hardware, and no peer or administrator has accepted that yet."""
        self._duplicate = ""
        self._objections: dict[str, tuple[str, Milliseconds]] = {}
        """The reason and expiry time of each peer's latest denial."""

    @property
    def origin(self) -> Origin | None:
        """The origin to send to the peers."""
        if self._origin is None or not self.is_in_doubt:
            return self._origin
        return replace(self._origin, role="duplicate" if self._duplicate else "newcomer")

    @property
    def is_in_doubt(self) -> bool:
        """Whether another machine may have a better right to the node's name."""
        return self.has_moved or bool(self._duplicate or self._objections)

    @property
    def objection(self) -> str:
        """The reason why this process may not join a view, or an empty string."""
        if self._duplicate or not self._objections:
            return self._duplicate
        return next(iter(self._objections.values()))[0]

    def denied(self, peer: str, denial: Denial, me: Member, sequence: int, until: Milliseconds) -> Reaction:
        """Handle a peer's denial. `sequence` is the number of this incarnation's latest heartbeat."""
        if self._origin is None or (denial.member, denial.nonce) != (me, self._origin.nonce) or self._duplicate:
            return Reaction.IGNORE
        if denial.verdict in ("outdated", "superseded"):
            if denial.newest <= (me.generation, sequence):
                return Reaction.IGNORE  # the peer answered a delayed or replayed packet
            return Reaction.RESET if denial.verdict == "superseded" else Reaction.RENEW
        if denial.verdict == "duplicate":
            self._duplicate = denial.reason
        else:
            self._objections[peer] = denial.reason, until
        return Reaction.WAIT

    def withdraw(self, peer: str) -> None:
        """Drop the objection of a peer that has admitted this process."""
        self._objections.pop(peer, None)

    def expire(self, now: Milliseconds) -> None:
        """Drop the objections that their senders have not repeated."""
        self._objections = {peer: each for peer, each in self._objections.items() if now < each[1]}
