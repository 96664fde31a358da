"""Nodes start although interfaces, addresses or host names are missing, and their links recover without a command."""

import re
import sys
from contextlib import ExitStack

import pytest

from heartbeat.status_query import running_status
from lab.namespaces import corosync
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import Node
from tests.drivers.testbed import systemd_node
from tests.drivers.testbed.link_faults import (
    address_on_master,
    missing_address,
    missing_interface,
    missing_names,
    recreate_interface,
)
from tests.drivers.testbed.systemd_node import BARE, SystemdNode
from tests.lab.conftest import KEYS
from tests.lab.plain_site import PlainSite

WATCHES = ("heartbeat/network", "heartbeat/corosync/network_wait.py", "heartbeat/command.py")
pytestmark = pytest.mark.long(seconds=40, watches=WATCHES)
NAMES = ["n1", "n2"]
BY_NAME = "ucast eth0 n1\nucast eth0 n2\n"
ALL_KINDS = f"{BY_NAME}mcast eth0 225.0.0.1 695 1 0\nmcast6 eth0 ff12::1 696 1 0\nudpport 697\nbcast eth0\n"


@pytest.fixture
def make():
    with ExitStack() as stack:

        def make(lines="", engine="heartbeat", kind=Node):
            reason = systemd_node.unavailable() if kind is SystemdNode else available()
            if reason := reason or (engine == "corosync" and corosync.missing()):
                pytest.skip(reason)
            lab = stack.enter_context(Lab.create(NAMES, kind, engine=engine))
            lab.write_cluster_files(f"keepalive 300ms\ndeadtime 15\nauto_failback on\nnode n1 n2\n{lines}", KEYS)
            for node in lab.nodes.values() if kind is SystemdNode else ():
                node.install_units({"multi-user.target": BARE["multi-user.target"]})
            lab.boot()
            if kind is SystemdNode:
                lab.wait_for("the boot", lambda: all(node.has_booted() for node in lab.nodes.values()))
            return PlainSite(lab)

        yield make


def wait_status(site, name, holds):
    site.wait(f"the status of {name}", lambda: (now := running_status(site.lab[name].directories())) and holds(now))
    return running_status(site.lab[name].directories())


def wait_healed(site, links):
    def is_healed(now):
        return not now.waiting_links and now.quorum.votes == 2 and sum(bool(x.peers_heard) for x in now.links) == links

    return [wait_status(site, name, is_healed).view for name in NAMES]


def test_every_kind_of_link_waits_for_its_interface_and_follows_it(make):
    site = make(ALL_KINDS)
    node = site.lab["n1"]
    with missing_interface(node):
        site.lab.start()
        wait_status(site, "n1", lambda now: "no cluster link is available" in now.quorum.why)
        assert site.transcript("heartbeat status").count("there is no network interface eth0") == 4
        assert node.run(["heartbeat", "check"], check=False).returncode == 6
    site.wait_online()
    views = wait_healed(site, 4)

    def has_all_streams(device):
        """Only the IPv6 stream must be bound to the interface. IPv4 streams normally follow the routing table."""
        streams = site.do("ss -Htn state established")
        return len(streams.splitlines()) == 4 and set(re.findall(r"%(\w+):", streams)) == {device}

    def assert_all_links_work_on(device):
        site.wait("a stream on each link", lambda: has_all_streams(device))
        site.do(f"crm_attribute -n probe -v {device}{(value := next(values))}")
        site.says("crm_attribute -n probe -G", f"{device}{value}", on="n2")
        assert wait_healed(site, 4) == views

    values = iter(range(3))
    with address_on_master(node):
        assert_all_links_work_on("meth0")
    assert_all_links_work_on("eth0")
    recreate_interface(node)
    assert_all_links_work_on("eth0")
    with address_on_master(node):
        site.wait("the new crash plan", lambda: b"meth0" in (node.directories().run / "last-words.plan").read_bytes())
        site.do("heartbeat restart -F")
        wait_healed(site, 4)


def test_hanging_lookups_delay_neither_the_start_nor_a_reload(make):
    site = make(f"{BY_NAME}mcast eth0 225.0.0.1 695 1 0\nping n3\narbiter n3\n")
    third = site.lab.add_node("n3")
    site.lab.write_node_files(third, "", KEYS)
    third.boot()
    third.run(["sh", "-c", "setsid heartbeat arbiter >/dev/null 2>&1 &"])
    for name in NAMES:
        site.do(f"echo {third.address} n3 >>/etc/hosts", name)
    with missing_names(site.lab["n2"], hangs_s=10):
        site.lab.start(NAMES)
        site.wait_online(*NAMES)
        waiting = [f"n2 cannot use {name}: " for name in ("ucast eth0 n1", "ping n3", "arbiter n3")]
        site.says("crm cluster health", *waiting)
        site.do("echo '2 sha256 second' >>/etc/ha.d/authkeys; heartbeat reload", "n2")
    wait_healed(site, 3)
    wait_status(site, "n2", lambda now: not now.is_arbiter_silent)


def test_a_new_link_without_an_interface_needs_a_forced_reload(make):
    site = make(BY_NAME)
    site.lab.start(["n1"])
    site.do("echo 'bcast late0' >>/etc/ha.d/ha.cf")
    for action in ("reload", "restart"):
        assert "error: bcast late0: there is no network interface" in site.ask(f"heartbeat {action}")
    assert "waiting for bcast late0" in site.transcript("heartbeat reload -F; heartbeat reload; heartbeat status")
    site.do("ip link add late0 up type bridge; ip address add 192.0.2.1/24 broadcast + dev late0")
    wait_status(site, "n1", lambda now: len(now.links) == 2 and not now.waiting_links)


@pytest.mark.parametrize("kind", [Node, SystemdNode])
def test_corosync_waits_for_names_and_its_address(make, kind):
    site = make(engine="corosync", kind=kind)
    for name, node in site.lab.nodes.items():
        for each in NAMES:
            site.do(f"sed -i 's/{node.address}/{name}\\nring1_addr: 192.0.2.{name[1]}/' {corosync.CONFIGURATION}", each)
    if kind is SystemdNode:  # n2 has the units of an installation, and n1 has only heartbeat.service
        place = "from manage.installation.system.compatibility_units import place; place(keeps_corosync=True)"
        site.do(f"{sys.executable} -c '{place}'; systemctl daemon-reload", "n2")
    for name, node in site.lab.nodes.items():
        with missing_address(node):
            with missing_names(node):
                assert "waiting for the network" in site.transcript("heartbeat start", name)
                assert "cancelled the start" in site.transcript("heartbeat stop", name)
                assert "waiting" not in site.ask("heartbeat status", name)
                site.do("heartbeat start", name)
                site.says("crm cluster health", "the host name n1 does not resolve", on=name)
            site.says("heartbeat status", "does not have the address", on=name)
    site.wait_online()
    site.says("crm cluster health", "n2 cannot use ring1 192.0.2.2: this machine does not have the address")
    for name in NAMES:
        site.do(f"ip address add 192.0.2.{name[1]}/24 dev eth0", name)
    wait_healed(site, 2)
    site.says("ss -Htn state established", "192.0.2.2:694")


def test_health_gives_the_reason_for_a_failed_start(make):
    site = make(f"{BY_NAME}udpport many\n", kind=SystemdNode)
    report = site.ask("systemctl start heartbeat; crm cluster health")
    assert "the last start failed" in report
    assert "heartbeat.service has failed" in report
    assert "udpport: invalid value: 'many'" in report
    site.do("sed -i /many/d /etc/ha.d/ha.cf; systemctl start heartbeat; systemctl stop heartbeat")
    assert "is it started?" in site.ask("crm cluster health")
