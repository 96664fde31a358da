"""No page, search, error or event reveals the name of an object that an ACL hides."""

from __future__ import annotations

import asyncio
import re
import time
from html import unescape
from pathlib import Path

import httpx2
import pytest

from console.privileged.messages import LoggedIn
from console.web.event_stream import events_of
from tests.unit.console.clusters import SECRET, SICK
from tests.unit.console.living import HOST, house, user_line

FROM_HERE = {"origin": HOST}
HIDDEN = "zxq17"
"""A fencing device. The lists hide it, and so all that is said of it."""
LISTS = f"""<acls><acl_role id="r"><acl_permission id="p" kind="read" xpath="/cib"/>
<acl_permission id="q" kind="deny" xpath="//*[@id='{HIDDEN}']"/><acl_permission id="s" kind="deny" xpath="//acls"/>
</acl_role><acl_target id="alice"><role id="r"/></acl_target></acls>"""
ON = '<nvpair id="o3" name="enable-acl" value="true"/></cluster_property_set>'
DOCUMENT = SICK.replace("power", HIDDEN).replace("</cluster_property_set>", ON)
DOCUMENT = DOCUMENT.replace("</configuration>", f"{LISTS}</configuration>")
DATA = (
    "cluster", "health", "resources", f"resources?text={HIDDEN[:3]}", "resources/zxq71", "resources/web/explanation",
    "nodes", "nodes/n1", "plans", "operations", "access", "access/users/alice", "fencing", "configuration", "drafts",
    "versions", "transitions", "log", "wizards",
)  # fmt: skip
"""Below /api/v1; what is not there answers 404, which is looked at as well."""
PAGES_MAX = 60


async def told(browser: httpx2.AsyncClient) -> dict[str, str]:
    """Whatever can be read by following links from the first page, and by a guess at a name."""
    waiting = ["/", "/resources?text=zxq71", f"/resources/{HIDDEN}", "/history", "/act?action=resource.stop&name=zxq71"]
    waiting += [f"/api/v1/{each}" for each in DATA]
    found: dict[str, str] = {}
    while waiting and len(found) < PAGES_MAX:
        address = waiting.pop(0)
        answer = await browser.get(address)
        assert answer.status_code != 500, address
        found[address] = answer.text
        links = [unescape(each) for each in re.findall(r'href="(/[^"]*)"', answer.text)]
        waiting += [each for each in links if each not in found and each not in waiting and "/static/" not in each]
    return found


@pytest.mark.parametrize("user", ["alice", "hacluster"])
def test_hidden_names_never_appear(tmp_path: Path, user: str) -> None:
    async def play() -> None:
        async with house(tmp_path, DOCUMENT, user_line(user, "a")) as here, here.browser() as browser:
            await browser.post("/login", data={"user": user, "password": "a"}, headers=FROM_HERE)
            found = await told(browser)
            order = {"action": "resource.stop", "name": "zxq71"}
            found["preview"] = (await browser.post("/api/v1/previews", json=order, headers=FROM_HERE)).text
            token = here.people.log_in(user, int(time.time()))
            visitor = await here.subjects.request_context(LoggedIn(0, user), token, "127.0.0.1")
            assert visitor.sight is not None
            stream = events_of(visitor.sight, "", visitor.still_holds)
            found["stream"] = (await anext(stream)).decode()
            await stream.aclose()
            asked = found.pop(f"/resources/{HIDDEN}")
            if user == "alice":  # as for a name that nothing has
                assert asked == (await browser.get("/resources/nothing")).text.replace("nothing", HIDDEN)
            naming = {address for address, text in found.items() if HIDDEN in text}
            assert bool(naming) is (user == "hacluster"), naming
            assert not any(SECRET in text for text in found.values())

    asyncio.run(play())
