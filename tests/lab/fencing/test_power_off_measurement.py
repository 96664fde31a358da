"""A real reset with fence_ipmilan measures the BMC, and the cluster keeps the measurement until the device changes."""

import json
import re
import sys

import pytest

from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from stonith.power_off_times import power_off_ms
from tests.lab.fencing.ipmi_cluster import ACTIVE, PASSIVE
from tests.manual import block

WATCHES = ("stonith/power_off_times.py", "stonith/timeline.py", "crmd/member/power_off_recorder.py", "manage/drill/")
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=90, watches=WATCHES)]


def measured_ms(node, target=PASSIVE):
    document = Document.from_bytes(node.run(["cibadmin", "--query"]).stdout.encode())
    (device,) = (each for each in devices_of(document, concurrent=True).devices if each.id == f"fence-{target}")
    return power_off_ms(document, device, target)


def boot(cluster, name):
    cluster.lab.wait_for(f"{name} has power", lambda: cluster.bmcs[name].has_power)
    cluster.lab[name].ensure_on()
    cluster.lab[name].start()
    cluster.wait_for_outcome()


def test_a_measurement_survives_a_restart_but_not_a_change_of_the_device(ipmi_cluster):
    cluster = ipmi_cluster()
    lab = cluster.lab
    active = lab[ACTIVE]
    cluster.bmcs[PASSIVE].latency_s = 2
    configuration = active.run(["cibadmin", "--query", "--scope", "configuration"]).stdout
    (command,) = block("timeouts.md", "To measure a device").replacing({"n2": PASSIVE}).commands
    report = active.run([*command.split(), "-y"]).stdout
    took_ms = measured_ms(active)
    assert 2000 <= took_ms < 10_000
    assert f"measured: fence-{PASSIVE} switches {PASSIVE} off within {took_ms / 1000:.1f} s" in report
    assert f"run on {PASSIVE}: crm cluster fence-test --reset {ACTIVE}" in report
    assert active.run(["cibadmin", "--query", "--scope", "configuration"]).stdout == configuration
    boot(cluster, PASSIVE)

    for node in lab.nodes.values():
        node.stop()
    lab.start()
    cluster.wait_for_outcome()
    lab.wait_for("db runs again", cluster.db_nodes)
    lab.wait_for("both nodes have the measurement", lambda: all(measured_ms(each) for each in lab.nodes.values()))
    assert [measured_ms(each) for each in lab.nodes.values()] == [took_ms, took_ms]

    active.run(["crm", "-w", "resource", "param", f"fence-{PASSIVE}", "set", "login_timeout", "7"])
    assert measured_ms(active) is None
    active.run(["crm", "-w", "resource", "param", f"fence-{PASSIVE}", "delete", "login_timeout"])
    assert [measured_ms(each) for each in lab.nodes.values()] == [None, None]


@pytest.mark.both_engines
@pytest.mark.parametrize("failure", ["off", "hang"])
def test_the_drill_predicts_the_failover_of_the_active_node(ipmi_cluster, failure):
    cluster = ipmi_cluster()
    lab = cluster.lab
    active = lab[ACTIVE]
    active.run(["crm", "cluster", "fence-test", "--reset", PASSIVE, "-y"])
    boot(cluster, PASSIVE)
    active.run(["crm", "cluster", "fence-test"])
    forecast = json.loads(active.run(["crm", "cluster", "drill", "--json"], check=False).stdout)
    (fate,) = next(each["fates"] for each in forecast["losses"] if each["names"] == [ACTIVE])
    predicted_s = fate["away_ms"] / 1000
    if failure == "hang":
        predicted_s += int(re.search(rf"add (\d+) s for {ACTIVE}", " ".join(forecast["left_out"]))[1])
        active.pause()
    else:
        lab.power_cut(ACTIVE)
    actual_s = lab.wait_for("db has failed over", lambda: cluster.db_starts() == 2, 120)
    sys.stdout.write(f"predicted {predicted_s:.1f} s, took {actual_s:.1f} s\n")
    assert 0.8 * predicted_s - 2 <= actual_s <= 1.3 * predicted_s + 4
