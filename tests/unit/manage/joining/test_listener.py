"""The join listener and the new node authenticate each other over TLS on loopback."""

from __future__ import annotations

import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from ipc.files.node_directories import NodeDirectories
from manage.nodes.joining import listener
from manage.nodes.joining.connection import JoinRefused, NotTrusted, connect, server_side
from manage.nodes.joining.invitation import TRIES, Invitation
from manage.nodes.joining.messages import PROTOCOL, Knock, LetIn, Machine, Welcome
from manage.nodes.joining.token import FINGERPRINT_BYTES, SECRET_BYTES, JoinToken

SECRET = bytes(SECRET_BYTES)
NEW = Machine("n2", "1", 0, ())


class Open:
    """An open gate, and how it ended."""

    def __init__(self, invitation: Invitation) -> None:
        context, fingerprint = server_side("n1")
        self.token = JoinToken(fingerprint, SECRET)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self.reason = ""
        nowhere = Path("/nonexistent")
        waiting = listener.JoinListener(NodeDirectories(nowhere, nowhere, nowhere, nowhere), invitation, context)
        self._thread = threading.Thread(target=lambda: setattr(self, "reason", waiting.run(self._listener)))
        self._thread.start()

    def knock(self, secret: bytes) -> Welcome:
        with connect("127.0.0.1", self.port, self.token) as host:
            return host.ask(Knock(PROTOCOL, secret, NEW), Welcome)

    def end(self) -> str:
        self._thread.join()
        self._listener.close()
        return self.reason


@pytest.fixture
def opened() -> Iterator[Open]:
    invitation = Invitation(SECRET, time.monotonic() + 3600)
    found = Open(invitation)
    yield found
    invitation.withdraw()
    found.end()


def test_new_node_sends_nothing_to_an_impostor(opened: Open) -> None:
    with pytest.raises(NotTrusted):
        connect("127.0.0.1", opened.port, JoinToken(bytes(FINGERPRINT_BYTES), SECRET))


def test_wrong_guesses_close_the_listener(opened: Open) -> None:
    for _ in range(TRIES):
        with pytest.raises(JoinRefused, match="the token is wrong"):
            opened.knock(b"a guess")
    assert "wrong tokens" in opened.end()


def test_correct_secret_is_accepted(opened: Open) -> None:
    with pytest.raises(JoinRefused, match="cannot reach the cluster"):  # there is none here
        opened.knock(SECRET)


def test_malformed_messages_are_harmless(opened: Open) -> None:
    with socket.create_connection(("127.0.0.1", opened.port)) as plain:
        plain.sendall(b"GET / HTTP/1.0\r\n\r\n")
    with connect("127.0.0.1", opened.port, opened.token) as host:
        host.send(LetIn(()))  # before it has said who it is
    with pytest.raises(JoinRefused, match="the token is wrong"):
        opened.knock(b"a guess")


def test_listener_closes_on_expiry() -> None:
    assert Open(Invitation(SECRET, time.monotonic())).end() == "it expired or was withdrawn"
