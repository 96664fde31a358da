"""The console's PostgreSQL wizard checks the nodes, and stores the replication password as a secret."""

import json

import pytest

from tests.drivers.postgresql.cluster import missing
from tests.lab.consoles import MARKS, PORT, browser_beside, start_consoles
from tests.lab.plain_site import plain_pair
from tests.lab.web_console.test_console_links import press
from tests.unit.console.chromium import DESK
from tests.unit.console.served import log_in

pytestmark = [
    *MARKS,
    pytest.mark.skipif(bool(missing()), reason=missing() or "-"),
    pytest.mark.long(seconds=70, watches=("console/web/wizard_pages.py", "console/privileged/", "manage/wizards/")),
    pytest.mark.timeout(900),
]


def test_problems_and_warnings_are_shown_and_the_password_is_a_secret(tmp_path):
    with plain_pair() as site, browser_beside(site.lab, tmp_path) as browser:
        start_consoles(site.lab)
        pgdata = site.do("echo /var/lib/postgresql/*/main").strip()
        site.do(f"mv {pgdata} /var/tmp; install -d -o postgres {pgdata}; touch {pgdata}/notes", "node2")
        window = browser.window(DESK)
        window.open(f"https://node1:{PORT}")
        log_in(window)
        window.open(f"https://node1:{PORT}/wizards/postgresql-ha")
        window.wait_for("Preview")
        for name, value in {"node": "node1", "pgdata": pgdata, "virtual-ip:ip": "172.16.20.110"}.items():
            window.tell(f"document.getElementsByName({json.dumps(name)})[0].value = {json.dumps(value)}")
        press(window, "Preview")
        window.wait_for("neither empty nor a PostgreSQL data directory")
        window.picture(tmp_path / "problem.png")

        site.do(f"rm -r {pgdata}", "node2")
        press(window, "Preview")
        window.wait_for("will be replaced with the primary's")
        window.picture(tmp_path / "warning.png")
        press(window, "Preview")
        window.wait_for("Apply")
        press(window, "Apply")
        site.says("crm_attribute -l reboot -n master-db -G -N node2", "value=100\n")
        assert site.do("crm resource param db show replication_password").strip() == "lrm://"
