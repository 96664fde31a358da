"""Carries a stream's chunks over the membership's own channel while TCP makes no progress (pure).

Two members that exchange heartbeats can therefore always exchange messages. The channel may lose, duplicate and reorder
packets. The sender transmits one burst of fragments at a time and waits for its acknowledgement. After a timeout it
transmits a single fragment, so that it never fills the socket buffer of a stalled peer.
"""

from collections.abc import Iterable, Iterator
from itertools import islice

from msgspec.structs import replace

from heartbeat.messages import Member
from heartbeat.session.message_chunks import CHUNK_BYTES
from heartbeat.session.messages import Chunk, Fragment
from ipc.time_units import Milliseconds

STALL_MS = 400
"""How long a stream may go without an acknowledgement before it uses the fallback, and the retransmission interval."""
FRAGMENT_BYTES = 900
"""The payload of one fragment. With all headers, it fits into the minimum MTU of IPv6."""
BURST_FRAGMENTS = 32
"""The size of a burst. It holds the largest chunk, and leaves room for heartbeats in a default socket buffer."""
_BURSTS_WITHOUT_PROGRESS = 3


class FallbackSender:
    """Decides when the unacknowledged chunks for one peer are sent as fragments."""

    def __init__(self, me: Member, peer: Member) -> None:
        self._me = me
        self._peer = peer
        self.due: Milliseconds | None = None
        """When the stream counts as stalled, or None if no acknowledgement is awaited."""
        self._is_active = False
        self._burst = 1
        self._is_answered = False
        self._bursts_left = 0

    @property
    def can_send(self) -> bool:
        """Whether the next burst may be sent now."""
        return self._is_active and self._is_answered and self._bursts_left > 0

    def probe(self, chunks: Iterable[Chunk]) -> list[Fragment]:
        """Start or retry the fallback after a timeout, and return the fragment that tests the channel."""
        self._is_active = True
        self._bursts_left = _BURSTS_WITHOUT_PROGRESS
        return self._take(chunks, 1)

    def next_burst(self, chunks: Iterable[Chunk]) -> list[Fragment]:
        """Return the first fragments of the unacknowledged chunks."""
        self._bursts_left -= 1
        return self._take(chunks, BURST_FRAGMENTS)

    def on_answer(self, burst: int) -> None:
        """Allow the next burst, unless this acknowledgement is a duplicate."""
        if burst == self._burst:
            self._burst += 1
            self._is_answered = True

    def on_progress(self) -> None:
        """Cancel the timeout, because the peer has acknowledged another chunk."""
        self.due = None
        self._bursts_left = _BURSTS_WITHOUT_PROGRESS

    def stop(self) -> None:
        """Send no more fragments until the next timeout."""
        self._is_active = False

    def _take(self, chunks: Iterable[Chunk], count: int) -> list[Fragment]:
        self._is_answered = False
        fragments = list(islice(self._split(chunks), count))
        return [*fragments[:-1], *(replace(last, burst=self._burst) for last in fragments[-1:])]

    def _split(self, chunks: Iterable[Chunk]) -> Iterator[Fragment]:
        for chunk in chunks:
            for offset in _offsets(len(chunk.data)):
                part = replace(chunk, data=chunk.data[offset : offset + FRAGMENT_BYTES])
                yield Fragment(self._me, self._peer, part, offset, len(chunk.data))


class Reassembly:
    """Collects one peer's fragments. They are kept across retransmissions, so that a lossy channel makes progress."""

    def __init__(self) -> None:
        self._fragments: dict[int, dict[int, Fragment]] = {}
        """The fragments by sequence number and offset."""

    def add(self, fragment: Fragment, received: int) -> list[Chunk]:
        """Store a fragment, and return the complete chunks that directly follow the chunk numbered `received`."""
        self._fragments = {sequence: parts for sequence, parts in self._fragments.items() if sequence > received}
        is_expected = received < fragment.part.sequence <= received + BURST_FRAGMENTS
        if is_expected and fragment.size <= CHUNK_BYTES and fragment.offset in _offsets(fragment.size):
            self._fragments.setdefault(fragment.part.sequence, {})[fragment.offset] = fragment
        chunks: list[Chunk] = []
        while (chunk := self._complete(received + len(chunks) + 1)) is not None:
            chunks.append(chunk)
        return chunks

    def _complete(self, sequence: int) -> Chunk | None:
        parts = self._fragments.get(sequence, {})
        if 0 not in parts or any(offset not in parts for offset in _offsets(parts[0].size)):
            return None
        del self._fragments[sequence]
        return replace(parts[0].part, data=b"".join(parts[offset].part.data for offset in _offsets(parts[0].size)))


def _offsets(size: int) -> range:
    return range(0, max(1, size), FRAGMENT_BYTES)
