"""The console's OpenAPI description."""

from __future__ import annotations

import json
import re
from pathlib import Path

import msgspec
from starlette.applications import Starlette

from console.web.openapi import describe
from tests.unit.console.browsing import Browser
from tests.unit.console.clusters import SICK


def routes(browser: Browser) -> Starlette:
    """The application behind all guards."""
    inner = browser.app
    while not isinstance(inner, Starlette):
        inner = vars(inner)["_application"]
    return inner


def test_openapi_covers_the_routes_and_response_fields(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", SICK)
    text = msgspec.json.encode(describe(routes(browser).routes)).decode()
    found = json.loads(text)
    schemas = found["components"]["schemas"]
    assert set(re.findall(r'"#/components/schemas/([^"]*)"', text)) <= set(schemas)
    assert {"/cluster", "/health", "/resources/{name}", "/previews", "/events"} <= set(found["paths"])
    for path, kind in (("cluster", "Overview"), ("health", "Health"), ("nodes/n1", "NodeDetails")):
        assert set(browser.get(f"/api/v1/{path}").json()) == set(schemas[kind]["properties"])
