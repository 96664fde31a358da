"""The package's logrotate rule, on a member, a remote node, and a member that still runs release 1.2."""

import shutil
from pathlib import Path

import pytest

from ipc.system.linux_distribution import DEBIAN
from lab.namespaces.lab import Lab, available
from manage.installation.system.system_files import settings
from tests.drivers.testbed.remote_nodes import add_machine

pytestmark = pytest.mark.lab

OPEN_FILES = ["sh", "-c", "readlink /proc/[0-9]*/fd/* || true"]


@pytest.mark.long(
    seconds=40,
    watches=(
        "manage/installation/log_rotation.py",
        "manage/installation/system/system_files.py",
        "ipc/log/rotation.py",
    ),
)
def test_rotation_reopens_all_logs_and_applies_no_edit(released_commands):
    if reason := available() or ("" if shutil.which("logrotate") else "logrotate is missing"):
        pytest.skip(f"the lab cannot run here: {reason}")
    names = ["today", "released"]
    with Lab.create(names) as lab:
        rule = settings(lab["today"].commands, DEBIAN)[Path("/etc/logrotate.d/ha-pacekeeper")]
        lab["released"].commands = released_commands
        lab.write_cluster_files(f"bcast eth0\nnode {' '.join(names)}\n", "auth 1\n1 sha256 old-secret\n")
        machine = add_machine(lab, "remote")
        lab.boot()
        lab.start(names)
        machine.start()
        lab["today"].run(["crm", "cluster", "wait_for_startup", "300"])
        for name in names:
            lab[name].run(["sed", "-i", "s/old-secret/new-secret/", "/etc/ha.d/authkeys"])
        for node in lab.nodes.values():
            node.run(["sh", "-c", "cat >/run/rule; logrotate -f -s /run/rotated /run/rule"], stdin=rule)
            lab.wait_for(f"{node.name} closes its old log", lambda n=node: "log.1" not in n.run(OPEN_FILES).stdout)
            assert "/var/log/pacekeeper/" in node.run(OPEN_FILES).stdout
            assert "config." not in node.run(["sh", "-ec", "cd /var/log/pacekeeper; ls *log.1; cat *log"]).stdout
