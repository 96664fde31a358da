"""Sets a cluster up with crmsh's options and takes it apart again, as described in nodes.md."""

from __future__ import annotations

import pytest

from tests.lab.debian_site import machines
from tests.lab.plain_site import DEADTIME_S
from tests.lab.stack.test_corosync_commands import refused
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

WATCHED = (
    "crmsh/levels/setup/cluster_init.py",
    "manage/nodes/setup/",
    "manage/stack/procedures/qdevice_setup.py",
    "crmsh/levels/setup/node_removal.py",
    "manage/stack/procedures/single_node_restart.py",
    "manage/stack/corosync/",
    "manage/nodes/remote_execution/ssh_logins.py",
)
ADMIN_IP = "172.16.20.200"


@pytest.mark.long(seconds=120, watches=WATCHED)
def test_cluster_is_created_over_ssh_and_dissolved() -> None:
    (init,) = block("nodes.md", "## Adding nodes over SSH").replacing({"n2": "node2"}).commands
    (join,) = block("nodes.md", "To add a machine later").replacing({"n1": "node2"}).commands
    init = f"pacekeeper {init} -t knet --deadtime {DEADTIME_S}"
    with machines(3, packages=("openssh-server",)) as site:
        if site.ask("command -v corosync-qnetd corosync-qdevice | wc -l") != "2\n":
            pytest.skip("needs Debian's corosync-qnetd and corosync-qdevice")
        site.install(("node1", "node2"))
        assert "node2 is not reachable over ssh" in refused(site, init)
        site.allow_ssh()
        assert "another machine responds" in refused(site, f"{init} -A {site['node3'].address}")

        # Only node1 has RHEL's log directory, and the other machines' profiles print text.
        site.do("rm -r /etc/os-release /var/log/corosync; echo ID=rhel >/etc/os-release; mkdir -p /var/log/cluster")
        site.everywhere("rm -rf /var/log/cluster; echo 'echo Welcome' >.bashrc", ("node2", "node3"))
        assert "INFO" not in site.do(f"{init} -q -A {ADMIN_IP} 2>&1")
        site.everywhere("test -e /var/log/cluster/corosync.log", ("node1", "node2"))

        site.configure("property stonith-enabled=false\nlocation pinned admin-ip -inf: node2")
        assert site.wait_running("admin-ip") == "node1"
        assert "admin-ip would stay down" in refused(site, "crm cluster remove -y node1", "node2")
        assert "admin-ip would stay down" in refused(site, "crm cluster remove -F node1")
        site.do("crm -w configure delete pinned; crm cluster remove -y node1", "node2")
        assert [name for name in site.names if site[name].has_address(ADMIN_IP)] == ["node2"]
        site.says("pacekeeper crm cluster info", "state: removed")

        device = "crm cluster init qdevice --qnetd-hostname node3 --qnetd-port 5410 --qdevice-heuristics /bin/true"
        site.do("crm -w configure primitive app ocf:lab:Logged params lab=/lab", "node2")
        assert "use -F to keep them running" in refused(site, device, "node2")
        before = site.lab.journal.read_text().count("stop")
        site.do(f"{device} -F", "node2")
        assert site.lab.journal.read_text().count("stop") == before
        assert site.do("crm_attribute -q -n maintenance-mode", "node2") == "false\n"
        site.says("corosync-qnetd-tool -l", "Pass", on="node3")
        assert "already serves a cluster" in refused(site, "pacekeeper crm cluster init -y --qnetd-hostname node3")

        refused(site, "pacekeeper crm cluster stop --all")
        site.do(f"pacekeeper {join}")
        site.wait_online("node1", "node2")
        site.do("crm cluster remove -F node2", "node2")
        assert site.wait_running("admin-ip") == "node1"
        site.do("crm cluster remove -F node1; test ! -e /etc/ha.d/ha.cf")
        assert not any(site[name].has_address(ADMIN_IP) for name in site.names)
