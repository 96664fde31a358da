"""The framed TLS stream between a member and a remote node, with size and rate limits."""

from __future__ import annotations

import asyncio
import os
import socket
import ssl
import time
from collections import deque
from collections.abc import Callable
from typing import cast

import msgspec

from ipc.size_limits import MIB
from ipc.transport.framing import FrameReader, FrameTooLarge, encode_frame

UNSENT_BYTES_MAX = 256 * MIB
"""The connection is dropped if the peer leaves more than this many bytes unread."""
LINGER_S = 0.2
"""The delay before closing. Closing while the peer still sends causes a TCP reset, which can lose final messages."""
SHUTDOWN_S = 2.0
BURST = 2000
EACH_SECOND = 500
"""The number of messages per second accepted from an untrusted peer. Further messages are delayed."""
BYTES_OF_ONE = 16 * 1024
"""The rate limit charges one additional message for each block of this size."""
AT_ONCE = 64
PAUSE_S = 0.005
_OUTSIDE_VALIDITY = (9, 10)
"""OpenSSL's X509_V_ERR_CERT_NOT_YET_VALID and X509_V_ERR_CERT_HAS_EXPIRED."""


class LinkStream[Incoming](asyncio.Protocol):
    """One end of a message stream between a member and a remote node.

    Callbacks run only between `begin` and `close`, and `ended` is called at most once.
    """

    def __init__(self, decode: Callable[[bytes], Incoming], frame_bytes_max: int, *, paced: bool) -> None:
        """Create a message stream between a member and a remote node.

        The connection is dropped if `decode` raises `ValueError` or `msgspec.DecodeError`.
        """
        self._decode = decode
        self._frames = FrameReader(frame_bytes_max)
        self._paced = paced
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport
        self._received: Callable[[Incoming], None] | None = None
        self._ended: Callable[[str], None] = lambda _: None
        self._waiting: deque[bytes] = deque()
        self._unsent: list[bytes] = []
        self._credit, self._credit_at = float(BURST), self._loop.time()
        self._resuming = False
        self._has_received = False
        self._lost = ""
        self._closed = False

    def begin(self, received: Callable[[Incoming], None], ended: Callable[[str], None]) -> None:
        """Start delivering messages. Call this only after authenticating the peer."""
        self._received, self._ended = received, ended
        self._deliver()

    @property
    def certificate(self) -> bytes:
        """The peer's certificate in DER format."""
        tls = self._transport.get_extra_info("ssl_object")
        return bytes(tls.getpeercert(binary_form=True) or b"") if tls is not None else b""

    @property
    def queued_bytes(self) -> int:
        """The number of bytes waiting to be sent."""
        return 0 if self._closed or self._lost else sum(map(len, self._unsent)) + self._in_transport()

    def send(self, message: msgspec.Struct) -> None:
        """Queue a message, or raise `FrameTooLarge`. Messages from one event loop iteration are sent together."""
        if self._closed or self._lost:
            return
        if not self._unsent:
            self._loop.call_soon(self._flush)
        self._unsent.append(encode_frame(msgspec.msgpack.encode(message)))

    def close(self) -> None:
        """Close the connection after sending the queued messages."""
        if not self._closed:
            self._flush()
            self._closed = True
            self._waiting.clear()
            self._loop.call_later(LINGER_S, self._transport.close)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Store the transport once the TLS handshake has completed."""
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        """Split received data into frames and deliver the messages."""
        if self._closed:
            return
        self._has_received = True
        try:
            self._waiting += self._frames.feed(data)
        except FrameTooLarge as error:
            self._break(str(error))
        self._deliver()

    def connection_lost(self, exc: Exception | None) -> None:
        """Deliver the messages that were already received, then report the disconnection."""
        reason = describe_connection_error(exc) if exc is not None else "the peer closed the connection"
        if not self._has_received:  # In TLS 1.3, this is how a client learns that its certificate was rejected.
            reason += " (the peer sent nothing and may have rejected the certificate; check the peer's clock and log)"
        self._lost = self._lost or reason
        self._deliver()

    def _in_transport(self) -> int:
        return self._transport.get_write_buffer_size()

    def _flush(self) -> None:
        frames, self._unsent = self._unsent, []
        if frames and not self._lost and not self._transport.is_closing():
            self._transport.write(b"".join(frames))
            if self._in_transport() > UNSENT_BYTES_MAX:
                self._break("the send buffer is full because the peer is not reading")

    def _deliver(self) -> None:
        if self._received is None or self._resuming:
            return
        now = self._loop.time()
        self._credit, self._credit_at = min(BURST, self._credit + (now - self._credit_at) * EACH_SECOND), now
        for _ in range(AT_ONCE):
            if not self._waiting or self._credit <= 0:
                break
            payload = self._waiting.popleft()
            if self._paced:
                self._credit -= 1 + len(payload) / BYTES_OF_ONE
            try:
                message = self._decode(payload)
            except (msgspec.DecodeError, ValueError, RecursionError) as error:
                self._break(f"the peer sent an invalid message: {str(error)[:200]!a}")
            else:
                self._received(message)
        if self._waiting:
            self._resuming = True
            self._loop.call_later(PAUSE_S, self._resume)
            if not self._lost:
                self._transport.pause_reading()
        elif self._lost:
            self._break(self._lost)

    def _resume(self) -> None:
        self._resuming = False
        self._deliver()
        if not self._resuming and not self._lost:
            self._transport.resume_reading()

    def _break(self, reason: str) -> None:
        self._waiting.clear()
        if not self._lost:
            self._lost = reason
            self._transport.abort()
        if not self._closed and self._received is not None:
            self._closed = True
            self._ended(reason)


def set_nodelay(connection: socket.socket) -> None:
    """Make a socket non-blocking and set TCP_NODELAY, so that a request never waits for a keepalive's ACK."""
    connection.setblocking(False)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def describe_connection_error(error: BaseException) -> str:
    """Return a readable description of a connection error."""
    if isinstance(error, ssl.SSLCertVerificationError) and error.verify_code in _OUTSIDE_VALIDITY:
        now = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime())
        return f"TLS: {error.verify_message}. Check this machine's clock, which shows {now}"
    if reason := getattr(error, "reason", None):
        return f"TLS: {str(reason).lower().replace('_', ' ')}"
    if isinstance(error, OSError) and error.errno and error.errno > 0:
        return os.strerror(error.errno)
    return getattr(error, "strerror", None) or str(error) or "the peer closed the connection"
