"""Patching, fencing and manual confirmation from the console of a real cluster."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

import pytest

from lab.probe import boottime_ms
from lab.status_recorder import StatusSample
from tests.lab.conftest import RESOURCES, ClusterMaker
from tests.unit.console.living import house
from tests.unit.console.test_emergencies import Person

pytestmark = pytest.mark.lab


def is_whole(seen: StatusSample) -> bool:
    return seen.idle and len(seen.members) == 2


def test_a_node_is_patched_fenced_and_confirmed_as_off(make_cluster: ClusterMaker, tmp_path: Path) -> None:
    cluster = make_cluster(2)
    lab = cluster.lab

    def wait(on: str, since: int) -> None:
        cluster.wait(
            f"all runs on {on}",
            lambda seen: seen.idle and {seen.placements.get(name) for name in RESOURCES} == {on},
            on="node1",
            since=since,
        )

    async def play(person: Person) -> None:
        assert "back in service" not in await person.opens("/patching/node2")
        assert "No resources are running on node2. You can patch it now." in await person.agrees("Put in standby")
        wait("node1", 0)
        assert "node2 is back in service." in await person.agrees("Bring online")

        await person.opens("/act?action=node.fence&name=node2")
        assert "Type “node2”" in await person.agrees("Fence node2", confirm="node1")
        assert lab.fencings == []
        assert "node2 was fenced (reboot) by power" in await person.agrees("Fence node2", confirm="node2")
        assert [name for _, _, name in lab.fencings] == ["node2"]

        since = boottime_ms()
        await asyncio.to_thread(lab.start, ["node2"])
        await asyncio.to_thread(cluster.wait, "node2 is back", is_whole, on="node1", since=since)
        lab.fencing_fails_first = ["the switch has no power"] * 100
        since = boottime_ms()
        await asyncio.to_thread(lab.power_cut, "node2")
        while "the switch has no power" not in await person.opens("/fencing"):
            pass
        assert "Done: Confirm that node2 is powered off" in await person.agrees(
            "Confirm that node2 is powered off", confirm="node2"
        )
        await asyncio.to_thread(wait, "node1", since)
        assert len(lab.fencings) == 1

        lab.fencing_fails_first = []
        assert "Node node2 is offline" in await person.opens("/act?action=node.switch-on&name=node2")
        assert "Done: Power on node2" in await person.agrees("Power on node2")
        assert lab["node2"].is_on
        assert "node2 lost" in await person.opens("/history/incidents")
        assert "crmd" in await person.opens("/nodes/node1")

    async def night() -> None:
        door = lab["node1"].directories().crmd_socket
        async with house(tmp_path, "", door=door) as here, here.browser() as browser:
            await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
            await play(Person(browser))

    asyncio.run(night())


@pytest.mark.long(seconds=25, watches=("manage/frontend/actions/", "manage/state/command_outcomes/"))
def test_a_job_reports_a_failed_stop_and_its_fencing(make_cluster: ClusterMaker, tmp_path: Path) -> None:
    cluster = make_cluster(2)
    lab = cluster.lab

    async def night() -> None:
        door = lab["node1"].directories().crmd_socket
        async with house(tmp_path, "", door=door) as here, here.browser() as browser:
            await browser.get(f"/enter/{here.people.new_login_code(int(time.time()))}")
            person = Person(browser)
            lab["node1"].run(["crm", "-w", "resource", "ban", "four", "node1"])
            (lab.directory / "faults/four.stop.node2").write_text("1\n")
            await person.opens("/act?action=resource.stop&name=four")
            told = await person.agrees("Stop four")
            assert told.startswith(
                "Finished with unexpected results: Stop four node2 was fenced: stop of four failed there"
            )
            assert [name for _, _, name in lab.fencings] == ["node2"]

    asyncio.run(night())
