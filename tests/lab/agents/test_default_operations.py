"""A bare primitive gets the timeouts of its systemd unit or agent, and is recovered after a crash."""

from contextlib import closing

import pytest

from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")]

SERVER = "[Service]\nExecStart=/bin/sleep infinity\nRestart=always\n"
UNITS = {
    "slow.service": f"{SERVER}ExecStartPre=/bin/sleep 22\nTimeoutStopSec=40\nExecStop=/bin/true\n",
    "part.service": f"[Unit]\nPartOf=all.service\n{SERVER}TimeoutSec=900\n",
    "all.service": "[Unit]\nWants=part.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n",
    "often.timer": "[Timer]\nOnActiveSec=1h\nUnit=slow.service\n",
    "mnt.mount": "[Mount]\nWhat=none\nWhere=/mnt\nType=tmpfs\nTimeoutSec=50\n",
}
CONFIGURATION = """
property stonith-enabled=false
primitive slow systemd:slow
primitive all systemd:all
primitive often systemd:often.timer meta target-role=Stopped
primitive mnt systemd:mnt.mount meta target-role=Stopped
primitive net ocf:pacekeeper:ping host_list=127.0.0.1
"""


@pytest.mark.long(seconds=50, watches=("lrmd/unit_advice.py", "ipc/operation_advice.py", "lrmd/systemd/"))
def test_bare_primitives(tmp_path):
    with closing(Machine(tmp_path, UNITS)) as machine:

        def shell(line):
            return machine.run("sh", "-c", line).stdout.strip()

        machine.boot()
        machine.configure(CONFIGURATION)
        wait_for("the slow unit has started", lambda: shell("systemctl is-active slow") == "active", 60)
        assert "fail-count" not in shell("crm_resource --wait; cibadmin -Q -o status")
        for name, line in (
            ("slow", "stop: timeout 90s (advised)"),
            ("all", "stop: timeout 910s (advised)"),
            ("often", "stop: timeout 100s (advised)"),
            ("mnt", "stop: timeout 60s (advised)"),
            ("net", "default monitor every 10s: timeout 60s (advised)"),
        ):
            assert line in shell(f"crm configure operations {name}")

        pid = shell("systemctl show -P MainPID part")
        shell(f"kill -KILL {pid}")
        wait_for("the unit is recovered", lambda: shell("systemctl show -P MainPID part") not in (pid, "0"))

        shell("sed -i s/=40/=200/ $(systemctl show -P FragmentPath slow); systemctl daemon-reload")
        wait_for("the edit is noticed", lambda: "stop: timeout 410s" in shell("crm configure operations slow"))
        assert "op " not in shell("crm configure show")
