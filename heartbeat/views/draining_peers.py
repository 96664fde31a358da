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
        self._drained: dict[str, Member] = {}

    @property
    def nodes(self) -> tuple[str, ...]:
        """The sorted names of the crashed peers that are still stopping their resources."""
        return tuple(sorted(self._incarnations))

    @property
    def drained(self) -> tuple[str, ...]:
        """The sorted names of the crashed peers that have stopped all their resources and have not rejoined."""
        return tuple(sorted(self._drained))

    def stop_failed(self, down: tuple[str, ...]) -> tuple[str, ...]:
        """Return the crashed peers whose resources may still be running because a stop failed.

        Peers that have since rejoined, or that are listed in `down`, are left out.
        """
        return tuple(sorted(name for name in self._failed if name not in down))

    def on_announcement(self, word: LastWord, now: Milliseconds) -> list[DrainEffect]:
        """Process a crashed peer's report on its progress in stopping its resources.

        The caller must first check that the peer has not restarted since it sent the report.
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
        self._drained.pop(name, None)
        if word.remains == "failed":
            self._failed[name] = word.sender
        elif word.remains == "empty":
            self._drained[name] = word.sender
        if self._incarnations.pop(name, None) is None:
            return []
        if word.remains == "empty":
            note = Note("notice", "peer.empty", f"All resources on {name} have stopped", {"peer": name})
        else:
            text = f"{name} could not stop all its resources; they are not started elsewhere until it is fenced"
            note = Note("critical", "peer.not_emptied", text, {"peer": name})
        return [CancelTimer(TIMER_PREFIX + name), note]

    def expire(self, name: str) -> list[DrainEffect]:
        """Stop waiting for a crashed peer to stop its resources, because its last status message has expired."""
        if self._incarnations.pop(name, None) is None:
            return []
        text = f"Lost contact with {name} before it confirmed that its resources had stopped; no longer waiting"
        return [Note("warning", "peer.emptying_silent", text, {"peer": name})]

    def installed(self, view: View) -> list[DrainEffect]:
        """Stop tracking crashed peers that have restarted and rejoined in the new membership `view`.

        They now report the state of their resources in the normal way.
        """
        for member in view.members:
            for reports in (self._failed, self._drained):
                if member > reports.get(member.name, member):
                    del reports[member.name]
        back = [
            member.name
            for member in view.members
            if member.name in self._incarnations and member.generation > self._incarnations[member.name].generation
        ]
        for name in back:
            del self._incarnations[name]
        return [CancelTimer(TIMER_PREFIX + name) for name in back]
