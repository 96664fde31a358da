"""The lab's power switch, which serves the `fence_lab` agent over a Unix socket.

A request is one line, such as `off node1`. The reply is `ok` once the power is off, or `error REASON`. Each outlet
executes its requests in sequence, even if their sender has lost power. The outlets are independent, so two nodes can
power each other off. While the switch is unreachable, it replies `lost`, which the agent treats as a lost packet.
"""

import socket
import threading
from collections import defaultdict
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path

ANSWER_S = 5
"""The timeout for reading a request and for sending the reply."""
POWER_DROP_S = 0.2
"""The time from switching an outlet off until its node loses power."""
REBOOT_PAUSE_S = 0.3
"""The time for which a reboot leaves the outlet off. It outlasts an opposite request that is already under way."""

QUERIES = ("status", "list")
ACTIONS = ("off", "on", "reboot", *QUERIES)


class NoAnswer(Exception):
    """Raised to leave a fence request unanswered until the agent times out."""


class PowerSwitch:
    """Serves fence requests in a thread until it is closed."""

    def __init__(self, path: Path, perform: Callable[[str, str, Callable[[], bool]], str]) -> None:
        """Start serving requests.

        `perform(action, node, is_sender_gone)` executes a request and returns the reply. It may raise ValueError or
        `NoAnswer`.
        """
        self.is_reachable = True
        self._perform = perform
        self._outlets: defaultdict[str, threading.Lock] = defaultdict(threading.Lock)
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._socket.bind(str(path))
        self._socket.listen(16)
        self._thread = threading.Thread(target=self._serve, name="power-switch", daemon=True)
        self._thread.start()

    def _serve(self) -> None:
        while True:
            try:
                client, _ = self._socket.accept()
            except OSError:
                return
            threading.Thread(target=self._answer, args=(client,), daemon=True).start()

    def _answer(self, client: socket.socket) -> None:
        with client:
            client.settimeout(ANSWER_S)
            try:
                action, _, node = client.makefile("r").readline().strip().partition(" ")
                if action not in ACTIONS:
                    raise ValueError(f"unknown action {action!r}")
                reply = "lost"
                if self.is_reachable:
                    with nullcontext() if action in QUERIES else self._outlets[node]:
                        reply = self._perform(action, node, lambda: _is_gone(client))
            except NoAnswer:
                client.settimeout(None)
                client.recv(1)
                return
            except (OSError, ValueError) as error:
                reply = f"error {error}"
            try:
                client.sendall(f"{reply}\n".encode() if self.is_reachable else b"lost\n")
            except OSError:
                return

    def close(self) -> None:
        """Stop serving."""
        self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()


def _is_gone(client: socket.socket) -> bool:
    """Return whether the agent has closed its connection."""
    client.setblocking(False)
    try:
        return client.recv(1, socket.MSG_PEEK) == b""
    except BlockingIOError:
        return False
    except OSError:
        return True
    finally:
        client.settimeout(ANSWER_S)
