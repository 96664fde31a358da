"""Limit the connections, request sizes and log output of unprivileged clients, so they cannot exhaust a daemon."""

from collections import Counter
from collections.abc import Callable

from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note
from ipc.size_limits import MIB
from ipc.transport.unix_sockets import Connection

EACH_MAX, ALL_MAX = 16, 128
"""The maximum number of connections per user, and in total."""
QUESTION_BYTES_MAX = MIB
LINES_MAX = 5
"""The maximum number of log lines per minute for each event and user."""


class UnprivilegedClients:
    """Limits the connections of unprivileged users to a daemon, and logs rate-limited warnings about such clients."""

    def __init__(self, log: Callable[[Note], None]) -> None:
        self._counted = RateLimitedLog(log)
        self._open: Counter[int] = Counter()

    def admit(self, connection: Connection) -> str:
        """Admit a client and limit its request size. Return the reason for a rejection, or an empty string."""
        uid = connection.peer.uid
        if self._open[uid] >= EACH_MAX:
            refusal = f"user {uid} already has {EACH_MAX} connections to this daemon: close one first"
        elif self._open.total() >= ALL_MAX:
            refusal = f"this daemon already has {ALL_MAX} connections from unprivileged users: try again later"
        else:
            self._open[uid] += 1
            connection.set_frame_limit(QUESTION_BYTES_MAX)
            return ""
        self.warn(connection, "client.too_many", f"Process {connection.peer.pid}: {refusal}")
        return refusal

    def warn(self, connection: Connection, event: str, text: str) -> None:
        """Log a warning about a client, with a rate limit."""
        pid, uid = connection.peer.pid, connection.peer.uid
        self._counted.log(f"{event} {uid}", Note("warning", event, text, {"pid": pid, "uid": uid}), LINES_MAX)

    def release(self, connection: Connection) -> None:
        """Record that an admitted client has disconnected."""
        uid = connection.peer.uid
        self._open[uid] -= 1
        if not self._open[uid]:
            del self._open[uid]
