"""Somebody who may log in and read nothing."""

from __future__ import annotations

import asyncio
from pathlib import Path

from tests.unit.console.clusters import WELL
from tests.unit.console.living import house
from tests.unit.console.test_live import ALICE, logged_in

GUARDED = WELL.replace(
    '<nvpair id="o2" name="stonith-enabled" value="true"/>', '<nvpair id="o2" name="enable-acl" value="true"/>'
)


def test_he_is_told_so_and_not_that_the_cluster_is_away(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, GUARDED, ALICE) as here, here.browser() as browser:
            page = await logged_in(browser)
            assert (page.url.path, page.status_code) == ("/", 403), page.text
            assert "not allow user alice to read any part" in page.text

    asyncio.run(play())
