"""Per-user quotas for connections, requests and subscriptions, so that no user can lock out the others.

Root and the cluster user have no quota, and some capacity is reserved for them, because agents and repairs run as root.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from ipc.size_limits import MIB

CONNECTIONS_MAX = 512
"""The total connection limit. A quarter is reserved for trusted users, and any other user may have an eighth."""
SILENT_S = 10.0
"""A connection that has sent no request for this long after opening can be closed to make room."""
OPEN_OF_ONE_MAX = 256
"""The maximum number of unanswered requests per user, including those of closed connections."""
OPEN_OF_LIMITED_MAX = 8000
"""The limit on unanswered requests of all untrusted users. It is below `crmd.serving.requests.OPEN_MAX`."""
WATCHES_OF_ONE_MAX = 64
UNREAD_OF_ONE_MAX = 32 * MIB
"""A user with more unread bytes than this gets no further large replies."""
_TRUSTED = ""


class QuotaExceeded(Exception):
    """Raised if a quota is exhausted. The message is shown to the user."""


@dataclass(slots=True, eq=False)
class ConnectionSlot:
    """One connection's use of its user's quota."""

    who: str
    """The user whose quota is charged."""
    trusted: bool
    """Whether the user is root or the cluster user."""
    since: float
    unread: Callable[[], int]
    """Returns the number of bytes that the client has not read."""
    end: Callable[[], None]
    """Closes the connection when it is evicted."""
    silent: bool = True
    """Whether the connection has never sent a request."""
    watches: int = 0
    is_taken: bool = True
    """False once the connection has been evicted or closed."""


class UserQuotas:
    """Tracks the connections, subscriptions and unanswered requests of each user."""

    def __init__(self, connections_max: int = CONNECTIONS_MAX) -> None:
        self._max = connections_max
        self._of_limited_max = connections_max - connections_max // 4
        self._of_one_max = connections_max // 8
        self._seats: dict[ConnectionSlot, None] = {}
        self._open: Counter[str] = Counter()

    def enter(self, seat: ConnectionSlot, now: float) -> ConnectionSlot | None:
        """Count a new connection against its user's quota.

        If an idle connection must be closed to make room, return that connection. Raise `QuotaExceeded` if the new
        connection is rejected.
        """
        leaving = self._in_the_way(seat, now)
        if leaving is not None:
            self.leave(leaving)
        self._seats[seat] = None
        seat.is_taken = True
        return leaving

    def leave(self, seat: ConnectionSlot) -> None:
        """Release a closed connection's quota."""
        self._seats.pop(seat, None)
        seat.is_taken = False

    def hand_over(self, seat: ConnectionSlot, who: str, *, trusted: bool, now: float) -> ConnectionSlot | None:
        """Move a connection to the quota of the user `who`. If an idle connection must be closed to make room, return
        that connection.

        Raise `QuotaExceeded` if there is no room. The connection has then already been removed from its previous user's
        quota.
        """
        self.leave(seat)
        seat.who, seat.trusted = who, trusted
        return self.enter(seat, now)

    def _in_the_way(self, seat: ConnectionSlot, now: float) -> ConnectionSlot | None:
        limited = [other for other in self._seats if not other.trusted]
        own = [other for other in limited if other.who == seat.who]
        if not seat.trusted and len(own) >= self._of_one_max:
            full, text = own, f"this user has reached the limit of {len(own)} connections"
        elif not seat.trusted and len(limited) >= self._of_limited_max:
            full, text = (
                limited,
                (f"{len(limited)} connections are open, and the remaining connection slots are reserved for root"),
            )
        elif len(self._seats) >= self._max:
            full, text = list(self._seats), f"the controller has reached its limit of {len(self._seats)} connections"
        else:
            return None
        silent = _longest_silent(full, now)
        if silent is None:
            raise QuotaExceeded(f"{text}; close some connections and try again")
        return silent

    def watch(self, seat: ConnectionSlot) -> None:
        """Count a new subscription, or raise `QuotaExceeded`."""
        count = sum(other.watches for other in self._of(seat))
        if count >= WATCHES_OF_ONE_MAX and not seat.trusted:
            raise QuotaExceeded(
                f"this user already has {count} status subscriptions; stop some monitoring tools and try again"
            )
        seat.watches += 1

    def ask(self, seat: ConnectionSlot) -> str:
        """Count a pending request against its user's quota, or raise `QuotaExceeded`.

        Pass the returned key to `answered` to release the quota.
        """
        own, limited = self._open[seat.who], self._open.total() - self._open[_TRUSTED]
        if not seat.trusted and (own >= OPEN_OF_ONE_MAX or limited >= OPEN_OF_LIMITED_MAX):
            whose = "this user has" if own >= OPEN_OF_ONE_MAX else "all users together have"
            count = own if own >= OPEN_OF_ONE_MAX else limited
            raise QuotaExceeded(f"{whose} {count} unanswered requests; wait for their replies")
        counted = _TRUSTED if seat.trusted else seat.who
        self._open[counted] += 1
        return counted

    def answered(self, counted: str) -> None:
        """Release the quota of an answered request, using the key that `ask` returned."""
        self._open[counted] -= 1
        if not self._open[counted]:
            del self._open[counted]

    def crowded(self, seat: ConnectionSlot) -> bool:
        """Return whether the connection's user has too many bytes of replies waiting to be read."""
        return not seat.trusted and sum(other.unread() for other in self._of(seat)) > UNREAD_OF_ONE_MAX

    def _of(self, seat: ConnectionSlot) -> Iterable[ConnectionSlot]:
        return (other for other in self._seats if other.who == seat.who)


def _longest_silent(seats: list[ConnectionSlot], now: float) -> ConnectionSlot | None:
    """Return the oldest idle connection of the user with the most connections, so that heavy users are
    evicted first.
    """
    silent = [seat for seat in seats if seat.silent and now - seat.since >= SILENT_S]
    if not silent:
        return None
    count = Counter(seat.who for seat in seats)
    return min(silent, key=lambda seat: (-count[seat.who], seat.since))
