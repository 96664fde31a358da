"""What each user may have of the controller at the same time, so that nobody shuts out others (pure).

Root and the cluster's own user may have all of it, and a part is kept for them alone: agents run as root, and whoever
has to mend something does too. Everybody else has a share of his own, by user and not by connection.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from ipc.limits import MIB

CONNECTIONS_MAX = 512
"""Of all users together. A quarter is kept for root and the cluster, and one user may have an eighth."""
SILENT_S = 10.0
"""Whoever has asked nothing for so long makes room when somebody else needs it."""
OPEN_OF_ONE_MAX = 256
"""Requests of one user that wait for an answer of the cluster, those of connections that are gone included."""
OPEN_OF_LIMITED_MAX = 8000
"""Those of all users with a share; the controller takes some more (`crmd.serving.requests.OPEN_MAX`)."""
WATCHES_OF_ONE_MAX = 64
UNREAD_OF_ONE_MAX = 32 * MIB
"""When so much was sent to one user and not read, he gets no further long answer until it is."""
_TRUSTED = ""


class NoRoom(Exception):
    """There is nothing left of a share; the text says of which, for the user."""


@dataclass(slots=True, eq=False)
class Seat:
    """What one connection has."""

    who: str
    """Whose share it is taken from."""
    trusted: bool
    """Whether it is root's or the cluster's."""
    since: float
    unread: Callable[[], int]
    """How many bytes were sent and not read."""
    end: Callable[[], None]
    """Ends the connection, since the seat is somebody else's now."""
    silent: bool = True
    """It has never asked anything."""
    watches: int = 0
    is_taken: bool = True
    """False once it was given to somebody else."""


class UserQuotas:
    """Owns the seats, and counts open requests."""

    def __init__(self, connections_max: int = CONNECTIONS_MAX) -> None:
        self._max = connections_max
        self._of_limited_max = connections_max - connections_max // 4
        self._of_one_max = connections_max // 8
        self._seats: dict[Seat, None] = {}
        self._open: Counter[str] = Counter()

    def enter(self, seat: Seat, now: float) -> Seat | None:
        """Take a connection in; return one that has to leave for it, if any. Raises NoRoom."""
        leaving = self._in_the_way(seat, now)
        if leaving is not None:
            self.leave(leaving)
        self._seats[seat] = None
        seat.is_taken = True
        return leaving

    def leave(self, seat: Seat) -> None:
        """A connection has ended."""
        self._seats.pop(seat, None)
        seat.is_taken = False

    def hand_over(self, seat: Seat, who: str, *, trusted: bool, now: float) -> Seat | None:
        """A connection is another user's from now on. As `enter`; where that raises NoRoom, nobody has it."""
        self.leave(seat)
        seat.who, seat.trusted = who, trusted
        return self.enter(seat, now)

    def _in_the_way(self, seat: Seat, now: float) -> Seat | None:
        limited = [other for other in self._seats if not other.trusted]
        own = [other for other in limited if other.who == seat.who]
        if not seat.trusted and len(own) >= self._of_one_max:
            full, text = own, f"{len(own)} connections of this user are open, and one user may have no more"
        elif not seat.trusted and len(limited) >= self._of_limited_max:
            full, text = limited, f"{len(limited)} connections are open, and what is left is kept for root"
        elif len(self._seats) >= self._max:
            full, text = list(self._seats), f"{len(self._seats)} connections are open, and there can't be more"
        else:
            return None
        silent = _longest_silent(full, now)
        if silent is None:
            raise NoRoom(f"{text}; end some and try again")
        return silent

    def watch(self, seat: Seat) -> None:
        """A connection watches the cluster (once more). Raises NoRoom."""
        count = sum(other.watches for other in self._of(seat))
        if count >= WATCHES_OF_ONE_MAX and not seat.trusted:
            raise NoRoom(f"this user watches the cluster {count} times already; end some and try again")
        seat.watches += 1

    def ask(self, seat: Seat) -> str:
        """A request goes to the cluster: it counts until `answered` is told what this returns, however long its
        connection lasts. Raises NoRoom."""
        own, limited = self._open[seat.who], self._open.total() - self._open[_TRUSTED]
        if not seat.trusted and (own >= OPEN_OF_ONE_MAX or limited >= OPEN_OF_LIMITED_MAX):
            whose = "this user has" if own >= OPEN_OF_ONE_MAX else "all users together have"
            count = own if own >= OPEN_OF_ONE_MAX else limited
            raise NoRoom(f"{whose} {count} requests without an answer; wait for them first")
        counted = _TRUSTED if seat.trusted else seat.who
        self._open[counted] += 1
        return counted

    def answered(self, counted: str) -> None:
        """One of these requests was answered."""
        self._open[counted] -= 1
        if not self._open[counted]:
            del self._open[counted]

    def crowded(self, seat: Seat) -> bool:
        """Whether too much waits to be read by the user of a connection."""
        return not seat.trusted and sum(other.unread() for other in self._of(seat)) > UNREAD_OF_ONE_MAX

    def _of(self, seat: Seat) -> Iterable[Seat]:
        return (other for other in self._seats if other.who == seat.who)


def _longest_silent(seats: list[Seat], now: float) -> Seat | None:
    """Of the user who has most connections, so that nobody makes room for his own many by ending others' few."""
    silent = [seat for seat in seats if seat.silent and now - seat.since >= SILENT_S]
    if not silent:
        return None
    count = Counter(seat.who for seat in seats)
    return min(silent, key=lambda seat: (-count[seat.who], seat.since))
