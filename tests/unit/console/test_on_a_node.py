"""Console actions and the Status page against a real node."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

import pytest

from crmd.serving.cluster_summary import HISTORIES_MIN
from lab.namespaces.waiting import wait_for
from tests.unit.console.living import house
from tests.unit.console.test_emergencies import Person
from tests.unit.console.test_live import done
from tests.unit.console.test_status_page import says_soon
from tests.unit.crmd.daemon.test_node_on_loopback import Node, shell

pytestmark = pytest.mark.slow


def test_a_service_is_stopped_started_and_restarted(tmp_path: Path) -> None:
    node = Node(tmp_path / "node")

    async def play() -> None:
        async with house(tmp_path, "", door=node.directories.run / "crmd.socket") as here, here.browser() as browser:
            await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
            for order in ("stop", "start", "restart"):
                assert "Done: " in await done(browser, f"action=resource.{order}&name=web_site")
            assert "Undo" in await done(browser, "action=node.standby&name=n1")

    node.start()
    try:
        wait_for("the node is idle", node.is_idle)
        asyncio.run(play())
        assert node.story.read_text().split() == ["start", "stop", "start", "stop", "start", "stop"]
        wait_for(
            "the change is logged",
            lambda: "done for console (root from" in (node.directories.log / "ha-log").read_text(),
        )
    finally:
        node.close()


def test_the_first_page_of_a_large_cluster_follows_its_controller(tmp_path: Path) -> None:
    node = Node(tmp_path / "node")
    lines = [f"node far{number}:ping" for number in range(HISTORIES_MIN // 200)]
    lines += [f"primitive idle{number} ocf:pacekeeper:Dummy meta target-role=Stopped" for number in range(200)]
    (tmp_path / "more.crm").write_text("\n".join(lines))

    async def play() -> None:
        async with house(tmp_path, "", door=node.directories.run / "crmd.socket") as here, here.browser() as browser:
            await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
            person = Person(browser)
            told = await says_soon(person, "The configuration was not checked")
            assert "170 more services stopped" in told
            await asyncio.to_thread(shell, node, "-w", "resource", "stop", "web_site")
            assert "was not checked" in await says_soon(person, "171 more services")
            told = await person.opens("/resources/idle199")
            assert "Load the full status" in told
            assert "primitive idle199" in told
            await says_soon(person, "</i>stopped</span>", "/resources?text=idle199&full=1")

    node.start()
    try:
        wait_for("the node is idle", node.is_idle)
        shell(node, "-F", "-w", "configure", "load", "update", str(tmp_path / "more.crm"))
        asyncio.run(play())
    finally:
        node.close()
