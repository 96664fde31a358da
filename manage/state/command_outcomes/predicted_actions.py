"""Run the scheduler on a configuration and describe the actions that the cluster would take."""

from __future__ import annotations

import time

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.values.attribute_names import base_name
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.simulation.inactive_resources import InactiveReason, explain_inactive
from manage.state.simulation.json_output import PlannedOperation, Prediction, prediction
from manage.state.simulation.placement_explanation import ExplainedPlacement, explain_placement
from manage.state.simulation.text_output import TextWriter
from manage.state.simulation.transition_steps import format_step
from pengine.local_timezone import process_zone
from pengine.scheduler import Outcome, schedule
from pengine.unpack import unpack_once


def plan_of(data: Document | bytes, notes: bool = True) -> list[str]:
    """Return one line per planned step, such as `will move db from n1 to n2`, followed by the scheduler's notes."""
    plan = _plan(data)
    return [*map(format_step, plan.steps), *(f"note: {note}" for note in plan.next_decisions[-1].notes if notes)]


def certain_steps_of(data: Document | bytes) -> list[str]:
    """Describe the next steps. A resource that awaits a probe may be running, so only its probe is certain."""
    plan = _plan(data)
    unknown = next(plan.decisions()).probed
    texts = (f"probe {name}" if (name := base_name(each.subject)) in unknown else each.text for each in plan.next_steps)
    return list(dict.fromkeys(texts))


def _plan(data: Document | bytes) -> ClusterPlan:
    return ClusterPlan(Document.of(data, "the configuration").root)


def scores_of(data: Document | bytes) -> list[str]:
    """Return the allocation scores in the format of `crm_simulate -s`."""
    return _outcome_of(data).scores


def capacities_of(data: Document | bytes) -> list[str]:
    """Return node capacities and resource utilization in the format of `crm_simulate -U`."""
    writer = TextWriter(quiet=True)
    writer.scores(_outcome_of(data).cluster, scores=False, utilization=True)
    return writer.text().splitlines()


def actions_of(data: Document | bytes) -> list[str]:
    """Describe every action of the transition in graph order, including monitors but not pseudo-actions."""
    return [
        " ".join(filter(None, (each.task, each.resource, each.node and f"on {each.node}")))
        for each in _operations(_outcome_of(data))
    ]


def _operations(outcome: Outcome) -> list[PlannedOperation]:
    return [
        PlannedOperation(action.task, action.resource.id if action.resource is not None else None, action.node_name)
        for synapse in outcome.graph.synapses
        for action in synapse.actions
        if action.kind != "pseudo_event"
    ]


def prediction_of(
    data: Document | bytes, *, operations: bool = False, scores: bool = False, utilization: bool = False
) -> Prediction:
    """Return the planned actions and the selected details as a JSON document."""
    document = Document.of(data, "the configuration")
    outcome = _outcome_of(document)
    plan = ClusterPlan(document.root, outcome.cluster.now, state=lambda: outcome.cluster.state, outcome=lambda: outcome)
    found = prediction(outcome.cluster, plan.steps, scores=scores, utilization=utilization)
    if operations:
        found.operations = _operations(outcome)
    return found


def placement_of(data: Document | bytes, resource: str, node: str = "") -> ExplainedPlacement:
    """Explain a resource's placement, optionally for one node. Raises Failure for an unknown name."""
    return explain_placement(_outcome_of(data, complete=True).cluster, resource, node)


def inactive_reasons_of(data: Document | bytes, resources: list[str]) -> dict[str, InactiveReason]:
    """Return the reason why each of the given resources is not running."""
    return explain_inactive(_outcome_of(data, complete=True).cluster, resources) if resources else {}


def _outcome_of(data: Document | bytes, *, complete: bool = False) -> Outcome:
    document = Document.of(data, "the configuration")
    state = unpack_once(document.root, process_zone(), as_run=is_of_pacekeeper(document.root))
    return schedule(state, int(time.time()), complete=complete)
