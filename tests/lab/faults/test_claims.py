"""Administrator commands do not make real daemons run an address or a filesystem twice."""

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=20, watches=("crmd/claims", "crmd/dc/claim_upkeep.py"))]

ADDRESS = "192.0.2.77"


def run(cluster, line, *, on="node1", stdin=None, check=True):
    return cluster.lab[on].run(["sh", "-c", f"exec 2>&1; {line}"], stdin=stdin, check=check)


def holders(cluster):
    return [name for name, node in cluster.lab.nodes.items() if node.is_on and node.has_address(ADDRESS)]


def address_in_maintenance(cluster, node):
    vip = f"primitive vip IPaddr2 params ip={ADDRESS} cidr_netmask=32 nic=eth0 op monitor interval=10s"
    text = f"{vip} meta resource-stickiness=100\nlocation vip-home vip 50: {node}\n"
    run(cluster, "crm -w configure load update -", stdin=text)
    run(cluster, "crm -w maintenance on")
    assert holders(cluster) == [node]


def test_a_service_that_was_moved_by_hand_is_adopted(make_cluster):
    cluster = make_cluster(2)
    address_in_maintenance(cluster, "node2")
    run(cluster, f"ip address del {ADDRESS}/32 dev eth0", on="node2")
    run(cluster, f"ip address add {ADDRESS}/32 dev eth0")
    run(cluster, "crm -w maintenance off")
    assert holders(cluster) == ["node1"]
    assert "Failed" not in run(cluster, "crm status").stdout


def test_a_deleted_node_keeps_its_claim_through_a_rename_and_a_cluster_restart(make_cluster):
    cluster = make_cluster(3)
    lab = cluster.lab
    address_in_maintenance(cluster, "node3")
    lab["node3"].stop()
    assert "vip on node3" in run(cluster, "crm -w resource refresh").stdout
    assert run(cluster, "crm configure rename vip web-ip", check=False).returncode
    assert "it may still run" in run(cluster, "crm node delete node3", check=False).stdout
    assert "claim" not in run(cluster, "crm configure verify; crm_verify -LV; crm cluster health", check=False).stdout

    run(cluster, "crm configure delete vip-home && crm_node --force -R node3 && crm -F -w configure rename vip web-ip")
    for name in ("node2", "node1"):
        lab[name].stop()
    lab.start(["node1", "node2"])
    lab.wait_for("both nodes are online", lambda: "[ node1 node2 ]" in run(cluster, "crm_mon -1", check=False).stdout)
    assert "web-ip is blocked" in run(cluster, "crm -w maintenance off", check=False).stdout

    assert holders(cluster) == ["node3"]
    for command in ("crm_mon -1 --include=advice", "crm cluster health", "crm explain web-ip"):
        shown = run(cluster, command, check=False).stdout
        assert "stonith_admin --confirm=node3" in " ".join(shown.split())
    lab.power_cut("node3")
    run(cluster, "stonith_admin --confirm=node3")
    lab.wait_for("the address has moved", lambda: len(holders(cluster)) == 1)


def test_a_forced_deletion_confirms_that_the_node_is_down(make_cluster):
    cluster = make_cluster(3)
    address_in_maintenance(cluster, "node3")
    cluster.lab["node3"].stop()
    cluster.lab.power_cut("node3")
    assert "considered powered off" in run(cluster, "crm node delete --force node3").stdout
    run(cluster, "crm -w maintenance off")
    assert (len(holders(cluster)), cluster.lab.fencings) == (1, [])


def test_two_resources_exchange_their_volumes(make_cluster):
    cluster = make_cluster(2)
    lab = cluster.lab
    first, second = lab.shared_disk(8), lab.shared_disk(8)

    def volumes(*devices):
        return "".join(
            f"primitive fs{n} Filesystem params device={device} directory=/var/vol{n} fstype=ext4\n"
            f"primitive db{n} ocf:lab:Logged params lab={lab.directory}\n"
            f"group g{n} fs{n} db{n}\nlocation home{n} g{n} inf: node{n}\n"
            for n, device in enumerate(devices, 1)
        )

    run(cluster, "crm -w configure load update -", stdin=volumes(first, second))
    slow_stop = lab.directory / "faults/db1.stop"
    slow_stop.write_text("held\n")
    run(cluster, "crm configure load update -", stdin=volumes(second, first))
    lab.wait_for("node2 has released its volume", lambda: not lab["node2"].mounted(second))
    assert not lab["node2"].mounted(first)
    slow_stop.unlink()
    lab.wait_for("the volumes have moved", lambda: lab["node2"].mounted(first) and lab["node1"].mounted(second))
    assert lab.double_mounts == []
