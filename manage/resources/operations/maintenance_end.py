"""Predicts the stops and fencing that follow when the cluster resumes managing resources."""

from __future__ import annotations

from cib.configuration import bundle_nodes, fencing_devices, remote_nodes
from cib.document import Document
from cib.tree.xml import clone
from cib.values.attribute_names import base_name
from manage.configuration.change.caused_fencing import ends_maintenance
from manage.configuration.change.review import Review
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.simulation.transition_steps import PlannedStep


def interruptions_after_maintenance(review: Review) -> list[PlannedStep]:
    """Return the interruptions that a change causes, or nothing if the change ends no form of maintenance.

    The prediction uses the recorded state. The probes that follow may find that a service was changed by hand.
    """
    if not ends_maintenance(review.change.base, review.change.cib) or review.effects is None:
        return []
    if review.to_stop:  # The meta attributes disappear with their resources, which stop at once.
        return []
    return review.effects.interruptions


def steps_when_managed(document: Document) -> list[PlannedStep]:
    """Return what the scheduler would do to services and nodes without `maintenance-mode`. Raises CibError."""
    root = clone(document.root)
    for pair in root.iterfind("configuration/crm_config//nvpair[@name='maintenance-mode']"):
        pair.set("value", "false")
    # Restarting a fence device or a remote connection interrupts no service.
    auxiliary = {*(each.id for each in fencing_devices(document)), *remote_nodes(document), *bundle_nodes(document)}
    steps = (each for each in ClusterPlan(root).steps if not each.blocked)
    return [each for each in steps if each.action == "fence" or base_name(each.subject) not in auxiliary]
