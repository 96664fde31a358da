"""Which packets are too large for a link, found by trying: heartbeats are small, and pass where streams hang. Pure.

As in RFC 8899 nothing is believed but a padded packet that has arrived, so it does not matter whether routers say
anything. But nobody answers a single probe, which on a link to all would be N * N answers for each node to read. In
each round a node sends a whole packet, then a small report. Who gets the report without the packet asks, in his own
report, for smaller ones too, and so learns which is the largest that comes.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from heartbeat.file_changes import NarrowPath
from heartbeat.messages import Member
from heartbeat.packets import SizeReport, SizeWish
from ipc.units import Milliseconds

STEPS = (576, 1024, 1280, 1360, 1400, 1420, 1450, 1480, 1492, 1500, 4000, 8000, 8900, 9000)
"""The smaller sizes: what networks and tunnels commonly carry."""
WHOLE_MAX = 9216
ROUND_MS = 2000
NODES_PER_ROUND = 5
"""With more nodes rounds are as much longer, so that each has no more to read."""
HURRY = 8
"""So many times faster they follow each other while somebody is in doubt."""
ALIKE = 4
"""In so many rounds on end the same size has to be the largest: then it was not by chance that others were lost."""
HURRIED_MAX = 32
"""Rounds without a result after which there is no hurry any more."""
FORGOTTEN_AFTER = 5
"""Rounds without a report."""
TOLD_MAX = 16
"""Paths in a report, which has to be small."""


@dataclass(slots=True)
class _Peer:
    """What comes from one peer."""

    at: Milliseconds
    largest: int = 0
    """Of its probes since its last report."""
    misses: int = 0
    """Rounds on end without its whole packet."""
    candidate: int = 0
    alike: int = 0
    """Rounds on end in which `candidate` was the largest."""
    inward: NarrowPath | None = None
    outward: NarrowPath | None = None
    """As it reports it."""
    wish: SizeWish = "whole"

    @property
    def is_in_doubt(self) -> bool:
        return self.inward is None and 0 < self.misses <= HURRIED_MAX


class LinkSizes:
    """Of one link. Invariant: a path counts as narrow only while no whole packet comes over it."""

    def __init__(self, name: str) -> None:
        """`name`: this node's."""
        self._name = name
        self._peers: dict[str, _Peer] = {}
        self._sent_at: Milliseconds | None = None

    @property
    def peers(self) -> tuple[str, ...]:
        """Those whose probes or reports have come lately."""
        return tuple(self._peers)

    def probe_came(self, peer: str, size: int, now: Milliseconds) -> None:
        """`size`: with all headers."""
        known = self._peers.setdefault(peer, _Peer(now))
        known.largest = max(known.largest, size)

    def report_came(self, report: SizeReport, now: Milliseconds) -> None:
        """A peer's round is over. A probe that the report has overtaken counts for the next one."""
        name = report.sender.name
        peer = self._peers.setdefault(name, _Peer(now))
        largest, peer.largest, peer.at, peer.wish = peer.largest, 0, now, report.wish
        told = next((path for path in report.narrow if path.peer == self._name), None)
        peer.outward = None if told is None else NarrowPath(name, told.lost, told.passes)
        if largest >= report.whole:
            peer.misses, peer.alike, peer.inward = 0, 0, None
            return
        peer.misses += 1
        if largest:  # else it has not heard the wish yet, or all were lost
            peer.alike = peer.alike + 1 if largest == peer.candidate else 1
            peer.candidate = largest
            if peer.alike >= ALIKE:
                peer.inward = NarrowPath(name, report.whole, largest)

    def narrow_to(self, name: str) -> NarrowPath | None:
        """The narrower of both directions; None where whole packets pass, or nothing is known."""
        peer = self._peers.get(name)
        found = [] if peer is None else [path for path in (peer.inward, peer.outward) if path is not None]
        return min(found, key=lambda path: path.passes, default=None)

    def due_at(self, nodes: int) -> Milliseconds:
        """When the next round is, in a cluster of so many."""
        if self._sent_at is None:
            return Milliseconds(0)
        hurries = any(peer.is_in_doubt or peer.wish == "steps now" for peer in self._peers.values())
        return Milliseconds(self._sent_at + round_ms(nodes) // (HURRY if hurries else 1))

    def forget_silent(self, nodes: int, now: Milliseconds) -> None:
        """Nothing is known of the way to who says nothing."""
        since = now - FORGOTTEN_AFTER * round_ms(nodes)
        self._peers = {name: peer for name, peer in self._peers.items() if peer.at >= since}

    def round(
        self, me: Member, mtu: int, to: Iterable[str], now: Milliseconds
    ) -> tuple[list[tuple[int, tuple[str, ...]]], SizeReport]:
        """What is to be sent now: probes by their sizes, each with those who need it; after them the report."""
        self._sent_at = now
        whole, to = min(mtu, WHOLE_MAX), tuple(to)
        probes = [(whole, to)]
        if asking := tuple(name for name in to if name in self._peers and self._peers[name].wish != "whole"):
            probes += [(size, asking) for size in (*(step for step in STEPS if step < whole), whole)]
        peers = [self._peers[name] for name in sorted(self._peers)]
        wish: SizeWish = "steps" if any(peer.misses for peer in peers) else "whole"
        if any(peer.is_in_doubt for peer in peers):
            wish = "steps now"
        # Of two nodes the one with the lower name connects, and has to know.
        narrow = tuple(peer.inward for peer in peers if peer.inward is not None)[:TOLD_MAX]
        return probes, SizeReport(me, whole, wish, narrow)


def round_ms(nodes: int) -> int:
    """From one round to the next, while nobody is in doubt."""
    return ROUND_MS * max(nodes, NODES_PER_ROUND) // NODES_PER_ROUND
