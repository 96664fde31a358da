"""Many resources: how long they take to start, what that costs, and what their monitors cost afterwards.

usage: python -m bench.many [--nodes N] [--resources N,N] [--seconds N] [--agents ours|debian] [--alone]

Dummy resources with a monitor every 10 s, added in one change to a cluster that runs nothing, until nothing is left to
do. Each costs a probe on every node, a start and a first monitor: these operations are counted. Processor time is that
of everything on the nodes, agents included.
"""

import argparse
import os
import re
import sys
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from bench import service
from bench.figures import clean_up_on_sigterm, machine, say, table
from bench.ours import Ours
from bench.peer import Peer, missing, versions
from cib.requests import Request
from crmd.client import Client
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import LabError, Node
from lab.probe import boottime_ms

LIMIT_MS = 600_000
QUIET_S = 3.0
"""Between the start of the cluster and that of the resources: what daemons do once is over by then."""
LOOK_S = 0.25
PROVIDERS = {"ours": "pacekeeper", "debian": "pacemaker"}
MONITORED = "//lrm_rsc_op[@operation='monitor'][@interval='10000'][@rc-code='0']"
HEADING = ("", "s", "processor s", "ms an operation", "processor ms an operation", "% of a core at rest")
OTHERS = "others"
"""Tools that agents call, and whatever else runs on a node."""
_DAEMON = re.compile(r"(?:-m |from )((?:heartbeat|crmd|lrmd|pengine)[\w.]*)|(?:^|/)(corosync|pacemaker[\w-]*)(?: |$)")
_TICKS = os.sysconf("SC_CLK_TCK")


def main() -> int:
    """Measure and print; 1 when a cluster does not do what it should."""
    parser = argparse.ArgumentParser(prog="python -m bench.many", description=__doc__)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--resources", default="100,500", help="how many; one measurement for each number")
    parser.add_argument("--seconds", type=int, default=0, help="over which processor time is counted at rest")
    parser.add_argument("--agents", choices=PROVIDERS, default="ours", help="whose agent Pacekeeper runs")
    parser.add_argument("--alone", action="store_true", help="without the peer")
    options = parser.parse_args()
    clean_up_on_sigterm()
    if reason := available():
        say(f"left out: {reason}")
        return 0
    say(machine())
    contestants: list[type[Ours] | type[Peer]] = [Ours]
    if reason := "not asked for" if options.alone else missing():
        say(f"left out: Pacemaker and Corosync: {reason}")
    else:
        contestants.append(Peer)
        say(versions())
    rows: list[tuple[str, ...]] = [HEADING]
    try:
        for count in (int(text) for text in options.resources.split(",")):
            for make in contestants:
                provider = PROVIDERS[options.agents if make is Ours else "debian"]
                rows.append(_measure(make, options.nodes, count, provider, options.seconds))
    except KeyboardInterrupt:
        return 130
    except LabError as error:
        sys.stderr.write(f"many: {error}\n")
        return 1
    say("\n" + table(rows))
    return 0


def _measure(make: type[Ours] | type[Peer], nodes: int, count: int, provider: str, seconds: int) -> tuple[str, ...]:
    """A row of the table; what each daemon used is said."""
    title = f"{'Pacekeeper' if make is Ours else 'Pacemaker'}, {count}"
    operations = count * (nodes + 2)
    with Lab.create([f"node{number}" for number in range(1, nodes + 1)]) as lab:
        cluster = make(lab)
        document = service.document(ids={str(number): name for number, name in enumerate(lab.nodes, 1)})
        for name in lab.nodes:
            cluster.boot(name, document)
        cluster.start(lab.nodes)
        cluster.settle("node1", online=nodes)
        time.sleep(QUIET_S)
        xml = f"<resources>{''.join(_dummy(number, provider) for number in range(count))}</resources>"
        before, begun = used_ms(lab.nodes.values()), boottime_ms()
        ended = _ours_started(cluster, xml) if isinstance(cluster, Ours) else _peer_started(cluster, xml, begun)
        used, took_ms = used_ms(lab.nodes.values()) - before, ended - begun
        _check(cluster, count)
        _say_shares(f"{title}, started, processor ms an operation", used, operations)
        rest = ""
        if seconds:
            before = used_ms(lab.nodes.values())
            time.sleep(seconds)
            resting = used_ms(lab.nodes.values()) - before
            _say_shares(f"{title}, at rest, % of a core", resting, 10 * seconds)
            rest = f"{resting.total() / 10 / seconds:.1f}"
    seconds_and_shares = [f"{spent / 1000:.1f}" for spent in (took_ms, used.total())]
    seconds_and_shares += [f"{spent / operations:.1f}" for spent in (took_ms, used.total())]
    return (title, *seconds_and_shares, rest)


def _dummy(number: int, provider: str) -> str:
    return (
        f'<primitive id="r{number}" class="ocf" provider="{provider}" type="Dummy"><operations>'
        f'<op id="r{number}-monitor" name="monitor" interval="10s" timeout="60s"/>'
        f'<op id="r{number}-start" name="start" interval="0" timeout="60s"/></operations></primitive>'
    )


def _ours_started(cluster: Ours, xml: str) -> int:
    """Add the resources; when nothing was left to do."""
    with Client.connect(cluster.lab["node1"].directories()) as client:
        client.apply([Request("replace", section="resources", xml=xml.encode())])
        client.wait_idle(LIMIT_MS)
        return boottime_ms()


def _peer_started(cluster: Peer, xml: str, begun: int) -> int:
    """The same, as its log says: its own tool to wait would take part of the processor."""
    cluster.load("node1", "resources", xml)
    while (idle := cluster.idle_at(begun)) is None:
        if boottime_ms() > begun + LIMIT_MS:
            raise LabError("the peer's resources do not start")
        time.sleep(LOOK_S)
    return idle


def _check(cluster: Ours | Peer, count: int) -> None:
    """Raise LabError unless each resource was started and then found running."""
    if isinstance(cluster, Ours):
        with Client.connect(cluster.lab["node1"].directories()) as client:
            found = client.query(MONITORED).decode()
    else:
        found = cluster.tool("node1", "cibadmin", "--query", "--xpath", MONITORED)
    if (running := found.count("<lrm_rsc_op ")) != count:
        raise LabError(f"{running} of {count} resources run")


def _say_shares(title: str, used: Counter[str], by: float) -> None:
    shares = [f"{name} {spent / by:.2f}" for name, spent in used.most_common() if spent / by >= 0.005]
    say(f"{title}: {', '.join(shares)}")


def used_ms(nodes: Iterable[Node]) -> Counter[str]:
    """Milliseconds of processor time so far, of each kind of daemon on these nodes together.

    What has ended is counted with whoever waited for it: an agent with the daemon that forked it.
    """
    found: Counter[str] = Counter()
    for node in nodes:
        found[OTHERS] += _used_ms(node.pid)
        for pid, command in node.processes():
            found[_name(command)] += _used_ms(pid)
    return found


def _name(command: list[str]) -> str:
    match = _DAEMON.search(" ".join(command))
    return next(name for name in match.groups() if name) if match else OTHERS


def _used_ms(pid: int) -> int:
    """User and system time of a process, and of its children that have ended."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text(errors="replace").rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return 0
    return sum(int(field) for field in fields[11:15]) * 1000 // _TICKS


if __name__ == "__main__":
    sys.exit(main())
