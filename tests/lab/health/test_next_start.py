"""The health check reports a running node that could not start again."""

import json

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.both_engines]


@pytest.mark.long(
    seconds=20, watches=("manage/health/node_checks/local_inspection.py", "heartbeat/preflight_checks.py")
)
def test_health_names_the_errors_that_prevent_the_next_start(make_cluster):
    lab = make_cluster(2).lab

    def findings_after(change):
        lab["node2"].run(["sh", "-ec", change])
        health = json.loads(lab["node1"].run(["crm", "cluster", "health", "--json"], check=False).stdout)
        return {each["code"]: each for each in health["findings"] if each["code"].startswith("surroundings.")}

    assert list(findings_after("hostname node2.example.test")) == ["surroundings.ok"]

    faults = {
        "would start as node2.example.test": "rm /var/lib/pacekeeper/node-name",
        "sideways": "echo PCMK_node_start_state=sideways >/etc/default/heartbeat",
    }
    if lab.engine == "corosync":
        faults["corosync.conf"] = "echo 'totem {' >>/etc/corosync/corosync.conf"
    finding = findings_after("; ".join(faults.values()))["surroundings.cannot-start"]

    assert finding["summary"] == "the cluster software on node2 would not start after a reboot"
    assert [text for text in faults if text not in finding["cause"]] == []
