"""Enough of PostgreSQL's protocol (version 3) to send statements as user postgres, without a password."""

import socket
import struct

PORT = 5432
_PROTOCOL = 196608
_ROW, _ERROR, _READY = b"D", b"E", b"Z"


class PostgresError(Exception):
    """Raised if the server returns an error. The connection remains usable."""


class PostgresSession:
    """A PostgreSQL connection. Its methods raise OSError on a timeout or disconnection."""

    def __init__(self, host: str, timeout_s: float) -> None:
        self._socket = self._connect((host, PORT), timeout_s)
        self._answers = self._socket.makefile("rb")
        try:
            options = struct.pack("!i", _PROTOCOL) + b"user\0postgres\0database\0postgres\0\0"
            self._socket.sendall(struct.pack("!i", len(options) + 4) + options)
            self._until_ready()
        except BaseException:
            self.close()
            raise

    def query(self, statement: str) -> list[list[str]]:
        """Execute and commit a statement, and return its rows as text. Raises PostgresError."""
        text = statement.encode() + b"\0"
        self._socket.sendall(b"Q" + struct.pack("!i", len(text) + 4) + text)
        return self._until_ready()

    def close(self) -> None:
        """End the session."""
        self._answers.close()
        self._socket.close()

    def _connect(self, address: tuple[str, int], timeout_s: float) -> socket.socket:
        return socket.create_connection(address, timeout=timeout_s)

    def _until_ready(self) -> list[list[str]]:
        rows: list[list[str]] = []
        error = ""
        while True:
            head = self._answers.read(5)
            if len(head) < 5:
                raise ConnectionError(error or "the server ended the session")
            kind, length = head[:1], struct.unpack("!i", head[1:])[0] - 4
            body = self._answers.read(length)
            if kind == _ERROR:
                error = " ".join(part[1:].decode(errors="replace") for part in body.split(b"\0") if part[:1] in b"SM")
            elif kind == _ROW:
                rows.append(_values(body))
            elif kind == _READY:
                if error:
                    raise PostgresError(error)
                return rows


def _values(body: bytes) -> list[str]:
    (count,) = struct.unpack("!h", body[:2])
    at, values = 2, []
    for _ in range(count):
        (size,) = struct.unpack("!i", body[at : at + 4])
        at += 4
        values.append(body[at : at + max(size, 0)].decode())
        at += max(size, 0)
    return values
