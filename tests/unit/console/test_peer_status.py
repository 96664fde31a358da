"""A console whose controller is down shows the status from another node."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from pathlib import Path

import pytest

from console.web.peer_console_client import Peers
from tests.unit.console.browsing import Browser
from tests.unit.console.chromium import Window
from tests.unit.console.clusters import HEALTHY, SICK
from tests.unit.console.served import Served


class Other(Peers):
    """The console of n2, which is in touch with the cluster."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.sees(SICK)

    def sees(self, document: str) -> None:
        self.browser = Browser(self.path, document)

    async def ask(self, node: str, path: str, cookie: str, nodes: Collection[str], order: bytes | None = None) -> bytes:
        """See `Peers`."""
        assert (node, order) == ("n2", None)
        return await asyncio.to_thread(lambda: self.browser.get(path).content)


def test_peer_status_names_its_source_and_updates_live(
    console: Served, window: Window, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("console.web.event_stream.TICK_S", 0.1)
    monkeypatch.setattr("console.web.peer_status._KEPT_S", 0)
    monkeypatch.setattr("console.web.peer_status.FRESH_S", 3600)  # The fake peer never refreshes its status.
    other = vars(console.here.subjects)["_peers"] = Other(tmp_path / "cib.xml")
    console.do(console.here.controller.stop)
    console.do(console.here.controller.hang_up)
    window.wait_for("The cluster on n1 is not responding.")
    window.wait_for("Reported by n2 at")
    window.wait_until_visible("web is not running, and job waits for it")
    other.sees(HEALTHY)
    window.wait_until("document.querySelector('#seen .sentence')?.textContent.includes('No problem was found')")
    window.open(f"{console.address}/elsewhere")
    window.wait_for("Open the console of n2")
