"""The sending and receiving ends of a stream of numbered message chunks between two nodes."""

from collections import deque
from collections.abc import Iterator

from heartbeat.session.messages import Chunk
from ipc.size_limits import MESSAGE_BYTES_MAX

CHUNK_BYTES = 16 * 1024
"""The maximum payload of one chunk."""

WINDOW_BYTES = 1024 * 1024
"""The maximum amount of unacknowledged data."""


class OutboundStream:
    """Splits messages into chunks, and keeps all unacknowledged chunks in order for retransmission."""

    def __init__(self, message_max: int = MESSAGE_BYTES_MAX) -> None:
        """Create an empty outbound stream for messages of up to `message_max` bytes."""
        self._queued_max = message_max + message_max // 4
        """The size limit of the send queue. The stream breaks if the peer falls further behind."""
        self._sequence = 0
        """The sequence number of the last chunk created."""
        self._acknowledged = 0
        self._kept: deque[Chunk] = deque()
        self._kept_bytes = 0
        self._resend = 0
        """The number of chunks at the end of `_kept` that must be sent or retransmitted."""
        self._queue: deque[tuple[int, bytes]] = deque()
        self._queued_bytes = 0
        self._offset = 0
        """The number of bytes of the first queued message that have been put into chunks."""
        self._broken_view = 0

    def queue(self, view: int, payload: bytes) -> bool:
        """Queue a message for sending, or return False if the queue is full.

        After one rejection, all further messages are rejected until the membership (`view`) changes, so that the peer
        never receives a sequence with a gap. Messages that were already queued are still sent.
        """
        if view <= self._broken_view or self._queued_bytes + len(payload) > self._queued_max:
            self._broken_view = view
            return False
        self._queue.append((view, payload))
        self._queued_bytes += len(payload)
        return True

    @property
    def is_delivered(self) -> bool:
        """Whether the peer has acknowledged all messages."""
        return not (self._queue or self._kept)

    def can_send(self) -> bool:
        """Return whether a chunk must be retransmitted, or new data fits into the send window."""
        return self._resend > 0 or (bool(self._queue) and self._kept_bytes < WINDOW_BYTES)

    def next_chunk(self, limit: int, ack: int) -> Chunk:
        """Return the next message fragment to send.

        `limit` is the maximum size of a new fragment. A retransmitted fragment keeps its original size.
        """
        if self._resend:
            chunk = self._kept[-self._resend]
            self._resend -= 1
            return Chunk(chunk.sequence, chunk.view, chunk.last, chunk.cut, ack, chunk.data)
        view, payload = self._queue[0]
        data = bytes(memoryview(payload)[self._offset : self._offset + limit])
        self._offset += len(data)
        last = self._offset >= len(payload)
        if last:
            self._forget_first()
        return self._keep(Chunk(self._sequence + 1, view, last, False, ack, data))

    @property
    def acknowledged(self) -> int:
        """The sequence number of the last chunk that the peer has acknowledged."""
        return self._acknowledged

    def unacknowledged(self, *, has_connection: bool) -> Iterator[Chunk]:
        """Yield the chunks that the peer has not acknowledged, oldest first.

        New chunks are created only without a connection, which would otherwise skip them. The next one calls `rewind`.
        """
        yield from self._kept
        if not has_connection:
            self._resend = 0
            while self.can_send():
                yield self.next_chunk(CHUNK_BYTES, 0)

    def _forget_first(self) -> None:
        self._queued_bytes -= len(self._queue.popleft()[1])
        self._offset = 0

    def _keep(self, chunk: Chunk) -> Chunk:
        self._sequence = chunk.sequence
        self._kept.append(chunk)
        self._kept_bytes += len(chunk.data)
        return chunk

    def acknowledge(self, received: int) -> bool:
        """Discard acknowledged chunks. Return False if the peer acknowledged a chunk that was never sent."""
        if received > self._sequence:
            return False
        while self._acknowledged < received:
            self._acknowledged += 1
            self._kept_bytes -= len(self._kept.popleft().data)
        self._resend = min(self._resend, len(self._kept))
        return True

    def rewind(self) -> None:
        """Mark all unacknowledged chunks for retransmission after a switch to another connection."""
        self._resend = len(self._kept)

    def drop_older_than(self, view: int) -> None:
        """Discard the messages that were queued during memberships older than `view`, because they can no longer be
        delivered.

        If one of them is partly sent, end it with a chunk marked `cut`, which tells the receiver to discard it.
        """
        if self._offset and self._queue[0][0] < view:
            first_view = self._queue[0][0]
            self._forget_first()
            self._keep(Chunk(self._sequence + 1, first_view, False, True, 0, b""))
            self._resend += 1
        while self._queue and self._queue[0][0] < view:
            self._forget_first()


class InboundStream:
    """Reassembles messages from chunks, accepting each chunk once and in sequence."""

    def __init__(self, message_max: int = MESSAGE_BYTES_MAX) -> None:
        """Create an empty stream for messages from a peer.

        `message_max` limits the size of one message. It also limits the total size of messages that arrive early,
        before the membership in which they were sent has taken effect here.
        """
        self._held_max = message_max
        self.received = 0
        """The sequence number of the last accepted chunk."""
        self.unacknowledged_bytes = 0
        self.unacknowledged_chunks = 0
        self._parts: list[bytes] = []
        self.partial_bytes = 0
        """The number of bytes received of the incomplete message."""
        self.held: deque[tuple[int, bytes]] = deque()
        """Whole messages of views that are not installed here yet, in order."""
        self._held_bytes = 0
        self._broken_view = 0
        """The latest view for which a message had to be dropped. Its later messages are dropped too."""

    def accept(self, chunk: Chunk) -> tuple[int, bytes] | None:
        """Process one received message fragment.

        If it completes a message, return the number of the membership in which it was sent, and the payload. Duplicate
        and out-of-sequence fragments are ignored. Fragments go missing only when a connection fails, and the sender
        then resends them on another connection.
        """
        self.unacknowledged_chunks += 1
        if chunk.sequence != self.received + 1:
            return None
        self.received = chunk.sequence
        self.unacknowledged_bytes += len(chunk.data)
        self._parts.append(chunk.data)
        self.partial_bytes += len(chunk.data)
        if not chunk.last and not chunk.cut:
            return None
        parts, self._parts, self.partial_bytes = self._parts, [], 0
        if chunk.cut:
            return None
        return chunk.view, parts[0] if len(parts) == 1 else b"".join(parts)

    def acknowledge(self) -> int:
        """Return the sequence number to acknowledge, and reset the counts of unacknowledged data."""
        self.unacknowledged_bytes = 0
        self.unacknowledged_chunks = 0
        return self.received

    def hold(self, view: int, payload: bytes) -> bool:
        """Buffer a message until this node installs the membership view in which it was sent.

        If the buffer is full, mark the stream as broken and return False.
        """
        if view <= self._broken_view or self._held_bytes + len(payload) > self._held_max:
            self._broken_view = max(view, self._broken_view)
            return False
        self.held.append((view, payload))
        self._held_bytes += len(payload)
        return True

    def is_broken_in(self, view: int) -> bool:
        """Return whether a message sent during the membership `view` was dropped.

        If so, no later message from that membership may be delivered.
        """
        return view <= self._broken_view

    def release(self, view: int) -> list[bytes]:
        """Return, in order, the messages that were buffered for a membership view, and discard those of
        earlier views.
        """
        ready = [payload for number, payload in self.held if number == view]
        self.held = deque((number, payload) for number, payload in self.held if number > view)
        self._held_bytes = sum(len(payload) for _, payload in self.held)
        return ready
