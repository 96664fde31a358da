"""Healthy fence devices share one row. A device that is failed or stopped keeps its own."""

from pathlib import Path

import pytest
from lxml import etree

from crmsh.full_screen.action_dialog import Target
from tests.transcripts.pengine.clusters import read
from tests.unit.console.browsing import Browser
from tests.unit.console.test_pages import words
from tests.unit.crmsh.tools.test_full_screen import Screen


def with_devices(last: str = "start 0", meta: str = "", extra: str = "") -> str:
    """Return a CIB with the service web and three fence devices. `last` is the last result of pdu3."""
    root = read(
        "node n1\nnode n2\nnode n3\n"
        "primitive pdu1 stonith:fence_dummy\nprimitive pdu2 stonith:fence_dummy\n"
        f"primitive pdu3 stonith:fence_dummy {meta}\nprimitive web ocf:heartbeat:Dummy\n"
        f"history n1 pdu1 start 0\nhistory n1 pdu2 start 0\nhistory n3 pdu3 {last}\nhistory n2 web start 0\n{extra}"
    ).root
    root.set("dc-uuid", root.find("configuration/nodes/node").get("id"))
    return etree.tostring(root).decode()


UNHEALTHY = {"failed": with_devices("start 1"), "stopped": with_devices("stop 0", "meta target-role=Stopped")}


@pytest.mark.parametrize("extra", ["", "group pair pdu1 pdu2", "clone everywhere pdu1 meta clone-max=1"])
def test_healthy_devices_share_a_row(tmp_path: Path, extra: str) -> None:
    cib = with_devices(extra=extra)
    row = f"{2 if 'group' in extra else 3} fence devices"
    assert [each.cells[0].text for each in Screen(cib).place.board.services] == ["web", row]
    page = Browser(tmp_path / "cib.xml", cib).get("/resources").text
    assert row in words(page)
    assert "/resources/pdu" not in page


def test_crm_mon_opens_the_summary_row_and_acts_only_on_a_device() -> None:
    screen = Screen(with_devices())
    assert ">+ 3 fence devices running pdu1, pdu2, pdu3" in screen.press("end", "a")
    assert not screen.menus
    assert "\npdu2 running n1" in screen.press("enter")
    screen.press("down", "a")
    assert screen.menus == [Target("resource", "pdu1")]


def test_a_filter_finds_a_healthy_device(tmp_path: Path) -> None:
    assert "\npdu3 running n3" in Screen(with_devices()).press(*"/pdu3")
    browser = Browser(tmp_path / "cib.xml", with_devices())
    for address in ("/resources?text=pdu3", "/resources?node=n3", "/resources?state=well", "/fencing"):
        assert 'href="/resources/pdu3"' in browser.get(address).text


@pytest.mark.parametrize("state", UNHEALTHY)
def test_an_unhealthy_device_keeps_its_row(tmp_path: Path, state: str) -> None:
    text = Screen(UNHEALTHY[state]).press()
    assert f"pdu3 {state}" in text
    assert "2 fence devices running" in text
    page = words(Browser(tmp_path / "cib.xml", UNHEALTHY[state]).get("/resources").text)
    assert f"pdu3 stonith:fence_dummy {state}" in page
    assert "2 fence devices pdu1, pdu2 running" in page


def test_the_rest_api_lists_every_device(tmp_path: Path) -> None:
    listed = Browser(tmp_path / "cib.xml", with_devices()).get("/api/v1/resources").json()["resources"]
    assert [each["id"] for each in listed] == ["pdu1", "pdu2", "pdu3", "web"]


def test_the_simulator_does_not_take_a_cloned_device_for_a_service(tmp_path: Path) -> None:
    extra = "clone third pdu3\nlocation a third -INFINITY n1\nlocation b third -INFINITY n2"
    page = words(Browser(tmp_path / "cib.xml", with_devices(extra=extra)).get("/what-if?lost=n3").text)
    assert "third n3 nowhere" in page
    assert "would be down" not in page
