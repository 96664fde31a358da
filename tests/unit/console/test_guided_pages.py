"""The guided pages for an unclean node and for patching."""

from __future__ import annotations

from pathlib import Path

from crmd.messages import ConfirmFenced, FenceRecord
from stonith.messages import FencingState
from tests.unit.console.clusters import AT, LOST, WELL
from tests.unit.console.living import House
from tests.unit.console.test_emergencies import Person, at_night


def test_the_fencing_page_explains_and_confirms_an_unclean_node(tmp_path: Path) -> None:
    async def play(here: House, person: Person) -> None:
        told = await person.opens("/fencing")
        assert "n2 is unclean and may still be running" in told
        assert "These actions are blocked until n2 is fenced: web starts on n1 job starts on n1" in told
        assert "n2 could not be fenced by power on n1: no route to host" in told
        assert "If n2 is still running, two nodes can write to the same disks and corrupt data." in told
        assert "Type “n2”" in await person.agrees("Confirm that n2 is powered off")
        await person.opens("/fencing")
        assert (await person.agrees("Confirm that n2 is powered off", confirm="n2")).startswith(
            "Done: Confirm that n2 is powered off"
        )
        assert [type(order) for order in here.controller.orders] == [ConfirmFenced]
        assert "No fencing is pending." in await person.opens("/fencing")

    tried = FenceRecord("n2", "reboot", FencingState.FAILED, "n1", "n1", "power", "crmd", AT + 100, "no route to host")
    at_night(tmp_path, LOST, play, tried)


def test_fencing_levels_are_listed_in_order(tmp_path: Path) -> None:
    levels = "".join(
        f'<fencing-level id="l{index}" target="n1" index="{index}" devices="{devices}"/>'
        for index, devices in ((2, "power"), (1, "power,outlet"))
    )
    document = WELL.replace("</constraints>", f"</constraints><fencing-topology>{levels}</fencing-topology>")
    outlet = (
        '<primitive id="outlet" class="stonith" type="fence_apc"><instance_attributes id="outlet-ia">'
        '<nvpair id="outlet-hosts" name="pcmk_host_list" value="n1"/></instance_attributes></primitive>'
    )
    document = document.replace("</resources>", f"{outlet}</resources>")

    async def play(here: House, person: Person) -> None:
        assert "n1 online 1. power with outlet 2. power n2 online power" in await person.opens("/fencing")

    at_night(tmp_path, document, play)


def test_the_devices_are_tested_from_the_page(tmp_path: Path) -> None:
    async def play(here: House, person: Person) -> None:
        await person.opens("/act?action=cluster.fence-test")
        told = await person.agrees("Test all fence devices")
        assert "power, tested from n2 for n1: on" in told
        assert "All configured fence devices passed the test for every node" in told

    at_night(tmp_path, WELL, play)


def test_patching_goes_through_standby_and_back(tmp_path: Path) -> None:
    async def play(here: House, person: Person) -> None:
        told = await person.opens("/patching/n1")
        assert "web is down while it moves from n1 to n2" in told
        told = await person.agrees("Put in standby")
        assert "No resources are running on n1. You can patch it now." in told
        assert "web ocf:heartbeat:Dummy running n2" in await person.opens("/resources")
        told = await person.opens("/patching/n1")  # found again
        assert "After patching No running resources will be interrupted." in told
        there = here.controller.document
        away = 'in_ccm="false" crmd="offline" join="down" expected="down"'
        here.controller.change(there.replace('in_ccm="true" crmd="online" join="member" expected="member"', away, 1))
        assert "n1 is not online" in await person.opens("/patching/n1")
        here.controller.change(there)
        await person.opens("/patching/n1")
        told = await person.agrees("Bring online")
        assert "n1 is back in service." in told
        assert "Patch n2 next" in told

    at_night(tmp_path, WELL, play)


def test_patching_is_not_approved_for_the_node_that_holds_the_quorum(tmp_path: Path) -> None:
    away = '<node_state id="3" uname="n3" in_ccm="false" crmd="offline" join="down" expected="down"/>'
    document = WELL.replace("</nodes>", '<node id="3" uname="n3"/></nodes>').replace("</status>", f"{away}</status>")
    refusal = "Do not patch n1 now. If n1 stops or reboots, n2 would lose quorum: start n3 first."

    async def play(here: House, person: Person) -> None:
        told = await person.opens("/patching/n1")
        assert refusal in told
        assert "Put in standby" not in told
        await person.opens("/act?action=node.standby&name=n1")
        await person.agrees("Put n1 in standby")
        told = await person.opens("/patching/n1")
        assert refusal in told
        assert "You can patch it now" not in told

    at_night(tmp_path, document, play)


def test_patching_lists_resources_that_cannot_move(tmp_path: Path) -> None:
    held = '<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="w"><nvpair id="w1" '
    document = WELL.replace(
        '<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>',
        f'{held}name="is-managed" value="false"/></meta_attributes></primitive>',
    )

    async def play(here: House, person: Person) -> None:
        await person.opens("/act?action=node.standby&name=n1")
        told = await person.agrees("Put n1 in standby")
        assert told.startswith("Accepted but not completed: Put n1 in standby web still runs on n1")
        assert "Wait before you patch n1: 1 resource is still running there. web" in await person.opens("/patching/n1")

    at_night(tmp_path, document, play)
