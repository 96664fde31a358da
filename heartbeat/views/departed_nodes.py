"""Remember whether former members are down or lost, so that a restarted controller can be informed (pure core).

An incarnation is down if it left cleanly or the controller reported it as fenced. The record is discarded when a later
incarnation of that node joins, or when this node loses its view.
"""

from heartbeat.messages import View
from ipc.time_units import Milliseconds

NEVER = Milliseconds(0)


class Departed:
    """Tracks the nodes that are no longer members.

    Each is either known to be down, or lost and possibly still running.
    """

    def __init__(self) -> None:
        self._incarnations: dict[str, int] = {}
        """The latest generation of each node that has shared a view with this node."""
        self._down: dict[str, int] = {}
        """The generation of each node that is known to be down."""
        self._lost: dict[str, Milliseconds] = {}
        """The time at which each lost node was lost. It may still be stopping its resources."""

    def installed(
        self, view: View, left: tuple[str, ...], lost: tuple[str, ...] = (), detected_at: Milliseconds = NEVER
    ) -> None:
        """Record a new cluster membership.

        The nodes in `left` shut down cleanly, and those in `lost` disappeared without notice.
        """
        self._down.update({name: self._incarnations.get(name, 0) for name in left})
        self._lost.update(dict.fromkeys(lost, detected_at))
        for member in view.members:
            self._lost.pop(member.name, None)
            self._incarnations[member.name] = member.generation
            if member.generation > self._down.get(member.name, member.generation):
                del self._down[member.name]

    def fenced(self, name: str, generation: int, view: View | None) -> None:
        """Record that a node was fenced and is therefore down.

        If the node is still a member, `generation` must match its current run. Otherwise it has restarted since the
        fencing, and nothing is recorded.
        """
        if view is None:
            return
        if name not in view.names:
            self._down[name] = self._incarnations.get(name, 0)
        elif self._incarnations[name] == generation:
            self._down[name] = generation

    def forget(self) -> None:
        """Forget which nodes are known to be down.

        While this node is not a cluster member, they could restart without it noticing.
        """
        self._down.clear()

    def restore(self, down: tuple[str, ...]) -> None:
        """Undo `forget` for nodes that cannot have gained quorum since."""
        self._down.update({name: self._incarnations.get(name, 0) for name in down})

    def known_down(self, view: View | None) -> tuple[str, ...]:
        """Return the sorted names of the non-members that are known to be down.

        The result is empty while this node is not a member itself.
        """
        return () if view is None or not self._down else tuple(sorted(set(self._down).difference(view.names)))

    def lost(self, view: View | None) -> tuple[tuple[str, ...], Milliseconds]:
        """Return the sorted names of the lost nodes that are not known to be down, and the time of the latest loss."""
        down = self.known_down(view)
        lost = {name: at for name, at in self._lost.items() if name not in down}
        return tuple(sorted(lost)), max(lost.values(), default=NEVER)
