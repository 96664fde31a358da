"""Read-only mode and role assignment on a phone."""

from __future__ import annotations

from tests.unit.console.chromium import PHONE, Window
from tests.unit.console.clusters import SICK
from tests.unit.console.served import Served

ORDERS = "document.querySelectorAll('main a[href^=\"/act\"]').length"
SIDEWAYS = "document.documentElement.scrollWidth > innerWidth"
AGENT = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) AppleWebKit/605.1.15 Version/18.0 Mobile/15E148"


def test_one_tap_allows_changes_on_the_current_page(console: Served, window: Window) -> None:
    console.change(SICK)
    window.wait_for("Clean up web")
    window.do("Network.setUserAgentOverride", userAgent=AGENT)
    window.resize(PHONE)
    window.open(f"{console.address}/login?to=/resources/web")
    window.wait_until("document.querySelector('input[name=to]')?.value === '/resources/web'")
    window.tell("document.querySelector('input[name=user]').value = 'alice'")
    window.click("Password")
    window.type("open sesame")
    window.press("Enter")
    window.wait_for("Read-only mode is on")
    assert window.tell("location.pathname") == "/resources/web"
    assert window.tell(ORDERS) == 0
    window.click("Allow changes")
    window.wait_until(f"{ORDERS} > 0")
    assert window.tell("location.pathname") == "/resources/web"
    for page in ("/access", "/access/users/alice"):
        window.open(console.address + page)
        window.wait_for("Active sessions")
        assert window.tell(SIDEWAYS) is False, page


def test_a_role_is_previewed_and_assigned(console: Served, window: Window) -> None:
    window.open(f"{console.address}/access")
    window.wait_for("ACLs are disabled: some users have full access")
    window.click("alice")
    window.wait_for("Permissions of alice")
    window.click("Operator")
    window.wait_for("Give alice operator access?")
    window.wait_for("alice may start, stop and move resources")
    window.click("Give alice operator access")
    window.wait_for("Done")
    window.open(f"{console.address}/access/users/alice")
    window.wait_for("may not fence nodes")
