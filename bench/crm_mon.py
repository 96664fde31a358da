"""Measures the CPU time of the full-screen crm_mon: for each kind of key, and while the cluster is idle.

usage: python -m bench.crm_mon [--resources N] [--idle SECONDS]

crm_mon runs on a pseudo-terminal of 160x50, in a real one-node cluster. The reference is `crm_mon -1`,
including its share of the tool server. The keys that open a page compute it in a background thread.
"""

import argparse
import sys
from collections.abc import Callable
from pathlib import Path

import pexpect

from bench import service
from bench.commands import CALLS, calls, processor_s, start_tool_server
from bench.many import LIMIT_MS, PROVIDERS, dummies
from bench.pacekeeper_cluster import EXAMPLE, Ours
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import Node

KEYS = (
    ("Down", ["\x1b[B"] * 10),
    ("Page Down", ["\x1b[6~"] * 10),
    ("a letter of a filter", [*"/r12", *"\x7f\x7f\x7f\r"]),
    ("Enter, first after a change", ["\r"]),
    ("", ["1\x1b[B"]),
    ("Enter, again", ["\r"]),
    ("p, first after a change", ["p"]),
    ("Page Down in Pacemaker's layout", ["\x1b[6~"] * 5),
    ("a toggle in Pacemaker's layout", [*"ffrr"]),
    ("", ["1"]),
)
"""The label and the keys of each row. Keys without a label only lead to the next view."""
QUIET_S = 0.1
HA_CF = "logfile /var/log/ha-log\nkeepalive 1\ndeadtime 10\nbcast eth0\nnode node1\n"
NO_PROBES = '<nvpair id="no-probes" name="enable-startup-probes" value="false"/>'


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.crm_mon", description=__doc__)
    parser.add_argument("--resources", type=int, default=1000)
    parser.add_argument("--idle", type=int, default=40)
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(machine())
    if reason := available():
        print_line(f"skipped: {reason}")
        return 0
    with Lab.create(["node1"]) as lab:
        cluster = Ours(lab)
        lab.write_cluster_files(HA_CF, (EXAMPLE / "authkeys").read_text())
        # Successful monitors do not change the CIB, so frequent ones would only disturb the measurement.
        xml = dummies(options.resources, PROVIDERS["ours"]).replace('interval="10s"', 'interval="1h"')
        cluster.boot("node1", service.document(ids={"1": "node1"}, body=xml, more_options=NO_PROBES))
        cluster.start(["node1"])
        cluster.settle("node1", online=1, timeout_s=LIMIT_MS / 1000)
        _measure(lab["node1"], options.idle)
    return 0


def _one_shot_ms(node: Node) -> float:
    server = start_tool_server(node)
    before = processor_s(server)
    (call,) = calls(["crm_mon", "-1"], 1, node.environment(), node.command)
    return call.cpu_ms + (processor_s(server) - before) * 1000 / CALLS


def _measure(node: Node, idle_s: int) -> None:
    reference = [_one_shot_ms(node)]
    rows = [("", "CPU, ms", "of crm_mon -1"), ("crm_mon -1", cell(reference), "")]
    program, *arguments = node.command(["crm_mon"])
    environment = {**node.environment(), "TERM": "xterm"}
    with pexpect.spawn(program, arguments, env=environment, dimensions=(50, 160), timeout=600) as terminal:
        terminal.expect("running[^\n]*(pinned|BLOCKED)")  # The DC's first health check has arrived.
        pid = Path(f"/proc/{terminal.pid}/task/{terminal.pid}/children").read_text().strip()

        def used_ms() -> float:
            return sum(int(each.read_text().split()[0]) for each in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e6

        _press(terminal, "", used_ms)
        for label, keys in KEYS:
            costs = [_press(terminal, key, used_ms) for key in keys]
            rows += [(label, cell(costs), ratio(reference, costs))] if label else []
        print_line(table(rows))
        before = used_ms()
        terminal.expect(pexpect.TIMEOUT, timeout=idle_s)
        print_line(f"idle for {idle_s} s: {(used_ms() - before) / 10 / idle_s:.2f}% of a core")


def _press(terminal: pexpect.spawn, key: str, used_ms: Callable[[], float]) -> float:
    """Return the CPU time that all threads use from a key press until they rest again."""
    before, latest = used_ms(), 0.0
    terminal.send(key)
    while latest != (latest := used_ms()):
        terminal.expect(pexpect.TIMEOUT, timeout=QUIET_S)
    return latest - before


if __name__ == "__main__":
    sys.exit(main())
