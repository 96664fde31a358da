"""The terms of the fencing lease, and the windows in which they let each node of a pair send a power command.

A window opens relative to the last message that a node acknowledged, and closes relative to its own last message that
was acknowledged. docs/design/fence-lease.md has the safety argument.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce
from itertools import count
from typing import NamedTuple

from msgspec import Struct

from ipc.time_units import Milliseconds

STALL_MS = 8500
"""How long after the end of its window a stalled node may still send a command, including a margin for clock drift."""
_SLOT_WINDOW_EXTRA_MS = 40_000
"""The terms cannot change during a failure, so a slot must suffice for an agent that has become much slower."""
_SLOT_MARGIN_MS = 30_000
"""Covers the error in a node's estimate of its peer's clock, and the drift of both clocks over several hours."""
_SLOT_MS_MIN = 120_000
"""Longer slots double this length, so that each of the leader's longer slots begins together with a shorter one."""


class TurnNeeds(Struct, frozen=True, array_like=True):
    """The time that a node needs to fence its peer."""

    delay_ms: int
    """The configured wait before a command if the node holds the lease."""
    longest_delay_ms: int
    """The longest configured wait otherwise."""
    window_ms: int
    """The time from the end of that wait until the command has been sent."""
    gap_ms: int
    """The time from the end of a window until the peer has certainly lost power."""
    detection_ms: int = 0
    """The time from the last acknowledged message until the peer is declared lost. The cluster stack sets it."""


class LeaseRequest(Struct, frozen=True, array_like=True):
    """The node that should survive a partition, and the needs of the requesting node."""

    holder: str
    needs: TurnNeeds


class LeaseTerms(Struct, frozen=True, array_like=True):
    """The schedule that both nodes follow. Each time counts from the last contact."""

    holder: str
    first_closes_ms: int
    second_opens_ms: int
    second_closes_ms: int
    slots_begin_ms: int
    slot_ms: int
    slot_window_ms: int


def lease_terms(holder: str, first: TurnNeeds, second: TurnNeeds) -> LeaseTerms:
    """Return the terms under which `holder` needs `first`, and its peer needs `second`."""
    first_closes_ms = first.detection_ms + first.delay_ms + first.window_ms
    second_opens_ms = first_closes_ms + first.gap_ms
    second_ready_ms = max(second_opens_ms, second.detection_ms + second.longest_delay_ms)
    # After a one-way failure, a node still hears its peer for up to deadtime after its last acknowledged message.
    second_closes_ms = second_ready_ms + second.window_ms + second.detection_ms
    pause_ms = max(first.gap_ms, second.gap_ms) + _SLOT_MARGIN_MS
    least_ms = max(first.window_ms, second.window_ms) + _SLOT_WINDOW_EXTRA_MS + pause_ms
    slot_ms = _SLOT_MS_MIN
    while slot_ms < least_ms:
        slot_ms *= 2
    slots_begin_ms = second_closes_ms + second.gap_ms
    return LeaseTerms(
        holder, first_closes_ms, second_opens_ms, second_closes_ms, slots_begin_ms, slot_ms, slot_ms - pause_ms
    )


class Window(NamedTuple):
    """A period in which a node may send a power command, on its own monotonic clock."""

    opens: int
    closes: int


class Lease(Struct, frozen=True):
    """A node's lease as it was when the node lost its peer."""

    node: str
    terms: tuple[LeaseTerms, ...]
    """The terms that the peer may be following. There are two until the peer has confirmed a change."""
    heard_at: Milliseconds
    """When the last message arrived that this node acknowledged, or any message if the lease is not renewed."""
    acknowledged_at: Milliseconds
    """When this node sent its last message that the peer acknowledged."""
    is_leader: bool
    """Whether this node has the lower name. It sets the terms, and the slots follow its clock."""
    leader_ahead_ms: int = 0
    """The leader's monotonic clock minus this node's."""
    is_renewed: bool = True
    """Whether the peer acknowledged a message in their last common view, and has not lost this node since.

    Otherwise a command that the peer sent during an earlier partition may still take effect, and only slots apply.
    """

    @property
    def is_held(self) -> bool:
        """Whether this node has the first window."""
        return all(each.holder == self.node for each in self.terms)

    def window_after(self, earliest: int) -> Window:
        """Return the first period from `earliest` on in which all terms let this node send a command."""
        windows = reduce(_overlaps, (self._windows(each, earliest) for each in self.terms))
        return next(Window(max(opens, earliest), closes) for opens, closes in windows if max(opens, earliest) < closes)

    def _windows(self, terms: LeaseTerms, earliest: int) -> Iterator[Window]:
        if self.is_renewed and terms.holder == self.node:
            yield Window(self.acknowledged_at, self.acknowledged_at + terms.first_closes_ms)
        elif self.is_renewed:
            yield Window(self.heard_at + terms.second_opens_ms, self.acknowledged_at + terms.second_closes_ms)
        begin = max(earliest, self.heard_at + terms.slots_begin_ms)
        period_ms = 2 * terms.slot_ms
        phase_ms = (0 if self.is_leader else terms.slot_ms) - self.leader_ahead_ms
        for opens in count(begin - (begin - phase_ms) % period_ms, period_ms):
            yield Window(max(opens, begin), opens + terms.slot_window_ms)


def _overlaps(ones: Iterator[Window], others: Iterator[Window]) -> Iterator[Window]:
    """Yield the overlaps of two endless, ascending series of windows. Some are empty."""
    one = next(ones)
    other = next(others)
    while True:
        yield Window(max(one.opens, other.opens), min(one.closes, other.closes))
        if one.closes < other.closes:
            one = next(ones)
        else:
            other = next(others)


class LeaseMessage(Struct, frozen=True, array_like=True):
    """The part of a heartbeat or status message that renews the lease."""

    process: int
    """The first generation of the sender's daemon. A pause changes the generation, but not the clock or the lease."""
    sent_at: Milliseconds
    """The sender's monotonic clock."""
    acknowledges: tuple[int, Milliseconds] | None
    """`process` and `sent_at` of the last message from the peer that the sender has acknowledged."""
    request: LeaseRequest | None
    serial: int
    """The number of the sender's newest terms, or 0."""
    terms: LeaseTerms | None
    is_in_use: bool
    """Whether the sender has lost its peer, and may still send a command or have one in flight."""


LeaseNews = tuple[LeaseRequest | None, LeaseRequest | None, int, bool]
"""The state whose change is sent to the peer at once, so that a handover takes only two round trips."""
