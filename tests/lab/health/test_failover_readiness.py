"""Health, asked on the active node, names each fault of the passive node. The services are Debian's own programs."""

import json
import re
from pathlib import Path

import pytest

from tests.drivers.testbed.bmcs import simulated_bmcs
from tests.lab.debian_site import cluster
from tests.lab.health.passive_node_faults import FAULTS
from tests.unit.manage.failover_readiness.certificates import certificate_and_key

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1800),
    pytest.mark.long(seconds=150, watches=("manage/health/failover_readiness/", "ipc/system/read_only_process.py")),
]

PACKAGES = ["apache2", "nginx", "haproxy", "postgresql-15", "resource-agents", "fence-agents", "ipmitool", "openipmi"]
DATA = "/var/lib/postgresql/15/main"
FRONT = """\
ip link show front || ip link add front type veth peer name back
ip link set front up; ip link set back up
ip address replace 192.0.2.$(hostname | tr -d a-z)/24 dev front
"""
PREPARE = r"""
systemctl disable --now apache2 nginx haproxy postgresql; systemctl stop postgresql@15-main; systemctl reset-failed
sh /lab/front; cp /lab/site.crt /lab/site.key /etc/ssl; rm -rf /run/apache2 /run/lock/apache2 /var/log/nginx/*
a2enmod -q ssl; a2ensite -q default-ssl
sed -i 's,/etc/ssl/certs/.*pem,/etc/ssl/site.crt,; s,/etc/ssl/private/.*key,/etc/ssl/site.key,' \
    /etc/apache2/sites-available/default-ssl.conf
echo 'server { listen 198.51.100.10:8443 ssl; ssl_certificate /etc/ssl/site.crt;
    ssl_certificate_key /etc/ssl/site.key; }' >/etc/nginx/sites-available/default
printf 'frontend site\n bind :81\n' >>/etc/haproxy/haproxy.cfg
useradd app; cp /bin/sleep /usr/local/bin/app; touch /etc/default/app
printf '[Service]\nUser=app\nEnvironmentFile=/etc/default/app\nExecStart=/usr/local/bin/app 1d\n' \
    >/lib/systemd/system/app.service
"""
BOARDS = {"node1": "172.16.20.101", "node2": "172.16.20.102"}
MONITOR = "op monitor interval=60s timeout=60s"
SERVICES = f"""
rsc_defaults resource-stickiness=100 migration-threshold=3
op_defaults timeout=120s
primitive site-ip ocf:pacekeeper:IPaddr2 ip=192.0.2.10 {MONITOR}
primitive apache ocf:pacekeeper:apache {MONITOR}
group site site-ip apache
primitive proxy-ip IPaddr2 ip=198.51.100.10 nic=front cidr_netmask=24 {MONITOR}
primitive nginx ocf:pacekeeper:nginx {MONITOR}
group proxy proxy-ip nginx
primitive disk Filesystem device=/dev/sdb1 directory={DATA} fstype=ext4 {MONITOR}
primitive db ocf:heartbeat:pgsql pgdata={DATA} config=/etc/postgresql/15/main/postgresql.conf \\
    socketdir=/var/run/postgresql pgctl=/usr/lib/postgresql/15/bin/pg_ctl {MONITOR}
group database disk db
primitive app systemd:app {MONITOR}
primitive balancer systemd:haproxy {MONITOR}
primitive job ocf:pacekeeper:Dummy {MONITOR}
primitive pinned ocf:pacekeeper:Dummy {MONITOR}
location only-node1 pinned -inf: node2
primitive state ocf:pacekeeper:Stateful op monitor interval=1h op monitor interval=61m role=Promoted
# A retry would clear the injected fail count of the stopped replica.
clone states state meta promotable=true start-retry-delay=0
"""
ROUNDS = (
    "agent program unit apache-syntax haproxy-syntax no-score secret",
    "masked device configuration subnet unit-port negative ha-cf",
    "exec-start owner nginx-syntax ban replica",
    "environment uid interface certificate",
    "user sql-port link expired ipmitool",
    "fail-count key web-port fence-agent",
)
"""The faults that are injected together, because one does not hide another."""


@pytest.fixture
def site():
    """A pair whose services all run on node1."""
    with cluster(2, packages=PACKAGES, fencing=False) as site, simulated_bmcs(site.lab) as bmcs:
        shared = site.lab.directory
        (shared / "front").write_text(FRONT)
        (shared / "expired.crt").write_bytes(certificate_and_key(days=-1)[0])
        for name, content in zip(("site.crt", "site.key"), certificate_and_key(days=30), strict=True):
            (shared / name).write_bytes(content)
        number = Path(f"/sys/block/{Path(site.lab.shared_disk(200)).name}/dev").read_text().replace(":", " ")
        site.everywhere(f"{PREPARE}mknod /dev/sdb1 b {number}")
        site.do(f"mount /dev/sdb1 /mnt; cp -a {DATA}/. /mnt; umount /mnt; crm node standby node2")
        devices = "property stonith-enabled=true\n"
        for node, bmc in bmcs.items():
            devices += f"primitive fence-{node} stonith:fence_ipmilan ip={bmc.address} pcmk_host_list={node} "
            devices += "username=admin password=secret\n"
        site.configure(devices + SERVICES)
        site.do("crm resource secret job set fake hidden")
        site.says("crm_mon -1", "Promoted: [ node1 ]")
        site.do("crm -w node online node2")
        yield site


def problems(site):
    """Return the warnings and critical lines of a health check that the load did not cut short."""
    for _ in range(5):
        site.settle()
        output = site.ask("crm cluster health", "node1")
        if not re.search("could not be checked on|did not complete", output):
            break
    return "\n".join(re.findall(r"^(?:WARNING|CRITICAL) .*", output, re.MULTILINE))


def test_health_names_each_fault_of_the_passive_node(site):
    assert sorted(" ".join(ROUNDS).split()) == sorted(each.name for each in FAULTS)
    assert {each.number for each in FAULTS} == set(range(1, 21))
    site.do("rm -rf /run/nginx.pid /var/log/nginx/* /var/lib/nginx/*; touch /root/before", "node2")
    states = {each["service"]: each["state"] for each in site.assert_ready_to_fail_over()["failover"]}
    watched = "/etc /var/log/nginx /var/log/apache2 /var/lib/nginx /run/nginx* /run/apache2 /run/haproxy*"
    assert site.ask(f"find {watched} -cnewer /root/before 2>/dev/null", "node2") == ""
    ready = dict.fromkeys(("site", "proxy", "app", "balancer", "job", "states"), "ready")
    assert states == {**ready, "database": "not-checked", "pinned": "pinned"}

    missed = []
    for faults in ([each for each in FAULTS if each.name in names.split()] for names in ROUNDS):
        site.do("\n".join(each.inject for each in faults), "node2")
        found = problems(site)
        print(f"# {[each.name for each in faults]}\n{found}", flush=True)  # noqa: T201 - pytest shows it with a failure
        missed += [each.name for each in faults if not re.search(each.reported, found)]
        site.do("\n".join(each.repair for each in faults), "node2")
    assert missed == []
    assert "no reset of node1 by fence-node1" in str(site.assert_ready_to_fail_over())

    # The simulator has no system interface, so a script reports each node's own BMC. The addresses are swapped.
    for node, address in zip(BOARDS, reversed(BOARDS.values()), strict=True):
        script = f"#!/bin/sh\necho 'IP Address Source       : Static Address\nIP Address              : {address}'\n"
        site.do("touch /dev/ipmi0; install /dev/stdin /usr/local/bin/ipmitool", node, stdin=script)
    assert "CRITICAL     fence-node1 would reset node2 instead of node1" in problems(site)
    site.everywhere("rm /dev/ipmi0 /usr/local/bin/ipmitool")

    # The verdict was true: node2 takes over, and the reset verifies the device.
    site.do("systemctl disable heartbeat", "node1")
    assert "lose pinned on node1" in site.do("crm -F cluster fence-test --reset node1", "node2")
    after = json.loads(site.ask("crm cluster health --json 2>/dev/null", "node2"))
    assert {each["service"]: each["active"] for each in after["failover"] if each["service"] != "pinned"} == {
        name: ["node2"] for name in (*ready, "database")
    }
    assert [each["facts"]["nodes"] for each in after["findings"] if "never-reset" in each["code"]] == [["node2"]]
