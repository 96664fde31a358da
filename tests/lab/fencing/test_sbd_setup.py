"""`crm cluster init` sets up the real sbd daemon, watchdog fencing and the resources of a cluster filesystem.

To protect the host, sbd has no watchdog and exits instead of resetting its node. The disks are loop devices.
"""

import os
import shutil
import sys
from pathlib import Path

import pytest

from tests.lab.debian_site import Site, cluster, machines
from tests.lab.plain_site import DEADTIME_S, join_line
from tests.manual import block

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(not (shutil.which("sbd") and shutil.which("fence_sbd")), reason="needs sbd and fence-agents"),
]
WATCHES = (
    "manage/fencing/sbd/setup/setup.py",
    "manage/fencing/sbd/setup/changes.py",
    "manage/fencing/sbd/setup/preconditions.py",
)
LEASE_WAIT_S = 18
"""How long after the detection the second window of a pair's fencing lease opens."""
UNITS = {
    "sbd.service.d/harmless.conf": (
        "[Service]\nExecStartPre=/usr/bin/test ! -e /run/sbd.broken\nExecStart=\n"
        "ExecStart=/usr/bin/env SBD_MOVE_TO_ROOT_CGROUP=no /usr/sbin/sbd -R -W -W -Z -Z -p /run/sbd.pid watch\n"
    ),
    "corosync.service.d/harmless.conf": "[Service]\nRestrictRealtime=yes\n",
}
HARMLESS = """\
[ ! -e /proc/sys/kernel/sysrq ] || mount --bind /dev/null /proc/sys/kernel/sysrq
ln -s null /dev/watchdog
"""
AGENT = """\
state=/run/${OCF_RESOURCE_INSTANCE%:*}.started
case $1 in start) touch $state ;; stop) rm -f $state ;; monitor) [ -e $state ] || exit 7 ;; *) exit 3 ;; esac
"""


def attach(site: Site, path: str) -> None:
    """Give all nodes a shared disk that contains an ext4 filesystem."""
    number = os.stat(site.lab.shared_disk(8)).st_rdev
    site.everywhere(f"mknod {path} b {os.major(number)} {os.minor(number)}")


def erase(site: Site, *paths: str) -> None:
    for path in paths:
        site.do(f"dd if=/dev/zero of={path} bs=1M count=1 conv=fsync")


def substitute(site: Site, path: str, script: str) -> None:
    for name in site.names:
        site.do(f"rm -f {path}; install -D /dev/stdin {path}", name, stdin=f"#!/bin/sh\n{script}\n")


@pytest.mark.long(
    seconds=120, watches=(*WATCHES, "manage/fencing/sbd/setup/timing.py", "manage/nodes/joining/sbd_join.py")
)
def test_fence_device_is_enabled_only_while_every_node_watches_its_disks() -> None:
    with machines(units=UNITS) as site:
        site.everywhere(HARMLESS)
        site.install()
        site.form(["node1"], fencing=False)
        attach(site, "/dev/one")
        attach(site, "/dev/two")
        erase(site, "/dev/two")
        assert "not empty (ext4)" in site.ask("crm cluster init sbd -F -s /dev/one")
        assert "mounted at /mnt" in site.ask("mount /dev/one /mnt; crm -F cluster init sbd -s /dev/one; umount /mnt")
        site.do("wipefs -a /dev/one; sbd -d /dev/one -1 30 -4 60 create; crm configure property fencing-enabled=false")
        site.do(block("sbd.md", "Run the setup on one node").replacing({"/dev/disk/by-id/scsi-1-part1": "/dev/one"}))

        def join(option: str = "-y") -> str:
            return site.ask(f"pacekeeper {join_line(site.do('crm cluster add'))} {option}", "node2")

        site.do("mv /dev/one /dev/hidden", "node2")
        assert "SBD, which could not fence this machine" in join()
        broken, repaired = "touch /run/sbd.broken", "rm /run/sbd.broken"
        site.do(f"mv /dev/hidden /dev/one; {broken}", "node2")
        assert "cannot start sbd" in join()
        assert "/dev/one" not in site.do("cat /etc/default/sbd", "node2")
        assert "sbd" not in site.do("systemctl show -p Requires heartbeat", "node2")
        site.do(repaired, "node2")
        assert "node2 is a member" in join()
        assert "delay" not in site.do("crm configure show").replace("start-retry-delay", "")
        assert f'SBD_DELAY_START="{DEADTIME_S + LEASE_WAIT_S + 5 + 60}"' in site.do("cat /etc/default/sbd", "node2")
        site.configure("primitive job ocf:lab:Logged params lab=/lab\n")
        site.wait_running("job")
        daemons = site.everywhere("systemctl show -p MainPID heartbeat")

        site.do("sbd -d /dev/two create; sbd -d /dev/two allocate node1; sbd -d /dev/two allocate node2")
        assert "does not watch /dev/two" in site.do("! crm resource param fencing-sbd set devices /dev/two 2>&1")
        site.do("crm -F resource param fencing-sbd set devices /dev/two")
        site.settle()
        for check in ("fence-test", "health"):
            assert "sbd on node2 does not watch /dev/two" in site.do(f"! crm cluster {check}")
        site.do("crm resource param fencing-sbd set devices /dev/one")
        site.settle()
        assert "sbd watches the fencing disks" in site.ask("crm cluster health --all")
        erase(site, "/dev/two")

        assert "resources such as job are running" in site.ask("crm sbd configure watchdog-timeout=40")
        site.do(broken, "node2")
        assert "SBD fencing is disabled" in site.ask("crm -F sbd device add /dev/two")
        assert "no SBD fence device is enabled" in site.ask("crm cluster health sbd")
        site.do(repaired, "node2")
        site.do("crm -F cluster init sbd -s /dev/two; crm -F configure property fencing-timeout=20")
        assert "fencing times out" in site.ask("crm cluster health sbd")
        site.do("crm cluster health sbd --fix")
        assert all("watcher: /dev/two" in each for each in site.everywhere("pgrep -ax sbd"))
        assert site.everywhere("systemctl show -p MainPID heartbeat") == daemons

        site.do("crm -F cluster remove node2")
        assert f'SBD_DELAY_START="{DEADTIME_S + 5 + 60}"' in site.do("cat /etc/default/sbd")
        site.do(block("sbd.md", "To favour the node"))
        site.says("systemctl is-active sbd", "inactive", on="node2")
        site.do("rm /dev/two; sed -i /^SBD_DEVICE/d /etc/default/sbd", "node2")
        assert "the join cannot be forced" in join("-F")
        site.do("crm -F sbd purge")
        assert site.ask("systemctl is-active sbd heartbeat").split() == ["inactive", "active"]


@pytest.mark.long(seconds=40, watches=(WATCHES[0], "manage/fencing/sbd/setup/diskless.py"))
@pytest.mark.skipif(not Path("/dev/fuse").exists(), reason="needs FUSE")
def test_watchdog_fencing_is_enabled_only_with_a_working_watchdog() -> None:
    with cluster(1, fencing=False) as site:
        assert "the watchdog cannot reset node1" in site.ask("crm cluster init sbd -S -w /dev/null")
        assert "watchdog-timeout" not in site.do("crm configure show")
        mock = f"{sys.executable} {Path(__file__).parent.with_name('watchdog_device.py')} /dev/watchdog /lab/resets"
        site.do(f"mknod /dev/fuse c 10 229; touch /dev/watchdog; systemd-run {mock}")
        site.says("cat /proc/mounts", "fuse.watchdog")
        substitute(site, "/usr/bin/test", '[ "$*" = "-c /dev/watchdog" ] || test "$@"')  # The mock is a regular file.
        assert "fewer than three nodes" in site.do("crm cluster init sbd -S -w /dev/watchdog 2>&1")
        assert "watchdog-timeout=-1" in site.do("crm configure show")


@pytest.mark.long(seconds=70, watches=("manage/stack/procedures/cluster_filesystem.py",))
def test_filesystems_share_one_lock_manager_and_spare_disks_in_use() -> None:
    """The host's kernel has no DLM, so scripts replace the agents and mkfs."""
    with cluster(1, packages=["corosync"], units=UNITS, fencing=False, engine="corosync") as site:
        site.do(HARMLESS)
        for disk in ("sbd", "one", "two"):
            attach(site, f"/dev/{disk}")
        for agent in ("pacemaker/controld", "heartbeat/Filesystem"):
            substitute(site, f"/usr/lib/ocf/resource.d/{agent}", AGENT)
        for program in ("dlm_controld", "modprobe"):
            substitute(site, f"/usr/sbin/{program}", ":")
        for kind in ("gfs2", "ocfs2"):
            substitute(site, f"/usr/sbin/mkfs.{kind}", 'for disk; do :; done; mkfs.ext2 -q "$disk"')
        assert "requires fencing" in site.ask("crm -F cluster init gfs2 -g /dev/one")
        erase(site, "/dev/sbd")
        site.do("sbd -d /dev/sbd -1 30 -4 60 create; crm -F cluster init sbd -s /dev/sbd")
        assert "SBD uses" in site.ask("crm -F cluster init gfs2 -g /dev/sbd")
        assert "not empty (ext4)" in site.ask("crm cluster init gfs2 -F -g /dev/one")
        erase(site, "/dev/one", "/dev/two")
        assert "/etc is mounted or not empty" in site.ask("crm -F cluster init gfs2 -g /dev/one -m /etc")
        site.do("crm -F cluster init gfs2 -g /dev/one; crm -F cluster init ocfs2 -o /dev/two -m '/srv/my data'")
        shown = site.do("crm configure show")
        assert "group gfs2-group dlm-controld-ra gfs2-clusterfs" in shown
        assert "Mandatory: gfs2-clone ocfs2-clone" in shown
        assert 'directory="/srv/my data"' in shown
        assert "node1 would be fenced" in site.ask("crm maintenance on; crm cluster stop")
