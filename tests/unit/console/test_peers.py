"""Consoles query each other on behalf of a logged-in user."""

from __future__ import annotations

import asyncio
import json
import socket
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import httpx2
import pytest
from uvicorn import Server

from console.privileged.messages import LoggedIn
from console.web.request_context import RequestContext
from console.web.server import configuration
from crmd.remote_access.credential_files import SESSIONS
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.access.certificates import issue_for_browsers, make_ca
from tests.unit.console.clusters import WELL
from tests.unit.console.living import HOST, House, house, user_line

CLUSTER = WELL.replace('"n2"', '"localhost"')
ALICE = user_line("alice", "open sesame")
FROM_HERE = {"origin": HOST}


def make_authority(*nodes: Path, names: Sequence[str] = ("localhost",)) -> None:
    """One for all of them, and a certificate for each."""
    ca, key = make_ca("test")
    for node in nodes:
        (node / "remote").mkdir(parents=True)
        (node / "remote" / "ca.pem").write_bytes(ca)
        (node / "server.pem").write_bytes(issue_for_browsers(ca, key, names))


@asynccontextmanager
async def served(directory: Path, port: int | None = None) -> AsyncIterator[tuple[House, int]]:
    """A console at a port. `port`: where it asks the node 'localhost'; None: at its own."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        own = listener.getsockname()[1]
        async with house(directory, CLUSTER, ALICE, port=own if port is None else port) as here:
            server = Server(configuration(here.guard, certificate=str(directory / "server.pem")))
            serving = asyncio.create_task(server.serve([listener]))
            yield here, own
            server.should_exit = True
            await serving


@asynccontextmanager
async def asker(directory: Path) -> AsyncIterator[RequestContext]:
    """Alice on n1, whose own console answers as the node 'localhost' too."""
    async with served(directory) as (here, _):
        token = here.people.log_in("alice", int(time.time()))
        yield await here.subjects.request_context(LoggedIn(0, "alice"), token, "127.0.0.1")


def test_a_peer_accepts_the_local_session(tmp_path: Path) -> None:
    make_authority(tmp_path)

    async def play() -> None:
        async with asker(tmp_path) as visitor:
            assert visitor.ask is not None
            assert json.loads(await visitor.ask("localhost", "/api/v1/health"))["findings"] != []
            with pytest.raises(Failure, match="localhost returned an error: There is no resource 'none'") as refused:
                await visitor.ask("localhost", "/api/v1/resources/none")
            assert refused.value.rc == exit_codes.NO_SUCH

    asyncio.run(play())


def test_only_cluster_nodes_are_queried(tmp_path: Path) -> None:
    make_authority(tmp_path)

    async def play() -> None:
        async with asker(tmp_path) as visitor:
            assert visitor.ask is not None
            for name in ("127.0.0.1", "localhost:1", "Localhost", "n2", ""):
                with pytest.raises(Failure, match="there is no node"):
                    await visitor.ask(name, "/api/v1/health")
            for path in ("/a\r\nx: y", "/a b"):
                with pytest.raises(Failure, match="cannot query"):
                    await visitor.ask("localhost", path)

    asyncio.run(play())


@pytest.mark.parametrize("is_stranger", [True, False])
def test_the_session_is_not_sent_to_an_untrusted_peer(tmp_path: Path, is_stranger: bool) -> None:
    make_authority(tmp_path, names=["localhost" if is_stranger else "n3"])
    if is_stranger:
        (tmp_path / "remote" / "ca.pem").write_bytes(make_ca("another")[0])

    async def play() -> None:
        async with asker(tmp_path) as visitor:
            assert visitor.ask is not None
            with pytest.raises(Failure, match="certificate is not trusted"):
                await visitor.ask("localhost", "/api/v1/health")

    asyncio.run(play())


def test_timeouts_and_oversized_responses_are_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    make_authority(tmp_path)

    async def play() -> None:
        async with asker(tmp_path) as visitor:
            assert visitor.ask is not None
            monkeypatch.setattr("console.web.peer_console_client.ANSWER_BYTES_MAX", 10)
            with pytest.raises(Failure, match="localhost: the response exceeds"):
                await visitor.ask("localhost", "/api/v1/health")
            monkeypatch.setattr("console.web.peer_console_client.ANSWER_S", 0)
            with pytest.raises(Failure, match="localhost: no response within"):
                await visitor.ask("localhost", "/api/v1/health")

    asyncio.run(play())


def test_a_node_without_a_console_is_reported(tmp_path: Path) -> None:
    make_authority(tmp_path)

    async def play(port: int) -> None:
        async with served(tmp_path, port=port) as (here, _):
            token = here.people.log_in("alice", int(time.time()))
            visitor = await here.subjects.request_context(LoggedIn(0, "alice"), token, "127.0.0.1")
            assert visitor.ask is not None
            with pytest.raises(Failure, match="cannot query the console of localhost: no console is running there"):
                await visitor.ask("localhost", "/api/v1/health")

    with socket.socket() as reserved:  # It refuses connections, and no server can take its port.
        reserved.bind(("127.0.0.1", 0))
        asyncio.run(play(reserved.getsockname()[1]))


@asynccontextmanager
async def two_nodes(tmp_path: Path) -> AsyncIterator[tuple[House, House]]:
    """With the same users and key. The first one can ask the second one, and not the other way round."""
    here, there = tmp_path / "here", tmp_path / "there"
    make_authority(here, there)
    async with served(there, port=0) as (other, port), served(here, port=port) as (first, _):
        first.people.make_key()
        (there / SESSIONS).write_bytes((here / SESSIONS).read_bytes())
        (there / SESSIONS).chmod(0o600)
        yield first, other


async def session(browser: httpx2.AsyncClient) -> dict[str, str]:
    """Log in; what a browser sends from then on."""
    await browser.post("/login", data={"user": "alice", "password": "open sesame"}, headers=FROM_HERE)
    return {"cookie": "; ".join(f"{name}={value}" for name, value in browser.cookies.items())}


async def until_refused(browser: httpx2.AsyncClient, cookie: dict[str, str]) -> None:
    while (await browser.get("/api/v1/health", headers=cookie)).status_code == 200:
        pass


def test_logout_applies_to_all_nodes(tmp_path: Path) -> None:
    async def play() -> None:
        async with two_nodes(tmp_path) as (here, there), here.browser() as browser, there.browser() as stolen:
            cookie = await session(browser)
            assert (await stolen.get("/api/v1/health", headers=cookie)).status_code == 200
            await browser.post("/logout", headers=FROM_HERE)
            await until_refused(stolen, cookie)

    asyncio.run(play())


def test_a_node_learns_of_logouts_that_it_missed(tmp_path: Path) -> None:
    async def play() -> None:
        async with two_nodes(tmp_path) as (here, there), there.browser() as browser, here.browser() as stolen:
            cookie = await session(browser)
            await browser.post("/logout", headers=FROM_HERE)
            await until_refused(stolen, cookie)
            cookie = await session(browser)
            for _ in range(20):
                assert (await stolen.get("/api/v1/health", headers=cookie)).status_code == 200

    asyncio.run(play())
