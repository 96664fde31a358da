"""The History pages are accessible on desktops and phones."""

from __future__ import annotations

from pathlib import Path

import pytest

from ipc.log.record import Note
from tests.unit.console.chromium import DESK, PHONE, Chromium
from tests.unit.console.pasts import FRAME, Node, serving, with_power
from tests.unit.console.test_accessible import barriers
from tests.unit.crmsh.past import BETA_IS_BACK
from tests.unit.crmsh.samples import TWO_NODES

PAGES = (
    f"/history?{FRAME}", f"/history?{FRAME}&text=db&kind=failure", f"/history/log?{FRAME}", "/history/versions",
    "/history/versions/0.2", "/history/versions/0.1?with=now", "/history/transitions/alpha:0",
    "/history/transitions/alpha:0/db",
)  # fmt: skip


@pytest.fixture
def alpha(tmp_path: Path) -> Node:
    """With something of everything."""
    node = Node(tmp_path, "alpha")
    node.past.wrote(30, Note("notice", "peer.lost", "beta is lost", {"peer": "beta"}))
    node.past.wrote(40, Note("warning", "result.failed", "db_start_0 on beta returned 1", {"resource": "db"}))
    node.past.wrote(50, Note("error", "fence.done", "beta could not be fenced: why", {"target": "beta"}))
    node.past.decided(60, BETA_IS_BACK)
    document = node.committed(70, TWO_NODES)
    document = node.committed(80, with_power(document))
    node.committed(90, with_power(document, address="192.0.2.9"))
    return node


@pytest.mark.parametrize(("width", "scheme"), [(PHONE, "light"), (PHONE, "dark"), (DESK, "light"), (DESK, "dark")])
def test_history_pages_are_accessible(alpha: Node, browser: Chromium, width: int, scheme: str) -> None:
    window, found = browser.window(width), {}
    window.do("Page.setBypassCSP", enabled=True)
    window.do("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
    with serving(alpha) as address:
        for page in PAGES:
            found[page] = barriers(window, address, page, width)
        window.close()
    assert {page: told for page, told in found.items() if told} == {}
