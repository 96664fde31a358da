"""Room for those who may ask a daemon something but not order it: they can't use up what it needs for its own work."""

from collections import Counter
from collections.abc import Callable

from ipc.counted_notes import CountedNotes
from ipc.limits import MIB
from ipc.note import Note
from ipc.unix import Connection

EACH_MAX, ALL_MAX = 16, 128
"""Connections of one user, and of all."""
QUESTION_BYTES_MAX = MIB
LINES_MAX = 5
"""Of one kind about one user, within a minute."""


class UnprivilegedClients:
    """Who is there. `log` is told of a user who wants too much, and then how often."""

    def __init__(self, log: Callable[[Note], None]) -> None:
        self._counted = CountedNotes(log)
        self._open: Counter[int] = Counter()

    def come(self, connection: Connection) -> str:
        """Let somebody in, for questions of a usual length; why not, else nothing."""
        uid = connection.peer.uid
        if self._open[uid] >= EACH_MAX:
            refusal = f"user {uid} has {EACH_MAX} connections here already: end one first"
        elif self._open.total() >= ALL_MAX:
            refusal = f"{ALL_MAX} connections of users are open here already: try again later"
        else:
            self._open[uid] += 1
            connection.take_at_most(QUESTION_BYTES_MAX)
            return ""
        self.tell(connection, "client.too_many", f"Process {connection.peer.pid}: {refusal}")
        return refusal

    def tell(self, connection: Connection, event: str, text: str) -> None:
        """Log what somebody has done wrong, which he can do as often as he likes."""
        pid, uid = connection.peer.pid, connection.peer.uid
        self._counted.tell(f"{event} {uid}", Note("warning", event, text, {"pid": pid, "uid": uid}), LINES_MAX)

    def go(self, connection: Connection) -> None:
        """Somebody who was let in has left."""
        uid = connection.peer.uid
        self._open[uid] -= 1
        if not self._open[uid]:
            del self._open[uid]
