"""Which programs use the running Corosync, on any node of its ring. Source: corosync-cpgtool(8)."""

from __future__ import annotations

from heartbeat.corosync.messages import GROUP as OURS
from host.joining.service import run_program

OF_PACEMAKER = ("crmd", "pacemaker-controld")
"""The group of its controllers, before and since version 3."""
Groups = dict[str, frozenset[str]]
"""The ids of the nodes that are in each."""


def look() -> Groups:
    """Ask Corosync. Raises Failure."""
    return read_groups(run_program(["corosync-cpgtool"]))


def read_groups(text: str) -> Groups:
    """From what the tool prints: below a heading each group's name, and indented lines of process and node."""
    found: Groups = {}
    name = ""
    for line in text.splitlines()[1:]:
        if line[:1].strip():
            name = line.strip().removesuffix("\\x00")
        elif name and len(words := line.split()) > 1:
            found[name] = found.get(name, frozenset()) | {words[1]}
    return found


def with_pacemaker(groups: Groups) -> frozenset[str]:
    """The nodes on which it runs."""
    return frozenset(node for name in OF_PACEMAKER for node in groups.get(name, ()))


def with_ours(groups: Groups) -> frozenset[str]:
    """The nodes on which Pacekeeper runs."""
    return groups.get(OURS, frozenset())
