"""Only the cluster starts a managed unit, although the unit is enabled."""

import re
from contextlib import closing

import pytest

from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")]

UNITS = {"shop.service": "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n"}
GUARD = "/etc/systemd/system/shop.service.d/50-pacekeeper-guard.conf"


@pytest.mark.long(seconds=30, watches=("lrmd/systemd/", "crmd/recorded/guard_plan.py"))
def test_guard_and_the_ways_to_lift_it(tmp_path):
    with closing(Machine(tmp_path, UNITS)) as machine:

        def shell(line):
            return machine.run("sh", "-c", f"exec 2>&1; {line}; true").stdout.strip()

        def can_start():
            return "active" in shell("systemctl start shop; systemctl is-active shop; systemctl stop shop").splitlines()

        def wait_until(*, is_open):
            wait_for(f"the guard is {'open' if is_open else 'closed'}", lambda: can_start() == is_open, 20)

        machine.boot()
        shell("systemctl enable shop")
        machine.configure("property stonith-enabled=false\nprimitive shop systemd:shop meta target-role=Stopped")
        wait_until(is_open=False)
        shell("crm cluster health; crm cluster drill; crm --dry-run resource start shop; true")
        assert not can_start()
        for lift, restore in (
            ("maintenance on", "maintenance off"),
            ("resource unmanage shop", "resource manage shop"),
        ):
            shell(f"crm -w {lift}")
            wait_until(is_open=True)
            shell(f"crm -w {restore}")
            wait_until(is_open=False)

        shell("crm -w resource start shop")
        assert shell("systemctl is-active shop") == "active"
        shell("crm -w resource stop shop; heartbeat stop")
        assert not can_start()
        shell(re.search(r"touch /run/\S+\.allow", shell("systemctl status shop"))[0])
        assert can_start()

        shell("heartbeat start; crm cluster wait_for_startup 60; crm -w configure delete shop")
        wait_for("the guard is removed", lambda: not shell(f"ls {GUARD} 2>/dev/null"), 20)
        wait_until(is_open=True)
