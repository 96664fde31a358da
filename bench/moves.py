"""Measures the CPU time of a move and of a standby on a live pair, beside that of a stop.

usage: python -m bench.moves [--primitives N] [--repeat N] [--agent AGENT]

Each figure is the command plus the inspection processes on both nodes, without daemons and agents. The service is a
group of a virtual IP and two Dummy resources. With `--agent ocf:heartbeat:Dummy` and the package resource-agents, the
nodes also verify the files of all packages that this agent needs. The exit status is 1 if a command costs more than
four stops.
"""

import argparse
import os
import resource
import statistics
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.generated import cluster
from bench.idle_cluster import NODES
from bench.pacekeeper_cluster import Ours
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from lab.namespaces.lab import Lab, available

STOPS_MAX = 4
STOP = "resource stop web"
COMMANDS = {
    STOP: "resource start web",
    "resource move web node2": "resource clear web",
    "node standby node1": "node online node1",
}
"""Each measured command, and the command that undoes it."""
_SERVICE = """
primitive vip ocf:heartbeat:IPaddr2 ip={address}
primitive app1 {agent}
primitive app2 {agent}
group web vip app1 app2
location home web 100: node1
"""


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.moves", description=__doc__)
    parser.add_argument("--primitives", type=int, default=12)
    parser.add_argument("--repeat", type=int, default=5)
    parser.add_argument("--agent", default="ocf:pacekeeper:Dummy")
    options = parser.parse_args()
    if reason := available():
        raise SystemExit(reason)
    clean_up_on_sigterm()
    print_line(machine())
    cpu_ms: dict[str, list[float]] = {command: [] for command in COMMANDS}
    with serving_pair(options.primitives, options.agent) as pair:
        for _ in range(options.repeat):
            for command, undo in COMMANDS.items():
                cpu_ms[command].append(_cpu_s_on_all_nodes(pair, command) * 1000)
                _cpu_s_on_all_nodes(pair, undo)
    rows = [(command, cell(each), ratio(cpu_ms[STOP], each)) for command, each in cpu_ms.items()]
    print_line(table([("crm", "CPU ms", "stops"), *rows]))
    return int(max(map(statistics.median, cpu_ms.values())) > STOPS_MAX * statistics.median(cpu_ms[STOP]))


@contextmanager
def serving_pair(primitives: int, agent: str) -> Iterator[Ours]:
    """Provide an idle pair with this many primitives, whose service `web` runs on the first node."""
    with Lab.create(NODES) as lab:
        pair = Ours(lab)
        for name in NODES:
            pair.boot(name, cluster(primitives - 3, len(NODES)))
        pair.start(NODES)
        pair.settle(NODES[0], online=len(NODES), timeout_s=300)
        address = f"{lab[NODES[0]].address.rpartition('.')[0]}.200"
        service = _SERVICE.format(address=address, agent=agent)
        lab[NODES[0]].run(["crm", "configure", "load", "update", "-"], stdin=service)
        pair.settle(NODES[0], online=len(NODES))
        yield pair


def _cpu_s_on_all_nodes(pair: Ours, command: str) -> float:
    controllers = [pid for name in NODES for pid in pair.lab[name].daemon_pids("crmd")]

    def used_s() -> float:
        own = resource.getrusage(resource.RUSAGE_CHILDREN)
        return own.ru_utime + own.ru_stime + sum(map(_ended_children_s, controllers))

    before = used_s()
    pair.lab[NODES[0]].run(["crm", *command.split()])
    after = used_s()
    pair.settle(NODES[0], online=len(NODES))
    return after - before


def _ended_children_s(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")


if __name__ == "__main__":
    sys.exit(main())
