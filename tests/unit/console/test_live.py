"""A node's console: authentication, live updates and loss of the controller."""

from __future__ import annotations

import asyncio
import json
import time
from pathlib import Path
from types import SimpleNamespace

import httpx2
import pytest

from console.privileged.logins import WORD_S
from console.privileged.messages import LoggedIn
from console.web.event_stream import events_of
from crmd.messages import FenceRecord
from stonith.messages import FencingState
from tests.unit.console.browsing import looks_again
from tests.unit.console.clusters import HEALTHY, LOST, SICK, cluster, node, operation
from tests.unit.console.living import HOST, house, user_line
from tests.unit.lrmd.process import eventually

ALICE = user_line("alice", "open sesame")
FROM_HERE = {"origin": HOST}


async def logged_in(browser: httpx2.AsyncClient, password: str = "open sesame", to: str = "/") -> httpx2.Response:
    form = {"user": "alice", "password": password, "to": to}
    return await browser.post("/login", data=form, headers=FROM_HERE)


async def page_that_says(text: str, browser: httpx2.AsyncClient) -> str:
    while True:
        page = (await browser.get("/")).text
        if text in page:
            return page


def test_the_root_login_code_works_once_and_expires(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY) as here, here.browser() as browser, here.browser() as other:
            assert "Log in" in (await browser.get("/")).text
            now = int(time.time())
            word, old = here.people.new_login_code(now), here.people.new_login_code(now - WORD_S)
            assert "Cluster is healthy" in (await browser.get(f"/enter/{word}")).text
            for used in (word, old):
                answer = await other.get(f"/enter/{used}")
                assert (answer.status_code, "has expired or was already used" in answer.text) == (403, True)
            assert here.controller.users == ["root"]

    asyncio.run(play())


def test_login_and_logout_use_the_users_controller_connection(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser, here.browser() as second:
            page = await logged_in(browser, to="/nodes/n1")
            assert (page.url.path, ">alice</a>" in page.text) == ("/nodes/n1", True)
            cookie = page.history[0].headers["set-cookie"]
            assert all(word in cookie for word in ("__Host-pk=", "Secure", "HttpOnly", "SameSite=Lax"))
            await logged_in(second)
            assert (here.controller.users, here.controller.subscribed) == (["alice"], 1)
            kept = dict(browser.cookies)
            assert (await browser.post("/logout", headers=FROM_HERE)).url.path == "/login"
            assert (await browser.get("/api/v1/health")).status_code == 401
            stolen = {"cookie": "; ".join(f"{name}={value}" for name, value in kept.items())}
            assert (await browser.get("/api/v1/health", headers=stolen)).status_code == 401
            assert (await second.get("/api/v1/health")).status_code == 200

    asyncio.run(play())


def test_a_logout_does_not_disconnect_other_viewers(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser, here.browser() as other:
            for _ in range(5):
                assert "is not responding" not in (await logged_in(browser)).text
                await browser.post("/logout", headers=FROM_HERE)
                here.connections.prune(here.people.may_stay)  # as the privileged process does again and again
                follower = vars(here.subjects)["_sights"]["alice"][0].follower
                await eventually(lambda follower=follower: follower.contact.is_lost)
            await logged_in(other)
            await logged_in(browser)
            await browser.post("/logout", headers=FROM_HERE)
            here.connections.prune(here.people.may_stay)
            for _ in range(20):
                assert "is not responding" not in (await other.get("/")).text

    asyncio.run(play())


def test_a_hung_controller_does_not_block_pages(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.privileged.controller_connections.ANSWER_S", 0.05)
    monkeypatch.setattr("manage.frontend.cluster_subscription.LASTS_S", 0.01)
    monkeypatch.setattr(
        "manage.frontend.cluster_subscription.LOST_S", 3600.0
    )  # who waits for a connection waits for so long

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            here.controller.stop()
            (tmp_path / "crmd.socket").unlink()
            silent = await asyncio.start_unix_server(lambda *_: asyncio.sleep(3600), tmp_path / "crmd.socket")
            here.controller.hang_up()
            await page_that_says("is not responding", browser)
            for _ in range(20):
                assert "is not responding" in (await browser.get("/")).text
                await asyncio.sleep(0.01)
            silent.close()

    asyncio.run(play())


@pytest.mark.parametrize("to", ["//shop.example/", "/\\shop.example", "https://shop.example/", "/%0d\r\nx: y"])
def test_login_has_no_open_redirect(tmp_path: Path, to: str) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            assert str((await logged_in(browser, to=to)).url) == f"{HOST}/"

    asyncio.run(play())


def test_wrong_passwords_are_throttled_and_logged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.privileged.request_handler.WRONG_LOGIN_PAUSE_S", 0)

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            for _ in range(5):
                assert (await logged_in(browser, "open")).status_code == 403
            answer = await logged_in(browser)
            assert (answer.status_code, "try again in" in answer.text) == (429, True)
            assert [note.event for note in here.notes] == ["console.refused"] * 5
            assert "open" not in "".join(str(note.fields) for note in here.notes)

    asyncio.run(play())


def test_a_password_change_ends_sessions_and_connections(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            (tmp_path / "users").write_text(user_line("alice", "another one"))
            here.connections.prune(here.people.may_stay)
            assert (await browser.get("/api/v1/health")).status_code == 401

    asyncio.run(play())


def test_api_clients_use_basic_authentication(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as program:
            for _ in range(3):
                answer = await program.get("/api/v1/health", auth=("alice", "open sesame"))
                assert (answer.json()["level"], "set-cookie" in answer.headers) == ("well", False)
            assert [note.event for note in here.notes] == ["console.logged_in"]
            for given in (b"Basic *", b"Basic \xe4"):
                refused = await program.get("/api/v1/health", headers={b"authorization": given})
                assert refused.headers["www-authenticate"].startswith("Basic")

    asyncio.run(play())


def test_pages_update_and_report_a_lost_controller(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            here.controller.change(SICK)
            assert "is not responding" not in await page_that_says("web is not running", browser)
            here.controller.stop()  # else it is there again before anybody looks
            here.controller.hang_up()
            page = await page_that_says("is not responding", browser)
            assert "web is not running" in page
            assert '<a href="https://n2:7630/">n2</a>' in page

    asyncio.run(play())


@pytest.mark.parametrize("is_amid_a_question", [False, True], ids=["", "after the controller went away"])
def test_failed_fencing_is_shown_without_a_cib_change(
    is_amid_a_question: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("manage.frontend.cluster_subscription.TICK_S", 0.05)

    async def play() -> None:
        async with house(tmp_path, LOST, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            failed = FenceRecord(
                "n2", "reboot", FencingState.FAILED, "n1", "n1", "power", "crmd", 1, "power: no power today"
            )
            here.controller.fencings = (failed,)
            if is_amid_a_question:
                sight, _ = vars(here.subjects)["_sights"]["alice"]
                vars(sight.follower)["_is_asking"] = True
                here.controller.hang_up()
            while "no power today" not in (await browser.get("/fencing")).text:
                pass
            lost = (await browser.get("/api/v1/health")).json()["findings"][0]
            assert lost["text"] == "Node n2 is not responding and may still be running"
            assert lost["cause"] == "Fencing of n2 has failed (power: no power today)"

    asyncio.run(play())


def test_the_stream_reports_changes_and_logout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.web.event_stream.TICK_S", 0.1)

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here:
            token = here.people.log_in("alice", int(time.time()))
            visitor = await here.subjects.request_context(LoggedIn(0, "alice"), token, "127.0.0.1")
            assert visitor.sight is not None
            stream = events_of(visitor.sight, "before-7", visitor.still_holds)
            while (told := await anext(stream)).startswith(b"event: tick"):
                pass
            assert told.startswith(b"event: reset")
            name, kind, data = (await anext(stream)).decode().split("\n")[:3]
            assert (kind, json.loads(data[6:])["sentence"]) == ("event: state", "Cluster is healthy")
            assert (await anext(stream)).startswith(b"event: tick")
            again = events_of(visitor.sight, name[4:], visitor.still_holds)
            assert (await anext(again)).startswith(b"event: tick")
            here.controller.change(SICK)
            told = b""
            while b"web is not running" not in told:
                told = await anext(stream)
            (tmp_path / "users").write_text("")
            while not told.startswith(b"event: bye"):
                told = await anext(stream)
            with pytest.raises(StopAsyncIteration):
                await anext(stream)
            assert visitor.sight.streams == 1
            await again.aclose()

    asyncio.run(play())


@pytest.mark.parametrize("host", ["n1/static/", "n1:x", "[", "", "shop.example"])
def test_the_host_header_cannot_bypass_authentication(tmp_path: Path, host: str) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            assert (await browser.get("/api/v1/health", headers={"host": host})).status_code == 401
            await logged_in(browser)
            cookies = "; ".join(f"{name}={value}" for name, value in browser.cookies.items())
            page = await browser.get("/nodes", headers={"host": host, "cookie": cookies})
            assert (page.status_code, "2 of 2 online" in page.text) == (200, True)

    asyncio.run(play())


def test_the_console_waits_for_the_cluster_to_start(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            here.controller.stop()
            page = await logged_in(browser)
            assert (page.status_code, "heartbeat start" in page.text) == (503, True)
            assert 'http-equiv="refresh"' in page.text
            await here.controller.start(tmp_path)
            await page_that_says("Cluster is healthy", browser)

    asyncio.run(play())


async def done(browser: httpx2.AsyncClient, order: str) -> str:
    """Agree to what an order leads to, and see what came of it."""
    page = (await browser.get(f"/act?{order}")).text
    expect = page.split('name="expect" value="')[1].split('"')[0]
    answer = await browser.post("/act", data={"expect": expect}, headers=FROM_HERE)
    while looks_again(answer):
        answer = await browser.get(str(answer.url))
    return answer.text


def test_actions_run_as_the_logged_in_user(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            assert "Done: Restart web" in await done(browser, "action=resource.restart&name=web")
            assert "cli-ban-web" in here.controller.former[-1]
            assert "cli-ban-web" not in here.controller.document
            assert "Done: Stop web" in await done(browser, "action=resource.stop&name=web")
            assert 'value="Stopped"' in here.controller.document
            assert here.controller.writers == ["alice"] * 3
            here.controller.stop()
            here.controller.hang_up()
            await page_that_says("Changes are not possible: the cluster on n1 is not responding", browser)

    asyncio.run(play())


def test_a_partition_without_quorum_names_the_missing_nodes(tmp_path: Path) -> None:
    async def play() -> None:
        alone = cluster(node(1, ("web", operation("web", "start"))), quorum="0")
        async with house(tmp_path, alone, ALICE) as here, here.browser() as browser:
            page = " ".join((await logged_in(browser)).text.split())
            assert "This partition (n1) has no quorum. The state of n2 is unknown." in page

    asyncio.run(play())


def test_fifty_viewers_cost_what_one_costs(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            sight, _ = vars(here.subjects)["_sights"]["alice"]
            engine, made = vars(sight)["_engine"], []
            vars(sight)["_engine"] = SimpleNamespace(run=lambda work: made.append(work) or engine.run(work))
            streams = [events_of(sight, "", _always) for _ in range(50)]
            for told in await asyncio.gather(*(anext(stream) for stream in streams)):
                assert b"Cluster is healthy" in told
            here.controller.change(SICK)
            for stream in streams:
                while b"web is not running" not in await anext(stream):
                    pass
                await stream.aclose()
            assert here.controller.subscribed == 1
            assert len(made) <= 3  # the fencing history may come apart from the document

    asyncio.run(play())


async def _always() -> bool:
    return True


def test_a_cib_over_the_memory_limit_is_not_loaded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.state.status.cib_subscription.memory_left", lambda: 1000)

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            page = await logged_in(browser)
            assert page.status_code == 503
            assert "memory limit on n1 is too low" in page.text
            assert "Online: n1, n2, with quorum; DC: n1." in page.text

    asyncio.run(play())


def test_a_large_cib_shows_a_loading_page(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.state.status.cib_subscription.LARGE_BYTES", 1000)

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            page = await logged_in(browser)
            assert (page.status_code, "oading the CIB of this large cluster" in page.text, "n1, n2" in page.text) == (
                503,
                True,
                True,
            )
            assert 'http-equiv="refresh"' in page.text
            await page_that_says("Cluster is healthy", browser)

    asyncio.run(play())


def test_the_first_page_after_access_is_restored_is_current(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("manage.frontend.cluster_subscription.PAUSES_S", (0,))
    option = '<nvpair id="acl" name="enable-acl" value="true"/></cluster_property_set>'

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            here.controller.change(HEALTHY.replace("</cluster_property_set>", option))
            await eventually(lambda: here.controller.subscribed == 2)
            await asyncio.sleep(0.5)
            assert here.controller.subscribed == 2  # the controller would log each denial
            here.controller.document = HEALTHY.replace('"web', '"renamed')
            assert "renamed" in (await browser.get("/resources")).text

    asyncio.run(play())
