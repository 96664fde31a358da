"""Compares both cluster stacks with Pacemaker on two nodes: startup, idle cost, write latency and failover.

usage: python -m bench.engines [--runs N] [--seconds N] [--only heartbeat|corosync|peer] [--agents ours|debian]

Pacemaker and Pacekeeper use the same Corosync and corosync.conf, and Corosync's log gives the time of detection.
Startup lasts until the service runs and the DC is idle; Pacemaker uses dc-deadtime=1s. A write is one `crm_attribute`
call that changes the configuration. Failover is measured as in bench.failover.
"""

import argparse
import statistics
import sys
from collections.abc import Callable

import msgspec

from bench import failover, memory
from bench.commands import start_tool_server
from bench.failover import NODES, Contestant, Move
from bench.pacekeeper_cluster import Ours, OursOnCorosync
from bench.pacemaker_cluster import TOOLS, Peer, missing, versions
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, table
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import COMMANDS, LabError, Node
from lab.probe import boottime_ms

WRITES = 20
CONTESTANTS: dict[str, tuple[str, Callable[[Lab], Contestant]]] = {
    "heartbeat": ("engine heartbeat", Ours),
    "corosync": ("engine corosync", OursOnCorosync),
    "peer": ("Pacemaker", Peer),
}
_SHORT_WAIT = '<nvpair id="opt-wait" name="dc-deadtime" value="1s"/>'


class Measured(msgspec.Struct, frozen=True):
    """The results for one cluster. Memory and CPU cover the active node's daemons, including Corosync."""

    start_ms: int
    pss_mib: float
    pss_with_tools_mib: float
    percent: float
    write_ms: float
    moves: list[Move]


ROWS: dict[str, Callable[[Measured], list[float]]] = {
    "power cut to detection, ms": lambda one: [move.dead for move in one.moves],
    "detection to virtual IP, ms": lambda one: [move.address - move.dead for move in one.moves],
    "power cut to virtual IP, ms": lambda one: [move.address for move in one.moves],
    "power cut to web page, ms": lambda one: [move.page for move in one.moves],
    "start, ms": lambda one: [one.start_ms],
    "idle memory, PSS MiB": lambda one: [one.pss_mib],
    "with the tool server, PSS MiB": lambda one: [one.pss_with_tools_mib],
    "idle CPU, % of a core": lambda one: [one.percent],
    "configuration change, ms": lambda one: [one.write_ms],
}


def main() -> int:
    """Run the benchmark and print its results. Return 1 if a cluster fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.engines", description=__doc__)
    parser.add_argument("--runs", type=int, default=5, help="number of power cuts")
    parser.add_argument("--seconds", type=int, default=10, help="duration of the idle CPU measurement")
    parser.add_argument("--only", choices=CONTESTANTS, action="append")
    parser.add_argument("--agents", choices=("ours", "debian"), default="ours", help="the agents that Pacekeeper uses")
    options = parser.parse_args()
    clean_up_on_sigterm()
    if reason := available() or missing():
        print_line(f"skipped: {reason}")
        return 0
    print_line(f"{machine()}; {versions()}")
    found: dict[str, Measured] = {}
    try:
        for key in options.only or CONTESTANTS:
            provider = "pacekeeper" if key != "peer" and options.agents == "ours" else "heartbeat"
            found[key] = measure(key, provider, options.runs, options.seconds)
    except KeyboardInterrupt:
        return 130
    except (LabError, TimeoutError) as error:
        sys.stderr.write(f"engines: {error}\n")
        return 1
    print_line(report(found))
    return 0


def measure(key: str, provider: str, runs: int, seconds: int) -> Measured:
    """Run all measurements for one product in a new lab."""
    title, make = CONTESTANTS[key]
    print_line(title)
    with Lab.create(NODES) as lab:
        cluster = make(lab)
        _wait_for_all(lab)
        failover.boot(lab, cluster, provider, _SHORT_WAIT if key == "peer" else "")
        begun = boottime_ms()
        cluster.start(list(NODES))
        cluster.settle(NODES[0], online=len(NODES))
        start_ms = boottime_ms() - begun
        print_line(f"  started in {start_ms} ms")
        node = lab[failover.active_node(lab)]
        if isinstance(cluster, Ours):
            start_tool_server(node)
        with_tools, percent = memory.measure_node(node, "idle", seconds)
        write_ms = _write_ms(node, TOOLS if key == "peer" else str(COMMANDS))
        print_line(f"  a write: {write_ms:.1f} ms")
        held = memory.without_tool_server(node)
        moves = failover.cut_in_turn(lab, cluster, runs)
        return Measured(start_ms, held.pss_kib / 1024, with_tools.pss_kib / 1024, percent, write_ms, moves)


def report(found: dict[str, Measured]) -> str:
    """Format the results, with each stack's medians as a fraction of Pacemaker's."""
    compared = [key for key in found if key != "peer"] if "peer" in found else []
    rows = [["", *(CONTESTANTS[key][0] for key in found), *(f"{key} / Pacemaker" for key in compared)]]
    for title, of in ROWS.items():
        figures = {key: of(one) for key, one in found.items()}
        shares = (statistics.median(figures[key]) / statistics.median(figures["peer"]) for key in compared)
        cells = (cell(each) if each[1:] else cell(each).split()[0] for each in figures.values())
        rows.append([title, *cells, *(f"{share:.2f}" for share in shares)])
    return "\n" + table(rows)


def _wait_for_all(lab: Lab) -> None:
    """Enable wait_for_all, the default with two_node. Otherwise a returning node has quorum before it sees its peer."""
    for node in lab.nodes.values():
        if (conf := node.file("/etc/corosync/corosync.conf")).exists():
            conf.write_text(conf.read_text().replace("wait_for_all: 0", "wait_for_all: 1"))


def _write_ms(node: Node, tools: str) -> float:
    """Return the median latency of a configuration change, timed on the node."""
    write = f"{tools}/crm_attribute --node {node.name} --name bench --update $count"
    script = f"for count in $(seq {WRITES}); do a=$EPOCHREALTIME; {write}; echo $a $EPOCHREALTIME; done"
    lines = node.run(["bash", "-ec", script], env={"LC_ALL": "C"}).stdout.splitlines()
    return statistics.median(1000 * (float(end) - float(begun)) for begun, end in map(str.split, lines))


if __name__ == "__main__":
    sys.exit(main())
