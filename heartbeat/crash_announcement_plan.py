"""The signed crash announcements and their destinations, which the daemon prepares for the crash announcer.

The announcer therefore needs no key. The datagrams use sequence numbers that the daemon never reaches, and each can be
sent once.
"""

from collections.abc import Iterator

import msgspec

QUICK_MS = 50
QUICK_ANNOUNCEMENTS = 20
"""The number of initial announcements sent in quick succession, so that one arrives within deadtime despite loss."""

SLOW_MS = 1000
DRAIN_MS_MAX = 20 * 60_000
"""How long a node may announce that it is draining. This equals the time limit for a clean leave."""

HOLDS_MS = 3 * SLOW_MS + 500
"""How long an announcement remains valid.

This tolerates two lost datagrams, and limits the failover delay if the machine loses power while draining.
"""

DRAIN_ANNOUNCEMENTS = QUICK_ANNOUNCEMENTS + DRAIN_MS_MAX // SLOW_MS
FINAL_ANNOUNCEMENTS = 10
"""The number of times that the final result is announced."""

DISMISSAL = b"dismissed"
"""The message that makes the crash announcer exit silently during a clean shutdown."""


class LinkTarget(msgspec.Struct, frozen=True):
    """The interface and destination addresses for crash announcements on one link."""

    device: str
    targets: tuple[tuple[str, int], ...]
    hops: int
    """The TTL of multicast datagrams."""


class CrashAnnouncementPlan(msgspec.Struct, frozen=True):
    """The datagrams that a helper process must send to the peers if the heartbeat daemon crashes, and their
    destinations.

    The helper uses only the latest plan that it has received.
    """

    node: str
    ways: tuple[LinkTarget, ...]
    emptying: tuple[bytes, ...]
    """The datagrams that announce draining, to be sent once each and in order."""
    empty: tuple[bytes, ...]
    failed: tuple[bytes, ...]
    priority: int | None
    """The real-time priority for the announcer, or None for normal scheduling."""


def pauses_ms() -> Iterator[int]:
    """Yield the delays between repeated crash notices.

    After the heartbeat daemon has crashed, these notices tell the peers that this node is still stopping its resources.
    """
    for number in range(DRAIN_ANNOUNCEMENTS):
        yield QUICK_MS if number < QUICK_ANNOUNCEMENTS else SLOW_MS
