"""Generates the console screenshots for the README and the manual.

Usage: .venv/bin/python -m docs.make_screenshots (requires Chromium)

The real console runs against the example data and mock controller of its tests.
"""

from __future__ import annotations

import base64
import sys
import tempfile
import time
from pathlib import Path

from tests.unit.console.chromium import DESK, chromium
from tests.unit.console.clusters import HEALTHY, SICK, monitored
from tests.unit.console.example_shop import DAY_MS, SHOP, month_of_incidents
from tests.unit.console.served import served

SCREENSHOTS = (
    ("console-well.png", HEALTHY, "/", "header", "details.well"),
    ("console-broken.png", monitored(SICK), "/", "header", ".trouble"),
    ("console-graph.png", SHOP, "/graph", "h1", ".graphs"),
    ("console-availability.png", SHOP, "/history/incidents", "h1", "figure:last-of-type"),
)
"""For each image: its file, CIB and page, and selectors for the first and last element to include."""
PADDING = 10


def main() -> int:
    """Generate all screenshots."""
    with tempfile.TemporaryDirectory() as home, chromium(Path(home)) as browser:
        for name, document, page, first, last in SCREENSHOTS:
            with tempfile.TemporaryDirectory() as directory, served(Path(directory), document) as console:
                if document == SHOP:
                    controller, now = console.here.controller, int(time.time()) * 1000
                    controller.incidents, controller.incidents_since = month_of_incidents(now), now - 23 * DAY_MS
                window = browser.window(DESK)
                window.resize(DESK, 1200)
                console.let_in(window)
                with window.leaving():
                    window.open(console.address + page)
                window.wait_until("document.readyState === 'complete'")
                top = max(0, window.tell(f"document.querySelector('{first}').getBoundingClientRect().top") - PADDING)
                bottom = window.tell(f"document.querySelector('{last}').getBoundingClientRect().bottom") + PADDING
                clip = {"x": 0, "y": top, "width": DESK, "height": bottom - top, "scale": 1}
                image = Path(__file__).parent / "user/images" / name
                image.write_bytes(base64.b64decode(window.do("Page.captureScreenshot", clip=clip)["data"]))
                window.close()
                while console.sight().streams:
                    time.sleep(0.01)
                sys.stdout.write(f"{image}\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
