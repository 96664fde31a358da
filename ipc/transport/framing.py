"""Length-prefixed frames: four bytes big-endian length, then that many bytes."""

from __future__ import annotations

import os
import struct

from ipc.size_limits import limits_of

MAX_FRAME_BYTES = limits_of(os.environ).frame
"""The largest payload that is accepted; a longer announced length is refused before it is read."""

READ_BYTES = 64 * 1024
"""The read buffer size. A larger buffer needs a system call to allocate, which costs five times a small read."""

_LENGTH = struct.Struct(">I")


class FrameTooLarge(ValueError):
    """A frame exceeds the size limit. If a peer sent it, the connection is no longer usable."""

    def __init__(self, announced: int, limit: int) -> None:
        super().__init__(f"a frame of {announced} bytes was announced; at most {limit} bytes are accepted")
        self.announced = announced
        self.limit = limit


def encode_frame(payload: bytes) -> bytes:
    """Return `payload` with its length in front.

    Raises FrameTooLarge when the payload is longer than the other side would accept.
    """
    if len(payload) > MAX_FRAME_BYTES:
        raise FrameTooLarge(len(payload), MAX_FRAME_BYTES)
    return _LENGTH.pack(len(payload)) + payload


class FrameReader:
    """Splits a byte stream into the payloads of its length-prefixed frames."""

    def __init__(self, limit: int = MAX_FRAME_BYTES) -> None:
        self._limit = limit
        self._buffer = bytearray()

    def feed(self, data: bytes) -> list[bytes]:
        """Add received bytes and return the payloads that are now complete, in order.

        Raises FrameTooLarge as soon as a length prefix exceeds the limit.
        """
        self._buffer += data
        payloads: list[bytes] = []
        start = 0
        while len(self._buffer) - start >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(self._buffer, start)
            if length > self._limit:
                raise FrameTooLarge(length, self._limit)
            end = start + _LENGTH.size + length
            if len(self._buffer) < end:
                break
            payloads.append(bytes(self._buffer[start + _LENGTH.size : end]))
            start = end
        if start:
            del self._buffer[:start]
        return payloads
