"""Keeps a CIB up to date with patches, so that the scheduler has to reread only the changed parts."""

from __future__ import annotations

from datetime import tzinfo

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.patches.patch import Patch
from cib.tree.xml import serialise
from pengine.document.cluster_state import ClusterState
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.unpack import LiveDocument
from pengine.working_set.cluster_model import Cluster


class IncrementalState:
    """A CIB and the scheduler state derived from it. Callers must not modify the document directly."""

    def __init__(self, data: bytes, zone: tzinfo) -> None:
        """Parse a CIB, using `zone` for dates that have no time zone. Raises cib.errors.CibError."""
        self.document = Document.from_bytes(data, "the CIB")
        self._zone = zone
        self._read()

    def apply_patch(self, patch: Patch) -> None:
        """Apply a patch. Raises cib.errors.CibError, after which the document must be discarded."""
        self._live.update(patch)

    def state(self) -> ClusterState:
        """Return the cluster state as the scheduler reads it. Raises cib.errors.CibError."""
        if is_of_pacekeeper(self.document.root) != self._as_run:
            self._live.close()
            self._read()
        return self._live.state()

    def decide(self, now: int) -> Cluster:
        """Run the scheduler for the time `now`, omitting resources that need no action.

        The first call is a full scheduler run. Later calls process only the changes. Raises cib.errors.CibError.
        """
        return self._decisions.decide(self.state(), now).cluster

    def close(self) -> None:
        """Break the reference cycles, so that the memory is freed promptly."""
        self._live.close()

    def names(self) -> Document:
        """Return a separate document that contains only the nodes section."""
        nodes = self.document.section("nodes")
        content = serialise(nodes) if nodes is not None else b""
        return Document.from_bytes(b"<cib><configuration>" + content + b"</configuration></cib>")

    def _read(self) -> None:
        self._as_run = is_of_pacekeeper(self.document.root)
        self._live = LiveDocument(self.document, self._zone, as_run=self._as_run)
        self._decisions = IncrementalScheduler()
