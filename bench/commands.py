"""Measures the latency of the command-line tools that agents and administrators call most often.

usage: python -m bench.commands [--batches N] [--files-only]

Each tool runs on a file (CIB_file) and on a live node. On a node, Pacekeeper's figures include the CPU time of the
server that keeps the tools preloaded. Figures are per call, from batches of sequential calls. CPU time is the figure
least affected by other load. `true` and `python` show the baseline costs of a process and of the interpreter.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import msgspec

from bench.generated import cluster
from bench.idle_cluster import NODES, resting
from bench.pacekeeper_cluster import Ours
from bench.pacemaker_cluster import TOOLS, Peer, missing, versions
from bench.reporting import cell, clean_up_on_sigterm, machine, print_line, ratio, table
from lab.namespaces.lab import available
from lab.namespaces.node import COMMANDS, LabError, Node

CALLS = 5
"""The number of calls in one batch."""
TOOL_SERVER_START_S = 60.0
"""How long to wait for the tool server to start."""

QUERY = ("crm_attribute", "--type", "crm_config", "--name", "stonith-enabled", "--query")
ON_A_FILE: tuple[tuple[str, ...], ...] = (("crm_mon", "-1"), ("cibadmin", "-Q"), QUERY)
ON_A_NODE: tuple[tuple[str, ...], ...] = (
    *ON_A_FILE,
    ("crm_node", "-n"),
    ("crm_attribute", "--node", NODES[0], "--name", "weight", "--update", "1", "--lifetime", "reboot"),
)

Wrap = Callable[[Sequence[str]], list[str]]


class Call(msgspec.Struct, frozen=True):
    """One call of a tool."""

    cpu_ms: float
    """The CPU time, including child processes and a share of the calling shell."""
    elapsed_ms: float


def main() -> int:
    """Run the benchmark and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.commands", description=__doc__)
    parser.add_argument("--batches", type=int, default=10)
    parser.add_argument("--files-only", action="store_true")
    options = parser.parse_args()
    clean_up_on_sigterm()
    print_line(machine())
    absent = missing()
    if absent:
        print_line(f"skipped: Debian's tools: {absent}")
    rows: list[tuple[str, ...]] = [
        ("ms for one call", "CPU: ours", "Debian's", "ours / Debian's", "elapsed: ours", "Debian's")
    ]
    try:
        _on_a_file(options.batches, not absent, rows)
        reason = "--files-only" if options.files_only else available()
        if reason:
            print_line(f"skipped: tools on a running node: {reason}")
        else:
            _on_a_node(options.batches, not absent, rows)
    except KeyboardInterrupt:
        return 130
    except LabError as error:
        sys.stderr.write(f"commands: {error}\n")
        return 1
    print_line("\n" + table(rows) + ("" if absent else versions() + "\n"))
    return 0


def _on_a_file(batches: int, with_peer: bool, rows: list[tuple[str, ...]]) -> None:
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "cib.xml"
        file.write_text(cluster(10, 3))
        file.chmod(0o644)
        environment = {**os.environ, "CIB_file": str(file)}
        rows.append(row("true", calls(["true"], batches, environment, list), []))
        python = [str(COMMANDS / "python"), "-I", "-c", "pass"]
        rows.append(row("python", calls(python, batches, environment, list), []))
        libraries = [*python[:-1], "import os, lxml.etree, msgspec; os._exit(0)"]
        rows.append(row("python with lxml and msgspec", calls(libraries, batches, environment, list), []))
        for name, *arguments in ON_A_FILE:
            ours = calls([str(COMMANDS / name), *arguments], batches, environment, list)
            theirs = calls([f"{TOOLS}/{name}", *arguments], batches, environment, list) if with_peer else []
            rows.append(row(f"{_label(name, arguments)}, on a file", ours, theirs))


def _on_a_node(batches: int, with_peer: bool, rows: list[tuple[str, ...]]) -> None:
    found: dict[str, dict[tuple[str, ...], list[Call]]] = {"ours": {}, "peer": {}}
    contestants: list[tuple[str, type[Ours] | type[Peer], str]] = [("ours", Ours, str(COMMANDS))]
    if with_peer:
        contestants.append(("peer", Peer, TOOLS))
    for key, make, directory in contestants:
        with resting(make) as lab:
            environment = lab[NODES[0]].environment()
            carriers = [start_tool_server(lab[NODES[0]])] if make is Ours else []
            for command in ON_A_NODE:
                whole = [f"{directory}/{command[0]}", *command[1:]]
                before = sum(map(processor_s, carriers))
                batch = calls(whole, batches, environment, lab[NODES[0]].command)
                each_ms = (sum(map(processor_s, carriers)) - before) * 1000 / (batches * CALLS)
                found[key][command] = [Call(call.cpu_ms + each_ms, call.elapsed_ms) for call in batch]
    for command in ON_A_NODE:
        ours, theirs = found["ours"][command], found["peer"].get(command, [])
        rows.append(row(f"{_label(command[0], command[1:])}, on a node", ours, theirs))


def start_tool_server(node: Node) -> int:
    """Make a node start its tool server, and return the server's pid once it has workers. Raises LabError."""
    end = time.monotonic() + TOOL_SERVER_START_S
    while time.monotonic() < end:
        node.run([str(COMMANDS / "crm_node"), "--name"])  # Only a burst of calls starts the server.
        for pid, command in node.processes():
            if "crmsh.warm" in command and _children(pid):
                return pid
        time.sleep(0.1)
    raise LabError("the tool server is not running; check that Pacekeeper was installed with a C compiler")


def processor_s(server: int) -> float:
    """Return the CPU seconds of a process and its children."""
    return sum(map(_of_process_s, (server, *_children(server))))


def _of_process_s(pid: int) -> float:
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return 0.0
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def _children(pid: int) -> list[int]:
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def row(label: str, ours: list[Call], theirs: list[Call]) -> tuple[str, ...]:
    cpu = [call.cpu_ms for call in ours], [call.cpu_ms for call in theirs]
    elapsed = [call.elapsed_ms for call in ours], [call.elapsed_ms for call in theirs]
    return (label, cell(cpu[0]), cell(cpu[1]), ratio(cpu[1], cpu[0]), cell(elapsed[0]), cell(elapsed[1]))


def _label(name: str, arguments: Sequence[str]) -> str:
    if name == "crm_attribute":
        return f"{name} {arguments[-1] if arguments[-1] == '--query' else '--update'}"
    return " ".join((name, *arguments))


def calls(command: Sequence[str], batches: int, environment: dict[str, str], wrap: Wrap) -> list[Call]:
    """Return the mean cost of one call for each batch. Raises LabError if the command fails."""
    loop = f'n=0; while [ $n -lt {CALLS} ]; do "$@" >/dev/null 2>&1 || exit $?; n=$((n + 1)); done; date +%s%N'
    # Measure inside the shell, to exclude the cost of entering the node.
    script = wrap(["sh", "-c", f"date +%s%N; {loop}", "sh", *command])
    found = []
    for _ in range(batches):
        with subprocess.Popen(script, env=environment, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout is not None
            times = process.stdout.read().split()
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != 0:
            raise LabError(f"{' '.join(command)} exited with {process.returncode}")
        elapsed_ms = (int(times[1]) - int(times[0])) / 1e6
        found.append(Call((usage.ru_utime + usage.ru_stime) * 1000 / CALLS, elapsed_ms / CALLS))
    return found


if __name__ == "__main__":
    sys.exit(main())
