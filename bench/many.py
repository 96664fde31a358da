"""Measures the time and CPU cost of starting and then monitoring many resources.

usage: python -m bench.many [--nodes N] [--resources N,N] [--seconds N] [--agents ours|debian] [--alone]

One change adds Dummy resources with a 10 s monitor to an empty cluster, and the measurement ends when the cluster is
idle. The operations counted for each resource are a probe per node, a start and the first monitor. CPU time covers all
processes on the nodes, including agents.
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
from bench.pacekeeper_cluster import Ours
from bench.pacemaker_cluster import Peer, missing, versions
from bench.reporting import clean_up_on_sigterm, machine, print_line, table
from cib.requests import Request
from crmd.client import Client
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import LabError, Node
from lab.probe import boottime_ms

LIMIT_MS = 600_000
QUIET_S = 3.0
"""The delay before resources are added, which lets the daemons finish their startup work."""
POLL_S = 0.25
PROVIDERS = {"ours": "pacekeeper", "debian": "pacemaker"}
MONITORED = "//lrm_rsc_op[@operation='monitor'][@interval='10000'][@rc-code='0']"
HEADING = ("", "s", "CPU s", "ms per operation", "CPU ms per operation", "idle CPU %")
OTHERS = "others"
"""The label for all processes that are not cluster daemons."""
_DAEMON = re.compile(r"(?:-m |from )((?:heartbeat|crmd|lrmd|pengine)[\w.]*)|(?:^|/)(corosync|pacemaker[\w-]*)(?: |$)")
_TICKS = os.sysconf("SC_CLK_TCK")


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.many", description=__doc__)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--resources", default="100,500", help="comma-separated numbers of resources")
    parser.add_argument("--seconds", type=int, default=0, help="duration of the idle CPU measurement")
    parser.add_argument("--agents", choices=PROVIDERS, default="ours", help="the agent that Pacekeeper uses")
    parser.add_argument("--alone", action="store_true", help="measure only Pacekeeper")
    options = parser.parse_args()
    clean_up_on_sigterm()
    if reason := available():
        print_line(f"skipped: {reason}")
        return 0
    print_line(machine())
    contestants: list[type[Ours] | type[Peer]] = [Ours]
    if reason := "--alone was given" if options.alone else missing():
        print_line(f"skipped: Pacemaker and Corosync: {reason}")
    else:
        contestants.append(Peer)
        print_line(versions())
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
    print_line("\n" + table(rows))
    return 0


def _measure(make: type[Ours] | type[Peer], nodes: int, count: int, provider: str, seconds: int) -> tuple[str, ...]:
    """Measure one cluster, print each daemon's CPU use, and return a row of the table."""
    title = f"{'Pacekeeper' if make is Ours else 'Pacemaker'}, {count}"
    operations = count * (nodes + 2)
    with Lab.create([f"node{number}" for number in range(1, nodes + 1)]) as lab:
        cluster = make(lab)
        start_empty(cluster)
        xml = dummies(count, provider)
        before, begun = used_ms(lab.nodes.values()), boottime_ms()
        ended = _ours_started(cluster, xml) if isinstance(cluster, Ours) else _peer_started(cluster, xml, begun)
        used, took_ms = used_ms(lab.nodes.values()) - before, ended - begun
        _check(cluster, count)
        _print_shares(f"{title}, starting, CPU ms per operation", used, operations)
        rest = ""
        if seconds:
            before = used_ms(lab.nodes.values())
            time.sleep(seconds)
            resting = used_ms(lab.nodes.values()) - before
            _print_shares(f"{title}, idle, % of a core", resting, 10 * seconds)
            rest = f"{resting.total() / 10 / seconds:.1f}"
    seconds_and_shares = [f"{spent / 1000:.1f}" for spent in (took_ms, used.total())]
    seconds_and_shares += [f"{spent / operations:.1f}" for spent in (took_ms, used.total())]
    return (title, *seconds_and_shares, rest)


def start_empty(cluster: Ours | Peer) -> None:
    """Start a cluster without resources on all nodes of its lab."""
    names = list(cluster.lab.nodes)
    document = service.document(ids={str(number): name for number, name in enumerate(names, 1)})
    for name in names:
        cluster.boot(name, document)
    cluster.start(names)
    cluster.settle("node1", online=len(names))
    time.sleep(QUIET_S)


def start_time_ms(cluster: Ours, count: int) -> int:
    """Return the time that an empty Pacekeeper cluster needs to start `count` resources."""
    xml, begun = dummies(count, PROVIDERS["ours"]), boottime_ms()
    ended = _ours_started(cluster, xml)
    _check(cluster, count)
    return ended - begun


def dummies(count: int, provider: str) -> str:
    """Return a resources section with `count` monitored Dummy resources."""
    return f"<resources>{''.join(_dummy(number, provider) for number in range(count))}</resources>"


def _dummy(number: int, provider: str) -> str:
    return (
        f'<primitive id="r{number}" class="ocf" provider="{provider}" type="Dummy"><operations>'
        f'<op id="r{number}-monitor" name="monitor" interval="10s" timeout="60s"/>'
        f'<op id="r{number}-start" name="start" interval="0" timeout="60s"/></operations></primitive>'
    )


def _ours_started(cluster: Ours, xml: str) -> int:
    """Add the resources to Pacekeeper and return the time at which it became idle."""
    with Client.connect(cluster.lab["node1"].directories()) as client:
        client.apply([Request("replace", section="resources", xml=xml.encode())])
        client.wait_idle(LIMIT_MS)
        return boottime_ms()


def _peer_started(cluster: Peer, xml: str, begun: int) -> int:
    """Add the resources to Pacemaker and return the time at which it became idle.

    The log is used because `crm_resource --wait` would compete for the CPU.
    """
    cluster.load("node1", "resources", xml)
    while (idle := cluster.idle_at(begun)) is None:
        if boottime_ms() > begun + LIMIT_MS:
            raise LabError("timed out waiting for Pacemaker to start the resources")
        time.sleep(POLL_S)
    return idle


def _check(cluster: Ours | Peer, count: int) -> None:
    """Raise LabError unless each resource was started and then found running."""
    if isinstance(cluster, Ours):
        with Client.connect(cluster.lab["node1"].directories()) as client:
            found = client.query(MONITORED).decode()
    else:
        found = cluster.tool("node1", "cibadmin", "--query", "--xpath", MONITORED)
    if (running := found.count("<lrm_rsc_op ")) != count:
        raise LabError(f"only {running} of {count} resources are running")


def _print_shares(title: str, used: Counter[str], by: float) -> None:
    shares = [f"{name} {spent / by:.2f}" for name, spent in used.most_common() if spent / by >= 0.005]
    print_line(f"{title}: {', '.join(shares)}")


def used_ms(nodes: Iterable[Node]) -> Counter[str]:
    """Return the total CPU milliseconds of each kind of daemon on the nodes.

    A process that has exited, such as an agent, is counted with its parent.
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
    """Return the user and system time of a process and its exited children."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text(errors="replace").rpartition(")")[2].split()
    except FileNotFoundError, ProcessLookupError:
        return 0
    return sum(int(field) for field in fields[11:15]) * 1000 // _TICKS


if __name__ == "__main__":
    sys.exit(main())
