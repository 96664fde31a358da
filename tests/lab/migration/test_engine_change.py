"""Runs "Switching the cluster stack" in corosync.md, and tests systemd units and backups with Corosync."""

from pathlib import Path

import pytest

from tests.drivers.testbed.journal import read
from tests.lab.debian_site import Site, cluster
from tests.lab.migration.test_adoption_on_corosync import done_since, tempt
from tests.lab.operation.test_backup import FILE, back_up, fresh
from tests.manual import block

WATCHES = (
    "manage/stack/procedures/cluster_stack_switch.py",
    "manage/stack/procedures/engine_change.py",
    "manage/nodes/restarting/node_restart.py",
)
pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(not Path("/usr/sbin/corosync").exists(), reason="needs Debian's corosync"),
]
SERVICES = """\
primitive one ocf:lab:Logged params lab=/lab op monitor interval=5s
primitive two ocf:lab:Logged params lab=/lab op monitor interval=5s
location one-at one 9: node1
location two-at two 9: node2
"""
IDS = "cibadmin --query --scope nodes | grep -o '<node id[^>]*[^/>]'"
BROKEN = "/etc/systemd/system/heartbeat.service.d/broken.conf"


def serve(site: Site) -> None:
    site.configure(SERVICES)
    site.settle()
    assert (site.where("one"), site.where("two")) == (["node1"], ["node2"])


def runs_on(site: Site, engine: str) -> None:
    """All nodes do, with the maintenance ended."""
    site.wait_online()
    assert site.everywhere("crm cluster engine") == [f"{engine}\n"] * 2
    site.wait("the marks are gone", lambda: "runs-other-manager" not in site.ask("cibadmin --query"))
    site.do("crm maintenance off")
    site.settle()
    assert bool(site.ask("pgrep -x corosync")) == (engine == "corosync")
    assert ("pacekeeper" in site.do("readlink -f /usr/sbin/corosync-cfgtool")) == (engine == "heartbeat")


def to_corosync(site: Site) -> None:
    site.typed(" && ".join(block("corosync.md", "## Switching the cluster stack").commands), answers=["y"])
    runs_on(site, "corosync")


@pytest.mark.long(seconds=200, watches=WATCHES)
def test_stack_switches_in_both_directions_without_downtime() -> None:
    with cluster() as site:
        serve(site)
        before, ids = read(site.lab.journal), site.do(IDS)
        assert "not in maintenance mode" in site.ask("crm cluster engine corosync -y")
        told = site.do("crm cluster engine corosync --dry-run 2>&1")
        assert "a token timeout of 12000 ms" in told
        assert f"node2: id 2, {site['node2'].address}" in told
        site.do("crm maintenance on; systemctl stop heartbeat", "node2")
        assert "(node2) would restart with the old stack" in site.ask("crm cluster engine corosync -y")
        site.do("systemctl start heartbeat", "node2")
        site.wait_online()

        to_corosync(site)
        assert site.do(IDS) == ids
        site.do("crm maintenance on; crm cluster engine heartbeat -y", "node2")
        runs_on(site, "heartbeat")
        assert "deadtime 12\n" in site.do("cat /etc/ha.d/ha.cf")
        assert site.do(IDS) == ids
        assert done_since(site, before) == []


@pytest.mark.long(seconds=240, watches=WATCHES)
def test_interrupted_switch_can_be_rolled_back_or_finished() -> None:
    def break_off() -> None:
        """node2 does not go: its unit refuses to stop. Who has typed the command does not wait for it."""
        site.do(f"printf '[Unit]\\nRefuseManualStop=yes\\n' >{BROKEN}; systemctl daemon-reload", "node2")
        site.do("crm maintenance on; crm cluster engine corosync -y >/dev/null 2>&1 & echo $! >/run/typed")
        site.says("cat /var/log/pacekeeper/engine-change.log", "stop heartbeat' failed", on="node2")
        site.says("heartbeat status", "node2 runs on the native stack")
        site.do("kill $(cat /run/typed)")
        site.do("rm /var/log/pacekeeper/engine-change.log", "node2")
        site.do(f"rm {BROKEN}; systemctl daemon-reload", "node2")

    with cluster() as site:
        serve(site)
        before = read(site.lab.journal)
        break_off()
        tempt(site, "node2")
        site.do("crm cluster engine heartbeat -y", "node1")
        site.wait_online()
        site.do("crm cluster engine heartbeat -y", "node2")
        runs_on(site, "heartbeat")

        break_off()
        site.do("crm cluster engine corosync -y", "node2")
        site.do("crm cluster engine corosync -y", "node1")
        runs_on(site, "corosync")
        assert done_since(site, before) == []


@pytest.mark.long(
    seconds=300, watches=("manage/installation/system/", "heartbeat/heartbeat.service", "manage/backups/")
)
def test_node_follows_corosync_unit_and_is_restored_from_backup() -> None:
    def resets() -> list[str]:
        return [node for node, _, what in done_since(site, before) if what == "power-off"]

    def is_back() -> None:
        site.wait_online()
        site.wait("its service is back", lambda: site.where("two") == ["node2"])
        site.settle()

    with cluster() as site:
        serve(site)
        to_corosync(site)
        before, corosync = read(site.lab.journal), site.do("pgrep -x corosync", "node2")
        site.do("systemctl stop pacemaker; systemctl start heartbeat", "node2")
        is_back()
        assert site.do("pgrep -x corosync", "node2") == corosync
        site.do("systemctl restart corosync", "node2")
        is_back()
        assert resets() == []
        site.power_off("node2")
        site.wait_running("two", but_on="node2")
        assert "node2" not in site.ask("stonith_admin --history '*'"), "it has left before its Corosync"
        site.boot("node2")
        is_back()

        before = read(site.lab.journal)
        site.do("systemctl kill --signal=KILL corosync", "node2")
        site.wait("it is fenced", lambda: resets() == ["node2"])
        is_back()

        files = site.do("md5sum /etc/corosync/corosync.conf /etc/corosync/authkey")
        back_up(site)
        fresh(site, "node1", "node2")
        for name in site.names:
            site.do(f"pacekeeper crm cluster restore -y {FILE}", name)
        assert site.everywhere("md5sum /etc/corosync/corosync.conf /etc/corosync/authkey") == [files] * 2
        runs_on(site, "corosync")
        site.wait_running("one")
