"""Manual fencing confirmation works by keyboard and survives live updates."""

from __future__ import annotations

import asyncio
import socket
import time
from pathlib import Path

import pytest
from uvicorn import Server

from console.web.server import configuration
from crmd.messages import ConfirmFenced
from tests.unit.console import chromium
from tests.unit.console.clusters import LOST
from tests.unit.console.living import house


@pytest.mark.skipif(chromium.PROGRAM is None, reason="there is no chromium (Debian: apt-get install chromium)")
def test_a_node_is_confirmed_as_off_by_keyboard(tmp_path: Path) -> None:
    async def play() -> None:
        async with house(tmp_path, LOST) as here:
            listener = socket.create_server(("127.0.0.1", 0))
            server = Server(configuration(here.guard))
            serving = asyncio.create_task(server.serve([listener]))
            host = f"http://localhost:{listener.getsockname()[1]}"
            loop = asyncio.get_running_loop()
            word = here.people.new_login_code(int(time.time()))

            def sit() -> None:
                with chromium.window(tmp_path / "home") as window:
                    window.open(f"{host}/enter/{word}")
                    window.wait_for("n2 is not responding")
                    window.open(f"{host}/fencing")
                    window.wait_for("Manual fencing confirmation")
                    before = window.tell("document.querySelector('[name=expect]').value")
                    window.go_to("confirm")
                    window.type("n")
                    changed = LOST.replace("fence_apc_snmp", "fence_wti").replace('epoch="5"', 'epoch="6"')
                    loop.call_soon_threadsafe(here.controller.change, changed)
                    window.wait_for("stonith:fence_wti")
                    assert window.tell("document.querySelector('[name=expect]').value") != before
                    window.type("2")
                    window.press("Enter")
                    window.wait_for("Done: Confirm that n2 is powered off")
                    assert window.complaints == []

            await asyncio.to_thread(sit)
            assert [type(order) for order in here.controller.orders] == [ConfirmFenced]
            server.should_exit = True
            await serving

    asyncio.run(play())
