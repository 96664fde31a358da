"""Runs the SBD, NFS and DRBD wizards on emulated machines. They share one test, because booting takes minutes."""

import shlex

import pytest

from tests.lab.emulated_site import EmulatedSite, emulated
from tests.lab.failover_readiness import assert_no_failover_problem
from tests.lab.wizard_pages import Page, page
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.emulated, pytest.mark.timeout(9000)]
PACKAGES = ("nfs-kernel-server", "nfs-common", "rpcbind", "drbd-utils", "sbd", "fence-agents")
DISK = "/dev/disk/by-id/virtio-"
VERSIONS = {"3": "/srv/nfs", "4.2": "/"}
"""With the path that is mounted. The machines' root directories are overlays, through which NFSv4 can't lead to an
export: so that is the root itself, by fsid=0."""
DRBD_BY_HAND = """
cat >/etc/drbd.d/drbd0.res <<'END'
resource drbd0 {
    device /dev/drbd0;
    disk /dev/disk/by-id/virtio-drbd;
    meta-disk internal;
    disk { fencing resource-and-stonith; }
    handlers {
        fence-peer /usr/lib/drbd/crm-fence-peer.sh;
        after-resync-target /usr/lib/drbd/crm-unfence-peer.sh;
    }
    on node1 { address 192.0.2.1:7788; }
    on node2 { address 192.0.2.2:7788; }
}
END
drbdadm create-md drbd0
drbdadm up drbd0
"""
FIRST_SYNC = """
drbdadm wait-connect drbd0
drbdadm primary --force drbd0
mkfs -t ext4 /dev/drbd0
drbdsetup wait-sync /dev/drbd0
drbdadm secondary drbd0
"""
HOLDER = """
mkdir /mnt/{version}; mount -t nfs -o vers={version} 192.0.2.10:{path} /mnt/{version}
exec 9>>/mnt/{version}/{version}; flock 9
while sleep 1; do
    if echo line >&9 && sync /mnt/{version}/{version}; then echo written; else echo refused; fi
done >/run/{version}.log 2>&1 &
"""
"""A client that takes a lock once, and goes on writing. Where NFSv4 has lost the lock, its writes are refused."""


def follow(site: EmulatedSite, told: Page) -> None:
    for nodes, commands in told.steps:
        for name in site.names if nodes == "each" else site.names[:1]:
            asks = commands.startswith("crm sbd device add")
            site.do(f"echo y | script -qec {shlex.quote(commands)} /dev/null" if asks else commands, name)
    said = site.transcript(told.command, "node1")
    assert "WARNING" not in said, said


def fence_through_a_disk(site: EmulatedSite) -> None:
    instead = {"/dev/disk/by-id/scsi-1234-part1": f"{DISK}sbd"}
    follow(site, page("sbd", instead=instead))
    assert all(int(each) for each in site.everywhere(". /etc/default/sbd; echo $SBD_DELAY_START"))
    told = page("sbd", instead=instead)
    disk = {"/dev/disk/by-id/scsi-1-part1": f"{DISK}sbd"}
    manual = [
        *block("sbd.md", "Initialise the disk").replacing(disk).commands,
        *block("sbd.md", "To start SBD").commands,
        *block("sbd.md", "check that all nodes monitor the disk").commands,
        *block("sbd.md", "create the fence device").replacing(disk).commands,
    ]
    assert manual == [*(commands.strip() for _, commands in told.steps), told.command]


def serve(site: EmulatedSite) -> None:
    site.do("crm configure location first '/.*/' 1000: node1", "node1")
    site.do(f"mkfs.ext4 -q -E root_owner=65534:65534 {DISK}nfs", "node1")
    follow(site, page("nfsserver", instead={"/dev/sdb1": f"{DISK}nfs", " clientspec=": " fsid=0 clientspec="}))
    site.everywhere(DRBD_BY_HAND)
    site.do(FIRST_SYNC, "node1")
    site.everywhere("drbdadm down drbd0")
    follow(site, page("drbd", "filesystem:directory", "filesystem:fstype"))
    site.says("ip address; cat /proc/mounts", "192.0.2.10", "/srv/data", on="node1")
    site.do("crm configure rsc_defaults resource-stickiness=INFINITY", "node1")
    site.do("mkdir /run/rpcbind; rpcbind; rpc.statd --no-notify", "client")
    for version, path in VERSIONS.items():
        site.do(HOLDER.format(version=version, path=path), "client")
    site.do("echo first >/srv/data/file; sync /srv/data/file", "node1")


def has_everything(site: EmulatedSite, name: str, lines: str) -> None:
    """The client has its locks at this node and goes on, and the replicated disk has these lines."""
    site.says("ip address; cat /proc/mounts", "192.0.2.10", "/srv/data", on=name)
    assert site.do("cat /srv/data/file", name) == lines
    for version in VERSIONS:
        held = f'grep -c "POSIX.*WRITE.*:$(stat -c %i /srv/nfs/{version}) " /proc/locks'
        site.says(held, "1", on=name)
        before = site.do(f"cat /run/{version}.log", "client")
        site.says(f"cat /run/{version}.log", f"{before}written\n", on="client")
        assert set(before.split()) <= {"written"}


def is_whole(site: EmulatedSite, on: str) -> None:
    site.wait_online(on=on)
    site.says("cat /proc/drbd", "cs:Connected", "UpToDate/UpToDate", on=on)
    site.wait("the disk may be promoted anywhere", lambda: "drbd-fence" not in site.transcript("cibadmin -Q", on), on)
    status = site.transcript("crm cluster wait_for_startup 200; crm_mon -1rf", on)
    assert not any(word in status for word in ("Failed", "FAILED", "fail-count", "Stopped")), status
    assert_no_failover_problem(lambda line: site.ask(line, on))


def hang(site: EmulatedSite) -> None:
    # An emulated machine can reboot within sbd's msgwait. node1 would then rejoin in time to be promoted again.
    site.do("SYSTEMCTL_SKIP_SYSV=1 systemctl disable heartbeat; sync; systemctl kill --signal STOP heartbeat", "node1")
    has_everything(site, "node2", "first\n")
    site.do("echo second >>/srv/data/file; sync /srv/data/file", "node2")
    assert "crm-fence-peer.sh" in site.transcript("journalctl --grep 'INFO.*constraint'", "node2")
    site["node1"].wait_boot(2)
    site.do("until [ -S /run/systemd/private ]; do sleep 1; done; systemctl start heartbeat", "node1")
    is_whole(site, "node2")


def reboot(site: EmulatedSite) -> None:
    site.ask("systemctl reboot", "node2")
    has_everything(site, "node1", "first\nsecond\n")
    site["node2"].wait_boot(2)
    is_whole(site, "node1")
    assert site.ask("systemctl is-active nfs-server", "node2") == "inactive\n"
    site.do("attrd_updater --name written --update after-the-boot", "node2")
    assert [site[name].boots for name in site.names] == [2, 2]


def lose_sbd(site: EmulatedSite) -> None:
    """A node that could read no message any more is reset by its watchdog."""
    site.do("kill -STOP $(pgrep -x sbd)", "node2")
    site.wait("node2 is reset", lambda: "softdog: Initiating system reboot" in site["node2"].console(), "node1")


def test_nfs_locks_and_drbd_data_survive_sbd_fencing_and_reboot() -> None:
    with emulated(2, packages=PACKAGES, disks=["sbd", "nfs"], own_disks=["drbd"], client=True) as site:
        site.wait_online(on="node1")
        fence_through_a_disk(site)
        serve(site)
        has_everything(site, "node1", "first\n")
        is_whole(site, "node1")
        hang(site)
        reboot(site)
        lose_sbd(site)
