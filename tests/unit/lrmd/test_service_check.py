"""The HTTP, TCP and command checks of systemd resources."""

import socket
import struct
import threading
from collections.abc import Callable, Iterator

import pytest

from lrmd.systemd.service_check import ServiceCheck
from ocf.lib.http_client import PageError

Serve = Callable[[socket.socket], object]


def problem(**parameters: str) -> str:
    return ServiceCheck.from_environment({f"OCF_RESKEY_check_{k}": v for k, v in parameters.items()}).problem(1)


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as made:
        made.settimeout(10)
        yield made


def answer_once(listener: socket.socket, serve: Serve) -> str:
    def run() -> None:
        with listener.accept()[0] as connection:
            serve(connection)

    threading.Thread(target=run).start()
    return f"127.0.0.1:{listener.getsockname()[1]}"


@pytest.mark.parametrize(
    "serve",
    [
        lambda connection: connection.sendall(b"220 ready\r\n"),
        lambda connection: connection.recv(1),
        lambda connection: connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)),
    ],
    ids=["greets", "waits for a request", "resets"],
)
def test_tcp_check_accepts_a_server_that_reacts(listener: socket.socket, serve: Serve) -> None:
    assert problem(tcp=answer_once(listener, serve)) == ""


def test_tcp_check_needs_every_address(listener: socket.socket) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        other.settimeout(10)
        both = f"{answer_once(listener, socket.socket.close)},{answer_once(other, socket.socket.close)}"
        assert problem(tcp=both) == ""
        port = other.getsockname()[1]
        assert f"port {port} " in problem(tcp=f"{answer_once(listener, socket.socket.close)},127.0.0.1:{port}")


def test_a_frozen_server_fails_although_its_port_is_open(listener: socket.socket) -> None:
    port = listener.getsockname()[1]
    assert "timed out" in problem(tcp=f"127.0.0.1:{port}")
    assert "timed out" in problem(url=f"http://127.0.0.1:{port}/")
    listener.close()
    assert f"port {port} of localhost" in problem(tcp=str(port))


@pytest.mark.parametrize(("status", "expected"), [(200, ""), (503, "check_url returned HTTP status 503")])
def test_http_check_needs_a_successful_status(listener: socket.socket, status: int, expected: str) -> None:
    address = answer_once(listener, lambda each: each.recv(999) and each.sendall(b"HTTP/1.0 %d X\r\n\r\n" % status))
    assert problem(url=f"http://user:secret@{address}/") == expected


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("test 'a b' = 'a b'", ""),
        ("sh -c 'echo not ready; exit 3' secret", "sh: exit code 3 not ready"),
        ("sleep 60", "sleep: timed out after 1 s"),
    ],
)
def test_command_check_reports_the_failure_without_the_arguments(command: str, expected: str) -> None:
    assert problem(command=command) == expected


@pytest.mark.parametrize(
    "parameters",
    [{"url": "/health"}, {"tcp": "0"}, {"tcp": "db"}, {"tcp": "25,"}, {"command": "a 'b"}, {"timeout": "0"}],
)
def test_invalid_parameters_are_rejected(parameters: dict[str, str]) -> None:
    with pytest.raises((PageError, ValueError)):
        problem(**parameters)
