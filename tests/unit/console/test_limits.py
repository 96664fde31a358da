"""Limits per address, session and request."""

from __future__ import annotations

import asyncio
import socket
import ssl
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager, closing
from pathlib import Path

import httpx2
import pytest
from uvicorn import Server
from uvicorn.server import ServerState

from console.web import connection_limits, listener, security_middleware
from console.web.connection_limits import ConnectionLimits
from console.web.listener import accept_connections
from console.web.security_middleware import LoginQuotas, QuotaExceeded
from console.web.server import HEAD_S, HeaderTimeoutProtocol, configuration
from manage.access.certificates import issue_for_browsers, make_ca
from tests.unit.console.clusters import HEALTHY
from tests.unit.console.living import HOST, House, house, user_line

ALICE = user_line("alice", "open sesame")
FROM_HERE = {"origin": HOST}
SIGN_IN = {"user": "alice", "password": "open sesame"}


def test_unauthenticated_connections_are_limited_per_address() -> None:
    counted = ConnectionLimits(["10.0.0.9"])
    strangers = [counted.admit("10.0.0.1") for _ in range(connection_limits.UNAUTHENTICATED_PER_ADDRESS_MAX + 1)]
    assert [one is None for one in strangers] == [False] * connection_limits.UNAUTHENTICATED_PER_ADDRESS_MAX + [True]
    assert counted.admit("10.0.0.2") is not None
    assert strangers[0] is not None
    for _ in range(2):
        strangers[0].mark_authenticated()
    strangers[-1] = counted.admit("10.0.0.1")
    assert strangers[-1] is not None
    assert counted.admit("10.0.0.1") is None
    behind = [counted.admit("10.0.0.9") for _ in range(connection_limits.CONNECTIONS_MAX)]
    assert behind.count(None) == connection_limits.UNAUTHENTICATED_PER_ADDRESS_MAX + 2
    for one in (*strangers, *strangers):
        if one is not None:
            one.release()
    assert counted.admit("10.0.0.1") is not None


class Clock:
    def __init__(self) -> None:
        self.now = 0.0

    def __call__(self) -> float:
        return self.now


def test_requests_are_rate_limited_per_session() -> None:
    async def play() -> None:
        clock = Clock()
        counted = LoginQuotas(clock=clock)

        async def ask(login: str) -> None:
            async with counted.reserve(login, "/"):
                pass

        for _ in range(security_middleware.REQUESTS_PER_S):
            await ask("a")
        with pytest.raises(QuotaExceeded):
            await ask("a")
        await ask("b")
        clock.now += 1 / security_middleware.REQUESTS_PER_S
        await ask("a")
        with pytest.raises(QuotaExceeded):
            await ask("a")

    asyncio.run(play())


def test_previews_queue_with_a_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(security_middleware, "PATIENCE_S", 0.01)

    async def play() -> None:
        counted, done = LoginQuotas(), asyncio.Event()

        async def preview(login: str) -> None:
            async with counted.reserve(login, "/api/v1/previews"):
                await done.wait()

        begun = [asyncio.create_task(preview(str(number))) for number in range(security_middleware.PREVIEWS_MAX)]
        await asyncio.sleep(0)
        for login in ("0", "another"):
            with pytest.raises(QuotaExceeded):
                await preview(login)
        async with counted.reserve("0", "/act"):  # a page does not wait
            done.set()
        await asyncio.gather(*begun)
        await preview("0")

    asyncio.run(play())


def test_rate_limited_responses_have_retry_after(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE, requests_per_s=3) as here, here.browser() as browser:
            await browser.post("/login", data=SIGN_IN, headers=FROM_HERE)
            answers = [await browser.get("/api/v1/none") for _ in range(20)]
            refused = next(answer for answer in answers if answer.status_code == 429)
            assert (refused.headers["retry-after"], "requests per second" in refused.json()["title"]) == ("1", True)

    asyncio.run(play())


def test_an_idempotency_key_replays_only_the_same_request(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await browser.post("/login", data=SIGN_IN, headers=FROM_HERE)

            async def preview(name: str, key: str) -> httpx2.Response:
                order = {"action": "resource.stop", "name": name}
                return await browser.post("/api/v1/previews", json=order, headers=FROM_HERE | {"idempotency-key": key})

            first, second = await asyncio.gather(preview("web", "1"), preview("web", "1"))
            assert first.json() == second.json()
            assert second.headers["content-security-policy"]
            assert (await preview("web", "2")).json()["expect"] != first.json()["expect"]
            assert (await preview("job", "1")).status_code == 422
            assert (await preview("web", "x" * 300)).status_code == 400
            assert (await preview("nothing", "3")).status_code == 404
            assert (await preview("nothing", "3")).status_code == 404

    asyncio.run(play())


@asynccontextmanager
async def at_the_port(tmp_path: Path) -> AsyncIterator[tuple[House, int, ssl.SSLContext]]:
    """A console at a port of its own, as a node has it, and what knows it."""
    ca, key = make_ca("test")
    (tmp_path / "server.pem").write_bytes(issue_for_browsers(ca, key, ["localhost"]))
    context = ssl.create_default_context(cadata=ca.decode())
    async with house(tmp_path, HEALTHY, ALICE) as here:
        with socket.create_server(("127.0.0.1", 0)) as port:
            server = Server(configuration(here.guard, certificate=str(tmp_path / "server.pem")))
            serving = asyncio.create_task(server.serve([]))
            taking = asyncio.create_task(accept_connections(port, server, ConnectionLimits()))
            yield here, port.getsockname()[1], context
            taking.cancel()
            server.should_exit = True
            await serving


@pytest.mark.parametrize(
    ("host", "answer"),
    [("n1:7630", b"HTTP/1.1 307 Temporary Redirect\r\nLocation: https://n1:7630/\r\n"), ("a b", b"HTTP/1.1 400")],
)
def test_plain_http_redirects_to_https(tmp_path: Path, host: str, answer: bytes) -> None:
    async def play() -> bytes:
        async with at_the_port(tmp_path) as (_, port, _):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(f"GET /nodes HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
            with closing(writer):
                return await reader.read()

    assert asyncio.run(play()).startswith(answer)


def test_silent_connections_time_out(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection_limits, "UNAUTHENTICATED_PER_ADDRESS_MAX", 2)
    monkeypatch.setattr(listener, "HANDSHAKE_S", 0.5)

    async def play() -> None:
        async with at_the_port(tmp_path) as (here, port, context):
            silent = [await asyncio.open_connection("127.0.0.1", port) for _ in range(3)]
            assert await silent[2][0].read() == b""  # one too many is turned away at once
            for reader, _ in silent[:2]:
                assert await reader.read() == b""  # the others had their time
            monkeypatch.setattr(listener, "HANDSHAKE_S", 60)
            address = f"https://localhost:{port}"
            async with httpx2.AsyncClient(verify=context, base_url=address, follow_redirects=True) as browser:
                word = here.people.new_login_code(int(time.time()))
                assert "Cluster is healthy" in (await browser.get(f"/enter/{word}")).text
                # Over this connection somebody is known now, and it counts no more.
                more = [await asyncio.open_connection("localhost", port, ssl=context) for _ in range(2)]
                assert (await browser.get("/api/v1/health")).status_code == 200
            for _, writer in (*silent, *more):
                writer.close()

    asyncio.run(play())


class Hands:
    """A transport, and a loop whose time stands still: what was to be done later is seen."""

    def __init__(self) -> None:
        self.planned: list[asyncio.TimerHandle] = []

    def call_later(self, delay: float, work: Callable[[], None]) -> asyncio.TimerHandle:
        handle = asyncio.TimerHandle(delay, work, (), asyncio.get_running_loop())
        self.planned.append(handle)
        return handle

    def create_task(self, work: Coroutine[object, object, None]) -> asyncio.Task[None]:
        self.answering = asyncio.get_running_loop().create_task(work)
        return self.answering

    def write(self, data: bytes) -> None:
        """Nobody reads it."""

    def get_extra_info(self, name: str) -> None:
        """Nothing is known of it."""

    def is_closing(self) -> bool:
        return False

    def resume_reading(self) -> None:
        """It was never paused."""

    def abort(self) -> None:
        """Named by a timer."""

    def gives_up(self) -> bool:
        """Whether it will end a connection because of who is there."""
        return any(each.when() == HEAD_S and not each.cancelled() for each in self.planned)


def test_the_header_timeout_applies_only_to_incomplete_requests() -> None:
    async def answer(_scope: object, _receive: object, send: Callable[[object], Awaitable[None]]) -> None:
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", b"0")]})
        await send({"type": "http.response.body"})

    async def play() -> None:
        hands, config = Hands(), configuration(answer)
        config.load()
        protocol = HeaderTimeoutProtocol(config, ServerState(), {}, hands)
        protocol.connection_made(hands)
        assert hands.gives_up()
        for _ in range(3):
            protocol.data_received(b"GET / HTTP/1.1\r\n")
            assert hands.gives_up()
            protocol.data_received(b"Host: n1\r\n\r\n")
            assert not hands.gives_up()
            await hands.answering
            assert not hands.gives_up()

    asyncio.run(play())
