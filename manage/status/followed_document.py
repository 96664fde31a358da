"""A cluster's document, brought up to date by patches; the policy engine reads again only what they touched."""

from __future__ import annotations

from datetime import tzinfo

from cib.catalogue.runners import is_of_pacekeeper
from cib.document import Document
from cib.patches.patch import Patch
from cib.tree.xml import serialise
from pengine.document.state import ClusterState
from pengine.run.working import Cluster
from pengine.successive import SuccessiveDecisions
from pengine.unpack import LiveDocument


class FollowedDocument:
    """It may be changed by its own methods alone."""

    def __init__(self, data: bytes, zone: tzinfo) -> None:
        """`zone`: in which dates are meant that name none. Raises cib.errors.CibError."""
        self.document = Document.from_bytes(data, "the CIB")
        self._zone = zone
        self._read()

    def take(self, patch: Patch) -> None:
        """Bring it from one version to the next. Raises cib.errors.CibError, and then the document is of no use."""
        self._live.take(patch)

    def state(self) -> ClusterState:
        """What the policy engine reads in it. Raises cib.errors.CibError."""
        if is_of_pacekeeper(self.document.root) != self._as_run:
            self._live.close()
            self._read()
        return self._live.state()

    def decide(self, now: int) -> Cluster:
        """What the cluster would do at a time; of what is at rest nothing is said. Raises cib.errors.CibError.

        The first time takes as long as any decision, and those after it only what has changed.
        """
        return self._decisions.decide(self.state(), now).cluster

    def close(self) -> None:
        """Let go of it: its parts refer to each other, and would stay in memory for long."""
        self._live.close()

    def names(self) -> Document:
        """The names of its nodes, as a document of its own."""
        nodes = self.document.section("nodes")
        content = serialise(nodes) if nodes is not None else b""
        return Document.from_bytes(b"<cib><configuration>" + content + b"</configuration></cib>")

    def _read(self) -> None:
        self._as_run = is_of_pacekeeper(self.document.root)
        self._live = LiveDocument(self.document, self._zone, as_run=self._as_run)
        self._decisions = SuccessiveDecisions()
