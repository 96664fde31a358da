"""An editable copy of the cluster status for what-if simulations."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.tree.xml import Element, children, clone, to_line
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.simulation.event_injection import inject
from manage.state.simulation.injected_events import FAILING, Injections, NodeModified, ResultInjected
from manage.state.simulation.input_cib import read_document
from manage.state.simulation.status_updates import write_changes
from manage.state.simulation.transition_steps import PlannedStep, planned_steps
from manage.state.simulation.transition_summary import summarize
from pengine.gc_pause import paused_gc
from pengine.local_timezone import process_zone
from pengine.scheduler import decide
from pengine.simulation.graph_execution import simulate
from pengine.status.cluster import read_cluster
from pengine.transition.graph_builder import build_graph
from pengine.unpack import unpack_element
from pengine.working_set.cluster_model import Cluster

QuorumRule = Callable[[Cluster, Collection[str]], bool]
"""Returns whether a cluster has quorum without some nodes. See `manage.drill.forecast_inputs.Evidence`."""


class StatusCopy:
    """A CIB with a simulated status. `origin` names its source, and `changes` describes the injected events."""

    def __init__(self, origin: str, data: bytes) -> None:
        """Parse the CIB `data`. Raises Failure if it is invalid."""
        self.origin = origin
        self.changes: list[str] = []
        self._root, self.warnings = read_document(origin, data)

    def cluster(self) -> Cluster:
        """Return the scheduler's model of the simulated CIB, before resources are assigned to nodes."""
        state = unpack_element(self._root, process_zone(), as_run=is_of_pacekeeper(self._root))
        return read_cluster(state, int(time.time()), sanitized=True)

    def change(self, injections: Injections, words: str) -> list[str]:
        """Apply simulated events to this CIB, and return a message for each event that could not be applied.

        Raises Failure for an unknown node.
        """
        return self._inject(self.cluster(), injections, words)

    def _inject(self, cluster: Cluster, injections: Injections, words: str) -> list[str]:
        done, problems = inject(self._root, cluster, injections)
        if done or injections.quorum:
            self.changes.append(words)
        return problems

    def lose(self, node: str, keeps_quorum: QuorumRule) -> None:
        """Simulate the failure of a node. Raises Failure for an unknown node."""
        cluster, lost = self.cluster(), Injections()
        found = cluster.node_by_name.get(node.lower())
        if found is not None and (connection := found.connection) is not None:
            holders = connection.found.running_on
            lost.results += (ResultInjected(f"{connection.id}_monitor_30000@{each.name}=1") for each in holders)
        else:
            lost.nodes.append(NodeModified(FAILING, node))
        if found is not None and not keeps_quorum(cluster, [found.name]):
            lost.quorum = "false"
        self._inject(cluster, lost, f"node {node} unclean")

    def run_until_idle(self) -> list[list[PlannedStep]]:
        """Simulate transitions on this copy until no actions remain, and return the steps of each."""
        plan = ClusterPlan(self._root, sanitized=True)
        self._root = plan.final_cib
        return [each.steps for each in plan.decisions()]

    def run_transition(self) -> list[PlannedStep]:
        """Simulate the next transition on this copy, and return its steps."""
        cluster = self.cluster()
        with paused_gc():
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
        """The serialised CIB, with the simulated status and the original configuration."""
        return to_line(self._root).encode()

    def combined_with(self, cib: Element) -> bytes:
        """Return the XML of `cib`, with its status section and quorum state replaced by the simulated ones."""
        changed = clone(cib)
        for child in children(changed):
            if child.tag == "status":
                changed.remove(child)
        changed.append(clone(self.status))
        changed.set("have-quorum", self._root.get("have-quorum", "0"))
        return to_line(changed).encode()
