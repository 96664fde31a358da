"""The fencer's view of the cluster members, which determines whether a target still needs fencing."""

from stonith.device import is_same_node
from stonith.events import FencerMembers

TARGET_REJOINED = "it has rejoined the cluster"
_TARGET_RESTARTED = "it has restarted and rejoined the cluster"


class Membership:
    """The current members, and the last known generation of each node.

    A generation, or `life`, identifies one incarnation of a node: one run of its cluster software. A node that resumes
    from a long pause also gets a new generation. Fencing applies to a generation and not to a name, because the node
    may have restarted and be running resources again by the time that the result arrives.
    """

    def __init__(self, node: str) -> None:
        self.local_node = node
        self.members: tuple[str, ...] = (node,)
        self.generations: dict[str, int] = {}

    def update(self, event: FencerMembers) -> None:
        """Adopt a new view."""
        self.members = event.members
        self.generations = dict(event.lives)

    def generation_of(self, node: str) -> int:
        """Return the last known generation of a node, or 0 if it has never been seen."""
        return self.generations.get(node, 0)

    def is_local_node(self, node: str) -> bool:
        """Return whether `node` names this node."""
        return is_same_node(node, self.local_node)

    def is_member(self, node: str) -> bool:
        """Return whether a node is in the current view."""
        return any(is_same_node(member, node) for member in self.members)

    def has_restarted(self, node: str, life: int) -> bool:
        """Return whether a node is a member with a generation other than `life`."""
        return node in self.members and self.generations.get(node, life) != life

    def reason_to_withdraw(self, target: str, life: int, *, by_people: bool, for_loss: bool) -> str:
        """Return why a fencing is no longer needed, or an empty string.

        Withdrawal is safe because it is never reported as a success. The target reports its resources when it joins,
        and the DC requests fencing again if necessary.
        """
        if for_loss:
            return TARGET_REJOINED if self.is_member(target) else ""
        # The cluster's other reasons, such as a failed stop, concern one incarnation. A user's request is for the
        # machine, so it stays valid after a restart.
        return _TARGET_RESTARTED if not by_people and self.has_restarted(target, life) else ""
