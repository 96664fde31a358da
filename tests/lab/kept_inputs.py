"""What the policy engines of the lab's clusters were given: collected before a lab is thrown away, and compared later.

Each input is also decided by the installed Pacemaker; the graphs must be the same, but for what its version explains.
"""

from __future__ import annotations

import bz2
import hashlib
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Protocol

from lxml import etree

from tests.differential.decisions import Refused
from tests.differential.search import describe, disagreement

DECISIONS = frozenset({"scores", "actions", "edges", "summary", "steps"})
"""What must be the same; how a status is worded is another matter."""
PEER_FEATURES = "3.16.1"
PEER_SCHEMA, NEWER_SCHEMAS = "pacemaker-3.9", ("pacemaker-3.10", "pacemaker-4.0")
"""Pacemaker refuses what a newer one wrote, though nothing in it is new."""
_VOLATILE = ("last-rc-change", "exec-time", "queue-time", "call-id", "transition-key", "transition-magic", "last-run")
_SINCE = {"in_ccm": ("false", "true"), "crmd": ("offline", "online")}
_COUNTERS = ("epoch", "num_updates", "admin_epoch", "cib-last-written", "execution-date", "update-client")


class HasFiles(Protocol):
    """A node, as far as its files can be found from outside."""

    def file(self, path: str) -> Path:
        """Where a file of the node lies."""


class HasNodes(Protocol):
    """A lab, as far as its nodes can be found."""

    @property
    def nodes(self) -> Mapping[str, HasFiles]:
        """By name."""


class KeptInputs:
    """Distinct inputs as files named by what they say, so that tests in several processes collect together.

    The first line of each is the test whose cluster wrote it.
    """

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        directory.mkdir(parents=True, exist_ok=True)

    def collect(self, lab: HasNodes, test: str) -> None:
        """Take the inputs that the nodes of a lab hold; what can't be read any more (a disk was harmed) is left out."""
        for node in lab.nodes.values():
            for path in sorted(node.file("/var/lib/pacekeeper/pengine").glob("pe-*.bz2")):
                try:
                    root = etree.fromstring(bz2.decompress(path.read_bytes()))
                except (OSError, EOFError, ValueError, etree.XMLSyntaxError):
                    continue
                kept = self._directory / f"{meaning(root)}.xml"
                if not kept.exists():
                    written = self._directory / f"{os.getpid()}.new"
                    written.write_bytes(f"{test}\n".encode() + etree.tostring(as_for_peer(root)))
                    written.rename(kept)

    def documents(self) -> list[tuple[str, bytes]]:
        """Each input's test and document, in an order that says nothing about either."""
        parts = (path.read_bytes().partition(b"\n") for path in sorted(self._directory.glob("*.xml")))
        return [(test.decode(), document) for test, _, document in parts]


def meaning(root: etree._Element) -> str:
    """Return what is the same for inputs that differ in counters and times alone."""
    copy = etree.fromstring(etree.tostring(root))
    for name in _COUNTERS:
        copy.attrib.pop(name, None)
    for element in copy.iter("lrm_rsc_op"):
        for name in _VOLATILE:
            element.attrib.pop(name, None)
    return hashlib.sha256(etree.tostring(copy, method="c14n")).hexdigest()


def as_for_peer(root: etree._Element) -> etree._Element:
    """Let a document look as if the installed Pacemaker's generation had written it.

    Since when a node is a member, and its controller online, was no time before 2.1.7 but only so or not so.
    Pacemaker reads only the first `transient_attributes` of a node, though its own crmsh makes another.
    """
    root.set("crm_feature_set", PEER_FEATURES)
    if root.get("validate-with", "") in NEWER_SCHEMAS:  # after `upgrade`
        root.set("validate-with", PEER_SCHEMA)
    for element in root.iter(etree.Element):
        if element.get("crm_feature_set") is not None:
            element.set("crm_feature_set", PEER_FEATURES)
        if element.tag == "node_state":
            for name, words in _SINCE.items():
                value = element.get(name, "")
                if value.isdigit():
                    element.set(name, words[value != "0"])
    for later in root.xpath("status/node_state/transient_attributes[position() > 1]"):
        later.getparent().find("transient_attributes").extend(later)
        later.getparent().remove(later)
    return root


def compare(inputs: KeptInputs, scratch: Path, most: int | None) -> tuple[int, list[str]]:
    """Let both decide about so many (None: all); return how many inputs were compared, and the differences."""
    compared = 0
    found: list[str] = []
    for test, document in inputs.documents()[:most]:
        try:
            parts, peer, ours = disagreement(document, scratch)
        except Refused as error:
            found.append(f"{test}: refused: {error}")
            continue
        compared += 1
        # Its crm_simulate decides about the classic Heartbeat's scripts, but ends where it is to pretend to run one.
        comparable = DECISIONS - {"steps"} if b'class="heartbeat"' in document else DECISIONS
        differing = [part for part in parts if part in comparable]
        if differing:
            kept = scratch / f"differs-{compared}.xml"
            kept.write_bytes(document)
            found += [f"{test}: {kept}", *describe(differing, peer, ours)]
    return compared, found
