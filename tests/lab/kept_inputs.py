"""Collect the scheduler inputs of lab clusters and compare the resulting transitions with Pacemaker's.

The transition graphs must match, except for known differences of the installed Pacemaker version.
"""

from __future__ import annotations

import bz2
import hashlib
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from lxml import etree

from crmd.recorded.transition_actions import TransitionKey
from tests.differential.decisions import Refused
from tests.differential.search import describe, disagreement

DECISIONS = frozenset({"scores", "actions", "edges", "summary", "steps"})
"""The parts of the result that must match. The status text may differ."""
_VOLATILE = ("last-rc-change", "exec-time", "queue-time", "call-id", "transition-key", "transition-magic", "last-run")
_COUNTERS = ("epoch", "num_updates", "admin_epoch", "cib-last-written", "execution-date", "update-client")


class HasFiles(Protocol):
    """A node whose files are accessible from the host."""

    def file(self, path: str) -> Path:
        """Return the host path of a file on the node."""


class HasNodes(Protocol):
    """A lab that provides access to its nodes."""

    @property
    def nodes(self) -> Mapping[str, HasFiles]:
        """The nodes, by name."""


class KeptInputs:
    """A directory of distinct scheduler inputs, named by content hash so that several processes can share it.

    The first line of each file names the test that produced the input.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        directory.mkdir(parents=True, exist_ok=True)

    def collect(self, lab: HasNodes, test: str) -> None:
        """Store the inputs from a lab's nodes. Skip unreadable files, which tests of disk faults can leave."""
        for node in lab.nodes.values():
            for path in sorted(node.file("/var/lib/pacekeeper/pengine").glob("pe-*.bz2")):
                try:
                    root = etree.fromstring(bz2.decompress(path.read_bytes()))
                except OSError, EOFError, ValueError, etree.XMLSyntaxError:
                    continue
                kept = self._directory / f"{meaning(root)}.xml"
                if not kept.exists():
                    written = self._directory / f"{os.getpid()}.new"
                    written.write_bytes(f"{test}\n".encode() + etree.tostring(_merge_attributes(root)))
                    written.rename(kept)

    def documents(self) -> list[tuple[str, bytes]]:
        """Return the test name and document of each input, in hash order."""
        parts = (path.read_bytes().partition(b"\n") for path in sorted(self._directory.glob("*.xml")))
        return [(test.decode(), document) for test, _, document in parts]


def meaning(root: etree._Element) -> str:
    """Return a hash of an input that ignores counters and timestamps."""
    copy = etree.fromstring(etree.tostring(root))
    for name in _COUNTERS:
        copy.attrib.pop(name, None)
    for element in copy.iter("lrm_rsc_op"):
        for name in _VOLATILE:
            element.attrib.pop(name, None)
    return hashlib.sha256(etree.tostring(copy, method="c14n")).hexdigest()


def _merge_attributes(root: etree._Element) -> etree._Element:
    """Merge each node's `transient_attributes`. Pacemaker reads only the first, although crmsh creates a second."""
    for later in root.xpath("status/node_state/transient_attributes[position() > 1]"):
        later.getparent().find("transient_attributes").extend(later)
        later.getparent().remove(later)
    return root


def _without_migration_markers(document: bytes) -> bytes:
    """Turn migration announcements, early probes and early stops into the plain results that Pacemaker takes them for.

    Pacekeeper deliberately repeats these operations (docs/design/scheduler.md), which the transcripts check.
    """
    root = etree.fromstring(document)
    for entry in root.xpath("//lrm_rsc_op[@operation = 'monitor' or (@operation = 'stop' and not(@migrate_target))]"):
        etree.strip_attributes(entry, "migrate_source", "migrate_target")
    return etree.tostring(root)


def _without_clock_ties(document: bytes) -> bytes:
    """Add a second to the target's stop if a later transition ran it in the same second as the `migrate_to`.

    Pacemaker orders the two by their timestamps. It takes a tie for an unfinished migration, and later runs
    `migrate_from` without a new `migrate_to`.
    """
    root = etree.fromstring(document)
    for departure in root.xpath("//lrm_rsc_op[@operation = 'migrate_to']"):
        for stop in root.xpath(
            "status/node_state[@uname = $target]//lrm_resource[@id = $resource]"
            "/lrm_rsc_op[@operation = 'stop'][@last-rc-change = $time]",
            target=departure.get("migrate_target", ""),
            resource=departure.getparent().get("id"),
            time=departure.get("last-rc-change", ""),
        ):
            first, second = (TransitionKey.parse(entry.get("transition-key", "")) for entry in (departure, stop))
            if first and second and first.uuid == second.uuid and second.transition > first.transition:
                stop.set("last-rc-change", str(int(stop.get("last-rc-change")) + 1))
    return etree.tostring(root)


def _comparable(document: bytes) -> bytes:
    """Remove what Pacemaker ignores. Without the agents' advice, both schedulers use the same default timeouts."""
    return _without_clock_ties(_without_migration_markers(re.sub(rb' advice="[^"]*"', b"", document)))


def compare(inputs: KeptInputs, scratch: Path, most: int | None) -> tuple[int, list[str]]:
    """Run both schedulers on up to `most` inputs (all if None). Return the number compared and the differences."""
    compared = 0
    found: list[str] = []
    for test, document in inputs.documents()[:most]:
        try:
            parts, peer, ours = disagreement(_comparable(document), scratch)
        except Refused as error:
            found.append(f"{test}: refused: {error}")
            continue
        compared += 1
        # Pacemaker's crm_simulate schedules resources of class heartbeat, but exits when it simulates their actions.
        comparable = DECISIONS - {"steps"} if b'class="heartbeat"' in document else DECISIONS
        differing = [part for part in parts if part in comparable]
        if differing:
            kept = scratch / f"differs-{compared}.xml"
            kept.write_bytes(document)
            found += [f"{test}: {kept}", *describe(differing, peer, ours)]
    return compared, found
