"""Compare drill predictions with the real loss of each node, for twenty configurations.

Placements must match exactly, and downtimes within a factor of two. The actual results come from the agents'
journal. Run pytest with `-s` to see the figures.
"""

import json
import re
import time
from collections import defaultdict
from pathlib import Path

import pytest

from crmd.client import Client, ClientError
from lab.namespaces.lab import AGENTS, Lab, available, boottime
from lab.namespaces.node import LabError
from tests.drivers.testbed.journal import read
from tests.drivers.testbed.remote_nodes import add_machine
from tests.lab.conftest import ha_cf

pytestmark = pytest.mark.lab

KEYS = f"auth 1\n1 aes256-gcm {'5a' * 32}\n"
OCF = "/usr/lib/ocf/resource.d/lab"
REMOTE, GUEST = "far", "guest1"
WAIT_S = 120
QUIET_S = 1.5
STICKY = "rsc_defaults resource-stickiness=1000\n"

# `slow NAME` stands for a primitive. Those of a service have its name, perhaps with `-NUMBER`; `db` is promotable.
DB = "slow db-1\nclone db db-1 meta promotable=true"
WEB = "slow web-1\nslow web-2\ngroup web web-1 web-2\n"
THREE = "slow a\nslow b\nslow c\n"
SPREAD = THREE + "location la a 100: node1\nlocation lb b 100: node2\nlocation lc c 100: node3\n"
SITES = {
    "constraints": (3, {
        "balanced by their number": THREE + "slow d seconds=8",
        "a group, and second choices": WEB + "slow a\nlocation l1 web 100: node1\nlocation l2 web 50: node3\n"
        "location l3 a 100: node2\nlocation l4 a -inf: node1",
        "a chain of orders": SPREAD + "order o Mandatory: a b c",
        "together and apart": STICKY + THREE + "slow d\ncolocation t inf: b a\ncolocation x -inf: a c d",
    }),
    "clones": (3, {
        "two instances for three nodes": "slow n-1\nclone n n-1 meta clone-max=2\nslow a\ncolocation t inf: a n\n"
        "order o Mandatory: n a\nslow one-1\nclone one one-1 meta clone-max=1",
        "a clone of a group": "slow fs-1\nslow fs-2\ngroup g fs-1 fs-2\nclone fs g meta interleave=true\n"
        + SPREAD + "order o Mandatory: fs a",
        "a group with the promoted instance": WEB + DB + " notify=true\ncolocation t inf: web db:Promoted\n"
        "order o Mandatory: db:promote web:start",
        "a promotion that is forbidden": DB + "\nlocation l db role=Promoted -inf: node2\nslow a\n"
        "location la a 100: node3\norder o Mandatory: db:promote a:start",
    }),
    "room": (3, {
        "the important one takes the room": "property placement-strategy=utilization\n"
        "slow a utilization memory=3 meta priority=9\nslow b utilization memory=3 meta priority=5\n"
        "slow c utilization memory=3",
        "balanced by memory": STICKY + "property placement-strategy=balanced\nslow a utilization memory=2\n"
        "slow b utilization memory=2\nslow c utilization memory=1\nslow d utilization memory=1",
        "one operation at a time": "property node-action-limit=1\n" + THREE + "slow d\n"
        "location l { a b c d } 100: node1\nlocation m { a b c d } 50: node2",
        "rules, and a node without a device": SPREAD + "location r a rule -inf: site ne east\n"
        "primitive power stonith:fence_lab params socket={lab}/power pcmk_host_list=\"node1 node2\"",
    }),
    "two": (2, {
        "a database and its address": WEB + DB + "\ncolocation t inf: web db:Promoted\n"
        "order o Mandatory: db:promote web:start",
        "only where it is allowed": "property symmetric-cluster=false\nslow a\nslow b\nlocation a1 a 100: node1\n"
        "location a2 a 0: node2\nlocation b2 b 0: node2\nlocation p1 power 0: node1\nlocation p2 power 0: node2",
        "a device that waits": "slow a\nslow b\nprimitive power stonith:fence_lab params socket={lab}/power "
        "pcmk_host_list=\"node1 node2\" pcmk_delay_base=8s",
        "without fencing": "property stonith-enabled=false\n" + WEB + "slow a\ncolocation x -100: a web",
        "the other one is in standby": "slow a\n" + DB + "\nnode node2 attributes standby=on",
    }),
    "remote": (2, {
        "a service on a remote node": STICKY + f"slow a\nslow b\nlocation la a inf: {REMOTE}\n"
        "location lb b inf: node2\norder o Mandatory: a b",
        "promoted on a remote node": DB + "\nslow a\ncolocation t inf: a db:Promoted",
        "a service in a guest": f"slow vm guest={GUEST} python={{python}} meta remote-node={GUEST} "
        f"remote-addr=10.99.0.2\n{{guest}}\nlocation lv vm -inf: {REMOTE}\nlocation home vm 100: node2\n"
        f"slow a\nlocation la a rule -inf: #uname ne {GUEST}",
    }),
}  # fmt: skip


class DrillCluster:
    """One cluster, for one configuration after the other."""

    def __init__(self, lab, *, remote):
        self.lab, self.members = lab, list(lab.nodes)
        lab.write_cluster_files(ha_cf(self.members, initdead=60).replace("deadtime 1", "deadtime 3"), KEYS)
        self.machine, self.guest = (add_machine(lab, name) if remote else None for name in (REMOTE, GUEST))
        self.nodes = [*self.members, *[REMOTE] * remote]
        lab.install_script(Path(__file__).parent.with_name("slow_agent.sh"), f"{OCF}/Slow")
        lab.install_script(AGENTS / "Guest", f"{OCF}/Guest")
        for name in self.nodes:
            lab[name].boot()
        lab.start(self.members)
        self.settle()
        hosts = " ".join(self.nodes)
        lines = f'primitive power stonith:fence_lab params socket={lab.directory}/power pcmk_host_list="{hosts}"\n'
        for name, site, score in zip(self.members, ("east", "west", "east"), (30, 20, 10), strict=False):
            lines += f"node {name} attributes site={site} master-db-1={score} utilization memory=4\n"
        if remote:
            self.machine.start()
            lines += self.machine.lines("op start timeout=5s").replace(" attributes ", " attributes master-db-1=40 ")
        self.load(lines + "property stonith-enabled=true")
        self.run("crm cluster fence-test")
        self.bare = self.run("cibadmin --query --scope configuration").stdout

    def run(self, command, on="node1", **options):
        return self.lab[on].run(command.split(), **options)

    def load(self, lines):
        self.run("crm -F configure load update -", stdin=lines + "\n")
        self.settle()

    def configure(self, lines):
        self.run("cibadmin --replace --scope configuration --xml-pipe", stdin=self.bare)
        self.settle()
        watched = "op monitor interval=60s"
        lines = re.sub(r"^slow db-1", f"\\g<0> {watched} op monitor interval=59s role=Promoted", lines, flags=re.M)
        lines = re.sub(r"^slow (?!db-1).*", f"\\g<0> {watched}", lines, flags=re.M)
        lines = re.sub(r"^slow (\S+)", r"primitive \1 ocf:lab:Slow params lab={lab}", lines, flags=re.M)
        words = {"{lab}": self.lab.directory, "{python}": self.lab["node1"].commands / "python"}
        for word, value in (words | {"{guest}": self.guest and self.guest.entry()}).items():
            lines = lines.replace(word, str(value))
        self.load(lines)

    def is_idle(self, members):
        try:
            with Client.connect(self.lab[members[0]].directories()) as client:
                state = client.state()
        except ClientError, OSError:
            return False
        return state.idle and sorted(state.members) == members

    def lasts(self, what, condition):
        """Wait until it has been true for a while: between two transitions the DC is idle, too."""
        since = time.monotonic()

        def has_lasted():
            nonlocal since
            time.sleep(0.2)
            if not condition():
                since = time.monotonic()
            return time.monotonic() - since > QUIET_S

        self.lab.wait_for(what, has_lasted, WAIT_S)

    def settle(self):
        self.lasts("all are members, and idle", lambda: self.is_idle(self.members))

    def history(self):
        """After each line of the journal its time, and by service the nodes of each primitive that it has had."""
        serving = defaultdict(set)
        for line in read(self.lab.journal):
            if line.what == "power-off":
                gone = {line.node, GUEST} if line.node in serving.get("vm", ()) else {line.node}
                for nodes in serving.values():
                    nodes -= gone
            elif line.what == ("promoted" if line.resource == "db-1" else "up"):
                serving[line.resource].add(line.node)
            elif line.what in ("down", "demoted"):
                serving[line.resource].discard(line.node)
            yield line.at, serving

    def serving(self):
        *_, (_, serving) = (0, {}), *self.history()
        return serving

    def lose(self, lost):
        """Yields a line for each service, and whether it came out as foretold."""
        left = [name for name in self.members if name != lost]
        parts = defaultdict(list)
        for name, nodes in self.serving().items():
            if nodes:
                parts[name.partition("-")[0]].append(name)

        def places(serving):
            found = {service: [serving[name] for name in names] for service, names in parts.items()}
            return {service: sorted(set().union(*nodes)) if all(nodes) else [] for service, nodes in found.items()}

        told = json.loads(self.run(f"crm cluster drill {lost} --json", on=left[0], check=False).stdout)
        foretold = {name: [node for node in nodes if node != lost] for name, nodes in places(self.serving()).items()}
        foretold |= {each["service"]: each["after"] for each in (*told["fates"], *told["going_on"])}
        away = {each["service"]: each["away_ms"] / 1000 for each in told["fates"]}
        fencings, began = len(self.lab.fencings), boottime() - 0.01
        self.lab.power_cut(lost)

        def is_over():
            fenced = [name for _, _, name in self.lab.fencings[fencings:]]
            is_at_rest = told["device"] == "none" or self.is_idle(left)
            return is_at_rest and fenced == told["fenced"] and places(self.serving()) == foretold

        try:
            self.lasts("it is as foretold", is_over)
        except LabError:
            yield f"{lost}: foretold {foretold}, {told['fenced']}; were fenced: {self.lab.fencings[fencings:]}", False
        happened = places(self.serving())
        seen = [(at, places(serving)) for at, serving in self.history() if at >= began]
        for service, nodes in happened.items():
            down = [number for number, (_, found) in enumerate(seen) if not found[service]]
            took = seen[down[-1] + 1][0] - seen[down[0]][0] if down and nodes else 0
            said = away.get(service, 0)
            times = f", after {took:.1f} s (foretold {said:.1f} s)" if took or said else ""
            is_right = nodes == foretold[service] and said / 2 <= took <= said * 2
            yield f"{lost}: {service} on {','.join(nodes) or 'none'}{times}", is_right

    def bring_back(self, name):
        if not self.lab[name].is_on:
            self.lab[name].boot()
        if name == REMOTE:
            self.machine.start()
            self.run(f"crm resource cleanup {REMOTE}")
        else:
            self.lab[name].start()
        self.settle()


@pytest.mark.long(seconds=400, watches=("manage/drill",))
@pytest.mark.parametrize("name", SITES)
def test_each_node_loss_has_the_predicted_placement_and_downtime(name):
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    count, configurations = SITES[name]
    wrong = []
    with Lab.create([f"node{number}" for number in range(1, count + 1)]) as lab:
        site = DrillCluster(lab, remote=name == "remote")
        for title, lines in configurations.items():
            site.configure(lines)
            assert any(site.serving().values()), title
            for lost in site.nodes:
                for line, is_right in site.lose(lost):
                    print(f"{'ok' if is_right else 'WRONG'}: {title}, without {line}", flush=True)  # noqa: T201
                    wrong += [] if is_right else [f"{title}, without {line}"]
                site.bring_back(lost)
    assert wrong == []
