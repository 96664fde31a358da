"""A user who can log in but has no read permission."""

from __future__ import annotations

import asyncio
from pathlib import Path

from tests.unit.console.clusters import WELL
from tests.unit.console.living import house
from tests.unit.console.test_live import ALICE, logged_in

GUARDED = WELL.replace(
    '<nvpair id="o2" name="stonith-enabled" value="true"/>', '<nvpair id="o2" name="enable-acl" value="true"/>'
)


def test_missing_permissions_are_not_reported_as_an_outage(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, GUARDED, ALICE) as here, here.browser() as browser:
            page = await logged_in(browser)
            assert (page.url.path, page.status_code) == ("/", 403), page.text
            assert "not allow user alice to read any part" in page.text

    asyncio.run(play())


def test_a_user_without_a_role_can_log_out(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, GUARDED, ALICE) as here, here.browser() as browser:
            assert 'action="/logout"' in (await logged_in(browser)).text
            await browser.post("/logout", headers={"sec-fetch-site": "same-origin"})
            assert (await browser.get("/")).url.path == "/login"

    asyncio.run(play())
