"""Submitting a form after the session has expired."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from tests.unit.console.clusters import WELL
from tests.unit.console.living import HOST, house

PAGE = "/drafts/new?object=web"


@pytest.mark.parametrize(
    ("before", "to"),
    [(f"{HOST}{PAGE}", "to=%2Fdrafts%2Fnew%3Fobject%3Dweb"), ("https://elsewhere/drafts/new", ""), ("", "")],
)
def test_login_returns_to_the_form(tmp_path: Path, before: str, to: str) -> None:
    async def play() -> None:
        async with house(tmp_path, WELL) as here, here.browser() as browser:
            answer = await browser.post(
                "/drafts/new", data={"text": "x"}, headers={"origin": HOST, "referer": before}, follow_redirects=False
            )
            assert (answer.status_code, answer.headers["location"]) == (303, f"/login?{to}" if to else "/login")

    asyncio.run(play())
