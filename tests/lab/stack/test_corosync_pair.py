"""Checks the Corosync failure table in quorum.md on two real nodes, with `two_node` and with a quorum device."""

import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from crmd.client import Client, ClientError
from crmd.messages import ClusterState
from lab.namespaces import corosync
from lab.probe import boottime_ms
from tests.lab.conftest import RESOURCES, TestCluster, cib, clusters
from tests.manual import PAGES, block

pytestmark = pytest.mark.lab
WATCHES = ("heartbeat/corosync/node.py", "heartbeat/corosync/quorum.py", "heartbeat/corosync/membership.py")
BOTH = ("node1", "node2")
TOKEN_MS = 2000
QUIET_S = 8
"""What was not done in this time is not going to be: longer than token, consensus and the device's times."""
KNET_BACKOFF_S = 12
_SOONER = f"model: net\n{corosync.FAST_DEVICE}"


class Pair:
    """node1 runs everything whenever it is there. `third` has qnetd, `router` answers the heuristics."""

    def __init__(self, cluster: TestCluster, *, device: bool, fencing: bool) -> None:
        self.cluster, self.lab, self.has_device = cluster, cluster.lab, device
        lab = self.lab
        everything = cib(lab, fencing=fencing, first="node1").replace('rsc="service"', 'rsc-pattern=".*"')
        lab.write_cib(everything, BOTH)
        quorum = block("quorum.md", "## Two nodes with Corosync").text
        if device:
            examples = {"192.0.2.7": lab.add_node("third").address, "192.0.2.1": lab.add_node("router").address}
            quorum = block("quorum.md", "With a third machine").replacing(examples).text
            quorum = quorum.replace("model: net", _SOONER).replace("tls: on", "tls: off")
        lines = quorum.partition("corosync_votequorum\n")[2].rpartition("}")[0]
        options = corosync.CorosyncOptions(TOKEN_MS, lines)
        nodes = {name: lab[name] for name in BOTH}
        for node in nodes.values():
            text = corosync.write_files(node, "logfile /var/log/ha-log\ninitdead 30\n", nodes, options)
            node.file("/etc/ha.d/ha.cf").write_text(text)

    def state(self, name: str) -> ClusterState | None:
        try:
            with Client.connect(self.lab[name].directories()) as client:
                return client.state()
        except ClientError:
            return None

    def start(self, *names: str) -> None:
        self.lab.start(names)
        if not self.has_device:
            return
        # Wait for all nodes first. With the device's vote, a node would fence a peer that starts slowly.
        for name in names:
            self.says(name, "corosync-quorumtool -s", "Nodes: +2" if len(names) == len(BOTH) else "Total votes")
        for name in names:
            self.lab[name].run(["sh", "-c", "pgrep -x corosync-qdevic || corosync-qdevice"])

    def mend(self) -> None:
        """Until all is as it should be."""
        lab = self.lab
        lab.boot()
        lab.heal()
        for name in BOTH:
            lab[name].plug()
        if self.has_device:
            lab["third"].run(["sh", "-c", "pgrep -x corosync-qnetd || corosync-qnetd -s off"])
        if stopped := [name for name in BOTH if self.state(name) is None]:
            self.start(*stopped)
        for name in BOTH if self.has_device else ():
            self.says(name, "corosync-quorumtool -s", r"Total votes: +3")
            self.says(name, "corosync-qdevice-tool -s", r"State:\s+Connected")
        self.serves("node1", BOTH)
        lab.fencings.clear()

    def says(self, name: str, line: str, pattern: str) -> None:
        def has() -> bool:
            time.sleep(0.2)
            return bool(re.search(pattern, self.lab[name].run(f"/usr/sbin/{line}".split(), check=False).stdout))

        self.lab.wait_for(f"'{line}' on {name} says {pattern}", has)

    def serves(self, name: str, members: tuple[str, ...]) -> None:
        wanted = dict.fromkeys(RESOURCES, name).items()
        self.cluster.wait(
            f"{name} serves, with {members}",
            lambda sight: sight.idle and sight.members == members and wanted <= sight.placements.items(),
            on=name,
            since=boottime_ms(),
        )

    def writes(self, name: str) -> bool:
        """Whether the configuration can be changed there without force."""
        command = ["crm_attribute", "--node", name, "--name", "tried", "--update", str(time.time())]
        return self.lab[name].run(command, check=False).returncode == 0

    @property
    def fenced(self) -> list[str]:
        return [name for _, _, name in self.lab.fencings]

    def comes_to(self, outcome: str) -> None:
        """Words of the manual's table."""
        if outcome == "no change":
            time.sleep(QUIET_S)
            self.serves("node1", BOTH)
            assert (self.fenced, self.writes("node1"), self.writes("node2")) == ([], True, True)
        elif outcome == "no quorum":
            for name in (name for name in BOTH if self.lab[name].is_on):
                self.stands_back(name)
            assert self.fenced == []
        else:
            winner, loser = {"n1 continues": BOTH, "n2 continues": BOTH[::-1]}[outcome]
            self.lab.wait_for("one is fenced", lambda: bool(self.fenced))
            assert self.fenced == [loser]
            self.serves(winner, (winner,))
            assert (self.fenced, self.writes(winner)) == ([loser], True)

    def stands_back(self, name: str) -> None:
        """It is alone, has no quorum and runs nothing."""

        def has_stopped() -> bool:
            state = self.state(name)
            return state is not None and state.members == (name,) and not state.quorate and not self.running(name)

        self.lab.wait_for(f"{name} stands back", has_stopped)
        time.sleep(QUIET_S)
        assert (has_stopped(), self.writes(name)) == (True, False)

    def running(self, name: str) -> bool:
        return bool(self.lab[name].run(["sh", "-c", "ls /run/Logged-*"], check=False).stdout)

    # What happens

    def isolate(self) -> None:
        """Nor does it reach its fencing device."""
        self.lab["node1"].run(["mount", "--bind", "/dev/null", f"{self.lab.directory}/power"])
        self.lab["node1"].unplug()

    def cut_one_way(self) -> None:
        """Drop node1's packets to node2, once knet uses its configured ping timeout. See safety.md."""
        time.sleep(KNET_BACKOFF_S)
        self.lab.cut("node1", "node2", both=False)

    def lose(self, machine: str) -> None:
        """`third` or `router`, until the nodes know."""
        self.lab.power_cut(machine)
        for name in BOTH if machine == "third" else ():
            self.says(name, "corosync-quorumtool -s", r"Total votes: +2")


Step = Callable[[Pair], object]
STEPS: dict[str, Step] = {
    "n1 loses power": lambda pair: pair.lab.power_cut("node1"),
    "n1 hangs": lambda pair: pair.lab["node1"].pause(),
    "n1 loses all connectivity": Pair.isolate,
    "packets from n1 to n2 are dropped": Pair.cut_one_way,
    "the path between the nodes fails": lambda pair: pair.lab.cut("node1", "node2"),
    "n1 cannot reach the router": lambda pair: pair.lab.cut("node1", "router"),
    "the router is down": lambda pair: pair.lose("router"),
    "n1 cannot reach qnetd": lambda pair: pair.lab.cut("node1", "third"),
    "qnetd is down": lambda pair: pair.lose("third"),
}


def rows(column: int) -> list[tuple[str, str]]:
    """What happens, with who serves then; a dash stands where that can't happen."""
    section = (PAGES / "quorum.md").read_text().partition("## Two nodes with Corosync")[2]
    cells = [
        line.strip("| ").split(" | ") for line in section.partition("|---|---|---|\n")[2].split("\n\n")[0].split("\n")
    ]
    return [(each[0], each[column]) for each in cells if each[column] != "-"]


@contextmanager
def paired(*, device: bool, fencing: bool = True) -> Iterator[Pair]:
    for program in ("sbin/corosync", *(("sbin/corosync-qdevice", "bin/corosync-qnetd") if device else ())):
        if not Path("/usr", program).exists():
            pytest.skip(f"needs /usr/{program}")
    with clusters() as make:
        pair = Pair(make(2, start=False), device=device, fencing=fencing)
        pair.mend()
        yield pair


def happens(pair: Pair, story: str, outcome: str) -> None:
    for step in story.split(", then "):
        STEPS[step](pair)
    pair.comes_to(outcome)


@pytest.mark.long(seconds=20, watches=WATCHES)
@pytest.mark.parametrize(("story", "outcome"), rows(1))
def test_documented_outcome_with_two_node(story: str, outcome: str) -> None:
    with paired(device=False) as pair:
        happens(pair, story, outcome)


@pytest.mark.long(seconds=25, watches=WATCHES)
@pytest.mark.parametrize(("story", "outcome"), rows(2))
def test_documented_outcome_with_quorum_device(story: str, outcome: str) -> None:
    with paired(device=True) as pair:
        happens(pair, story, outcome)


@pytest.mark.long(seconds=40, watches=WATCHES)
@pytest.mark.parametrize("lost", BOTH)
def test_quorum_device_keeps_quorum_while_node_rejoins(lost: str) -> None:
    (other,) = set(BOTH) - {lost}
    with paired(device=True) as pair:
        pair.lab.power_cut(lost)
        pair.serves(other, (other,))
        log = pair.lab[other].file("/var/log/ha-log")
        before = len(log.read_text())
        pair.mend()
        since = log.read_text()[before:]
        assert ("quorate=true" in since, "quorate=false" in since) == (True, False), since


@pytest.mark.long(seconds=30, watches=WATCHES)
def test_without_fencing_isolated_node_stops_before_peer_starts() -> None:
    with paired(device=True, fencing=False) as pair:
        pair.isolate()
        pair.serves("node2", ("node2",))
        pair.stands_back("node1")
        assert pair.writes("node2")
        pair.mend()


@pytest.mark.long(seconds=40, watches=WATCHES)
def test_lone_node_with_two_node_needs_confirmation_and_rejects_changes() -> None:
    with paired(device=False) as pair:
        happens(pair, "the path between the nodes fails", "n1 continues")
        pair.lab.cut("node1", "node2")  # its reset has undone a part
        pair.start("node2")
        pair.stands_back("node2")
        assert pair.fenced == ["node2"]

        pair.lab.power_cut("node1")
        pair.lab.fencing_refused = "its board has no power either"
        for line in block("quorum.md", "cancel the wait:").replacing({"n2": "node1"}).commands:
            pair.lab["node2"].run(["sh", "-c", line.replace("corosync-", "/usr/sbin/corosync-")])
        pair.serves("node2", ("node2",))
        assert not pair.writes("node2")


@pytest.mark.long(seconds=50, watches=WATCHES)
def test_lone_node_with_quorum_device_runs_resources_and_rejects_changes() -> None:
    with paired(device=True) as pair:
        for name in BOTH:
            pair.lab.power_cut(name)
        pair.lab["node2"].boot()
        pair.start("node2")
        pair.says("node2", "corosync-quorumtool -s", r"Quorate: +Yes")
        time.sleep(QUIET_S)
        assert pair.fenced == [], "the other one may be starting, too"
        pair.serves("node2", ("node2",))
        assert (pair.fenced, pair.writes("node2")) == (["node1"], False)


@pytest.mark.long(seconds=40, watches=("crmsh/tools/dlm_stonith.py", "stonith/last_fencing_times.py"))
def test_dlm_stonith_reuses_fencing_only_for_same_failure() -> None:
    with paired(device=False) as pair:
        lab = pair.lab

        def told(failed_at: float) -> int:
            return (
                lab["node2"].run(["dlm_stonith"], stdin=f"node=1\nfail_time={int(failed_at)}\n", check=False).returncode
            )

        lab.fencing_delay_s = 7  # longer than the tool gives the cluster to notice
        lab.power_cut("node1")
        first = time.time()
        assert (told(first), pair.fenced) == (0, ["node1"])
        assert (told(first), lab.fencing_requests) == (0, 1)

        lab.fencing_delay_s, lab.fencing_refused = 0, "no power"
        time.sleep(1)
        second = time.time()
        assert told(second) != 0
        lab["node2"].run(["stonith_admin", "--confirm=node1"])
        assert (told(second), pair.fenced) == (0, ["node1"])

        lab.fencing_refused = ""
        pair.mend()
        assert (told(first), pair.fenced) == (0, []), "the new life is left alone"
        assert (told(time.time()), pair.fenced) == (0, ["node1"]), "its lock manager alone has died"
