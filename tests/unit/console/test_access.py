"""The Access page lists permissions and revokes sessions and tokens."""

from __future__ import annotations

import asyncio
import hashlib
import time
from pathlib import Path

import httpx2
import pytest

from console.privileged import session_requests
from tests.unit.console.clusters import WELL
from tests.unit.console.living import HOST, House, house, user_line
from tests.unit.console.test_hidden import DOCUMENT
from tests.unit.console.test_pages import words
from tests.unit.console.test_reading import READS_ALL, limited

FROM_HERE = {"origin": HOST}
TOKEN = "pk_of-a-program"
DIGEST = hashlib.sha256(TOKEN.encode()).hexdigest()
USERS = user_line("alice", "a") + user_line("bob", "b") + f"alice token {DIGEST} 1 {int(time.time()) + 10**6} look\n"


async def entered(here: House, browser: httpx2.AsyncClient, user: str = "root") -> None:
    if user == "root":
        await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
    else:
        await browser.post("/login", data={"user": user, "password": user[0]}, headers=FROM_HERE)


def test_users_credentials_and_sessions_are_listed(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, WELL, USERS) as here, here.browser() as browser, here.browser() as other:
            await entered(here, other, "bob")
            await entered(here, browser)
            told = words((await browser.get("/access")).text)
            assert "ACLs are disabled: some users have full access without a role" in told
            assert "bob has no access" in told
            assert "password, 1 token" in told
            assert f"{DIGEST[:8]} alice read-only" in told
            found = (await browser.get("/api/v1/access")).json()
            assert [each["user"] for each in found["logins"]] == ["root", "bob"]
            assert DIGEST not in str(found)
            told = words((await browser.get("/access/users/bob")).text)
            assert "Permissions of bob bob has full access, because ACLs are disabled." in told
            assert "Permissions if ACLs are enabled bob has no access" in told
            assert "Permissions of root" in words((await browser.get("/access/users/root")).text)
            assert (await browser.get("/access/users/carol")).status_code == 404

    asyncio.run(play())


def test_ordinary_users_see_and_revoke_only_their_own_credentials(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(session_requests, "HOLDS_S", 0)

    async def play() -> None:
        both = limited(READS_ALL).replace("</acls>", '<acl_target id="bob"><role id="r"/></acl_target></acls>')
        async with house(tmp_path, both, USERS) as here, here.browser() as alice, here.browser() as bob:
            await entered(here, bob, "bob")
            await entered(here, alice, "alice")
            session = (await bob.get("/api/v1/access")).json()["logins"][0]["id"]
            for address in ("/access", "/access/users/alice", "/api/v1/access"):
                assert "bob" not in (await alice.get(address)).text
            assert (await alice.get("/access/users/bob")).status_code == 404
            for kind, name in (("session", session), ("session", "x"), ("token", "x")):
                answer = await alice.post("/api/v1/access/end", json={"kind": kind, "name": name}, headers=FROM_HERE)
                assert (answer.status_code, "requires write access to the ACLs" in answer.json()["title"]) == (
                    403,
                    True,
                )
            assert (await bob.get("/api/v1/health")).status_code == 200
            answer = await bob.post("/api/v1/access/end", json={"kind": "token", "name": DIGEST[:8]}, headers=FROM_HERE)
            assert answer.status_code == 403
            asked = await alice.get("/access/end", params={"kind": "token", "name": DIGEST[:8]})
            assert f"Revoke the token {DIGEST[:8]}?" in asked.text
            answer = await alice.post("/access/end", data={"kind": "token", "name": DIGEST[:8]}, headers=FROM_HERE)
            assert "The token was revoked" in answer.text
            assert "token" not in (tmp_path / "users").read_text()

    asyncio.run(play())


def test_revoking_a_session_reports_unreachable_nodes(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, WELL, USERS) as here, here.browser() as browser, here.browser() as bob:
            await entered(here, bob, "bob")
            await entered(here, browser)
            logins = (await bob.get("/api/v1/access")).json()["logins"]
            session = next(each["id"] for each in logins if each["user"] == "bob")
            asked = words((await browser.get("/access/end", params={"kind": "session", "name": session})).text)
            assert (
                "Log out bob? bob will have to log in again. Actions that have already started will continue." in asked
            )
            assert (await bob.get("/api/v1/health")).status_code == 200
            answer = await browser.post("/access/end", data={"kind": "session", "name": session}, headers=FROM_HERE)
            assert "It may still be valid on n2" in words(answer.text)
            assert (await bob.get("/api/v1/health")).status_code == 401
            assert here.notes[-1].text == "root logged bob out"
            for wrong in ({}, {"kind": "user", "name": "bob"}, {"kind": "token", "name": "1", "x": "y"}):
                assert (await browser.post("/access/end", data=wrong, headers=FROM_HERE)).status_code in (400, 415)

    asyncio.run(play())


def test_hidden_acls_are_reported_as_hidden(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, DOCUMENT, USERS) as here, here.browser() as browser:
            await entered(here, browser, "alice")
            assert "alice has ACLs that are not visible to you" in words(
                (await browser.get("/access/users/alice")).text
            )

    asyncio.run(play())


def test_a_restricted_user_cannot_create_a_database_unchecked(tmp_path: Path) -> None:
    async def play() -> None:
        writer = limited(READS_ALL + '<acl_permission id="w" kind="write" xpath="//resources | //constraints"/>')
        async with house(tmp_path, writer, USERS) as here, here.browser() as alice:
            await entered(here, alice, "alice")
            form = {"id": "shop", "node": "n1", "pgdata": "/srv/shop", "virtual-ip:ip": "192.0.2.30"}
            answer = await alice.post("/wizards/postgresql-ha", data=form, headers=FROM_HERE)
            assert answer.status_code == 422
            assert "can neither check the nodes nor store the generated password" in words(answer.text)

    asyncio.run(play())
