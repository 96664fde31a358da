"""The console's service wizard checks the units on all nodes, and starts the service on the console's node."""

import json

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.testbed.systemd_node import SystemdNode, unavailable
from tests.lab.conftest import ha_cf
from tests.lab.consoles import MARKS, PORT, browser_beside, start_consoles
from tests.lab.plain_site import DEADTIME_S, PlainSite
from tests.lab.web_console.test_console_links import press
from tests.unit.console.chromium import DESK
from tests.unit.console.served import log_in

pytestmark = [
    *MARKS,
    pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-"),
    pytest.mark.long(seconds=35, watches=("console/web/wizard_pages.py", "console/privileged/", "manage/wizards/")),
    pytest.mark.timeout(900),
]
NAMES = ["node1", "node2"]
ENCRYPTED = f"auth 1\n1 aes256-gcm {'5a' * 32}\n"
"""Commands on other nodes need encryption."""
UNITS = {"shop.service": "[Service]\nExecStart=/bin/sleep infinity\n"}


def test_a_running_copy_is_reported_and_the_service_starts_on_the_local_node(tmp_path):
    with Lab.create(NAMES, SystemdNode) as lab, browser_beside(lab, tmp_path) as browser:
        for node in lab.nodes.values():
            node.install_units(UNITS)
        lab.write_cluster_files(
            ha_cf(NAMES, initdead=60).replace("deadtime 1\n", f"deadtime {DEADTIME_S}\n"), ENCRYPTED
        )
        site = PlainSite(lab)
        lab.boot()
        lab.wait_for("the nodes have booted", lambda: all(node.has_booted() for node in lab.nodes.values()))
        site.wait_online()
        site.configure("property stonith-enabled=false")
        start_consoles(site.lab)
        site.do("systemctl start shop", "node1")
        window = browser.window(DESK)
        window.open(f"https://node2:{PORT}")
        log_in(window)
        window.open(f"https://node2:{PORT}/wizards/service")
        window.wait_for("Preview")
        given = {"id": "shop", "unit": "shop", "check_command": "true", "virtual-ip:ip": "172.16.20.110"}
        for name, value in given.items():
            window.tell(f"document.getElementsByName({json.dumps(name)})[0].value = {json.dumps(value)}")
        press(window, "Preview")
        window.wait_for("shop is already running on node1")
        window.picture(tmp_path / "problem.png")

        site.do("systemctl stop shop", "node1")
        press(window, "Preview")
        window.wait_for("Apply")
        press(window, "Apply")
        assert site.wait_running("shop") == "node2"
