"""Users with a restrictive ACL see a notice and no claims about hidden objects."""

import asyncio
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from tests.unit.console.clusters import SICK, WELL
from tests.unit.console.living import house, user_line
from tests.unit.console.test_emergencies import FROM_HERE, Person

WEB, NODES, STATUS, OPTIONS = "//primitive[@id='web']", "//nodes", "/cib/status", "//crm_config"
LINE = "Your ACL hides part of the cluster"
GUESSES = (
    "no quorum",
    "no DC",
    "No DC",
    "validate-with",
    "Planned actions",
    "No fencing device",
    "no longer configured",
    "Warning",
)


def as_alice(directory: Path, document: str, rights: dict[str, str], play: Callable[[Person], Awaitable[None]]):
    permissions = "".join(
        f'<acl_permission id="p{number}" kind="{kind}" xpath="{xpath}"/>'
        for number, (xpath, kind) in enumerate(rights.items())
    )
    lists = f'<acls><acl_role id="r">{permissions}</acl_role><acl_target id="alice"><role id="r"/></acl_target></acls>'
    document = document.replace("</configuration>", f"{lists}</configuration>").replace(
        "</cluster_property_set>", '<nvpair id="o3" name="enable-acl" value="true"/></cluster_property_set>'
    )

    async def night() -> None:
        async with house(directory, document, user_line("alice", "a")) as here, here.browser() as browser:
            await browser.post("/login", data={"user": "alice", "password": "a"}, headers=FROM_HERE)
            await play(Person(browser))

    asyncio.run(night())


@pytest.mark.parametrize(
    ("reads", "headline"),
    [
        ((WEB, NODES, STATUS, OPTIONS), "No problems are visible to you"),
        ((WEB, NODES, "//lrm_resource[@id='web']"), "No problems are visible to you"),
        ((WEB, NODES), "The state of all services is unknown: your ACL hides its state"),
        ((WEB,), "The state of all services is unknown"),
    ],
)
def test_hidden_objects_are_not_reported_as_missing(tmp_path: Path, reads: tuple[str, ...], headline: str) -> None:
    async def play(person: Person) -> None:
        told = await person.opens("/")
        assert told.startswith(headline), told
        assert LINE in told
        assert "2 of 2 nodes online, with quorum. Current DC: n1" in told
        for page in ("/", "/resources", "/resources/web", "/nodes", "/fencing", "/constraints"):
            await person.opens(page)
            assert [each for each in (*GUESSES, "/act?") if each in person.page] == [], page
            assert LINE in person.page

    as_alice(tmp_path, WELL, dict.fromkeys(reads, "read"), play)


def test_visible_failures_are_shown_without_a_guessed_reason(tmp_path: Path) -> None:
    async def play(person: Person) -> None:
        told = await person.opens("/")
        assert told.startswith("web is not running")
        assert "Start of web failed on n2: can't mount" in told
        told = await person.opens("/resources/web")
        assert "cannot be explained, because your ACL hides" in told
        assert "no such device" in told

    as_alice(tmp_path, SICK, dict.fromkeys((WEB, NODES, STATUS), "read"), play)


def test_actions_are_offered_only_for_writable_objects(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    waits = []
    monkeypatch.setattr(
        "manage.state.command_outcomes.watching.ChangeWatch._await_update", lambda _watch, _data, end: waits.append(end)
    )

    async def play(person: Person) -> None:
        await person.opens("/resources")
        assert [name for name in ("web", "job") if f"resource.stop&amp;name={name}" in person.page] == ["web"]
        assert "resource.move" not in person.page
        assert "Stop all resources" not in await person.opens("/nodes")
        told = await person.opens("/act?action=resource.stop&name=web")
        assert "web is stopped on n1 Resources that your ACL hides may be interrupted." in told
        told = await person.agrees("Stop web")
        assert told.startswith("Done: Stop web"), told
        assert not waits  # the actions that the visible part of the CIB suggests never happen

    reads = dict.fromkeys((NODES, STATUS, OPTIONS, "//primitive[@id='job']"), "read")
    as_alice(tmp_path, WELL, {WEB: "write", **reads}, play)


def test_a_node_with_hidden_resources_is_not_shown_as_empty_and_cannot_be_fenced(tmp_path: Path) -> None:
    async def play(person: Person) -> None:
        assert "No resources visible to you" in await person.opens("/nodes/n1")
        assert "node.fence" not in person.page
        refused = await person.browser.get("/act?action=node.fence&name=n1")
        assert refused.status_code == 403
        assert "ACL does not allow fencing requests for n1" in refused.text

    # As with `write ref:job`, the permission also covers the resource's history in the status section.
    as_alice(tmp_path, WELL, {"//*[@id='job']": "write", **dict.fromkeys((NODES, STATUS, OPTIONS), "read")}, play)


def test_a_hidden_fence_device_is_not_reported_as_missing(tmp_path: Path) -> None:
    async def play(person: Person) -> None:
        await person.opens("/nodes/n2")
        assert "node.fence" in person.page
        preview = await person.opens("/act?action=node.fence&name=n2")
        assert "may be interrupted" in preview
        assert "No fence device is configured" not in preview
        forecast = await person.opens("/what-if?lost=n2")
        assert "Unknown: the result depends on" in forecast
        assert "can fence n2" not in forecast

    as_alice(tmp_path, WELL, {STATUS: "write", **dict.fromkeys((WEB, NODES, OPTIONS), "read")}, play)


def test_a_node_that_may_run_hidden_resources_is_not_cleared_for_patching(tmp_path: Path) -> None:
    async def play(person: Person) -> None:
        page = await person.opens("/patching/n1")
        assert "hidden resources may still run there" in page
        assert "You can patch it now" not in page

    standby = '<instance_attributes id="s"><nvpair id="s1" name="standby" value="on"/></instance_attributes>'
    document = WELL.replace('uname="n1"/>', f'uname="n1">{standby}</node>', 1)
    as_alice(tmp_path, document, {NODES: "write", STATUS: "read", OPTIONS: "read"}, play)


def test_full_access_shows_no_acl_notice(tmp_path: Path) -> None:
    async def play(person: Person) -> None:
        assert "No running resources will be interrupted" in await person.opens(
            "/act?action=resource.unmanage&name=web"
        )
        assert "your acl" not in person.page.lower()
        assert "No incidents were recorded in this period" in await person.opens("/history/incidents")

    as_alice(tmp_path, WELL, {"/cib": "write"}, play)
