"""Upgrades released packages under a client's load, with the upgrade check and the command of upgrade.md."""

import json
import sys
from contextlib import contextmanager

import pytest

from tests.lab import debian_package
from tests.lab.debian_site import machines
from tests.lab.manual_service import starts
from tests.lab.released import RELEASES
from tests.lab.upgrades.test_upgrade_page import versions
from tests.manual import block

WATCHED = ("docs/user/upgrade.md", "packages/", "host/rolling_restart/", "host/health/upgrade/", "ocf/IPaddr2.py")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

V0_1, V1_0 = RELEASES[2:4]
AT_BOOT, ONLY = ADDRESSES = ("172.16.20.100", "198.51.100.5")
"""Two virtual IPs that look permanent: one is in the boot configuration, and one is its interface's only address."""
PUBLIC_LINK = """\
ip link add pub0 up type veth peer name far; ip link set far up arp off; ip route add 198.51.100.0/28 dev pub0
"""
BOOT_CONFIGURATION = f"""\
mkdir -p /etc/network
printf 'auto eth0:0\\niface eth0:0 inet static\\n address {AT_BOOT}/16\\n' >/etc/network/interfaces
"""
NODE_OPTION = """\
mkdir -p /etc/systemd/system/heartbeat.service.d; echo PCMK_node_start_state={} >/etc/default/adopted
printf '[Service]\\nEnvironmentFile=-/etc/default/adopted\\n' >/etc/systemd/system/heartbeat.service.d/adopted.conf
systemctl daemon-reload
"""
MONITOR = "op monitor interval=10s timeout=60s"
SERVICE = f"""\
primitive listed ocf:pacekeeper:IPaddr2 ip={AT_BOOT} {MONITOR}
primitive only ocf:pacekeeper:IPaddr2 ip={ONLY} nic=pub0 {MONITOR}
primitive web ocf:pacekeeper:anything binfile=/usr/bin/python3 cmdline_options="-m http.server -d /srv 80" {MONITOR}
primitive one ocf:lab:Logged lab=/lab {MONITOR}
primitive db ocf:pacekeeper:Stateful {MONITOR} op monitor interval=9s timeout=60s role=Promoted
clone dbs db meta promotable=true
group service listed only web one
location home service 100: node1
order primary-first Mandatory: dbs:promote service:start
"""
"""Any stop or demotion would also stop `one`, which the lab's journal records."""
CLIENT = """
import http.client, os, sys, time
os.chdir(sys.argv[1])
while not os.path.exists("enough"):
    for address in sys.argv[2:]:
        try:
            connection = http.client.HTTPConnection(address, timeout=20)
            connection.request("GET", "/")
            result = connection.getresponse().status
        except Exception as error:
            result = repr(error)
        with open("requests", "a") as log:
            print(address, result, file=log)
    time.sleep(0.1)
"""
"""Unlike `lab.probe`, this client does not count a slow answer on a busy host as a failure."""


@contextmanager
def no_failed_request(site):
    client = site.lab.client
    client.boot()
    client.run(["ip", "route", "add", ONLY, "via", AT_BOOT])
    site.says("ss -ltn", ":80 ")
    log = site.lab.directory / "requests"
    with client.spawn([sys.executable, "-c", CLIENT, str(log.parent), *ADDRESSES]) as process:
        try:
            site.wait("the client has begun", lambda: log.exists() or process.poll())
            assert process.poll() is None
            yield
            assert process.poll() is None
        finally:
            (site.lab.directory / "enough").touch()
    assert set(log.read_text().splitlines()) == {f"{address} 200" for address in ADDRESSES}


def installation(site, package):
    return f"dpkg --force-unsafe-io --install {site.bring(package)}"


def findings(site, command):
    document = json.loads(site.ask(f"{command} 2>/dev/null"))
    return {(each["code"], each["level"]) for each in document["findings"] if each["code"].startswith("upgrade.")}


def assert_addresses_move(site):
    site.do("crm -w node standby node1")
    site.wait_running("one", but_on="node1")
    assert [name for address in ADDRESSES for name in site.names if site[name].has_address(address)] == ["node2"] * 2


@pytest.mark.long(seconds=200, watches=WATCHED)
@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
@pytest.mark.parametrize("commit", [V0_1, V1_0], ids=lambda commit: commit[:8])
def test_no_request_fails(commit, engine):
    with machines(packages=["corosync"] if engine == "corosync" else []) as site:
        site.everywhere(PUBLIC_LINK + ("systemctl disable --now corosync" if engine == "corosync" else ""))
        site.install(package=debian_package.of_release(commit))
        site.form(engine=engine)
        site.configure(SERVICE)
        assert site.wait_running("one") == "node1"
        site.do(BOOT_CONFIGURATION)
        site.everywhere(NODE_OPTION.format("standby"))
        old, install = versions(site), installation(site, debian_package.current())
        with no_failed_request(site):
            assert f"{AT_BOOT} of listed is also in /etc/network/interfaces" in site.do(install)
            assert "node2 has no upgrade check" in site.ask("crm cluster upgrade-check")
            site.do(install, "node2")
            assert site.everywhere("pacekeeper compatibility") == ["0.1\n" if commit == V0_1 else "1.0\n"] * 2
            site.do(block("upgrade.md", "Check all members"))
            site.do(block("upgrade.md", "Then restart the members"))
            assert "restored standby" not in site.do("crm cluster rolling-restart --status")
            assert len(versions(site) | old) == 2
            assert versions(site).isdisjoint(old)
            assert findings(site, "crm cluster health --json") == set()
            if commit == V1_0:
                older = site.bring(debian_package.of_release(V1_0))
                site.do(block("upgrade.md", "## Downgrading").replacing({"/root/older.deb": older}))
                assert versions(site) == old
        assert (starts(site), site.lab.fencings) == (1, [])
        assert_addresses_move(site)


REJECTED = f"""\
primitive data ocf:pacekeeper:Filesystem device=/lab/disk directory=/data fstype=ext4 options=ro,loop {MONITOR}
clone readers data
location no-loop-devices readers rule -inf: defined #uname
primitive system ocf:pacekeeper:Filesystem device=tmpfs directory=/efi fstype=tmpfs {MONITOR}
location home system 100: node1
primitive listed ocf:pacekeeper:IPaddr2 ip={AT_BOOT} {MONITOR}
location away listed inf: node2
primitive spare stonith:fence_lab socket=/lab/power pcmk_host_list=node2 action=off
"""
LEVELS = "".join(
    f'<fencing-level id="by-{each}" target="node2" index="1" devices="{each}"/>' for each in ("power", "spare")
)


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_the_check_finds_what_the_new_version_rejects():
    with machines() as site:
        site.install(package=debian_package.of_release(V0_1))
        site.form()
        site.do("truncate -s 8M /lab/disk; mkfs.ext4 -q /lab/disk")
        site.do("crm -F configure load update -", stdin=REJECTED)
        site.do(f"cibadmin -C -o configuration -X '<fencing-topology>{LEVELS}</fencing-topology>'")
        site.wait("the resources run", lambda: site.where("system") and site.where("listed"))
        site.do(BOOT_CONFIGURATION + NODE_OPTION.format("sleeping"))
        old = versions(site)

        for output in site.everywhere(installation(site, debian_package.current())):
            assert "Do not restart this node" in output
        harmful = {f"upgrade.{each}" for each in ("start", "probe", "cannot-start", "fencing-levels", "boot-address")}
        warning = ("upgrade.fencing-action", "risk")
        assert findings(site, "pacekeeper upgrade-check --json") == {warning, *((each, "wrong") for each in harmful)}
        assert findings(site, "crm cluster health --json") == {warning, *((each, "risk") for each in harmful)}
        assert "/etc/default/adopted:1: invalid" in site.ask("heartbeat restart")
        site.do(NODE_OPTION.format("default"))
        site.do("crm -w -F configure delete data listed")  # The health check would stop the run first.
        for options in ("", "--no-downtime"):
            assert "is a system directory" in site.ask(f"crm cluster rolling-restart -y {options}")
        assert (versions(site), site.where("system")) == (old, ["node1"])

        site.do("heartbeat stop", "node2")
        assert "upgrade check" not in site.do(installation(site, debian_package.current()), "node2")
