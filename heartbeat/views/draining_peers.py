"""Track peers that are still stopping their resources after their heartbeat daemon died (pure core).

Their crash announcements delay only the start of their resources elsewhere, and only without fencing. Each announcement
has a validity period, which limits the wait for a node that then loses power or network access.
"""

from heartbeat.messages import Member, View
from heartbeat.packets import LastWord
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer

TIMER_PREFIX = "emptying."

DrainEffect = SetTimer | CancelTimer | Note


class DrainingPeers:
    """Tracks the crashed peers that are still stopping their resources."""

    def __init__(self) -> None:
        self._incarnations: dict[str, Member] = {}
        self._over: dict[str, Member] = {}
        """The incarnation of each node that has sent its final announcement. Earlier announcements may arrive late."""
        self._failed: dict[str, Member] = {}

    @property
    def nodes(self) -> tuple[str, ...]:
        """The sorted names of the crashed peers that are still stopping their resources."""
        return tuple(sorted(self._incarnations))

    def stop_failed(self, down: tuple[str, ...]) -> tuple[str, ...]:
        """Return the nodes that reported a failed stop, have not rejoined, and are not known to be `down`."""
        return tuple(sorted(name for name in self._failed if name not in down))

    def on_announcement(self, word: LastWord, now: Milliseconds) -> list[DrainEffect]:
        """Process a message in which a peer whose daemon crashed reports on stopping its resources.

        The caller must have checked that no later incarnation of that peer is known.
        """
        name = word.sender.name
        known = self._incarnations.get(name)
        if self._over.get(name) == word.sender or (known is not None and known > word.sender):
            return []
        if word.remains == "emptying":
            self._incarnations[name] = word.sender
            timer = SetTimer(TIMER_PREFIX + name, Milliseconds(now + word.holds_ms))
            if known == word.sender:
                return [timer]
            text = f"The heartbeat daemon on {name} died; the node is stopping its resources"
            return [timer, Note("warning", "peer.emptying", text, {"peer": name})]
        self._over[name] = word.sender
        self._failed.pop(name, None)
        if word.remains == "failed":
            self._failed[name] = word.sender
        if self._incarnations.pop(name, None) is None:
            return []
        if word.remains == "empty":
            note = Note("notice", "peer.empty", f"All resources on {name} have stopped", {"peer": name})
        else:
            text = f"{name} could not stop all its resources; without fencing, they will be started elsewhere anyway"
            note = Note("critical", "peer.not_emptied", text, {"peer": name})
        return [CancelTimer(TIMER_PREFIX + name), note]

    def expire(self, name: str) -> list[DrainEffect]:
        """Stop waiting for a crashed peer to stop its resources, because its last status message has expired."""
        if self._incarnations.pop(name, None) is None:
            return []
        text = f"Lost contact with {name} before it confirmed that its resources had stopped; no longer waiting"
        return [Note("warning", "peer.emptying_silent", text, {"peer": name})]

    def installed(self, view: View) -> list[DrainEffect]:
        """Stop tracking nodes that have rejoined as a new incarnation, since they report their own resources."""
        for member in view.members:
            if member > self._failed.get(member.name, member):
                del self._failed[member.name]
        back = [
            member.name
            for member in view.members
            if member.name in self._incarnations and member.generation > self._incarnations[member.name].generation
        ]
        for name in back:
            del self._incarnations[name]
        return [CancelTimer(TIMER_PREFIX + name) for name in back]
