"""What became of the nodes outside the view (pure core): what a crmd that starts has to know at once.

A life that said goodbye is down, and so is one of which crmd said that it was fenced. A later life of the same node
that is seen in a view ends that knowledge; so does a gap in this node's own knowledge.
"""

from heartbeat.messages import View
from ipc.units import Milliseconds

NEVER = Milliseconds(0)


class Departed:
    """Owns the lives that ended, by node."""

    def __init__(self) -> None:
        self._lives: dict[str, int] = {}
        """The newest life of each node that was in a view with this one."""
        self._down: dict[str, int] = {}
        """The life that is known to be over."""
        self._lost: dict[str, Milliseconds] = {}
        """When each of the others was lost: it may still be stopping what it runs."""

    def installed(
        self, view: View, left: tuple[str, ...], lost: tuple[str, ...] = (), detected_at: Milliseconds = NEVER
    ) -> None:
        """Another view; `left` said goodbye, `lost` did not."""
        self._down.update({name: self._lives.get(name, 0) for name in left})
        self._lost.update(dict.fromkeys(lost, detected_at))
        for member in view.members:
            self._lost.pop(member.name, None)
            self._lives[member.name] = member.generation
            if member.generation > self._down.get(member.name, member.generation):
                del self._down[member.name]

    def fenced(self, name: str, generation: int, view: View | None) -> None:
        """crmd said so. Its word on a member of the view counts for exactly that life."""
        if view is None:
            return
        if name not in view.names:
            self._down[name] = self._lives.get(name, 0)
        elif self._lives[name] == generation:
            self._down[name] = generation

    def forget(self) -> None:
        """This node was in no view for a while: the others may have gone on."""
        self._down.clear()

    def outside(self, view: View | None) -> tuple[str, ...]:
        """The names, sorted; none while there is no view."""
        return () if view is None else tuple(sorted(name for name in self._down if name not in view.names))

    def lost(self, view: View | None) -> tuple[tuple[str, ...], Milliseconds]:
        """The names of those of which nothing is known, sorted, and when the last one was lost."""
        down = self.outside(view)
        lost = {name: at for name, at in self._lost.items() if name not in down}
        return tuple(sorted(lost)), max(lost.values(), default=NEVER)
