"""After the whole site loses power, every service returns without a command, and none runs on two nodes.

A seed determines the boot order, and how late the interfaces, the shared disk and the DNS server appear. The cluster
has the default timeouts. Set PACEKEEPER_POWER_LOSS_SEEDS to a list such as "1 2 3" to choose the seeds.
"""

import os
import random
import stat
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

import pytest

from lab.namespaces.lab import CLIENT_ADDRESS, boottime
from tests.drivers.testbed.fault_scheduling import GONE, Agenda
from tests.drivers.testbed.journal import double_starts, read
from tests.drivers.testbed.networkd_node import SECOND_NETWORK, NetworkdNode
from tests.drivers.testbed.recovery_checks import ALARMS
from tests.lab.debian_site import Site, machines
from tests.lab.plain_site import join_line
from tests.seeds import BULK, first_seed

pytestmark = [pytest.mark.lab, pytest.mark.timeout(0)]

LOG = "/var/log/pacekeeper/ha-log"
DISK = "/dev/shared"
SHOP_IP, RELAY_IP = "172.16.20.100", f"{SECOND_NETWORK}100"
UNITS = {"relay.service": "[Service]\nExecStartPre=getent ahostsv4 node1.example.test\nExecStart=sleep infinity\n"}
CONFIGURATION = f"""
rsc_defaults resource-stickiness=100 start-retry-delay=5s
op_defaults timeout=60s
primitive data ocf:pacekeeper:Filesystem device={DISK} directory=/srv/shop fstype=ext4 op monitor interval=20s
primitive shop-ip ocf:pacekeeper:IPaddr2 ip={SHOP_IP} op monitor interval=10s
primitive database ocf:lab:Logged lab=/lab op monitor interval=10s
group shop data shop-ip database
primitive relay-ip ocf:pacekeeper:IPaddr2 ip={RELAY_IP} nic=eth1 op monitor interval=10s
primitive relay systemd:relay op monitor interval=10s
group mail relay-ip relay
"""


def resource_probes(disk: str) -> dict[str, Callable[[NetworkdNode], bool]]:
    """Return a check for each resource that finds it on a node without asking the cluster."""
    return {
        "data": lambda node: node.mounted(disk),
        "shop-ip": lambda node: node.has_address(SHOP_IP),
        "database": lambda node: Path(f"/proc/{node.pid}/root/run/Logged-database").exists(),
        "relay-ip": lambda node: node.has_address(RELAY_IP),
        "relay": lambda node: node.runs("relay"),
    }


class Infrastructure:
    """Provides the shared disk and DNS, and records each resource that is active on two nodes."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.nodes_with_disk = set(site.names)
        self.duplicates: set[str] = set()
        disk = site.lab.shared_disk()
        site.lab.devices.remove(disk)  # `_poll` watches the mounts, so the lab does not have to.
        self._device = os.stat(disk).st_rdev
        self._probes = resource_probes(disk)

    def start_dns(self) -> None:
        records = [f"--host-record={name}.example.test,{self.site[name].address}" for name in self.site.names]
        options = ["--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/"]
        self.site.lab.client.boot()
        self.site.lab.client.run(["dnsmasq", *options, *records])

    def locations(self) -> dict[str, list[str]]:
        with suppress(*GONE):
            return {name: self.site.lab.at_once(probe) for name, probe in self._probes.items()}
        return {}

    @contextmanager
    def running(self) -> Iterator[None]:
        stop = threading.Event()
        thread = threading.Thread(target=self._poll, args=(stop,), daemon=True)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def _poll(self, stop: threading.Event) -> None:
        while not stop.wait(0.2):
            for name in list(self.nodes_with_disk):  # Fencing can reboot a node at any time, which empties its /dev.
                with suppress(*GONE):
                    os.mknod(f"/proc/{self.site[name].pid}/root{DISK}", stat.S_IFBLK | 0o600, self._device)
            self.duplicates |= {f"{name} on {nodes}" for name, nodes in self.locations().items() if len(nodes) > 1}


def create_cluster(site: Site, engine: str) -> None:
    """Create a cluster with two links. From the next boot, the first link has names that only DNS resolves."""
    site.everywhere(f"echo 'nameserver {CLIENT_ADDRESS}' >/etc/resolv.new; mv /etc/resolv.new /etc/resolv.conf")
    site.do(f"pacekeeper crm cluster init -y -i eth0 -i eth1 --engine {engine}; crm cluster add --withdraw")
    for name in site.names[1:]:
        site.do(f"pacekeeper {join_line(site.do('crm cluster add'))} -y", name)
    site.wait_online()
    hosts = " ".join(site.names)
    site.configure(f"primitive power stonith:fence_lab socket=/lab/power pcmk_host_list='{hosts}'{CONFIGURATION}")
    file = "/etc/corosync/corosync.conf" if engine == "corosync" else "/etc/ha.d/ha.cf"
    for name in site.names:
        site.everywhere(f"grep {site[name].address} {file}; sed -i s/{site[name].address}/{name}.example.test/ {file}")
    site.everywhere("printf '127.0.0.1 localhost\\n127.0.1.1 %s\\n' $(uname -n) >/etc/hosts")


def lose_power(site: Site, infrastructure: Infrastructure, rng: random.Random) -> None:
    """Cut all power, and return when everything has reappeared."""
    for name in site.names:
        site.power_cut(name)
    site.lab.client.kill()
    infrastructure.nodes_with_disk.clear()
    agenda = Agenda()

    def plan(seconds: float, what: str, action: Callable[[], object]) -> None:
        sys.stdout.write(f"  {seconds:4.0f} s: {what}\n")
        agenda.after(seconds, action)

    plan(rng.choice((0, rng.uniform(20, 70), rng.uniform(20, 70))), "DNS", infrastructure.start_dns)
    storage_s = rng.choice((0, rng.uniform(30, 90), rng.uniform(30, 90)))
    for name in site.names:
        node = site[name]
        boot_s = rng.uniform(0, rng.choice((5, 20, 60)))
        plan(boot_s, f"{name} boots", node.boot)
        plan(storage_s + rng.uniform(0, 10), f"disk of {name}", partial(infrastructure.nodes_with_disk.add, name))
        node.absent_interfaces = [interface for interface in node.addresses if rng.random() < 0.5]
        for interface in node.absent_interfaces:
            plan(boot_s + rng.uniform(10, 45), f"{interface} of {name}", partial(node.add_interface, interface))
    agenda.wait_for_all()


def wait_for_recovery(site: Site, infrastructure: Infrastructure) -> None:
    """Wait until all nodes are online and each group is complete on one node. Only status commands are used."""

    def services_run() -> bool:
        time.sleep(0.5)
        assert not infrastructure.duplicates
        at = infrastructure.locations()
        is_complete = bool(at) and all(at.values())
        return is_complete and at["data"] == at["shop-ip"] == at["database"] and at["relay-ip"] == at["relay"]

    def cluster_agrees() -> bool:
        time.sleep(2)
        with suppress(*GONE):
            status = site.ask("crm_mon -1")
            return f"Online: [ {' '.join(site.names)} ]" in status and status.count("Started node") == 6
        return False

    site.lab.wait_for("all services and nodes are back", lambda: services_run() and cluster_agrees() and services_run())
    assert double_starts(read(site.lab.journal)) == []


@pytest.mark.long(seconds=280, watches=("heartbeat/network/", "heartbeat/heartbeat.service"))
@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
def test_every_service_returns_without_a_command(engine: str, count: int) -> None:
    first = first_seed("the power losses")
    seeds = os.environ.get("PACEKEEPER_POWER_LOSS_SEEDS", "").split() or range(first, first + (8 if BULK else 2))
    packages = ["dnsmasq-base", *(["corosync"] if engine == "corosync" else [])]
    with machines(count, packages=packages, units=UNITS, kind=NetworkdNode) as site:
        site.install()
        infrastructure = Infrastructure(site)
        infrastructure.start_dns()
        site.lab.slow_down_agents(3)
        with infrastructure.running():
            create_cluster(site, engine)
            wait_for_recovery(site, infrastructure)
            for seed in seeds:
                sys.stdout.write(f"seed {seed}\n")
                site.lab.fencings.clear()
                lose_power(site, infrastructure, random.Random(int(seed)))
                complete = boottime()
                wait_for_recovery(site, infrastructure)
                fenced = [name for _, _, name in site.lab.fencings]
                sys.stdout.write(f"seed {seed}: recovered after {boottime() - complete:.0f} s, fenced {fenced}\n")
        logs = "".join(site[name].file(LOG).read_text(errors="replace") for name in site.names)
        assert [line for line in logs.splitlines() if ALARMS.search(line)] == []
