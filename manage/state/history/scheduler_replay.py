"""Runs the scheduler again on a saved input, to show which actions it planned and why."""

from __future__ import annotations

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.errors import CibError
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.state.history.scheduler_inputs import SavedInput
from manage.state.history.transition_summary import listed
from manage.state.simulation.input_cib import read_document
from manage.state.simulation.json_output import Prediction, prediction
from manage.state.simulation.placement_explanation import ExplainedPlacement, explain_placement
from manage.state.simulation.text_output import TextWriter
from manage.state.simulation.transition_steps import planned_steps
from manage.state.simulation.transition_summary import TransitionSummary, summarize
from manage.state.status.reader import simulation_status
from pengine.constants import PRIMITIVE
from pengine.gc_pause import paused_gc
from pengine.local_timezone import process_zone
from pengine.scheduler import decide
from pengine.status.cluster import read_cluster
from pengine.status.resource_state import is_multiply_active
from pengine.transition.graph_builder import build_graph
from pengine.transition.graph_dot import graph_to_dot
from pengine.unpack import unpack_element
from pengine.working_set.cluster_model import Cluster


class SchedulerReplay:
    """A scheduler run on a saved input, evaluated at its original time. Raises Failure if the input is invalid."""

    def __init__(self, kept: SavedInput, *, complete: bool = False) -> None:
        """Run the scheduler on a saved input.

        If `complete` is true, also compute the optional actions, which are needed to explain the placement of a
        resource.
        """
        root, _ = read_document(str(kept.path), read_input(kept))
        self._root = root
        try:
            with paused_gc():
                # Ignore the resources that the original cluster could not run, as that cluster did.
                state = unpack_element(root, process_zone(), as_run=is_of_pacekeeper(root))
                self._cluster: Cluster = read_cluster(state, kept.at, sanitized=True)
                self._twice = {
                    each.id: [node.name for node in each.found.running_on]
                    for each in self._cluster.by_id.values()
                    if each.kind == PRIMITIVE and is_multiply_active(each) and each.found.migration_target is None
                }
                decide(self._cluster, complete=complete)
                build_graph(self._cluster)
        except CibError as error:
            raise Failure(error.rc, f"{kept.path}: {error}") from None
        self.summary: TransitionSummary = summarize(self._cluster)

    def planned_actions(self) -> list[str]:
        """Return a short description of each planned action."""
        ends = {each.resource: each.destination for each in self.summary.resources}
        found = [step.text for step in planned_steps(self.summary) if step.subject not in self._twice]
        for name, nodes in self._twice.items():
            plan = (
                f"run it only on {ends[name]}" if ends.get(name) else "stop it" if name in ends else ("take no action")
            )
            found.insert(0, f"{name} was active on {listed(nodes)} at the same time: {plan}")
        return found

    def prediction(self, *, scores: bool = False) -> Prediction:
        """Return the planned actions as a JSON document."""
        return prediction(self._cluster, planned_steps(self.summary), scores=scores, utilization=False)

    def text(self, *, details: bool, scores: bool) -> str:
        """Format the scheduler run like crm_simulate.

        `details` includes the cluster status and transition summary, and `scores` includes the allocation scores.
        """
        writer = TextWriter(quiet=False)
        if details:
            writer.current_status(simulation_status(self._root, self._cluster), None)
            writer.summary(self.summary)
        if scores:
            writer.scores(self._cluster, scores=True, utilization=False)
        return writer.text()

    def explain(self, resource: str, node: str) -> ExplainedPlacement:
        """Explain the placement of a resource. Raises Failure if the resource or node did not exist."""
        return explain_placement(self._cluster, resource, node)

    def graph(self) -> str:
        """Return the transition graph in Graphviz format."""
        return graph_to_dot(self._cluster, all_actions=False)


def read_input(kept: SavedInput) -> bytes:
    """Return the XML of a saved scheduler input. Raises Failure."""
    try:
        return kept.read()
    except OSError as error:
        raise Failure(exit_codes.NO_INPUT, f"cannot read {kept.path}: {error.strerror}") from None
    except ValueError as error:
        raise Failure(exit_codes.DATA_ERROR, str(error)) from None
