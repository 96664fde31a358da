"""Measures the memory (PSS) and CPU use of a node's daemons, without its resources."""

import os
import re
import signal
import time
from contextlib import suppress
from pathlib import Path

import msgspec

from bench.reporting import print_line
from lab.namespaces.node import Node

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


def end_tool_server(node: Node) -> None:
    """End the tool server that the setup's commands may have started. It would exit by itself after 30 s."""
    for pid, command in node.processes():
        if "crmsh.warm" in command:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)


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
