"""Resources stop in order and fail over for every way of shutting down, rebooting or updating a node."""

import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

import pytest

from lab.outage import Recording
from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read
from tests.lab import debian_package
from tests.lab.debian_site import Site, cluster, machines

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

WATCHED = (
    "manage/installation/system/",
    "packages/",
    "heartbeat/heartbeat.service",
    "heartbeat/systemd_unit.py",
    "lrmd/systemd/",
)
ADDRESS = "172.16.20.80"
IN_ORDER = ["disk", "db", "queue", "web"]
"""Agents of the classes ocf, systemd, lsb and systemd."""


def note(name: str, what: str) -> str:
    """A unit's command that writes a line as the lab's agent does."""
    return f"""/bin/sh -c 'echo "$$(cut -d" " -f1 /proc/uptime) %H {name} {what}" >>/lab/journal'"""


def service(name: str, command: str = "/bin/sleep infinity", stop_s: int = 0) -> str:
    return (
        f"[Service]\nExecStartPre={note(name, 'start-begin')}\nExecStart={command}\n"
        f"ExecStartPost={note(name, 'start-end')}\nExecStop={note(name, 'stop-begin')}\n"
        f"ExecStop=/bin/sleep {stop_s}\nExecStopPost={note(name, 'stop-end')}\n"
    )


def needed(name: str, before: str, start: str = "/bin/true", stop: str = "/bin/true") -> dict[str, str]:
    """What services and the cluster need until they are done."""
    unit = (
        f"[Unit]\nBefore={before}\nWants={before}\n[Service]\nType=oneshot\nRemainAfterExit=yes\n"
        f"ExecStart={start}\nExecStop={note(name, 'gone')}\nExecStop={stop}\n"
    )
    return {f"{name}.service": unit, f"multi-user.target.d/{name}.conf": f"[Unit]\nWants={name}.service\n"}


UNITS = {
    "db.service": service("db"),
    "queue.service": service("queue"),
    "web.service": service("web", "/usr/bin/python3 -m http.server 80 --directory /srv", stop_s=3),
    **needed("cable", "network.target", "/sbin/ip link set eth0 up", "/sbin/ip link set eth0 down"),
    **needed("shares", "remote-fs.target"),
    # Its end has systemd look again at all that waits.
    "other.service": "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\nExecStop=/bin/sleep 1\n",
    "multi-user.target.d/other.conf": "[Unit]\nWants=other.service\n",
    "dbus.service.d/note.conf": f"[Service]\nExecStopPost={note('bus', 'gone')}\n",
    "systemd-logind.service": None,
}
INIT_SCRIPT = """\
#!/bin/sh
### BEGIN INIT INFO
# Provides:          queue
# Default-Start:     2 3 4 5
# Default-Stop:      0 1 6
# Short-Description: hands everything to systemd, as Debian's scripts do
### END INIT INFO
. /lib/lsb/init-functions
exit 1
"""
CONFIGURATION = f"""\
primitive disk ocf:lab:Logged params lab=/lab op monitor interval=10s timeout=60s
primitive db systemd:db op monitor interval=10s timeout=60s
primitive queue lsb:queue op monitor interval=10s timeout=60s
primitive web systemd:web op monitor interval=10s timeout=60s
primitive address ocf:heartbeat:IPaddr2 params ip={ADDRESS} cidr_netmask=16 op monitor interval=10s timeout=60s
group site {" ".join(IN_ORDER)} address
rsc_defaults resource-stickiness=100
op_defaults timeout=60s
"""
AS_UPDATES = """\
cd /lab/updates
for package in *.deb; do
    dpkg-deb --raw-extract "$package" files; sed -i 's/^Version: .*/&+later/' files/DEBIAN/control
    dpkg-deb -Znone --build files "$package"; rm -r files
    { dpkg-deb --field "$package"; echo "Filename: ./$package"; echo "Size: $(stat -c %s "$package")"
      echo "SHA256: $(sha256sum <"$package" | cut -d' ' -f1)"; echo; } >>Packages
done
"""
"""Makes an archive of packages, each with a later version."""
UPDATES_COME_BY_THEMSELVES = """\
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/docker-*
echo 'deb [trusted=yes] file:/lab/updates ./' >/etc/apt/sources.list
dpkg --force-unsafe-io --install /lab/updaters/*.deb
echo '$nrconf{restart} = "a";' >/etc/needrestart/conf.d/always.conf
cat >/etc/apt/apt.conf.d/90updates <<END
APT::Periodic::Update-Package-Lists "always";
APT::Periodic::Unattended-Upgrade "always";
APT::Sandbox::User "root";
Dpkg::Options { "--force-unsafe-io"; };
Unattended-Upgrade::Origins-Pattern { "origin=*"; };
Unattended-Upgrade::MinimalSteps "false";
END
"""


def give_script(site: Site) -> None:
    for name in site.names:
        site.do("cat >/etc/init.d/queue; chmod 755 /etc/init.d/queue", name, stdin=INIT_SCRIPT)


class Watch:
    """What the agents note and the client sees."""

    def __init__(self, site: Site, client: Recording) -> None:
        self.site = site
        self._client = client

    def holder(self) -> str:
        """The node that serves, once all are back and at rest."""
        self.site.wait_online()
        self.site.settle()
        since = boottime_ms()
        self.site.wait("the page is there", lambda: self._client.answering("page", since))
        return self.site.wait_running("address")

    def since(self, count: int) -> list[tuple[str, str, str]]:
        return [(entry.node, entry.resource, entry.what) for entry in read(self.site.lab.journal)[count:]]

    def moves(self, act: Callable[[Site, str], object]) -> str:
        """The node that serves goes down by `act`, and comes back; returns its name."""
        node = self.holder()
        (other,) = set(self.site.names) - {node}
        count = len(self.since(0))
        act(self.site, node)
        assert self.holder() == other
        noted = self.since(count)
        expected = [(node, name, what) for name in reversed(IN_ORDER) for what in ("stop-begin", "stop-end")]
        expected += [(other, name, what) for name in IN_ORDER for what in ("start-begin", "start-end")]
        assert [line for line in noted if line[1] in IN_ORDER] == expected
        before_the_last_stop = noted[: noted.index((node, IN_ORDER[0], "stop-end"))]
        assert not [line for line in before_the_last_stop if line[2] == "gone"], noted
        status = self.site.do("crm_mon -1f --include=fencing")
        assert not any(word in status for word in ("Failed", "fail-count", "Fencing History")), status
        self.site.says("systemctl is-active heartbeat pacemaker corosync | xargs", "active active active", on=node)
        return node

    @contextmanager
    def nothing_moves(self) -> Iterator[None]:
        pid = "systemctl show heartbeat -p MainPID"
        node, before, count = self.holder(), self.site.everywhere(pid), len(self.since(0))
        yield
        assert (self.holder(), self.site.everywhere(pid), self.since(count)) == (node, before, [])


@contextmanager
def watched(site: Site) -> Iterator[Watch]:
    with site.client(ADDRESS) as client:
        yield Watch(site, client)


def power_off(site: Site, node: str) -> None:
    site.power_off(node)
    site.boot(node)


def power_button(site: Site, node: str) -> None:
    """What logind does when it is pressed."""
    login = "org.freedesktop.login1"
    site.power_off(node, f"busctl call {login} /org/freedesktop/login1 {login}.Manager PowerOff b false")
    site.boot(node)


def soft_reboot(site: Site, node: str) -> None:
    """All units stop and start again; kernel, process 1 and /run stay."""
    began = "systemctl show basic.target -p ActiveEnterTimestampMonotonic --value"
    before = int(site.do(began, node))
    site.do("systemctl soft-reboot", node)

    def has_begun() -> bool:
        # systemd stops all processes before it ends them; nsenter then stops itself, and nobody lets it go on.
        with suppress(subprocess.TimeoutExpired):
            now = site[node].run(began.split(), check=False, timeout=10).stdout.strip()
            return now.isdigit() and int(now) > before
        return False

    site.wait("it has begun anew", has_begun)


def restart(site: Site, node: str) -> None:
    assert f"heartbeat is started on {node}" in site.do("heartbeat restart", node)


def stop_by_pcs(site: Site, node: str) -> None:
    site.do("pcs cluster stop --force", node)
    assert site.ask("systemctl is-active heartbeat pacemaker corosync", node).split() == ["inactive"] * 3
    site.do("pcs cluster start", node)


def update_and_go_down(watch: Watch) -> None:
    """The package comes again under running nodes; then each is powered off, and rebooted."""
    with watch.nothing_moves():
        watch.site.install()
    for act in (power_off, Site.reboot):
        assert {watch.moves(act), watch.moves(act)} == set(watch.site.names)


@pytest.mark.long(seconds=200, watches=(*WATCHED, "heartbeat/command.py"))
def test_new_nodes_stop_resources_in_order_for_each_kind_of_shutdown() -> None:
    with cluster(2, packages=["pcs"], units=UNITS) as site, watched(site) as watch:
        give_script(site)
        site.configure(CONFIGURATION)
        update_and_go_down(watch)
        for act in (power_button, restart, stop_by_pcs):
            watch.moves(act)


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_soft_reboot_stops_resources_in_order() -> None:
    # What the lab has mounted is a machine's one disk, and stays. The next systemd gets no arguments.
    kept = {"mount.d/kept.conf": "[Unit]\nDefaultDependencies=no\n"}
    with machines(2, units={**UNITS, **kept}) as site, watched(site) as watch:
        site.everywhere("systemctl set-default multi-user.target")
        if "soft-reboot" not in site.do("systemctl --help"):  # it came with systemd 254
            debian_package.fetch(site.lab.directory / "newer", "systemd", backports=True)
            site.everywhere("dpkg --force-unsafe-io --auto-deconfigure --install /lab/newer/*.deb")
        give_script(site)
        site.install()
        site.form()
        site.configure(CONFIGURATION)
        assert {watch.moves(soft_reboot), watch.moves(soft_reboot)} == set(site.names)


@pytest.mark.long(seconds=120, watches=WATCHED)
def test_an_unattended_update_moves_nothing_and_disables_no_node() -> None:
    others = ("heartbeat", "pacemaker", "corosync", "pcs")
    with cluster(2, packages=["pcs"], units=UNITS) as site, watched(site) as watch:
        debian_package.fetch(site.lab.directory / "updaters", "unattended-upgrades", "needrestart")
        debian_package.fetch(site.lab.directory / "updates", *others)
        shutil.copy(debian_package.current(), site.lab.directory / "updates")
        site.do(AS_UPDATES)
        site.everywhere(UPDATES_COME_BY_THEMSELVES)
        give_script(site)
        site.configure(CONFIGURATION)
        with watch.nothing_moves():
            site.everywhere("/usr/lib/apt/apt.systemd.daily")
            versions = site.everywhere(f"dpkg-query --show pacekeeper {' '.join(others)}")
        assert [each.count("+later") for each in versions] == [5, 5], site.do("cat /var/log/unattended-upgrades/*")
        watch.moves(Site.reboot)


@pytest.mark.long(seconds=180, watches=(*WATCHED, "manage/importers/pacemaker_and_heartbeat/"))
@pytest.mark.skipif(
    not (shutil.which("pacemakerd") and shutil.which("corosync")), reason="needs Pacemaker and Corosync"
)
def test_adopted_nodes_stop_resources_in_order() -> None:
    with machines(2, packages=["crmsh"], units=UNITS) as site, watched(site) as watch:
        give_script(site)
        nodes = "".join(
            f"node {{\nname: {name}\nnodeid: {number}\nring0_addr: {site[name].address}\n}}\n"
            for number, name in enumerate(site.names, 1)
        )
        site.everywhere(f"""\
rm -rf /var/lib/pacemaker/cib/* /var/lib/corosync/*
printf %256s a-secret-of-the-lab >/etc/corosync/authkey
cat >/etc/corosync/corosync.conf <<END
totem {{\nversion: 2\ncluster_name: shop\ntoken: 12000\ncrypto_cipher: aes256\ncrypto_hash: sha256\n}}
nodelist {{\n{nodes}}}
quorum {{\nprovider: corosync_votequorum\ntwo_node: 1\nwait_for_all: 0\n}}
END
systemctl enable --now corosync pacemaker""")
        site.install()
        site.wait_online()
        site.do("crm -F configure load update -", stdin=f"property stonith-enabled=false\n{CONFIGURATION}")
        site.wait_running("address")
        count = len(watch.since(0))
        for name in site.names:
            site.do("pacekeeper crm cluster adopt -y", name)
        site.wait_online()
        site.do("crm maintenance off")
        assert watch.since(count) == []
        update_and_go_down(watch)
