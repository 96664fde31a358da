"""The Fencing page lists each attempt and each node once, and shows the limits of each device."""

import asyncio

from msgspec.structs import replace

from crmd.messages import FenceRecord
from crmd.status_warnings import bar_notices
from stonith.device import Device
from stonith.messages import CLUSTER, FencingState
from stonith.power_off_times import PowerOffTimes, publish_request
from tests.unit.console.clusters import WELL
from tests.unit.console.test_emergencies import LOST, at_night


def test_identical_failed_attempts_are_listed_once(tmp_path):
    async def play(_, person):
        page = await person.opens("/fencing")
        assert (page.count("BMC timed out"), page.count("login refused")) == (1, 1)
        assert "BMC timed out (7 attempts)" in page

    reasons = enumerate(["login refused", *["BMC timed out"] * 7], 1_700_000_000)
    failed = FencingState.ended(well=False)
    records = [FenceRecord("n2", "reboot", failed, "n1", "n1", "", CLUSTER, at, reason) for at, reason in reasons]
    at_night(tmp_path, LOST, play, *reversed(records))


def test_a_node_in_both_the_host_list_and_the_host_map_is_listed_once(tmp_path):
    async def play(_, person):
        await person.opens("/fencing")
        assert '<td data-label="fences">n1, n2, n3</td>' in person.page

    device = (
        '<primitive id="bmc" class="stonith" type="fence_apc"><instance_attributes id="bmc-settings">'
        '<nvpair id="bmc-list" name="pcmk_host_list" value="n1 n2"/>'
        '<nvpair id="bmc-map" name="pcmk_host_map" value="n2:2;n3:3"/></instance_attributes></primitive>'
    )
    at_night(tmp_path, LOST.replace("</resources>", f"{device}</resources>"), play)


def with_bmcs():
    """Return a pair with a measured BMC for n1, one that is not measured for n2, and one that lists both."""
    devices = [Device(f"bmc-{node}", "fence_ipmilan", {"pcmk_host_list": node}) for node in ("n1", "n2")]
    primitives = "".join(
        f'<primitive id="bmc-{node}" class="stonith" type="fence_ipmilan"><instance_attributes id="{node}-set">'
        f'<nvpair id="{node}-list" name="pcmk_host_list" value="{node}"/></instance_attributes></primitive>'
        for node in ("n1", "n2")
    )
    measurement = publish_request("n1", PowerOffTimes().with_measurement(devices[0], 1300, 0)).xml.decode()
    document = WELL.replace("fence_apc_snmp", "fence_ipmilan").replace("</resources>", f"{primitives}</resources>")
    return document.replace("</status>", f"{measurement}</status>")


def test_measured_barred_and_unsafe_devices_are_marked(tmp_path):
    async def play(here, person):
        notices = bar_notices([("bmc-n2", "n2", 0)])
        here.controller.state = replace(here.controller.state, advice=(*notices,), topics=(*notices.values(),))
        here.controller.change(with_bmcs().replace('num_updates="2"', 'num_updates="3"'))
        for _ in range(200):
            if "Barred" in (page := await person.opens("/fencing")):
                break
            await asyncio.sleep(0.1)
        assert "no node, because the device could reset the wrong one" in page
        assert "n1 1.3 s" in page
        assert "n2 Barred for n2 not measured" in page
        assert "bmc-n2 is not used to fence n2, because it reported n2 as off" in page
        assert "Services on n1 and n2 would not fail over if their node lost mains power" in page
        assert "crm cluster fence-test --reset n2" in page

    at_night(tmp_path, with_bmcs(), play)
