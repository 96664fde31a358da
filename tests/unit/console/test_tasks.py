"""Common administrative tasks in a browser, each with a fixed number of clicks from the Status page."""

from __future__ import annotations

import re

import pytest

from console.privileged import wizard_preparation
from crmd.messages import CleanupResource, ConfirmFenced
from manage.wizards.postgresql_checks import Checked
from tests.unit.console.chromium import DESK, PHONE, Window
from tests.unit.console.clusters import LOST, SICK, cluster, node
from tests.unit.console.served import Served

ON_THE_FIRST_SCREEN = "document.querySelector('main .sentence').getBoundingClientRect().bottom < innerHeight"


def clicks(window: Window, *controls: str) -> None:
    """Each leads to another page, which is read before the next."""
    for control in controls:
        with window.leaving():
            window.click(control)
        window.wait(2000)


def fill(window: Window, fields: dict[str, str]) -> None:
    for name, text in fields.items():
        window.tell(f"document.querySelector('[name=\"{name}\"]').focus()")
        window.tell("document.activeElement.select()")
        window.type(text)


def test_an_outage_is_explained_at_once_and_cleaned_up_in_two_taps(console: Served, window: Window) -> None:
    window.resize(PHONE)
    console.change(SICK)
    window.wait_for("can't mount /dev/vg/web: no such device")
    assert window.says("web is not running")
    assert window.tell(ON_THE_FIRST_SCREEN)
    clicks(window, "Clean up web", "Clean up web")
    window.wait_for("Requested at")
    assert {type(order) for order in console.here.controller.orders} == {CleanupResource}


def test_manual_confirmation_takes_two_taps_and_the_node_name(console: Served, window: Window) -> None:
    console.change(LOST)
    window.wait_for("web is considered down and is waiting for the fencing of n2")
    clicks(window, "Confirm that n2 is powered off")
    window.go_to("confirm")
    window.type("n2")
    clicks(window, "Confirm that n2 is powered off")
    window.wait_for("Done: Confirm that n2 is powered off")
    assert [type(order) for order in console.here.controller.orders] == [ConfirmFenced]


def test_patching_takes_four_clicks_there_and_back(console: Served, window: Window) -> None:
    clicks(window, "n1", "Patch node", "Put in standby")
    window.wait_for("No resources are running on n1. You can patch it now.")
    window.wait(2000)
    clicks(window, "Bring online")
    window.wait_for("n1 is back in service.")


@pytest.mark.parametrize(
    ("controls", "says"),
    [
        (["Move web", "Move web"], "web runs on n2"),
        (["Stop web", "Stop web"], "Done: Stop web"),
        (["Restart web", "Restart web"], "Requested at"),
        (["n1", "Simulate node failure"], "Yes"),
        (["History"], "Time range and filters"),
    ],
    ids=["move", "stop", "restart", "what if", "last night"],
)
def test_routine_tasks(console: Served, window: Window, controls: list[str], says: str) -> None:
    window.resize(DESK)
    window.wait_for("Cluster is healthy")
    clicks(window, *controls)
    window.wait_for(says)


def test_a_value_is_changed_by_five_clicks_and_its_field(console: Served, window: Window) -> None:
    window.resize(DESK)
    clicks(window, "Resources", "power", "Edit configuration")
    fill(window, {"params.ip": "192.0.2.9"})
    clicks(window, "Preview", "Apply")
    window.wait_for("Done")
    assert 'value="192.0.2.9"' in console.here.controller.document


def test_a_new_cluster_is_asked_for_fencing_first_and_has_it_after_five_clicks(console, window, monkeypatch) -> None:
    stored = {}
    monkeypatch.setattr(wizard_preparation, "_store_device_secrets", lambda values: stored.update(values) or Checked())
    window.resize(DESK)
    console.change(
        re.sub("<resources>.*</constraints>", "<resources/><constraints/>", cluster(node(1) + node(2)), flags=re.S)
    )
    clicks(window, "Set up the first service", "Set up", "fence_ipmilan")
    fill(window, {"n1:ip": "192.0.2.1", "n2:ip": "192.0.2.2", "username": "admin", "password": "secret"})
    clicks(window, "Preview", "Apply")
    window.wait_for("Done")
    assert all(f'<primitive id="fence-{name}"' in console.here.controller.document for name in ("n1", "n2"))
    assert stored == {"fence-n1/password": "secret", "fence-n2/password": "secret"}
    assert '"secret"' not in console.here.controller.document
