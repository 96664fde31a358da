"""A running cluster protects the permanent addresses of its nodes."""

import pytest

from tests.lab.conftest import ha_cf

pytestmark = pytest.mark.lab


@pytest.mark.long(
    seconds=25,
    watches=("ocf/IPaddr2.py", "ocf/lib/machine_addresses.py", "manage/configuration/editing/node_addresses.py"),
)
def test_commit_rejects_a_node_address_and_a_forced_one_starts_nowhere(make_cluster):
    cluster = make_cluster(start=False)
    # Members accept commands only over encrypted links.
    cluster.lab.write_cluster_files(ha_cf(cluster.names), f"auth 1\n1 aes256-gcm {'5a' * 32}\n")
    cluster.lab.start()
    cluster.wait_running(on="node1")
    first, second = (cluster.lab[name] for name in cluster.names)
    second.run(["sh", "-c", "ip address add 192.0.2.2/24 dev eth0 valid_lft 9000 preferred_lft 9000"])
    create = ["configure", "primitive", "vip", "ocf:pacekeeper:IPaddr2", "nic=eth0", "cidr_netmask=16"]

    for address, reason in ((second.address, "cluster link"), ("192.0.2.2", "a permanent address of node2")):
        refused = first.run(["crm", *create, f"ip={address}"], check=False)
        assert (refused.returncode, reason in refused.stderr) == (1, True), refused.stderr

    first.run(["crm", "-F", "-w", *create, f"ip={second.address}"], check=False)
    first.run(["crm_resource", "--wait"])
    assert "is this node's own address" in first.run(["crm_mon", "-1"]).stdout
    assert [node.has_address(second.address) for node in (first, second)] == [False, True]
    assert cluster.lab.fencings == []
