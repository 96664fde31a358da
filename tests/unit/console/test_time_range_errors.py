"""An invalid time range can be corrected on the History page that reports it."""

import asyncio
from pathlib import Path

import pytest

from tests.unit.console.clusters import WELL
from tests.unit.console.living import house
from tests.unit.console.test_live import ALICE, logged_in


@pytest.mark.parametrize("since", ["yesterday noonish", "2026-03-02T10:00"])
def test_an_invalid_range_returns_a_form_with_the_input(tmp_path: Path, since: str) -> None:
    query = {"since": since, "until": "2026-03-01T10:00", "text": "web"}

    async def play() -> None:
        async with house(tmp_path, WELL, ALICE) as here, here.browser() as browser:
            await logged_in(browser)
            for path in ("/history", "/history/log", "/history/incidents"):
                page = await browser.get(path, params=query)
                assert (page.status_code, "Invalid time range" in page.text) == (400, True)
                assert all(f'name="{name}" value="{value}"' in page.text for name, value in query.items())
            answer = await browser.get("/api/v1/history", params=query)
            assert (answer.status_code, since in answer.json()["title"]) == (400, True)

    asyncio.run(play())
