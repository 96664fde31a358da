"""Measures the memory (PSS) and CPU use of the daemons on an idle node.

usage: python -m bench.memory [--seconds N]

Two nodes run the example service with heartbeats and recurring monitors. The resources themselves are not counted.
"""

import argparse
import os
import re
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

import msgspec

from bench.idle_cluster import NODES, resting
from bench.pacekeeper_cluster import Ours
from bench.pacemaker_cluster import Peer, missing, versions
from bench.reporting import clean_up_on_sigterm, machine, print_line, table
from lab.namespaces.lab import available
from lab.namespaces.node import LabError, Node

CALM_S = 3
"""The delay that lets short-lived startup processes exit."""
DAEMONS = re.compile(
    r"-m (heartbeat|crmd|lrmd|pengine|crmsh\.warm)\b|from (lrmd\.agent_worker) |/(last_words)\.py"
    r"|(?:^|/)(corosync|pacemaker[\w-]*)(?: |$)"
)


class MemoryUse(msgspec.Struct, frozen=True):
    """The memory use of one daemon, or of all daemons on a node."""

    name: str
    pss_kib: int
    own_kib: int
    """The private memory, which would be freed if the process exited."""


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.memory", description=__doc__)
    parser.add_argument("--seconds", type=int, default=20, help="duration of the CPU measurement")
    options = parser.parse_args()
    clean_up_on_sigterm()
    if reason := available():
        print_line(f"skipped: {reason}")
        return 0
    print_line(machine())
    absent = missing()
    totals: dict[str, tuple[MemoryUse, float]] = {}
    try:
        contestants: list[tuple[str, type[Ours] | type[Peer]]] = [("Pacekeeper", Ours)]
        if absent:
            print_line(f"skipped: Pacemaker and Corosync: {absent}")
        else:
            contestants.append(("Pacemaker and Corosync", Peer))
        for title, make in contestants:
            with resting(make) as lab:
                for name in NODES:
                    totals[f"{title}, {name}"] = measure_node(lab[name], f"{title}, {name}", options.seconds)
    except KeyboardInterrupt:
        return 130
    except LabError as error:
        sys.stderr.write(f"memory: {error}\n")
        return 1
    rows = [("all daemons of a node", "PSS MiB", "private MiB", "CPU %")]
    rows += [
        (title, f"{held.pss_kib / 1024:.1f}", f"{held.own_kib / 1024:.1f}", f"{percent:.2f}")
        for title, (held, percent) in totals.items()
    ]
    if len(totals) == 2 * len(NODES):
        ours, theirs = ([held.pss_kib for held, _ in list(totals.values())[half]] for half in (slice(2), slice(2, 4)))
        rows.append(("Pacekeeper / Pacemaker and Corosync", f"{sum(ours) / sum(theirs):.2f} x", "", ""))
    print_line("\n" + table(rows) + ("" if absent else versions() + "\n"))
    return 0


def measure_node(node: Node, title: str, seconds: int) -> tuple[MemoryUse, float]:
    """Return the total memory of a node's daemons, and their CPU percentage over the given time."""
    time.sleep(CALM_S)
    before = {pid: _cpu_ns([pid]) for pid, command in node.processes() if DAEMONS.search(" ".join(command))}
    time.sleep(seconds)
    daemons = [(pid, _name(command)) for pid, command in node.processes() if pid in before and command]
    used = {pid: (_cpu_ns([pid]) - before[pid]) / seconds / 1e7 for pid, _ in daemons}
    helds = [_held(pid, name) for pid, name in daemons]
    for held, percent in sorted(zip(helds, used.values(), strict=True), key=lambda each: -each[0].pss_kib):
        sizes = f"{held.pss_kib / 1024:.1f} MiB, private {held.own_kib / 1024:.1f} MiB"
        print_line(f"  {title}: {held.name} {sizes}, {percent:.2f} % of a core")
    total = MemoryUse("all", sum(held.pss_kib for held in helds), sum(held.own_kib for held in helds))
    return total, sum(used.values())


def without_tool_server(node: Node) -> MemoryUse:
    """Return the memory of a node's daemons after ending the tool server, which would exit by itself in minutes."""
    for pid, command in node.processes():
        if "crmsh.warm" in command:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)
    return measure_node(node, "without the tool server", 1)[0]


def _name(command: list[str]) -> str:
    match = DAEMONS.search(" ".join(command))
    assert match is not None
    return next(name for name in match.groups() if name)


def _held(pid: int, name: str) -> MemoryUse:
    return MemoryUse(name, _pages(pid)["Pss"], own_kib(pid))


def own_kib(pid: int) -> int:
    """Return the private memory of a process in KiB."""
    pages = _pages(pid)
    return pages["Private_Clean"] + pages["Private_Dirty"]


def _pages(pid: int) -> dict[str, int]:
    text = Path(f"/proc/{pid}/smaps_rollup").read_text()
    return {name: int(kib) for name, kib in re.findall(r"^(\w+): +(\d+) kB$", text, re.MULTILINE)}


def _cpu_ns(pids: list[int]) -> int:
    """Return the CPU time of all threads of the processes, excluding their children."""
    return sum(
        int(task.read_text().split()[0]) for pid in pids for task in Path(f"/proc/{pid}/task").glob("*/schedstat")
    )


if __name__ == "__main__":
    sys.exit(main())
