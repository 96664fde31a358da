"""Pages pass axe-core, fit a phone and have large enough touch targets."""

from __future__ import annotations

import json
import time
from importlib.resources import files

import pytest

from tests.unit.console.chromium import DESK, PHONE, Chromium, Window
from tests.unit.console.clusters import LOST, SICK
from tests.unit.console.example_shop import month_of_incidents
from tests.unit.console.served import Served

PAGES = (
    "/", "/resources", "/resources/web", "/nodes", "/nodes/n2", "/act?action=resource.stop&name=web", "/fencing",
    "/history", "/drafts", "/what-if", "/access", "/patching/n1", "/act?action=node.fence&name=n1",
    "/act?action=resource.stop", "/act?action=resource.move&name=web", "/what-if?step=node+n1+lost", "/constraints",
    "/drill", "/graph",
    "/history/incidents", "/clusters",
)  # fmt: skip
SMALL = """[...document.querySelectorAll('button, .button, select, input, summary, nav a, .more a')].filter((each) => {
  const { width, height } = each.getBoundingClientRect();
  return each.checkVisibility() && each.type !== 'checkbox' && each.type !== 'radio' && width && height < 44;
}).map((each) => `${each.outerHTML.slice(0, 80)} ${each.getBoundingClientRect().height}`)"""
RUN = """axe.run(document, { runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'best-practice'] }).then((found) =>
  found.violations.map((each) => `${each.id}: ${each.nodes.map((node) => node.html + node.failureSummary).join()}`))"""


def complaints(window: Window) -> list[str]:
    """Of axe-core, which looks at names, roles, headings, contrast and much else."""
    script = files("axe_core_python").joinpath("axe.min.js").read_text(encoding="utf-8")
    window.tell(f"window.axe ? 1 : (0, eval)({json.dumps(script)}), 1")
    found: list[str] = window.tell(RUN)
    return found


def barriers(window: Window, address: str, page: str, width: int) -> list[str]:
    """What keeps somebody from using a page, with everything unfolded."""
    window.open(address + page)
    window.wait_until(f"location.href.endsWith('{page}') && document.readyState === 'complete'")
    window.tell("document.querySelectorAll('main details').forEach((each) => (each.open = true))")
    found = complaints(window)
    if width == PHONE:
        found += window.tell(SMALL)
        window.resize(320)
        wide = window.tell("document.documentElement.scrollWidth")
        found += [f"{wide} pixels wide"] if wide > 320 else []
        window.resize(width)
    return found


@pytest.mark.parametrize(("width", "scheme"), [(PHONE, "light"), (DESK, "dark")])
def test_pages_are_accessible(console: Served, browser: Chromium, width: int, scheme: str) -> None:
    window = browser.window(width)
    window.do("Page.setBypassCSP", enabled=True)
    window.do("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
    console.change(SICK if width == PHONE else LOST)
    incidents = console.here.controller.incidents = month_of_incidents(int(time.time()) * 1000)
    console.let_in(window)
    found = {}
    for page in (*PAGES, f"/history/incidents/{incidents[0].began}"):
        found[page] = barriers(window, console.address, page, width)
    window.close()
    assert {page: told for page, told in found.items() if told} == {}
