"""Detect MTU black holes, on which small heartbeats pass while TCP streams hang (pure core).

As in RFC 8899, only the arrival of a padded probe counts as evidence, so ICMP messages are not needed. Probes are not
acknowledged individually, because on a multicast link every node would read N * N replies. In each round a node sends a
full-size probe and then a small report. A peer that receives only the report requests smaller probes in its own report,
and so finds the largest size that arrives.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from heartbeat.file_changes import NarrowPath
from heartbeat.messages import Member
from heartbeat.packets import SizeReport, SizeWish
from ipc.time_units import Milliseconds

STEPS = (576, 1024, 1280, 1360, 1400, 1420, 1450, 1480, 1492, 1500, 4000, 8000, 8900, 9000)
"""The smaller probe sizes, which are common MTUs of networks and tunnels."""
WHOLE_MAX = 9216
ROUND_MS = 2000
NODES_PER_ROUND = 5
"""Above this number of nodes, the probe interval grows proportionally to keep each node's load constant."""
HURRY = 8
"""The factor by which probing speeds up while an MTU problem is suspected."""
ALIKE = 4
"""The number of consecutive rounds that must have the same largest size, to rule out random packet loss."""
HURRIED_MAX = 32
"""The number of inconclusive rounds after which probing returns to its normal rate."""
FORGOTTEN_AFTER = 5
"""The number of rounds without a report after which a peer's results are discarded."""
REPORTED_PATHS_MAX = 16
"""The maximum number of paths in a report, which must stay small."""


@dataclass(slots=True)
class _Peer:
    """The MTU probe results for one peer."""

    at: Milliseconds
    largest: int = 0
    """The size of the largest probe received since the peer's last report."""
    misses: int = 0
    """The number of consecutive rounds in which the full-size probe did not arrive."""
    candidate: int = 0
    alike: int = 0
    """The number of consecutive rounds in which `candidate` was the largest size received."""
    inward: NarrowPath | None = None
    outward: NarrowPath | None = None
    """The MTU black hole on the path to the peer, as the peer reports it."""
    wish: SizeWish = "whole"

    @property
    def is_suspect(self) -> bool:
        return self.inward is None and 0 < self.misses <= HURRIED_MAX


class LinkSizes:
    """The MTU probing state of one link.

    A path that was dropping large packets (an MTU black hole) counts as repaired as soon as a full-size probe arrives.
    """

    def __init__(self, name: str) -> None:
        """Create the MTU probing state for one link. `name` is the local node's name."""
        self._name = name
        self._peers: dict[str, _Peer] = {}
        self._sent_at: Milliseconds | None = None

    @property
    def peers(self) -> tuple[str, ...]:
        """The peers from which MTU probes or probe results arrived recently."""
        return tuple(self._peers)

    def record_probe(self, peer: str, size: int, now: Milliseconds) -> None:
        """Record an MTU probe received from a peer. `size` includes all headers."""
        known = self._peers.setdefault(peer, _Peer(now))
        known.largest = max(known.largest, size)

    def record_report(self, report: SizeReport, now: Milliseconds) -> None:
        """Handle the summary packet that a peer sends after a round of MTU probes, by checking which of those probes
        arrived.

        A probe that arrives after the summary counts towards the next round.
        """
        name = report.sender.name
        peer = self._peers.setdefault(name, _Peer(now))
        largest, peer.largest, peer.at, peer.wish = peer.largest, 0, now, report.wish
        told = next((path for path in report.narrow if path.peer == self._name), None)
        peer.outward = None if told is None else NarrowPath(name, told.lost, told.passes)
        if largest >= report.whole:
            peer.misses, peer.alike, peer.inward = 0, 0, None
            return
        peer.misses += 1
        if largest:  # otherwise the peer has not sent smaller probes yet, or all were lost
            peer.alike = peer.alike + 1 if largest == peer.candidate else 1
            peer.candidate = largest
            if peer.alike >= ALIKE:
                peer.inward = NarrowPath(name, report.whole, largest)

    def black_hole_to(self, name: str) -> NarrowPath | None:
        """Return the size limit and other details if large packets are being dropped between this node and a peer (an
        MTU black hole).

        Otherwise return None. If both directions are affected, return the direction with the lower limit.
        """
        peer = self._peers.get(name)
        found = [] if peer is None else [path for path in (peer.inward, peer.outward) if path is not None]
        return min(found, key=lambda path: path.passes, default=None)

    def due_at(self, nodes: int) -> Milliseconds:
        """Return the time of the next round of MTU probes in a cluster of the given size."""
        if self._sent_at is None:
            return Milliseconds(0)
        hurries = any(peer.is_suspect or peer.wish == "steps now" for peer in self._peers.values())
        return Milliseconds(self._sent_at + round_ms(nodes) // (HURRY if hurries else 1))

    def forget_silent(self, nodes: int, now: Milliseconds) -> None:
        """Discard the MTU probe results for peers that have stopped reporting their own results."""
        since = now - FORGOTTEN_AFTER * round_ms(nodes)
        self._peers = {name: peer for name, peer in self._peers.items() if peer.at >= since}

    def round(
        self, me: Member, mtu: int, to: Iterable[str], now: Milliseconds
    ) -> tuple[list[tuple[int, tuple[str, ...]]], SizeReport]:
        """Start a round of MTU probes.

        Return the (size, recipients) pair of each probe, and the summary packet to send after them.
        """
        self._sent_at = now
        whole, to = min(mtu, WHOLE_MAX), tuple(to)
        probes = [(whole, to)]
        if asking := tuple(name for name in to if name in self._peers and self._peers[name].wish != "whole"):
            probes += [(size, asking) for size in (*(step for step in STEPS if step < whole), whole)]
        peers = [self._peers[name] for name in sorted(self._peers)]
        wish: SizeWish = "steps" if any(peer.misses for peer in peers) else "whole"
        if any(peer.is_suspect for peer in peers):
            wish = "steps now"
        # Keep the lowest names. In each pair of nodes, the one with the lower name opens the TCP stream and needs the
        # limit.
        narrow = tuple(peer.inward for peer in peers if peer.inward is not None)[:REPORTED_PATHS_MAX]
        return probes, SizeReport(me, whole, wish, narrow)


def round_ms(nodes: int) -> int:
    """Return the interval between probe rounds while no MTU problem is suspected."""
    return ROUND_MS * max(nodes, NODES_PER_ROUND) // NODES_PER_ROUND
