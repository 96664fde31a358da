"""PCMK_remote_address restricts the address on which a remote node listens."""

import socket

import pytest

from remoted import __main__ as command
from remoted.tls_listener import bind


def test_variable_selects_the_address(monkeypatch):
    def listen(_directories, _port, address):
        with bind(0, address) as bound:
            return bound.getsockname()[0]

    monkeypatch.setattr(command, "run", listen)
    monkeypatch.setenv("PCMK_remote_address", "127.0.0.2")
    assert command.main([]) == "127.0.0.2"
    assert command.main(["--address", "127.0.0.3"]) == "127.0.0.3"


def test_invalid_name_does_not_fall_back_to_all_addresses():
    with pytest.raises(socket.gaierror):
        bind(0, "a..b")
