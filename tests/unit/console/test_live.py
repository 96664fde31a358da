"""A console of a node: who gets in, what he sees, and how that follows the cluster."""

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
from console.web.stream import events_of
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


def test_root_enters_by_a_word_that_counts_once_and_not_for_long(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY) as here, here.browser() as browser, here.browser() as other:
            assert "Log in" in (await browser.get("/")).text
            now = int(time.time())
            word, old = here.people.new_word(now), here.people.new_word(now - WORD_S)
            assert "Cluster is healthy" in (await browser.get(f"/enter/{word}")).text
            for used in (word, old):
                answer = await other.get(f"/enter/{used}")
                assert (answer.status_code, "has expired or was already used" in answer.text) == (403, True)
            assert here.controller.users == ["root"]

    asyncio.run(play())


def test_a_user_logs_in_and_out_and_sees_what_the_controller_gives_him(tmp_path: Path) -> None:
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


def test_who_comes_after_another_has_left_sees_a_cluster_that_answers(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser, here.browser() as other:
            for _ in range(5):
                assert "is not responding" not in (await logged_in(browser)).text
                await browser.post("/logout", headers=FROM_HERE)
                here.connections.look(here.people.may_stay)  # as the privileged process does again and again
                follower = vars(here.subjects)["_sights"]["alice"][0].follower
                await eventually(lambda follower=follower: follower.contact.is_lost)
            await logged_in(other)
            await logged_in(browser)
            await browser.post("/logout", headers=FROM_HERE)
            here.connections.look(here.people.may_stay)
            for _ in range(20):
                assert "is not responding" not in (await other.get("/")).text

    asyncio.run(play())


def test_a_controller_that_hangs_holds_up_no_page(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.privileged.connections.ANSWER_S", 0.05)
    monkeypatch.setattr("console.cluster_feed.LASTS_S", 0.01)
    monkeypatch.setattr("console.cluster_feed.LOST_S", 3600.0)  # who waits for a connection waits for so long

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
def test_a_login_leads_to_no_other_place(tmp_path: Path, to: str) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            assert str((await logged_in(browser, to=to)).url) == f"{HOST}/"

    asyncio.run(play())


def test_wrong_passwords_are_slowed_down_and_written_down(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.privileged.questions.WRONG_LOGIN_PAUSE_S", 0)

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            for _ in range(5):
                assert (await logged_in(browser, "open")).status_code == 403
            answer = await logged_in(browser)
            assert (answer.status_code, "try again in" in answer.text) == (429, True)
            assert [note.event for note in here.notes] == ["console.refused"] * 5
            assert "open" not in "".join(str(note.fields) for note in here.notes)

    asyncio.run(play())


def test_another_password_ends_sessions_and_what_they_have_open(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            (tmp_path / "users").write_text(user_line("alice", "another one"))
            here.connections.look(here.people.may_stay)
            assert (await browser.get("/api/v1/health")).status_code == 401

    asyncio.run(play())


def test_programs_send_user_and_password_each_time(tmp_path: Path) -> None:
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


def test_the_page_follows_the_cluster_and_says_when_that_is_gone(tmp_path: Path) -> None:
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
def test_a_fencing_that_fails_is_told_though_the_document_stays(
    is_amid_a_question: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("console.cluster_feed.TICK_S", 0.05)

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


def test_events_tell_of_changes_and_of_a_login_that_has_ended(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("console.web.stream.TICK_S", 0.1)

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here:
            token = here.people.log_in("alice", int(time.time()))
            visitor = await here.subjects.visitor(LoggedIn(0, "alice"), token, "127.0.0.1")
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
def test_a_name_in_the_request_opens_nothing(tmp_path: Path, host: str) -> None:
    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            assert (await browser.get("/api/v1/health", headers={"host": host})).status_code == 401
            await logged_in(browser)
            cookies = "; ".join(f"{name}={value}" for name, value in browser.cookies.items())
            page = await browser.get("/nodes", headers={"host": host, "cookie": cookies})
            assert (page.status_code, "2 of 2 online" in page.text) == (200, True)

    asyncio.run(play())


def test_without_a_cluster_the_console_says_so_and_shows_it_once_it_is_there(tmp_path: Path) -> None:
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


def test_orders_are_given_by_who_is_logged_in_and_followed_to_their_end(tmp_path: Path) -> None:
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


def test_a_part_without_quorum_says_whom_it_does_not_know_of(tmp_path: Path) -> None:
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


def test_a_cluster_for_which_there_is_no_memory_is_told_of_without_being_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("manage.status.sent_document.memory_left", lambda: 1000)

    async def play() -> None:
        async with house(tmp_path, HEALTHY, ALICE) as here, here.browser() as browser:
            page = await logged_in(browser)
            assert page.status_code == 503
            assert "memory limit on n1 is too low" in page.text
            assert "Online: n1, n2, with quorum; DC: n1." in page.text

    asyncio.run(play())


def test_who_asks_for_a_large_cluster_is_told_at_once_that_it_is_being_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("manage.status.sent_document.LARGE_BYTES", 1000)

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
