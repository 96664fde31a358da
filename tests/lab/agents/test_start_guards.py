"""Only the cluster starts a managed unit or mounts a shared disk, on members and remote nodes with a real systemd."""

import sys
from pathlib import Path

import pytest

from tests.lab.debian_site import machines
from tests.lab.plain_site import join_line

WATCHES = ("lrmd/systemd/", "crmd/daemon/guard_", "crmd/recorded/guard_plan.py", "ocf/Filesystem.py")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(900), pytest.mark.long(seconds=120, watches=WATCHES)]

SERVER = "[Service]\nExecStartPre=/bin/sh -c 'echo %n %H >>/lab/starts'\nExecStart=/bin/sleep infinity\n"
ENABLED = "[Install]\nWantedBy=multi-user.target\n"
UNITS = {
    "web.service": f"{SERVER}{ENABLED}Alias=www.service\n",
    "web.socket": f"[Socket]\nListenStream=/run/web\n{ENABLED}",
    "web.timer": f"[Timer]\nOnActiveSec=0\nAccuracySec=1ms\n{ENABLED}",
    "client.service": f"[Unit]\nWants=web.service\n[Service]\nExecStart=/bin/sleep infinity\n{ENABLED}",
    "all.service": "[Unit]\nWants=part@a\\x2db.service\n"
    f"[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n{ENABLED}",
    "part@.service": f"[Unit]\nPartOf=all.service\n{SERVER}",
    "local.service": f"[Service]\nExecStart=/bin/sleep infinity\n{ENABLED}",
}
RESOURCES = """\
property stonith-enabled=false
primitive web systemd:www op monitor interval=10s
primitive all systemd:all op monitor interval=10s
group site web all
location home site 100: node1
primitive local systemd:local op monitor interval=10s
clone locals local
"""
DISK = """\
property stonith-enabled=false
primitive data ocf:pacekeeper:Filesystem device=/dev/sdb1 directory=/srv/data fstype=ext4 op monitor interval=10s
location home data 100: node1
"""
GUARD = "/etc/systemd/system/{}.d/50-pacekeeper-guard.conf"


def install(site):
    """Install this checkout as pip would. The man pages go to a private copy of the virtual environment's share/."""
    share = f"{sys.prefix}/share"
    private = f"mount --bind /run/share {share}; {sys.prefix}/bin/pacekeeper install"
    site.everywhere(f"cp -a {share} /run/share; unshare -m sh -ec '{private}'")


def wait_guarded(site, unit, node):
    site.says(f"systemctl show -P Description {unit}", "only by the cluster", on=node)


def starts_by_hand(site, node):
    site.ask("systemctl start web", node)
    has_started = site[node].runs("web")
    site.do("systemctl stop web", node)
    return has_started


def test_only_the_cluster_starts_a_unit():
    with machines(3, units=UNITS) as site:
        install(site)
        site.form(("node1", "node2"), fencing=False)
        site.do("crm configure property stonith-enabled=false")
        site.do(f"pacekeeper {join_line(site.do('crm cluster add --remote node3'))} -y", "node3")
        site.everywhere("systemctl enable web web.socket web.timer client all local")
        site.configure(RESOURCES)
        site.wait_running_on("all", "node1")
        for node in ("node2", "node3"):
            wait_guarded(site, "web", node)
            site.reboot(node)
            site.do("systemctl start multi-user.target; curl -sm 1 --unix-socket /run/web http://web || true", node)
            assert site[node].runs("client")
            assert "Assertion failed" in site.ask("systemctl start web", node)
        site.wait("the nodes are back", lambda: site.where("locals") == site.names)
        site.settle()
        starts = (site.lab.directory / "starts").read_text().splitlines()
        assert starts == ["web.service node1", "part@ax2db.service node1"]  # The shell removes the backslash.
        site.everywhere(f"test ! -e {GUARD.format('local.service')}; systemctl stop web.socket web.timer")
        site.do("systemctl restart web", "node1")

        # A package script's start is skipped, and does not fail.
        site.do("cd /var/lib/dpkg/updates; touch tmp.i; systemctl start web; rm tmp.i", "node2")
        assert not site["node2"].runs("web")

        site.do("crm cluster stop", "node2")
        site.do(site.ask("systemctl status web", "node2").splitlines()[0].partition("override this: ")[2], "node2")
        assert starts_by_hand(site, "node2")
        site.do("crm cluster start", "node2")
        site.wait_online("node1", "node2")
        site.settle()
        assert not starts_by_hand(site, "node2")

        for lift, restore in (
            ("configure property maintenance-mode=true", "configure property maintenance-mode=false"),
            ("resource maintenance site on", "resource maintenance site off"),
            ("resource unmanage site", "resource manage site"),
        ):
            site.do(f"crm -w {lift}", "node2")
            assert (starts_by_hand(site, "node2"), starts_by_hand(site, "node3")) == (True, True), lift
            site.do(f"crm -w {restore}", "node2")
            for node in ("node2", "node3"):
                wait_guarded(site, "web", node)
                assert not starts_by_hand(site, node), restore

        site.do("crm -w resource move site node3")
        assert [node for node in site.names if site[node].runs("web")] == ["node3"]
        assert not starts_by_hand(site, "node1")
        site.assert_nothing_failed()

        site.do("crm cluster stop; mv /usr/sbin/pacekeeper /root", "node2")
        assert starts_by_hand(site, "node2")
        site.do("/root/pacekeeper uninstall; test ! -e /etc/systemd/system/web.service.d", "node2")
        assert starts_by_hand(site, "node2")

        site.do("crm -F -w configure delete site web all", "node1")
        for node in ("node1", "node3"):
            assert starts_by_hand(site, node)
            site.says("ls /etc/systemd/system/web.service.d", "No such file", on=node)


def test_a_shared_disk_is_mounted_on_one_node():
    with machines(2) as site:
        install(site)
        site.form(fencing=False)
        disk = site.lab.shared_disk()
        number = Path(f"/sys/block/{Path(disk).name}/dev").read_text().replace(":", " ")
        site.everywhere(f"mknod /dev/sdb1 b {number}")

        def mounted():
            return [node for node in site.names if site[node].mounted(disk)]

        # The machine's own mount is left alone, and blocks the resource.
        site.do("echo /dev/sdb1 /mnt ext4 defaults >/etc/fstab; mount /mnt", "node2")
        site.configure(DISK)
        site.says("crm_mon -1", "/etc/fstab mounts /dev/sdb1 on /mnt")
        site.settle()
        assert mounted() == ["node2"]
        site.do("umount /mnt; : >/etc/fstab; crm -w resource cleanup data", "node2")
        assert mounted() == ["node1"]

        # Another resource's mount is not removed.
        site.configure("primitive twin Filesystem device=/dev/sdb1 directory=/b fstype=ext4 meta target-role=Stopped")
        site.settle()
        site.assert_nothing_failed()
        site.do("crm configure delete twin")

        site.do("crm -w resource stop data; mount /dev/sdb1 /mnt; crm resource start data", "node2")
        site.wait_running_on("data", "node1")
        assert mounted() == ["node1"]

        site.do("echo '/dev/sdb1 /srv/data ext4 defaults 0 2' >/etc/fstab", "node2")
        site.says(f"cat {GUARD.format('systemd-fsck@dev-sdb1.service')}", "Condition", on="node2")

        # In a container, systemd ignores the entries of /etc/fstab whose device is in /dev.
        site.everywhere(f"mknod /srv/disk b {number}")
        site.do("crm -w resource param data set device /srv/disk")
        site.do("echo /srv/disk /srv/data ext4 defaults >/etc/fstab; systemctl daemon-reload", "node2")
        site.wait("the entry is guarded", lambda: "fsck" not in site.do("ls /etc/systemd/system", "node2"))
        wait_guarded(site, "srv-data.mount", "node2")
        site.reboot("node2")
        site.wait_online()
        site.do("crm -w configure property maintenance-mode=true; systemctl start srv-data.mount", "node2")
        assert mounted() == ["node1"]
        site.do("crm -w configure property maintenance-mode=false; crm -w resource move data node2", "node2")
        assert mounted() == ["node2"]
        site.do("crm -w resource stop data; crm configure delete data")
        site.wait("the guard is gone", lambda: "srv-data" not in site.do("ls /etc/systemd/system", "node2"))
        site.reboot("node2")
        assert mounted() == ["node2"]
