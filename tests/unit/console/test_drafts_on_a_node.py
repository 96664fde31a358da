"""A real node enforces ACLs when it applies a draft."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

import httpx2
import pytest

from lab.namespaces.waiting import wait_for
from manage.frontend.actions.preview_validation import NOT_CHECKED
from tests.unit.console.browsing import looks_again
from tests.unit.console.drafting import Forms
from tests.unit.console.living import HOST, house, user_line
from tests.unit.console.test_pages import words
from tests.unit.crmd.daemon.test_node_on_loopback import Node, shell

pytestmark = pytest.mark.slow
FROM_HERE = {"origin": HOST}
LISTS = ("role ops read cib write ref:web_site", "acl_target bob ops", "property enable-acl=true")


async def presses(browser: httpx2.AsyncClient, page: str, button: str, **typed: str) -> httpx2.Response:
    """Send the form of a page that has the button, and follow what it begins to its end."""
    form = next(form for form in Forms(page).forms if button in form["buttons"])
    given = {**form["fields"], **form["buttons"][button], **{k.replace("__", "."): v for k, v in typed.items()}}
    answer = await browser.post(form["action"], data=given, headers=FROM_HERE)
    while looks_again(answer):
        answer = await browser.get(answer.url.path)
    return answer


async def changes(browser: httpx2.AsyncClient, address: str, **typed: str) -> str:
    """Fill in a form and apply what it makes; what came of it."""
    page = (await browser.get(f"/drafts/new?{address}")).text
    draft = (await presses(browser, page, "Preview", **typed)).text
    return words((await presses(browser, draft, "Apply")).text)


def test_applying_a_draft_respects_the_acl(tmp_path: Path) -> None:
    node = Node(tmp_path / "node")

    async def play() -> None:
        door = node.directories.run / "crmd.socket"
        async with (
            house(tmp_path, "", user_line("bob", "b"), door) as here,
            here.browser() as root,
            here.browser() as bob,
        ):
            await root.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
            await bob.post("/login", data={"user": "bob", "password": "b", "to": "/"}, headers=FROM_HERE)
            told = await changes(bob, "object=web_site", meta__priority="7")
            assert told.startswith("Done: Apply the draft of web_site"), told
            form = (await bob.get("/drafts/new?kind=property")).text
            preview = await presses(bob, form, "Preview", **{"property.cluster-name": "his"})
            if NOT_CHECKED in words(preview.text):  # on a slow machine, only the order itself is rejected
                preview = await presses(bob, preview.text, "Apply")
            told = words(preview.text)
            assert "ACLs do not allow user bob to create" in told
            draft = (await bob.get("/drafts")).text.partition('data-draft="')[2].partition('"')[0]
            assert (await root.get(f"/drafts/{draft}")).status_code == 404
            assert (await root.get(f"/api/v1/drafts/{draft}/changes")).status_code == 404

    node.start()
    try:
        wait_for("the node is idle", node.is_idle)
        for line in LISTS:
            shell(node, "configure", *line.split())
        asyncio.run(play())
        text = shell(node, "configure", "show")
        assert "priority=7" in text
        assert "cluster-name=his" not in text
    finally:
        node.close()
