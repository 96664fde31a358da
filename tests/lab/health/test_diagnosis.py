"""Faults of real services and nodes under systemd are identified from another node, without ssh.

node1 and node2 are members, and node3 is a remote node. The faults of bundles are in test_diagnosis_of_bundles.py.
"""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.lab.debian_site import Site, machines
from tests.lab.diagnosis import NO_FIREWALL, assert_identified, firewall
from tests.lab.health.test_health_diagnosis_on_debian import DATA, DATABASE, DISK, SETTINGS
from tests.lab.plain_site import DEADTIME_S

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(
        seconds=60, watches=("manage/health/node_checks/", "lrmd/agent_error_output.py", "lrmd/failed_service_logs.py")
    ),
]

PROXY = "primitive proxy systemd:haproxy op monitor interval=2s\n"
VIP = "172.16.20.200"
ADDRESS = f"primitive vip IPaddr2 ip={VIP} cidr_netmask=16 op monitor interval=2s\n"
LOGS, STATE = "/var/log/pacekeeper", "/var/lib/pacekeeper"
PROXY_SETTINGS = "/etc/haproxy/haproxy.cfg"


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with machines(3, packages=["haproxy", "postgresql-15", "resource-agents"]) as site:
        site.everywhere("systemctl disable --now haproxy postgresql")
        site.do(f"printf 'frontend web\\n  bind :8080\\n' >>{PROXY_SETTINGS}", "node2")
        for directory in (LOGS, STATE):
            site.do(f"mkdir -p {directory}; mount -t tmpfs -o size=32m,mode=755 small {directory}", "node2")
        site.install()
        site.form(["node1", "node2"])
        join = re.search(r"crm cluster join .*", site.do("crm cluster add --remote node3"))[0]
        site.do(f"pacekeeper {join} -y", "node3")
        site.says("crm_mon -1", "RemoteOnline")
        site.configure("location connection node3 100: node1")
        number = Path("/sys/block", Path(site.lab.shared_disk(100)).name, "dev").read_text().replace(":", " ")
        site.do(f"mknod {DISK} b {number}\nmount {DISK} /mnt; cp -a {DATA}/. /mnt; umount /mnt", "node2")
        site.do(f"sed -i 's/^max_connections.*/max_connections = 5/' {SETTINGS}/postgresql.conf", "node2")
        yield site


@contextmanager
def service(site: Site, lines: str, node: str) -> Iterator[None]:
    """Configure resources that can run on one node only, and remove them afterwards."""
    names = re.findall(r"^(?:primitive|group) (\S+)", lines, re.MULTILINE)
    only = f"location only {names[-1]} resource-discovery=exclusive 100: {node}\n"
    site.do("crm -F configure load update -", stdin=lines + only)
    site.settle()
    try:
        yield
    finally:
        site.do(f"crm resource stop {names[-1]}")
        site.settle()
        site.do(f"crm -F configure delete only {' '.join(reversed(names))}; crm resource cleanup")
        site.settle()


@contextmanager
def fault(site: Site, node: str, inject: str, repair: str = "true") -> Iterator[None]:
    site.do(inject, node)
    try:
        yield
    finally:
        site.do(repair, node)


def appended(site: Site, path: str, line: str):
    return fault(site, "node2", f"echo '{line}' >>{path}", f"sed -i '$d' {path}")


def test_port_is_taken(site):
    listen = "systemd-run --unit=other --service-type=forking busybox httpd -p 8080"
    with fault(site, "node2", listen, "systemctl stop other"), service(site, PROXY, "node2"):
        assert_identified(site.lab, "Address already in use")


def test_typo_in_the_settings_of_a_unit(site):
    with appended(site, PROXY_SETTINGS, "  maxcon 5"), service(site, PROXY, "node2"):
        assert_identified(site.lab, "unknown keyword 'maxcon'")


def test_unit_is_masked(site):
    with fault(site, "node2", "systemctl mask haproxy", "systemctl unmask haproxy"), service(site, PROXY, "node2"):
        assert_identified(site.lab, "masked")


def test_process_is_killed(site):
    with service(site, PROXY, "node2"), fault(site, "node2", "systemctl kill --kill-whom=main -s KILL haproxy"):
        assert_identified(site.lab, "signal|KILL")


def test_address_is_deleted_on_the_remote_node(site):
    with service(site, ADDRESS, "node3"), fault(site, "node3", f"ip address del {VIP}/16 dev eth0"):
        assert_identified(site.lab, r"vip has failed on node3.*monitor")


def test_address_is_duplicated_on_the_remote_node(site):
    add, delete = (f"ip address {verb} {VIP}/16 dev eth0" for verb in ("add", "del"))
    with service(site, ADDRESS, "node2"), fault(site, "node3", add, delete):
        assert_identified(site.lab, "vip is running on node3 outside cluster control")


def test_interface_is_missing(site):
    with service(site, ADDRESS.replace(" op ", " nic=bond7 op "), "node2"):
        assert_identified(site.lab, "bond7")


def test_disk_is_full_on_the_remote_node(site):
    disk = "primitive data Filesystem device=none directory=/data fstype=tmpfs options=size=1m op monitor interval=9s\n"
    with service(site, disk, "node3"), fault(site, "node3", "mountpoint /data; head -c 1M /dev/zero >/data/filler"):
        assert_identified(site.lab, "/data of data on node3 is full")


def test_database_is_out_of_connections(site):
    client = 'until psql -c "select pg_sleep(900)" 2>&1 | grep -v "too many"; do :; done'
    clients = f"for n in 1 2 3 4 5; do systemd-run --collect --uid=postgres sh -c '{client}'; done"
    with service(site, DATABASE, "node2"), fault(site, "node2", clients):
        assert_identified(site.lab, "too many clients already")


def test_typo_in_the_settings_of_the_database(site):
    with appended(site, f"{SETTINGS}/postgresql.conf", "work_men = 4MB"), service(site, DATABASE, "node2"):
        assert_identified(site.lab, "work_men")


def test_disk_of_the_database_turns_read_only(site):
    with service(site, DATABASE, "node2"), fault(site, "node2", f"mountpoint {DATA}; mount -o remount,abort {DATA}"):
        assert_identified(site.lab, f"{DATA} of disk on node2 is read-only")


def filled(site: Site, directory: str):
    return fault(site, "node2", f"head -c 33M /dev/zero >{directory}/filler || true", f"rm {directory}/filler")


def test_log_disk_is_full(site):
    with filled(site, LOGS):
        assert_identified(site.lab, f"{LOGS} on node2 is full")


def test_cib_disk_is_full(site):
    with filled(site, STATE):
        assert_identified(site.lab, f"{STATE}/cib on node2 is full|node2 .*disk is full")


def test_authkeys_is_replaced(site):
    keys = "/etc/ha.d/authkeys"
    replace = f"cp -p {keys} keys; printf 'auth 1\\n1 aes256-gcm {'5a' * 32}\\n' >{keys}"
    with fault(site, "node2", replace, f"cp -p keys {keys}"):
        assert_identified(site.lab, "authkeys.*node2|node2.*authkeys")


def test_cluster_is_disabled_on_a_member(site):
    with fault(site, "node2", "systemctl disable heartbeat", "systemctl enable heartbeat"):
        assert_identified(site.lab, "heartbeat.service is disabled on node2")


def test_bmc_rejects_the_password(site):
    agent = "/usr/sbin/fence_lab"
    rejection = 'sys.exit("Failed: wrong password")'
    broken = f"cp -p {agent} agent; sed -i 's/^    if .socket. not in/    {rejection}\\n&/' {agent}"
    with fault(site, "node2", broken, f"cp -p agent {agent}; crm cluster fence-test || true"):
        site.ask("crm cluster fence-test")  # stands for the daily test
        assert_identified(site.lab, "node2.*wrong password")


def test_remote_daemon_is_disabled_and_the_node_reboots(site):
    repair = "systemctl enable --now pacekeeper-remoted.service"
    with fault(site, "node3", "systemctl disable pacekeeper-remoted", repair):
        assert_identified(site.lab, "pacekeeper-remoted.service is disabled on node3")
        site.reboot("node3")
        assert_identified(site.lab, f"node3 is up, .* stopped or disabled.*'{repair}' on node3")
    site.says("crm_mon -1", "RemoteOnline")


def test_firewall_blocks_the_remote_port(site):
    site.lab.fencing_lies_first = 100  # a reset would remove the rule, unlike a permanent one
    with fault(site, "node3", firewall("input", "tcp dport 3121 drop"), NO_FIREWALL):
        site.says("crm_mon -1", "port 3121")
        assert_identified(site.lab, "node3 answers ping .* port 3121: a firewall")
    site.lab.fencing_lies_first = 0
    site.do("crm resource cleanup node3")
    site.says("crm_mon -1", "RemoteOnline")


def test_large_packets_are_dropped(site):
    with fault(site, "node2", firewall("input", "meta length > 1400 drop"), NO_FIREWALL):
        assert_identified(site.lab, r"drops packets of 1500 bytes between node\d and node\d")


def test_node_freezes_for_most_of_the_deadtime(site):
    site["node2"].pause()
    time.sleep(DEADTIME_S * 0.6)
    site["node2"].resume()
    assert_identified(site.lab, "node2 stalled")
