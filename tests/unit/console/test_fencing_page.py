"""The Fencing page lists each attempt and each node once."""

from crmd.messages import FenceRecord
from stonith.messages import CLUSTER, FencingState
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
