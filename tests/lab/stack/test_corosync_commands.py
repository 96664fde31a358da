"""Runs corosync.md on systemd nodes with Debian's Corosync and the Pacekeeper package."""

from __future__ import annotations

import re

import pytest

from lab.namespaces.node import INTERFACE
from tests.lab import debian_package
from tests.lab.debian_site import Site, machines
from tests.lab.manual_service import give_service, install_by_apt, serves, starts, survives_a_power_cut_and_a_reboot
from tests.lab.plain_site import join_line
from tests.lab.upgrades.test_upgrade_page import restart_in_maintenance
from tests.manual import block

WATCHED = (
    "docs/user/corosync.md", "manage/stack/corosync/", "manage/nodes/joining/", "heartbeat/corosync/config_files.py",
    "manage/stack/procedures/conf_editing.py",
)  # fmt: skip
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

CONF = "/etc/corosync/corosync.conf"
WITH_SSH = ("corosync", "openssh-server")
FIREWALL = """nft -f - <<END
add table inet firewall
add chain inet firewall in {{ type filter hook input priority 0; }}
add rule inet firewall in {}
END"""
NO_COROSYNC = 'test -z "$(pgrep -x corosync)"'
NO_FIREWALL = "nft delete table inet firewall"


def refused(site: Site, line: str, on: str = "") -> str:
    """What a command says that has to fail."""
    return site.do(f"if {line} 2>&1; then exit 1; fi", on)


def is_well(site: Site, on: str = "") -> None:
    site.wait("all is as it should be", lambda: site.ask("crm cluster check >/dev/null 2>&1; echo $?", on) == "0\n")


def ring(site: Site, on: str = "") -> str:
    """Another one after each change of Corosync's members."""
    return site.do("corosync-quorumtool -s | grep 'Ring ID'", on)


def value(site: Site, key: str, on: str = "") -> str:
    """As the running Corosync has it."""
    return site.do(f"corosync-cmapctl -g {key}", on).split()[-1]


def begin(site: Site, *others: str, options: str = "") -> None:
    """A cluster of node1 and these, with the times of a machine that has other things to do, and fencing."""
    (init,) = block("corosync.md", "## Creating a cluster").commands
    site.do(f"{init} --fast-failover {options}; crm cluster add --withdraw; crm cluster timing set 6", "node1")
    for name in others:
        join(site, name)
    hosts = " ".join(site.names)
    site.do(f"crm configure primitive power stonith:fence_lab socket=/lab/power pcmk_host_list='{hosts}'", "node1")


def second_network(site: Site) -> dict[str, str]:
    """Plug eth1 into all machines; returns their addresses."""
    switch = site["node1"]._switch.second(create=True)  # noqa: SLF001 - only this test has two networks
    addresses = {name: f"10.9.0.{name[-1]}" for name in site.names}
    for name, address in addresses.items():
        switch.connect(f"q{name[-1]}", site[name].pid, "eth1", address, 24)
    switch.close()
    return addresses


def join(site: Site, name: str, at: str = "node1") -> None:
    site.do(f"pacekeeper {join_line(site.do('crm cluster add', at))} -y", name)


@pytest.mark.long(seconds=120, watches=WATCHED)
def test_nodes_are_added_and_removed_without_downtime() -> None:
    with machines(3, packages=("corosync",)) as site:
        site.install()
        site.everywhere("systemctl start corosync")  # with its example, as after its installation
        site.do(f"cp {CONF} example; sed -i 's/127.0.0.1/{site['node1'].address}/' {CONF}")
        assert "corosync is running on this machine" in refused(
            site, "pacekeeper crm cluster init -y --engine corosync"
        )
        site.do("systemctl stop corosync")
        assert "belongs to another cluster" in refused(site, "pacekeeper crm cluster init --engine corosync")
        site.do(f"grep -q 'cluster_name: debian' {CONF}; test ! -e /etc/ha.d/ha.cf")
        begin(site)
        site.do("grep -q 'cluster_name: debian' /etc/corosync/before-*/corosync.conf")
        give_service(site)

        line = f"pacekeeper {join_line(site.do('crm cluster add'))}"
        site.do(FIREWALL.format("udp dport 5405 drop"), "node2")
        assert "open UDP port 5405 in the firewall of node2" in refused(site, line, "node2")
        site.do(f"{NO_FIREWALL}; {line}", "node2")
        assert value(site, "quorum.two_node") == "1"
        join(site, "node3", at="node2")
        assert value(site, "quorum.two_node") == "0"
        assert len(set(site.everywhere(f"cat {CONF}"))) == 1
        assert site.do("crm_node -l") == "1 node1 member\n2 node2 member\n3 node3 member\n"
        assert "Stack: corosync" in site.do("crm_mon -1")
        assert site.do("cl_status listnodes").split() == site.names
        is_well(site, "node3")

        before, key = ring(site), site.do("sha256sum /etc/corosync/authkey")
        for name in site.names:
            site.do("crm cluster rotate-key", name)
        (new_key,) = set(site.everywhere("sha256sum /etc/corosync/authkey"))
        site.do("crm cluster timing set 7", "node3")
        assert "node1: token 7650ms" in site.do("crm cluster timing")
        site.do(block("corosync.md", "For example:"))
        assert value(site, "runtime.config.totem.token", "node3") == "7500"
        assert (ring(site), new_key == key) == (before, False)

        # The only link of a node gets another address; it comes back with the key that is in force.
        old, new = site["node3"].address, "172.16.20.77"
        assert "'crm cluster stop' on node3 first" in refused(site, f"crm cluster address {old} {new}")
        addresses = {"10.0.0.2": old, "10.0.0.12": new}
        site.do(f"crm cluster stop; ip address del {old}/16 dev {INTERFACE}", "node3")
        site.do(f"{NO_COROSYNC}; ip address add {new}/16 dev {INTERFACE}", "node3")
        site.everywhere(f"cp /etc/hosts hosts; sed 's/{old}/{new}/' hosts >/etc/hosts")
        site.do(block("corosync.md", "### Changing the address of the only link").replacing(addresses))
        site.do(block("corosync.md", "Repeat the change on the stopped node").replacing(addresses), "node3")
        site.wait_online()
        is_well(site)

        site.do(f"crm cluster leave -y; {NO_COROSYNC}; ! systemctl is-enabled corosync", "node3")
        site.says("corosync-quorumtool -s", "Expected votes:   2", "2Node")
        is_well(site)
        site.do("crm cluster remove -y node2")
        site.says("corosync-quorumtool -s", "Expected votes:   1")
        site.says(f"ls {CONF}* /etc/ha.d", "corosync.conf.removed", "ha.cf.removed", on="node2")
        join(site, "node3")
        assert f'id="{site.do("crm_node -i", "node3").strip()}" uname="node3"' in site.do("cibadmin -Q -o nodes")
        assert (starts(site), site.lab.fencings) == (1, [])
        assert "not the same" not in site.do(
            "crm report -f 1H report; tar -xOf report.tar* --wildcards '*/analysis.txt'"
        )
        # The log file ends with the example configuration, so only the journal has the cluster's own events.
        assert "Members[2]" in site.do("tar -xOf report.tar* --wildcards '*/node3/corosync.log'")


@pytest.mark.long(seconds=110, watches=(*WATCHED, "manage/health/node_checks/"))
def test_health_reports_corosync_faults_and_second_link_allows_address_change() -> None:
    with machines(3, packages=WITH_SSH) as site:
        second = second_network(site)
        site.allow_ssh()
        site.install()
        begin(site, "node2", "node3", options=f"-i {INTERFACE} -i eth1")
        give_service(site)
        is_well(site)
        before = ring(site)

        site.do(FIREWALL.format("iifname eth1 drop"), "node3")
        site.says("crm cluster health", "node3 and the other nodes cannot reach each other on link ring1")
        site.do(
            f"{NO_FIREWALL}; ip address del {second['node3']}/24 dev eth1; ip address add 10.9.0.77/24 dev eth1",
            "node3",
        )
        site.do(f"crm cluster address {second['node3']} 10.9.0.77")
        is_well(site)
        assert ring(site) == before

        site.do("crm corosync set totem.crypto_cipher none; crm corosync set totem.crypto_hash none", "node2")
        assert "corosync.conf differs between node1, node3 and node2" in site.ask("crm cluster health")
        assert "push' first" in refused(site, "crm corosync reload")
        assert "node2: /etc/corosync/corosync.conf differs on this node" in refused(site, "crm cluster timing set 8")
        assert "+    crypto_cipher: none" in refused(site, "crm corosync diff")
        site.do("crm corosync push", "node2")
        assert re.search(r"changes that are not applied on .*: totem.crypto_cipher", site.ask("crm cluster health"))
        assert "may cause the loss of a node" in refused(site, "crm corosync reload")
        site.do("crm maintenance on; crm cluster restart --all")
        site.wait_online()
        site.do("crm cluster wait_for_startup 300; crm maintenance off")
        site.says("crm cluster health", "Corosync traffic is not encrypted")
        site.do("crm cluster rotate-key")
        is_well(site)

        site.do("heartbeat stop", "node3")
        site.says("crm cluster health", "Corosync is running without Pacekeeper on node3")
        assert "would not receive the change" in refused(site, "crm cluster rotate-key")
        site.do(FIREWALL.format("tcp dport 694 drop") + "\nnft add rule inet firewall in tcp sport 694 drop", "node3")
        site.do("heartbeat start", "node3")
        site.says("crm cluster health", "but have no TCP connection", "TCP port 694")
        site.do(f"{NO_FIREWALL}; crm cluster stop", "node3")

        # With one of three off, no other one may go; and who missed a change of the list stays out.
        assert "would not be a majority" in refused(site, "crm cluster leave -y", "node2")
        site.do("crm corosync set totem.config_version 20; crm corosync push node2; crm corosync reload")
        site.ask("crm cluster start", "node3")
        site.says("crm corosync log", "is different than my config version", on="node3")
        site.do("crm cluster stop; crm corosync pull node1; crm cluster start", "node3")
        site.wait_online()
        assert (starts(site), site.lab.fencings) == (1, [])


@pytest.mark.long(seconds=170, watches=(*WATCHED, "packages/", "manage/installation/system/"))
def test_rolling_upgrade_and_rolling_restart() -> None:
    def daemons() -> list[str]:
        return site.everywhere("tr '\\0' ' ' </proc/$(systemctl show heartbeat -p MainPID --value)/cmdline")

    with machines(packages=WITH_SSH) as site:
        site.allow_ssh()
        site.install()
        begin(site, "node2")
        give_service(site)

        old, corosyncs = daemons(), site.everywhere("pgrep -x corosync")
        (install,) = block("upgrade.md", "Install the new package on all nodes").commands
        install_by_apt(site, install, debian_package.following())
        restart_in_maintenance(site)
        assert not set(daemons()) & set(old)
        assert (starts(site), site.everywhere("pgrep -x corosync")) == (1, corosyncs)

        site.do(block("corosync.md", "### Real-time scheduling"))
        for name, corosync in zip(site.names, corosyncs, strict=True):
            site.do(block("corosync.md", "To restart Corosync"), name)
            site.wait_online()
            assert site.do("pgrep -x corosync", name) != corosync
            assert value(site, "system.sched_rr", name) == "no"
            serves(site)
        site.do("crm cluster stop --all")
        site.everywhere(f"{NO_COROSYNC}")
        site.do("crm cluster start --all")
        serves(site)
        site.do("crm cluster restart --all")
        site.do(f"pcs cluster stop; {NO_COROSYNC}; pcs cluster start", "node2")
        site.wait_online()
        assert site.lab.fencings == []
        is_well(site)
        survives_a_power_cut_and_a_reboot(site)


@pytest.mark.long(seconds=120, watches=(*WATCHED, "manage/stack/procedures/qdevice_setup.py"))
def test_a_quorum_device_is_set_up_with_ssh_and_without() -> None:
    nodes, there = ("node1", "node2"), {"qnetd1": "node4"}
    with machines(4, packages=("openssh-server",)) as site:
        if site.ask("command -v corosync-qnetd corosync-qdevice | wc -l") != "2\n":
            pytest.skip("needs Debian's corosync-qnetd and corosync-qdevice")
        site.install((*nodes, "node3"))
        begin(site, "node2")
        give_service(site)
        (set_up,) = block("corosync.md", "## Adding a quorum device").replacing(there).commands
        assert "node4 does not respond on port 5403" in refused(site, set_up)
        site.do("systemctl start corosync-qnetd", "node4")
        assert "node4 is not reachable over ssh" in refused(site, set_up)

        theirs, ours = "/etc/corosync/qnetd/nssdb", "/etc/corosync/qdevice/net/nssdb"
        site.do(f"cp {theirs}/qnetd-cacert.crt /lab", "node4")
        site.do(
            f"cd /lab\n{block('corosync.md', 'create a certificate request:').text}\ncp {ours}/qdevice-net-node.crq ."
        )
        site.do(
            f"cd /lab\n{block('corosync.md', 'sign the request there:').text}\ncp {theirs}/cluster-shop.crt .",
            "node4",
        )
        site.do(f"cd /lab\n{block('corosync.md', 'Import the certificate').replacing(there).text}")
        site.says("crm corosync status quorum", "Total votes:      3", "Qdevice", on="node2")
        is_well(site)

        site.do("crm cluster remove --qdevice -y; ! pgrep -x corosync-qdevic")
        site.says("crm corosync status quorum", "Expected votes:   2", "2Node", on="node2")
        site.allow_ssh()
        site.do(f"rm -r {ours}; {set_up}", "node2")
        assert "Node ID 2" in site.do("crm corosync status qnetd")
        site.do("crm cluster restart", "node2")
        site.wait_online(*nodes)
        is_well(site)

        site.do("systemctl stop corosync-qnetd", "node4")
        site.says("crm cluster health", "the quorum device is unreachable from node1, node2")
        site.do("systemctl start corosync-qnetd", "node4")
        site.do("systemctl stop corosync-qdevice", "node2")
        site.says("crm cluster health", "corosync-qdevice is not running on node2")
        site.do("crm cluster start", "node2")
        is_well(site)
        survives_a_power_cut_and_a_reboot(site, *nodes)
        join(site, "node3")
        is_well(site, "node3")


@pytest.mark.long(
    seconds=70, watches=("manage/nodes/setup/removed_node_keys.py", "manage/stack/procedures/key_rotation.py")
)
def test_removing_a_node_that_is_off_replaces_both_keys() -> None:
    with machines(3, packages=("corosync",)) as site:
        site.install()
        begin(site, "node2", "node3")
        keys = "sha256sum /etc/corosync/authkey /etc/ha.d/authkeys"
        before = site.do(keys).splitlines()
        site.do("crm cluster stop", "node3")
        site.lab.power_cut("node3")
        assert "node3 cannot rejoin" in site.do("crm cluster remove -y --powered-off node3 2>&1")
        assert site.do(keys) == site.do(keys, "node2")
        assert set(before).isdisjoint(site.do(keys).splitlines())
        site.says("crm_node -p", "node1 node2")
        assert site.lab.fencings == []
