"""Password and token logins, throttling and read-only sessions."""

from __future__ import annotations

import asyncio
import hashlib
import socket
import time
from pathlib import Path

import httpx2
import pytest

from cib.requests import Request
from console.privileged.messages import LoggedIn, Refused
from crmd.client import Client, ClientError
from ipc.transport.blocking_client import FramedSocket
from tests.unit.console.clusters import HEALTHY
from tests.unit.console.living import HOST, house, user_line

ALICE = user_line("alice", "open sesame")
FROM_HERE = {"origin": HOST}


def test_throttled_logins_report_the_retry_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.privileged.request_handler.WRONG_LOGIN_PAUSE_S", 0)

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser, here.browser() as program:
            for _ in range(5):
                await browser.post("/login", data={"user": "alice", "password": "x"}, headers=FROM_HERE)
            page = await logged_in(browser)
            answer = await program.get("/api/v1/health", auth=("alice", "open sesame"))
            for refused in (page, answer):
                assert (refused.status_code, 0 < int(refused.headers["retry-after"]) <= 61) == (429, True)

    asyncio.run(play())


def test_oversized_credentials_do_not_affect_other_logins(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            long = "x" * 40_000
            for form in ({"user": "alice", "password": long}, {"user": long, "password": ""}):
                assert (await browser.post("/login", data=form, headers=FROM_HERE)).status_code == 403
            assert (await browser.get(f"/enter/{long}")).status_code == 403
            form = {"user": "alice", "password": "open sesame"}
            assert (await browser.post("/login", data=form, headers=FROM_HERE)).status_code == 200
            assert here.notes[-1].event == "console.logged_in"

    asyncio.run(play())


TOKEN = "pk_of-a-program"


def token_line(ends: int, rights: str, secret: str = TOKEN) -> str:
    return f"alice token {hashlib.sha256(secret.encode()).hexdigest()} 1 {ends} {rights}\n"


def bearer(secret: str = TOKEN) -> dict[str, str]:
    return {"authorization": f"Bearer {secret}"}


def test_a_token_is_valid_until_expiry_revocation_or_user_deletion(tmp_path: Path) -> None:
    later = int(time.time()) + 1000

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE + token_line(later, "all")) as here, here.browser() as program:
            for _ in range(2):
                assert (await program.get("/api/v1/health", headers=bearer())).json()["level"] == "well"
            assert [note.event for note in here.notes] == ["console.logged_in"]
            assert TOKEN not in str(here.notes)
            order = {"action": "resource.stop", "name": "web"}
            assert (await program.post("/api/v1/previews", json=order, headers=bearer())).status_code == 200
            for users in (token_line(later, "all"), ALICE + token_line(5, "all"), ALICE, ""):
                (tmp_path / "users").write_text(users)
                answer = await program.get("/api/v1/health", headers=bearer())
                assert (answer.status_code, "revoked" in answer.json()["title"]) == (401, True)
            for wrong in ("Bearer", "Bearer x", "Token x", ""):
                answer = await program.get("/api/v1/health", headers={"authorization": wrong})
                assert answer.status_code == 401

    asyncio.run(play())


def test_invalid_tokens_are_logged_once_without_lockout(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            for number in range(10):
                await browser.get("/metrics", headers=bearer(str(number)))
            assert [note.event for note in here.notes] == ["console.refused"]
            await logged_in(browser)
            assert (await browser.get("/api/v1/health")).status_code == 200

    asyncio.run(play())


async def logged_in(browser: httpx2.AsyncClient, **headers: str) -> httpx2.Response:
    form = {"user": "alice", "password": "open sesame"}
    return await browser.post("/login", data=form, headers=FROM_HERE | headers)


ORDERS = 'href="/act'


def test_read_only_mode_blocks_actions_until_turned_off(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            order = {"action": "resource.stop", "name": "web"}
            assert ORDERS in (await browser.get("/resources/web")).text
            shown = (await browser.post("/api/v1/previews", json=order, headers=FROM_HERE)).json()
            page = await browser.post("/look", data={"orders": "no", "to": "/resources/web"}, headers=FROM_HERE)
            assert (page.url.path, ORDERS in page.text) == ("/resources/web", False)
            for address, body in (("previews", order), ("actions", {"expect": shown["expect"]})):
                answer = await browser.post(f"/api/v1/{address}", json=body, headers=FROM_HERE)
                assert (answer.status_code, "read-only" in answer.json()["title"]) == (403, True)
            assert here.controller.writers == []
            page = await browser.post("/look", data={"orders": "yes", "to": "/resources/web"}, headers=FROM_HERE)
            assert ORDERS in page.text
            answer = await browser.post("/api/v1/previews", json=order, headers=FROM_HERE)
            assert answer.status_code == 200

    asyncio.run(play())


@pytest.mark.parametrize(
    ("headers", "looks"),
    [
        ({"sec-ch-ua-mobile": "?1"}, True),
        ({"sec-ch-ua-mobile": "?0", "user-agent": "Mobile"}, False),
        ({"user-agent": "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) Version/18.0 Mobile/15E148"}, True),
        ({}, False),
    ],
)
def test_phone_sessions_start_read_only(tmp_path: Path, headers: dict[str, str], looks: bool) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser, **headers)
            assert (ORDERS in (await browser.get("/resources/web")).text) is not looks

    asyncio.run(play())


def test_a_repeated_login_keeps_the_page_and_mode(tmp_path: Path) -> None:
    phone = {"sec-ch-ua-mobile": "?1"}

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}", headers=phone)
            await browser.post("/look", data={"orders": "yes"}, headers=FROM_HERE)
            assert 'value="root"' in (await browser.get("/login?to=/nodes")).text
            printed = f"https://n1:7630/enter/{here.people.new_login_code(int(time.time()))}\n"
            form = {"user": "root", "password": printed, "to": "/resources/web"}
            page = await browser.post("/login", data=form, headers=FROM_HERE | phone)
            assert (page.url.path, ORDERS in page.text) == ("/resources/web", True)
            assert (await browser.post("/login", data=form, headers=FROM_HERE)).status_code == 403
            await logged_in(browser, **phone)  # somebody else begins as phones do
            assert ORDERS not in (await browser.get("/resources/web")).text

    asyncio.run(play())


def test_a_read_only_session_gets_a_read_only_connection(tmp_path: Path) -> None:
    """Whoever has that connection: also what serves the pages, should somebody have broken into it."""

    async def play() -> None:
        later = int(time.time()) + 1000
        async with house(tmp_path, HEALTHY, ALICE + token_line(later, "look")) as here:
            known = await here.privileged.use_token(TOKEN, "127.0.0.1")
            assert isinstance(known, LoggedIn)
            assert isinstance(await here.privileged.switch(known.token, looks_only=False), Refused)
            connected = await here.privileged.connect(known.token, "127.0.0.1")
            assert isinstance(connected, socket.socket)
            await asyncio.to_thread(use, connected)
            assert here.controller.writers == []

    def use(connected: socket.socket) -> None:
        with Client(lambda: FramedSocket(connected)) as client:
            assert b"<cib" in client.query()
            for change in (
                lambda: client.apply([Request("modify", xml=b'<cib epoch="9"/>')]),
                lambda: client.fence("n2"),
                lambda: client.cleanup("web"),
                client.clean_fence_history,
            ):
                with pytest.raises(ClientError, match="is read-only"):
                    change()
            assert client.fence_history() == ()

    asyncio.run(play())


@pytest.mark.parametrize(("name", "shown"), [("shop", "shop"), ("&lt;b>", "&lt;b&gt;"), (None, "the cluster")])
def test_the_login_page_names_the_cluster_and_node(tmp_path: Path, name: str | None, shown: str) -> None:
    document = HEALTHY.replace('value="shop"', f'value="{name}"') if name else HEALTHY.replace("cluster-name", "other")

    async def play() -> None:
        async with house(tmp_path, document, ALICE) as here, here.browser() as browser:
            assert f"<h1>Log in to {shown} on n1</h1>" in (await browser.get("/login")).text

    asyncio.run(play())
