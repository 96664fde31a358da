"""Runs timeouts.md on real nodes: measuring stalls, and changing deadtime without a membership change."""

import json
import re
import time

import pytest

from lab.probe import boottime_ms
from tests.drivers.testbed.recovery_checks import LOG
from tests.lab.conftest import KEYS, ha_cf
from tests.manual import block

pytestmark = pytest.mark.lab

MEASURED = "/var/lib/pacekeeper/times.json"


@pytest.mark.long(
    seconds=50,
    watches=("heartbeat/daemon/latency_meter.py", "manage/stack/native/heartbeat_timing.py", "docs/user/timeouts.md"),
)
def test_stall_is_measured_and_recommended_deadtime_is_applied_online(make_cluster):
    cluster = make_cluster(3, start=False)
    lab = cluster.lab
    slow = ha_cf(cluster.names, initdead=60).replace("keepalive 200ms\nwarntime 500ms\ndeadtime 1\n", "deadtime 30\n")
    lab.write_cluster_files(slow, KEYS)
    first, second, third = lab.nodes.values()
    # An earlier heartbeat has measured for an hour on each.
    for node in lab.nodes.values():
        node.run(
            ["sh", "-c", f"mkdir -p /var/lib/pacekeeper; cat >{MEASURED}"], stdin='[{"day":1,"measured_ms":3600000}]'
        )
    third.run(["rm", MEASURED])
    lab.start()
    cluster.wait_running(on="node1")
    ask, set_them = block("timeouts.md", "## Measuring a safe").text, block("timeouts.md", "## Changing deadtime").text

    def said(line):
        done = first.run(["sh", "-c", line], check=False)
        return done.returncode, done.stdout + done.stderr

    assert "are now measured continuously on node3" in said(ask)[1]
    assert "some nodes have less than one hour of heartbeat measurements" in said(set_them)[1]
    lab.wait_for("node3 keeps what it measures", lambda: third.file(MEASURED).exists())
    third.stop()
    assert "(node3) could not rejoin" in said("crm -F cluster timing set 5")[1]
    third.run(["sh", "-c", f"cat >{MEASURED}"], stdin='[{"day":1,"measured_ms":3600000}]')
    cause = boottime_ms()
    third.start()
    cluster.wait("node3 is back", lambda seen: seen.idle and len(seen.members) == 3, on="node1", since=cause)

    second.pause()
    time.sleep(1)
    second.resume()
    lab.wait_for("all have a round trip", lambda: said(ask)[1].count(" ms to node") == 3)
    proposed = re.search(r"(\d+)ms \(4 times the ", said(ask)[1])
    assert int(proposed[1]) >= 4000
    assert max(day.get("pause_ms", 0) for day in json.loads(second.file(MEASURED).read_text())) >= 1000
    assert "300ms is not safe" in said("crm cluster timing set 300ms")[1]

    def views():
        return [node.file(LOG).read_text().count("[view.installed") for node in lab.nodes.values()]

    before = views()
    code, text = said(set_them)
    assert code == 0, text
    deadtime_ms = int(re.search(r"deadtime (\d+)ms, applied and saved in ha.cf", text)[1])
    assert deadtime_ms >= 12_000
    assert said(ask)[1].count(f" {deadtime_ms}ms ") >= 3
    assert "initdead 60\n" in third.run(["cat", "/etc/ha.d/ha.cf"]).stdout
    assert third.run(["heartbeat", "reload"]).stdout.startswith("nothing in ha.cf and authkeys has changed")

    first.run(
        ["sh", "-c", "cat >/var/told.sh; chmod 755 /var/told.sh"],
        stdin='#!/bin/sh\necho "$CRM_alert_desc" >>/var/tmp/told\n',
    )
    first.run(["crm", "-w", "configure", "alert", "told", "/var/told.sh"])
    first.pause()
    time.sleep(0.55 * deadtime_ms / 1000)
    first.resume()
    lab.wait_for("it is told", lambda: "nearly lost: node1 was paused" in said("cat /var/tmp/told")[1])
    assert views() == before

    cause = boottime_ms()
    lab.power_cut("node3")
    lab.wait_for("node3 is lost", lambda: "[peer.lost peer=node3" in first.file(LOG).read_text())
    silent_ms = int(re.findall(r"peer\.lost peer=node3 \S+ silent_ms=(\d+)", first.file(LOG).read_text())[-1])
    assert deadtime_ms <= silent_ms < 30_000
    cluster.wait_running(on="node1", since=cause)
    assert said("crm cluster timing off")[0] == 0
    lab.wait_for("it is forgotten", lambda: not second.file(MEASURED).exists())
