"""Import typical cluster.conf files into a running cluster, and test recovery with each."""

from __future__ import annotations

import pytest

from lab.probe import boottime_ms
from tests.lab.conftest import ClusterMaker, TestCluster
from tests.unit.manage.test_import_cman import clustat

pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=20, watches=("manage/importers/cman/",))]

INIT_SCRIPT = """#!/bin/sh
file=/run/${0##*/}.pid
runs() { [ -s "$file" ] && grep -qs sleep "/proc/$(cat "$file")/cmdline"; }
case $1 in
start) setsid sleep 3600 </dev/null >/dev/null 2>&1 & echo $! >"$file"; until runs; do sleep 0.1; done ;;
stop) if runs; then kill -9 "$(cat "$file")"; fi; rm -f "$file" ;;
status) runs || exit 3 ;;
esac
"""
OFTEN = '<action name="status" interval="1"/>'


def address_in(cluster: TestCluster) -> str:
    return cluster.lab["node1"].address.rpartition(".")[0] + ".240"


def take_over(cluster: TestCluster, manager: str, *scripts: str, disk: str = "", state: str = "") -> None:
    """Start without any configuration, and import. The first method of each node is a board that has gone dark."""
    lab = cluster.lab
    (lab.directory / "script").write_text(INIT_SCRIPT)
    for name in scripts:
        lab.install_script(lab.directory / "script", f"/etc/init.d/{name}")
    for node in lab.nodes.values():
        node.file("/var/lib/pacekeeper/cib/cib.xml").unlink()
    nodes = "".join(
        f'<clusternode name="{name}.example.org" nodeid="{name[-1]}"><fence>'
        f'<method name="1"><device name="board" port="{name}"/></method>'
        f'<method name="2"><device name="strip" port="{name}"/></method></fence></clusternode>'
        for name in cluster.names
    )
    text = f"""<cluster name="old" config_version="3"><clusternodes>{nodes}</clusternodes><fencedevices>
        <fencedevice name="board" agent="fence_lab" socket="/run/dark" passwd="not-for-the-screen"/>
        <fencedevice name="strip" agent="fence_lab" socket="{lab.directory}/power"/>
        </fencedevices><rm>{manager}</rm>{disk}</cluster>"""
    lab.start()
    cluster.wait("all are members", lambda seen: seen.idle and len(seen.members) == len(cluster.names), on="node1")
    lacking = lab["node1"].run(
        ["crm", "configure", "import", "-"], stdin=text.replace("init.d/", "init.d/no-"), check=False
    )
    assert lacking.returncode
    assert "there is no agent 'service:no-" in lacking.stderr
    (saved := lab.directory / "clustat.xml").write_text(state)
    done = lab["node1"].run(["crm", "configure", "import", "-", *([str(saved)] if state else [])], stdin=text)
    assert "not-for-the-screen" not in done.stdout + done.stderr


def domain(name: str, flags: str, *nodes: str) -> str:
    members = (f'<failoverdomainnode name="{node}.example.org" priority="{at}"/>' for at, node in enumerate(nodes, 1))
    return f'<failoverdomain name="{name}" {flags}>{"".join(members)}</failoverdomain>'


def wait_for(cluster: TestCluster, places: dict[str, str], on: str, since: int = 0) -> None:
    cluster.wait(f"{places}", lambda seen: seen.idle and places.items() <= seen.placements.items(), on=on, since=since)


def pid_of(cluster: TestCluster, node: str, script: str) -> str:
    return cluster.lab[node].run(["cat", f"/run/{script}.pid"], check=False).stdout.strip()


def crash(cluster: TestCluster, node: str, script: str) -> None:
    cluster.lab[node].run(["sh", "-c", f"kill -9 {pid_of(cluster, node, script)}"])


def test_database_on_a_shared_disk_fails_over_and_back(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    lab, address = cluster.lab, address_in(cluster)
    disk = lab.shared_disk(content="rows")
    manager = f"""<failoverdomains>{domain("home", 'ordered="1"', "node2", "node1")}</failoverdomains>
        <resources><ip address="{address}"/><script name="db" file="/etc/init.d/database"/>
          <fs name="rows" device="{disk}" mountpoint="/run/rows" force_unmount="1"/></resources>
        <service name="db" domain="home" recovery="relocate">
          <ip ref="{address}"><fs ref="rows"><script ref="db"/></fs></ip></service>"""
    take_over(cluster, manager, "database")
    wait_for(cluster, {"script-db": "node2"}, "node1")
    lab["node2"].run(["sh", "-c", "echo more >/run/rows/new; sync /run/rows/new"])

    lab.power_cut("node2")
    wait_for(cluster, {"script-db": "node1"}, "node1", boottime_ms())
    assert [(action, node) for _, action, node in lab.fencings] == [("reboot", "node2")], "by the second method"
    assert lab["node1"].has_address(address)
    assert lab["node1"].run(["cat", "/run/rows/new"]).stdout == "more\n"

    lab["node2"].start()
    wait_for(cluster, {"script-db": "node2"}, "node1", boottime_ms())
    assert lab.at_once(lambda node: node.mounted(disk)) == ["node2"]


def test_brokers_restart_in_place_and_the_primary_is_relocated(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(3, start=False)
    lab, address = cluster.lab, address_in(cluster)
    domains = "".join(domain(name, 'restricted="1"', name) for name in cluster.names)
    backups = "".join(
        f'<service name="on-{name}" domain="{name}"><script ref="broker"/></service>' for name in cluster.names
    )
    manager = f"""<failoverdomains>{domains}</failoverdomains>
        <resources><script name="broker" file="/etc/init.d/broker">{OFTEN}</script></resources>{backups}
        <service name="primary" recovery="relocate">
          <script name="primary" file="/etc/init.d/primary">{OFTEN}</script><ip address="{address}"/></service>"""
    take_over(cluster, manager, "broker", "primary")
    brokers = {"script-broker": "node1", "script-broker-2": "node2", "script-broker-3": "node3"}
    wait_for(cluster, brokers, "node1")
    first = cluster.wait("a primary", lambda seen: seen.idle and "script-primary" in seen.placements, on="node1")
    first = first.placements["script-primary"]
    before = {name: pid_of(cluster, name, "broker") for name in cluster.names}
    lab["node1"].run(["crm", "resource", "refresh"])  # a probe must not take one node's broker for another's

    crash(cluster, first, "broker")
    crash(cluster, first, "primary")
    others = [name for name in cluster.names if name != first]
    seen = cluster.wait("it has moved", lambda seen: seen.placements.get("script-primary") in others, on=first)
    second = seen.placements["script-primary"]
    lab.wait_for("the broker is back", lambda: pid_of(cluster, first, "broker") not in ("", before[first]))

    lab.power_cut(second)
    (third,) = (name for name in others if name != second)
    wait_for(cluster, {"script-primary": third}, third, boottime_ms())
    assert lab.at_once(lambda node: node.is_on and node.has_address(address)) == [third]
    assert pid_of(cluster, third, "broker") == before[third]


def test_front_end_restarts_in_place_and_does_not_fail_back(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    lab, address = cluster.lab, address_in(cluster)
    manager = f"""<failoverdomains>{domain("both", 'ordered="1" nofailback="1"', "node2", "node1")}</failoverdomains>
        <service name="front" domain="both" recovery="restart">
          <script name="pages" file="/etc/init.d/pages" __independent_subtree="1">{OFTEN}</script>
          <script name="core" file="/etc/init.d/core"/><ip address="{address}"/></service>"""
    take_over(cluster, manager, "pages", "core")
    wait_for(cluster, {"script-core": "node2", "script-pages": "node2"}, "node1")
    core, pages = pid_of(cluster, "node2", "core"), pid_of(cluster, "node2", "pages")
    crash(cluster, "node2", "pages")
    lab.wait_for("it is back", lambda: pid_of(cluster, "node2", "pages") not in ("", pages))
    assert pid_of(cluster, "node2", "core") == core

    lab.power_cut("node2")
    wait_for(cluster, {"script-core": "node1", "script-pages": "node1"}, "node1", boottime_ms())
    core, since = pid_of(cluster, "node1", "core"), boottime_ms()
    lab["node2"].start()
    cluster.wait("node2 is back", lambda seen: len(seen.members) == 2, on="node1", since=since)
    lab["node2"].run(["crm_resource", "--wait"])
    assert pid_of(cluster, "node1", "core") == core
    assert lab.at_once(lambda node: node.has_address(address)) == ["node1"]


def test_services_start_where_they_ran_and_respect_an_exclusive_service(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(3, start=False)
    options = {"db": 'exclusive="1"', "web": 'domain="front"', "mail": ""}
    front = domain("front", 'ordered="1"', "node2", "node3", "node1")
    manager = f"<failoverdomains>{front}</failoverdomains>" + "".join(
        f'<service name="{name}" {more}><script name="{name}" file="/etc/init.d/{name}"/></service>'
        for name, more in options.items()
    )
    state = clustat(db="started node3.example.org", web="started node2.example.org", mail="started node1.example.org")
    take_over(cluster, manager, *options, state=state)
    wait_for(cluster, {"script-db": "node3", "script-web": "node2", "script-mail": "node1"}, "node1")
    db, mail = pid_of(cluster, "node3", "db"), pid_of(cluster, "node1", "mail")

    cluster.lab["node1"].run(["crm", "-F", "node", "standby", "node2"])
    wait_for(cluster, {"script-web": "node1"}, "node1")
    assert pid_of(cluster, "node3", "db") == db

    cluster.lab["node1"].run(["crm", "-F", "-w", "node", "standby", "node3"], check=False)
    cluster.lab.wait_for("db has stopped", lambda: not pid_of(cluster, "node3", "db"))
    assert "db-without-" in cluster.lab["node1"].run(["crm", "explain", "db"]).stdout
    cluster.lab["node1"].run(["crm", "node", "online", "node2"])
    wait_for(cluster, {"script-db": "node2", "script-web": "node1"}, "node1")
    assert pid_of(cluster, "node1", "mail") == mail


def test_service_moves_when_a_heuristic_or_link_fails(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    lab = cluster.lab
    manager = f"""<failoverdomains>{domain("home", 'ordered="1"', "node2", "node1")}</failoverdomains>
        <service name="s" domain="home"><script name="core" file="/etc/init.d/core"/></service>"""
    take_over(cluster, manager, "core", disk='<quorumd><heuristic program="test ! -e /run/unfit" tko="2"/></quorumd>')
    wait_for(cluster, {"script-core": "node2"}, "node1")
    lab["node2"].run(["touch", "/run/unfit"])
    wait_for(cluster, {"script-core": "node1"}, "node1")

    cable = "ip link add name lan type veth peer name cable; ip link set dev lan up; ip link set dev cable up"
    for name in cluster.names:
        lab[name].run(["sh", "-c", f"{cable}; ip address add 10.9.0.{name[-1]}/24 dev lan"])
    text = f"""<cluster><rm><service name="t" recovery="relocate"><ip address="10.9.0.9">{OFTEN}</ip></service>
        </rm></cluster>"""
    lab["node1"].run(["ip", "address", "add", "10.9.0.9/24", "dev", "lan"])
    refused = lab["node1"].run(["crm", "configure", "import", "-"], stdin=text, check=False)
    assert (bool(refused.returncode), "10.9.0.9 responds to ping" in refused.stderr) == (True, True)
    lab["node1"].run(["ip", "address", "del", "10.9.0.9/24", "dev", "lan"])
    lab["node1"].run(["crm", "configure", "import", "-"], stdin=text)
    seen = cluster.wait("it has its address", lambda seen: seen.idle and "ip-10.9.0.9" in seen.placements, on="node1")
    (other,) = (name for name in cluster.names if name != seen.placements["ip-10.9.0.9"])
    lab[seen.placements["ip-10.9.0.9"]].run(["ip", "link", "set", "dev", "cable", "down"])
    wait_for(cluster, {"ip-10.9.0.9": other}, "node1")
