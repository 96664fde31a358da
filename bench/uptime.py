"""Checks that memory, descriptors, the CIB and disk use level off during a long uptime.

usage: python -m bench.uptime [--changes N] [--resources N]

Each configuration change moves all resources to the other of two nodes, and replaces one resource with a newly named
one. The defaults cause at least 2,000 transitions and 100,000 operations. Each figure is the larger of the two nodes.
The log is shown separately, because logrotate limits its size.

No fault is injected, so the benchmark exits with 1 if an operation fails or a daemon dies.
"""

import argparse
import os
import sys
from pathlib import Path

from bench import service
from bench.memory import own_kib
from bench.pacekeeper_cluster import LOG, Ours
from bench.reporting import clean_up_on_sigterm, machine, print_line, table
from cib.document import Document
from cib.requests import Request
from crmd.client import Client
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import Node

NODES = ("node1", "node2")
DAEMONS = ("heartbeat", "crmd", "lrmd", "pengine")
SAMPLES = 10
LIMIT_MS = 120_000
FAULT_EVENTS = ("[result.failed ", "[process.died ")
HEADING = (
    "changes", "operations", "CIB KiB", *(f"{name} KiB" for name in DAEMONS), "descriptors", "state KiB", "run KiB",
    "log KiB",
)  # fmt: skip


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.uptime", description=__doc__)
    parser.add_argument("--changes", type=int, default=2000)
    parser.add_argument("--resources", type=int, default=16)
    options = parser.parse_args()
    clean_up_on_sigterm()
    if reason := available():
        print_line(f"skipped: {reason}")
        return 0
    print_line(machine())
    rows: list[tuple[str, ...]] = [HEADING]
    with Lab.create(NODES) as lab:
        cluster = Ours(lab)
        for name in NODES:
            cluster.boot(name, service.document(ids={each: each for each in NODES}))
        cluster.start(NODES)
        cluster.settle(NODES[0], online=len(NODES))
        for change in range(1, options.changes + 1):
            with Client.connect(lab[NODES[change % 2]].directories()) as client:
                client.apply(_requests(change, options.resources))
                client.wait_idle(LIMIT_MS)
                if change % max(1, options.changes // SAMPLES) == 0:
                    xml = client.query()
                    usage = map(max, *(_usage(lab[name]) for name in NODES), strict=False)
                    rows.append(tuple(map(str, (change, _operations(xml), len(xml) // 1024, *usage))))
                    print_line("  " + ", ".join(rows[-1]))
        faults = [line for name in NODES for line in _logged_faults(lab[name])]
    print_line("\n".join(("", table(rows), *faults)))
    return 1 if faults else 0


def _logged_faults(node: Node) -> list[str]:
    with node.file(LOG).open(encoding="utf-8") as log:
        return [line.rstrip() for line in log if any(event in line for event in FAULT_EVENTS)]


def _requests(change: int, count: int) -> list[Request]:
    agent = 'class="ocf" provider="pacekeeper" type="Dummy"'
    resources = "".join(service.primitive(f"r{number}", agent, "60s") for number in range(change, change + count))
    location = f'<rsc_location id="here" rsc-pattern="r.*" node="{NODES[change % 2]}" score="INFINITY"/>'
    return [
        Request("replace", section="resources", xml=f"<resources>{resources}</resources>".encode()),
        Request("replace", section="constraints", xml=f"<constraints>{location}</constraints>".encode()),
    ]


def _operations(xml: bytes) -> int:
    """Return the number of operations so far, which is the sum of each node's highest call ID."""
    states = Document.from_bytes(xml).root.iter("node_state")
    return sum(max(int(each.get("call-id", "0")) for each in state.iter("lrm_rsc_op")) for state in states)


def _usage(node: Node) -> tuple[int, ...]:
    """Return each daemon's private memory, their open descriptors, and the node's disk use."""
    processes = list(node.processes())
    pids = [min(pid for pid, command in processes if name in command) for name in DAEMONS]
    descriptors = sum(len(os.listdir(f"/proc/{pid}/fd")) for pid in pids)
    directories = node.directories()
    disk = _disk_kib(directories.state), _disk_kib(directories.run), node.file(LOG).stat().st_size // 1024
    return *map(own_kib, pids), descriptors, *disk


def _disk_kib(directory: Path) -> int:
    total = 0
    for path in directory.rglob("*"):
        try:
            total += path.lstat().st_blocks // 2
        except FileNotFoundError:
            continue  # A daemon has just replaced the file.
    return total


if __name__ == "__main__":
    sys.exit(main())
