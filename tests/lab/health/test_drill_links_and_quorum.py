"""Compare drill predictions with real losses of links, fence devices, the arbiter and Corosync votes."""

import json
import time
from contextlib import suppress

import pytest

from lab.namespaces import corosync
from lab.namespaces.node import LabError
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.stack.test_corosync_pair import paired

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long(seconds=90, watches=("manage/drill/quorum.py", "manage/drill/forecast_inputs.py")),
]

SERVICES = {"service": "two", "three": "three", "four": "four"}
QUIET_S = 7
"""More than it takes to miss a node."""


class Trial:
    def __init__(self, cluster):
        self.cluster, self.lab = cluster, cluster.lab

    def begin(self, extra="", edit=lambda text: text):
        """With a second network, for `extra` in ha.cf or `edit` of corosync.conf."""
        lab, names = self.lab, self.cluster.names
        switch = lab["node1"]._switch.second(create=True)  # noqa: SLF001
        for name in names:
            switch.connect(f"q{name[-1]}", lab[name].pid, "eth1", f"10.9.0.{name[-1]}", 24)
        switch.close()
        lab.write_cluster_files(ha_cf(names, initdead=60, extra=extra).replace("deadtime 1", "deadtime 3"), KEYS)
        for name in names if lab.engine == "corosync" else ():
            corosync.write_conf(lab[name], edit(lab[name].file(corosync.CONFIGURATION).read_text()))
        lab.start(names)
        self.cluster.wait_running(on="node1")
        self.crm("cluster fence-test")
        return self

    def crm(self, line, on="node1"):
        return self.lab[on].run(["sh", "-c", f"crm {line}"], check=False).stdout

    def rows(self, on="node1"):
        losses = json.loads(self.crm("cluster drill --json", on))["losses"]
        return {" ".join((each["kind"], *each["names"])): each for each in losses}

    def places(self):
        found = {service: [] for service in SERVICES}
        for name in (name for name in self.cluster.names if self.lab[name].is_on):
            running = self.lab[name].run(["ls", "/run"], check=False).stdout.split()
            for service, last in SERVICES.items():
                found[service] += [name] * (f"Logged-{last}" in running)
        return found

    def link(self, interface, *, works):
        """As when its switch fails: the cables stay."""
        chain = f"chain in {{ type filter hook ingress device {interface} priority 0; policy drop; }}"
        rules = f"table netdev {interface} {{ {chain}; }}"
        for name in self.cluster.names:
            self.lab[name].run(["nft", "-f", "-"], stdin=f"delete table netdev {interface}" if works else rules)

    def comes_true(self, row, loss):
        foretold = self.places() | {each["service"]: each["after"] for each in row["fates"]}
        before = len(self.lab.fencings)
        loss()

        def seen():
            return self.places(), sorted(name for _, _, name in self.lab.fencings[before:])

        time.sleep(QUIET_S)
        wanted = foretold, sorted(row["fenced"])
        with suppress(LabError):
            self.lab.wait_for("it is as foretold", lambda: seen() == wanted, 60)
        assert seen() == wanted, row


def second_ring(text):
    for number in "123":
        text = text.replace(f"nodeid: {number}\n", f"nodeid: {number}\n        ring1_addr: 10.9.0.{number}\n")
    return text


@pytest.mark.both_engines
def test_three_nodes_lose_one_link_and_then_the_other(make_cluster):
    trial = Trial(make_cluster(3, start=False)).begin("bcast eth1\n", second_ring)
    rows = trial.rows()
    first, second = sorted(name for name in rows if name.startswith("link"))
    assert (rows[first]["level"], rows[second]["level"]) == ("well", "well")
    trial.comes_true(rows[first], lambda: trial.link("eth0", works=False))
    last = trial.rows()[second]
    assert last["level"] == "wrong"
    trial.comes_true(last, lambda: trial.link("eth1", works=False))


def test_two_nodes_lose_a_link_the_arbiter_and_a_device(make_cluster):
    cluster = make_cluster(2, start=False)
    lab = cluster.lab
    third = lab.add_node("third")
    lab.boot()
    extra = f"bcast eth1\narbiter third {third.address}\n"
    lab.write_cluster_files(ha_cf(cluster.names, extra=extra), KEYS)
    arbiter = third.spawn(["heartbeat", "arbiter"])
    trial = Trial(cluster).begin(extra)
    assert trial.rows()["device power"]["level"] == "risk"
    lab["node1"].run(["ln", "-s", f"{lab.directory}/power", "/run/power"])
    lab["node2"].run(["ln", "-s", f"{lab.directory}/power", "/run/power"])
    trial.crm("-F -w configure primitive first stonith:fence_lab socket=/run/power pcmk_host_list='node1 node2'")
    trial.crm("-w configure fencing_topology node1: first power node2: first power")
    trial.crm("cluster fence-test")
    rows = trial.rows()
    assert {
        rows[name]["level"] for name in ("link eth0", "link eth1", "arbiter third", "device first", "device power")
    } == {"well"}

    trial.comes_true(rows["link eth1"], lambda: trial.link("eth1", works=False))
    assert trial.rows()["link eth0"]["level"] == "risk"
    trial.link("eth1", works=True)
    trial.comes_true(rows["arbiter third"], lambda: lab.power_cut("third"))
    arbiter.wait()
    assert "the arbiter is not responding" in trial.rows()["arbiter third"]["remarks"][0]
    trial.comes_true(rows["device first"], lambda: [lab[name].run(["rm", "/run/power"]) for name in cluster.names])
    trial.crm("cluster fence-test")
    rows = trial.rows("node2")
    assert (rows["device first"]["device"], rows["node node1"]["device"]) == ("failed", "answered")
    assert "no other device can fence" in rows["device power"]["remarks"][0]
    trial.comes_true(rows["node node1"], lambda: lab.power_cut("node1"))


@pytest.mark.parametrize(
    ("count", "quorum", "weight", "lost", "is_survived"),
    [
        (3, "", 3, "node1", False),
        (3, "", 3, "node2 node3", True),
        (2, "auto_tie_breaker: 1", 1, "node1", False),
        (2, "auto_tie_breaker: 1\nauto_tie_breaker_node: highest", 1, "node1", True),
    ],
)
def test_votes_are_counted_as_corosync_does(make_cluster, count, quorum, weight, lost, is_survived):
    cluster = make_cluster(count, start=False, engine="corosync")
    cluster.lab.corosync.quorum = quorum
    trial = Trial(cluster).begin(
        edit=lambda text: text.replace("nodeid: 1\n", f"nodeid: 1\n        quorum_votes: {weight}\n")
    )
    row = trial.rows()[f"{'pair' if ' ' in lost else 'node'} {lost}"]
    assert (row["level"] != "wrong") == is_survived
    trial.comes_true(row, lambda: [cluster.lab.power_cut(name) for name in lost.split()])


def test_a_quorum_device_is_lost_and_then_a_node():
    with paired(device=True) as pair:
        trial = Trial(pair.cluster)
        rows = trial.rows("node2")
        assert rows["node node1"]["level"] != "wrong"
        (device,) = (row for name, row in rows.items() if name.startswith("arbiter"))
        assert device["level"] == "risk"
        trial.comes_true(device, lambda: pair.lose("third"))
        assert "no quorum without node1" in trial.crm("cluster drill -y --stop node1 2>&1", "node2")
        trial.comes_true(trial.rows("node2")["node node1"], lambda: pair.lab.power_cut("node1"))
