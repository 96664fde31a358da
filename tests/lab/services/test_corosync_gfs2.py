"""Runs cluster-filesystems.md on two emulated machines. One test covers everything, because booting is slow."""

import time

import pytest

from tests.lab import debian_site
from tests.lab.emulated_site import EmulatedSite, emulated
from tests.lab.failover_readiness import assert_no_failover_problem
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.emulated, pytest.mark.timeout(5400)]
PACKAGES = ("corosync", "dlm-controld", "gfs2-utils")
DISK = "/dev/disk/by-id/virtio-data"
POWER = "primitive power stonith:fence_emulated pcmk_host_list='node1 node2' pcmk_reboot_timeout=600\n"
TOKEN_MS = 10_000
WRITER = """
cat >/run/writer <<'END'
count=0
while [ ! -e /run/enough ]; do
    count=$((count + 1)); line=$(hostname).$count
    echo $line | flock /srv/data/lines dd of=/srv/data/lines oflag=append conv=notrunc,fsync status=none || line=refused
    echo $line >>/lab/$(hostname).acknowledged
    sleep 0.5
done
rm /run/enough
END
setsid sh /run/writer >/run/writer.log 2>&1 &
"""
"""Both nodes append to one file, and tell the outside of each line once it is synced."""
HELD_BACK_S = 30


def prepare(site: debian_site.Site) -> None:
    """As on a machine without Pacemaker's package, and with the times of a slow one."""
    site.everywhere("rm -f /usr/lib/ocf/resource.d/pacemaker/controld")
    times = rf"/^\s*(token|consensus):/d; s/^totem \{{/&\n    token: {TOKEN_MS}/"
    site.everywhere(f"sed -i -E '{times}' /etc/corosync/corosync.conf")


def acknowledged(site: EmulatedSite, name: str) -> list[str]:
    path = site[name].directory.with_suffix(".acknowledged")
    return path.read_text().split() if path.exists() else []


def goes_on_writing(site: EmulatedSite, name: str) -> None:
    before = len(acknowledged(site, name))
    site.wait(f"{name} writes", lambda: len(acknowledged(site, name)) >= before + 3, name)


def set_up(site: EmulatedSite) -> None:
    site.wait_online(on="node1")
    site.everywhere("cd /etc/systemd/system; rm sys-kernel-config.mount modprobe@*; systemctl daemon-reload")  # masks
    site.everywhere("SYSTEMCTL_SKIP_SYSV=1 systemctl enable --now dlm")  # As the package leaves it.
    name = site.transcript("corosync-cmapctl -g totem.cluster_name", "node1").split()[-1]
    making = block("cluster-filesystems.md", "Create the filesystem")
    site.do(making.replacing({"mycluster": name, "/dev/sdb1": DISK}), "node1")
    lines = block("cluster-filesystems.md", "Enter the following in `crm configure`").replacing({"/dev/sdb1": DISK})
    assert "WARNING" not in site.transcript("crm configure load update -", "node1", stdin=POWER + lines.text)
    for each in site.names:
        site.says("cat /proc/mounts", "/srv/data gfs2", on=each)
    assert_no_failover_problem(lambda line: site.ask(line, "node1"))


def lose(site: EmulatedSite, lost: str, survivor: str) -> None:
    """Locks that the survivor has already stay its own: what has to wait is a file that the other one wrote last."""
    site.do("echo first >/srv/data/its; sync /srv/data/its", lost)
    site.power.holds_back = True
    site[lost].freeze()
    site.wait("the device is asked", lambda: site.power.is_asked, survivor)
    site.says("dlm_tool ls; pgrep -af dlm_stonith", "wait fencing", "dlm_stonith", on=survivor)
    taken = site[survivor].directory.with_name("taken")
    site.do("setsid sh -c 'echo second >>/srv/data/its && touch /lab/taken' >/dev/null 2>&1 &", survivor)
    time.sleep(HELD_BACK_S)
    assert site.do("cat /sys/kernel/dlm/data/recover_status", survivor) == "0\n"
    assert not taken.exists(), "it is not written before the fencing"
    site.power.holds_back = False
    site.wait("it is written after the fencing", taken.exists, survivor)
    assert site.do("cat /srv/data/its", survivor) == "first\nsecond\n"
    goes_on_writing(site, survivor)
    assert "fence status" in site.transcript("dlm_tool dump", survivor)
    assert site.do("cat /sys/kernel/dlm/data/recover_status", survivor) != "0\n"
    assert "Failed" not in site.transcript("crm_mon -1rf", survivor), "no monitor timed out during the wait"


def test_writes_block_until_hung_node_is_fenced_and_none_is_lost() -> None:
    with emulated(2, packages=PACKAGES, disks=["data"], disk_mb=512, before=prepare, engine="corosync") as site:
        set_up(site)
        site.everywhere(WRITER)
        for name in site.names:
            goes_on_writing(site, name)
        lost, survivor = site.names  # the first is the DC
        lose(site, lost, survivor)

        site[lost].wait_boot(2)
        site.says("cat /proc/mounts", "/srv/data gfs2", on=lost)
        site.do("touch /run/enough; while [ -e /run/enough ]; do sleep 1; done", survivor)
        assert site.ask("systemctl is-active dlm", lost) == "inactive\n", "the cluster started DLM after the boot"
        written = {line for name in site.names for line in acknowledged(site, name)}
        for name in site.names:
            assert written <= set(site.do("cat /srv/data/lines", name).split())

        site.do("crm_resource -r storage-everywhere --meta -p target-role -v Stopped", survivor)
        site.everywhere("while pgrep -x dlm_controld; do sleep 1; done")
        assert site.everywhere("grep gfs2 /proc/mounts || true") == ["", ""]
        site.do(f"fsck.gfs2 -n {DISK}", survivor)
        assert "Failed" not in site.transcript("crm_mon -1rf", survivor)
        assert site.power.done == [("reboot", lost)]
