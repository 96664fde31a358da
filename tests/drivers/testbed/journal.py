"""Reads the journal that the lab's agents write, and detects resources that were active on two nodes.

A resource is active on a node from the beginning of its start until a successful stop or a power cut.
"""

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class JournalLine:
    """A journal entry. `at` is in seconds since the host booted, and `resource` is `-` for a node event."""

    at: float
    node: str
    resource: str
    what: str


def read(path: Path) -> list[JournalLine]:
    """Return all journal entries in the order in which they were written."""
    entries = []
    for line in path.read_text().splitlines():
        at, node, resource, what = line.split()
        entries.append(JournalLine(float(at), node, resource, what))
    return entries


def double_starts(entries: list[JournalLine]) -> list[str]:
    """Describe each start of a resource that was still active on another node."""
    holders: dict[str, list[str]] = {}
    found = []
    for entry in entries:
        if entry.what == "power-off":
            for nodes in holders.values():
                if entry.node in nodes:
                    nodes.remove(entry.node)
        elif entry.what == "start-begin":
            nodes = holders.setdefault(entry.resource, [])
            others = [node for node in nodes if node != entry.node]
            if others:
                found.append(
                    f"{entry.at:.2f}: {entry.resource} starts on {entry.node} while it is active on {', '.join(others)}"
                )
            if entry.node not in nodes:
                nodes.append(entry.node)
        elif entry.what == "stop-end" and entry.node in holders.get(entry.resource, []):
            holders[entry.resource].remove(entry.node)
    return found


def starts(entries: list[JournalLine], resource: str) -> list[str]:
    """Return the nodes on which a resource was started, in order."""
    return [entry.node for entry in entries if entry.resource == resource and entry.what == "start-end"]
