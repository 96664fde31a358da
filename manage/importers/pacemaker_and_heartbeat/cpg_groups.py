"""Determines from Corosync's process groups which cluster manager runs on each node. Source: corosync-cpgtool(8)."""

from __future__ import annotations

from heartbeat.corosync.messages import GROUP as OURS
from ipc.system.programs import run_program
from manage.nodes.joining.node_service_control import TIMEOUT_S

OF_PACEMAKER = ("crmd", "pacemaker-controld")
"""The process group of Pacemaker's controllers, before and since version 3."""
Groups = dict[str, frozenset[str]]
"""The member node IDs of each process group."""


def query_groups() -> Groups:
    """Return the process groups of the running Corosync. Raises Failure."""
    return read_groups(run_program(["corosync-cpgtool"], timeout_s=TIMEOUT_S).output)


def read_groups(text: str) -> Groups:
    """Parse corosync-cpgtool's output: a heading, then each group name followed by indented `PID NODE` lines."""
    found: Groups = {}
    name = ""
    for line in text.splitlines()[1:]:
        if line[:1].strip():
            name = line.strip().removesuffix("\\x00")
        elif name and len(words := line.split()) > 1:
            found[name] = found.get(name, frozenset()) | {words[1]}
    return found


def with_pacemaker(groups: Groups) -> frozenset[str]:
    """Return the IDs of the nodes that run Pacemaker."""
    return frozenset(node for name in OF_PACEMAKER for node in groups.get(name, ()))


def with_ours(groups: Groups) -> frozenset[str]:
    """Return the IDs of the nodes that run Pacekeeper."""
    return groups.get(OURS, frozenset())
