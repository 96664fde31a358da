"""A copy of the cluster's status that a person changes to see what would follow."""

from __future__ import annotations

import time

from cib.catalogue.runners import is_of_pacekeeper
from cib.tree.xml import Element, children, clone, to_line
from manage.simulation.document import read_document
from manage.simulation.injection import inject
from manage.simulation.modifications import Injections
from manage.simulation.node_loss import losing
from manage.simulation.plans import PlannedStep, planned_steps
from manage.simulation.status_document import write_changes
from manage.simulation.summary import summarize
from pengine.collector import paused_collector
from pengine.local_zone import zone_here
from pengine.run.working import Cluster
from pengine.scheduler import decide
from pengine.simulation.carry_out import simulate
from pengine.status.cluster import read_cluster
from pengine.transition.graph_builder import build_graph
from pengine.unpack import unpack_element


class StatusCopy:
    """A document whose status is changed. `origin` says where it was read; `changes` what was done, in words."""

    def __init__(self, origin: str, data: bytes) -> None:
        """Raises Failure where the document is no valid configuration."""
        self.origin = origin
        self.changes: list[str] = []
        self._root, self.warnings = read_document(origin, data)

    def cluster(self) -> Cluster:
        """What the policy engine reads in it, not decided about yet."""
        state = unpack_element(self._root, zone_here(), as_run=is_of_pacekeeper(self._root))
        return read_cluster(state, int(time.time()), sanitized=True)

    def change(self, injections: Injections, words: str) -> list[str]:
        """Put something in; returns what could not be. Raises Failure for a node that is not there."""
        return self._put_in(self.cluster(), injections, words)

    def _put_in(self, cluster: Cluster, injections: Injections, words: str) -> list[str]:
        done, problems = inject(self._root, cluster, injections)
        if done or injections.quorum:
            self.changes.append(words)
        return problems

    def lose(self, node: str) -> None:
        """Let a node be lost. Raises Failure where it is not there."""
        cluster = self.cluster()
        self._put_in(cluster, losing(cluster, node), f"node {node} unclean")

    def carry_out(self) -> list[PlannedStep]:
        """Simulate the next transition on this copy, and return its steps."""
        cluster = self.cluster()
        with paused_collector():
            decide(cluster)
            graph = build_graph(cluster)
            done = planned_steps(summarize(cluster))
            write_changes(self._root, simulate(cluster, graph, ()).changes)
        return done

    @property
    def status(self) -> Element:
        """The `status` element."""
        return next(child for child in children(self._root) if child.tag == "status")

    @property
    def document(self) -> bytes:
        """The status with the configuration that it was read with."""
        return to_line(self._root).encode()

    def under(self, cib: Element) -> bytes:
        """The status in the place of that of another document."""
        changed = clone(cib)
        for child in children(changed):
            if child.tag == "status":
                changed.remove(child)
        changed.append(clone(self.status))
        changed.set("have-quorum", self._root.get("have-quorum", "0"))
        return to_line(changed).encode()
