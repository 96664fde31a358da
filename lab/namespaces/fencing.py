"""The lab's power switch, which serves the `fence_lab` agent over a Unix socket.

A request is one line, such as `off node1`. The reply is `ok` once the power is off, or `error REASON`. Requests are
served one at a time, and a request is dropped if its sender lost power while waiting. If two nodes fence each other
simultaneously, one therefore survives.
"""

import socket
import threading
from collections.abc import Callable
from pathlib import Path

ANSWER_S = 5
"""The timeout for reading a request and for sending the reply."""

ACTIONS = ("off", "on", "reboot", "status", "list")


class NoAnswer(Exception):
    """Raised to leave a fence request unanswered until the agent times out."""


class PowerSwitch:
    """Serves fence requests in a thread until it is closed."""

    def __init__(self, path: Path, perform: Callable[[str, str], str]) -> None:
        """Start serving requests.

        `perform(action, node)` executes a request and returns the reply. It may raise ValueError or `NoAnswer`.
        """
        self._perform = perform
        self._busy = threading.Lock()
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
                with self._busy:
                    if _is_gone(client):
                        return
                    reply = self._perform(action, node)
            except NoAnswer:
                client.settimeout(None)
                client.recv(1)
                return
            except (OSError, ValueError) as error:
                reply = f"error {error}"
            try:
                client.sendall(f"{reply}\n".encode())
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
