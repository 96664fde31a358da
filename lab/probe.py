"""An availability probe that opens a connection to a service every 20 ms, with a timeout of 100 ms.

usage: python -m lab.probe HOST PORT [CLOSED_PORT [ADDRESS_PERIOD_MS]]

It prints `SENT ENDED KIND OK` for each attempt, with times in milliseconds of CLOCK_BOOTTIME. KIND is `page` for an
HTTP request, which must return status 200. It is `address` for a connection to CLOSED_PORT, where a refusal proves that
a node has the IP address. ADDRESS_PERIOD_MS sets another interval for those connections.
"""

import contextlib
import errno
import selectors
import socket
import sys
import time
from dataclasses import dataclass

PERIOD_MS = 20
LIMIT_MS = 100
_REQUEST = b"GET / HTTP/1.0\r\n\r\n"


def boottime_ms() -> int:
    """CLOCK_BOOTTIME in milliseconds."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


@dataclass(slots=True, eq=False)
class ConnectionAttempt:
    """One connection from its first packet to its result."""

    kind: str
    sock: socket.socket
    sent: int
    received: bytes = b""
    asked: bool = False


class Probe:
    """The event loop that starts connection attempts and reports their results."""

    def __init__(self, host: str, port: int, closed_port: int | None = None, address_ms: int = PERIOD_MS) -> None:
        self._targets = [("page", (host, port), PERIOD_MS)]
        if closed_port is not None:
            self._targets.append(("address", (host, closed_port), address_ms))
        self._selector = selectors.DefaultSelector()

    def run(self) -> None:
        """Probe until the process is killed or its output is closed."""
        due = {kind: boottime_ms() for kind, _, _ in self._targets}
        while True:
            now = boottime_ms()
            for kind, target, period_ms in self._targets:
                if now >= due[kind]:
                    self._begin(kind, target, now)
                    due[kind] = max(due[kind] + period_ms, now)
            self._expire(now)
            for key, _ in self._selector.select(max(0, min(due.values()) - boottime_ms()) / 1000):
                self._advance(key.data)

    def _begin(self, kind: str, target: tuple[str, int], now: int) -> None:
        sock = socket.socket()
        sock.setblocking(False)
        attempt = ConnectionAttempt(kind, sock, now)
        code = sock.connect_ex(target)
        if code in (0, errno.EINPROGRESS):
            self._selector.register(sock, selectors.EVENT_WRITE, attempt)
        else:
            sock.close()
            report(attempt, kind == "address" and code == errno.ECONNREFUSED)

    def _advance(self, attempt: ConnectionAttempt) -> None:
        error = attempt.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if attempt.kind == "address":
            self._finish(attempt, error in (0, errno.ECONNREFUSED))
        elif error:
            self._finish(attempt, ok=False)
        elif not attempt.asked:
            attempt.asked = True
            with contextlib.suppress(OSError):
                attempt.sock.send(_REQUEST)
            self._selector.modify(attempt.sock, selectors.EVENT_READ, attempt)
        else:
            try:
                data = attempt.sock.recv(65536)
            except OSError:
                self._finish(attempt, ok=False)
                return
            attempt.received += data
            if not data or b"\r\n\r\n" in attempt.received:
                self._finish(attempt, b" 200 " in attempt.received[:20])

    def _expire(self, now: int) -> None:
        for key in list(self._selector.get_map().values()):
            if now - key.data.sent >= LIMIT_MS:
                self._finish(key.data, ok=False)

    def _finish(self, attempt: ConnectionAttempt, ok: bool) -> None:
        self._selector.unregister(attempt.sock)
        attempt.sock.close()
        report(attempt, ok)


def report(attempt: ConnectionAttempt, ok: bool) -> None:
    """Print the result of one attempt."""
    sys.stdout.write(f"{attempt.sent} {boottime_ms()} {attempt.kind} {int(ok)}\n")
    sys.stdout.flush()


def main() -> None:
    """Probe the address on the command line until interrupted."""
    with contextlib.suppress(KeyboardInterrupt, BrokenPipeError):
        Probe(sys.argv[1], *map(int, sys.argv[2:])).run()


if __name__ == "__main__":
    main()
