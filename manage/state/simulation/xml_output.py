"""The XML output of `crm_simulate`, following Pacemaker's api/crm_simulate schema."""

from __future__ import annotations

from cib.values.scalars import format_score
from manage.common.xml_result import XmlTag, attribute_text
from manage.state.simulation.attributes_and_failures import Details
from manage.state.simulation.injected_events import (
    Injections,
    Modification,
    NodeModified,
    ResultInjected,
    TicketModified,
)
from manage.state.simulation.transition_summary import ResourceChange, TransitionSummary
from manage.state.status.model import ClusterStatus
from pengine.simulation.events import (
    AttributeWritten,
    ClusterActionDone,
    Event,
    NodeFenced,
    PseudoActionDone,
    ResourceActionDone,
)
from pengine.working_set.cluster_model import Cluster
from pengine.working_set.score_snapshots import lines_of
from pengine.working_set.simulation_output import CapacityUse, FreeCapacity


class XmlWriter:
    """Builds the XML output of `crm_simulate` section by section."""

    def __init__(self, root: XmlTag) -> None:
        self._root = root

    def clock(self, line: str) -> None:
        """Do nothing, because the simulated time appears only in text output."""

    def current_status(self, status: ClusterStatus, details: Details | None) -> None:
        """Add the cluster status before the transition."""
        assert details is not None
        details.add_to(self._root.add("cluster_status"))

    def revised_status(self, status: ClusterStatus, details: Details | None) -> None:
        """Add the cluster status after the transition."""
        assert details is not None
        details.add_to(self._root.add("revised_cluster_status"))

    def modifications(self, injections: Injections, done: list[Modification]) -> None:
        """Add the list of injected events."""
        tag = self._root.add("modifications", quorum=injections.quorum or None, watchdog=injections.watchdog or None)
        for item in done:
            if isinstance(item, NodeModified):
                tag.add("modify_node", action=item.action, node=item.node)
            elif isinstance(item, TicketModified):
                tag.add("modify_ticket", action=item.action, ticket=item.ticket)
            elif isinstance(item, ResultInjected):
                tag.add("inject_spec", spec=item.spec)
            else:
                _attribute(tag, item)

    def scores(self, cluster: Cluster, *, scores: bool, utilization: bool) -> None:
        """Add allocation scores and utilization."""
        parts = [name for name, shown in (("allocations", scores), ("utilizations", utilization)) if shown]
        tag = self._root.add("_".join(parts))
        position = 0
        for before, entry in [*cluster.printed_texts, (len(cluster.score_rows), None)]:
            if scores:
                for line in lines_of(cluster.score_rows[position:before], cluster.nodes):
                    _score(tag, *line)
            position = before
            if utilization and isinstance(entry, FreeCapacity | CapacityUse):
                _amounts(tag, entry)

    def summary(self, summary: TransitionSummary) -> None:
        """Add the transition summary."""
        tag = self._root.add("actions")
        for node in summary.nodes:
            if node.reason:
                tag.add("node_action", task=node.task, node=node.name, reason=node.reason)
        for change in summary.resources:
            _resource_change(tag, change)

    def transition(self, events: list[Event]) -> None:
        """Add the actions of the simulated transition."""
        tag = self._root.add("transition")
        for event in events:
            if isinstance(event, PseudoActionDone):
                tag.add("pseudo_action", task=event.task_key, node=event.node)
            elif isinstance(event, ResourceActionDone):
                interval = event.interval_ms or None
                tag.add("rsc_action", resource=event.resource, op=event.task, node=event.node, interval=interval)
            elif isinstance(event, ClusterActionDone):
                tag.add("cluster_action", task=event.task, node=event.node, id=event.resource)
            elif isinstance(event, NodeFenced):
                tag.add("fencing_action", target=event.node, op=event.operation)
            elif isinstance(event, AttributeWritten):
                _attribute(tag, event)

    def timings(self, timings: list[tuple[str, float]]) -> None:
        """Add the scheduler's run time for each profiled file."""
        tag = self._root.add("timings")
        for name, seconds in timings:
            tag.add("timing", file=name, duration=f"{seconds:f}")


def _attribute(tag: XmlTag, done: AttributeWritten) -> None:
    tag.add("inject_attr", name=done.name, value=done.value, node_path="/node_state", cib_node=done.node_id)


def _score(tag: XmlTag, function: str, resource: str, node: str | None, score: int) -> None:
    if function == "promotion":
        tag.add("promotion_score", id=resource, score=format_score(score), node=node)
    else:
        tag.add("node_weight", function=function, node=node, score=format_score(score), id=resource)


def _amounts(tag: XmlTag, entry: FreeCapacity | CapacityUse) -> None:
    if isinstance(entry, FreeCapacity):
        below = tag.add("capacity", node=entry.node, comment=entry.comment)
    else:
        below = tag.add("utilization", resource=entry.resource, node=entry.node, function="pcmk__assign_resource")
    for name, value in sorted(entry.amounts.items()):
        # Prefix an underscore if the name does not start with a letter, to make it a valid XML name.
        below.add(name if name[:1].isalpha() else f"_{name}", str(value))


def _resource_change(tag: XmlTag, change: ResourceChange) -> None:
    origin, destination = change.origin, change.destination
    moves = origin is not None and destination is not None
    changes_role = change.with_roles and change.old_role != change.new_role
    below = tag.add("rsc_action", action=change.change.lower(), resource=change.resource)
    values: dict[str, object] = {}
    if change.with_roles:
        values["role"] = change.old_role
    if changes_role and destination is not None:
        values["next-role"] = change.new_role
    if moves:
        values["source"] = origin
        if destination != origin:
            values["dest"] = destination
    elif origin is None and change.with_roles:
        values["dest"] = destination
    else:
        values["node"] = origin if origin is not None else destination
    values["reason"] = change.reason
    values["blocked"] = True if change.blocked else None
    below.attributes.update({name: attribute_text(value) for name, value in values.items() if value is not None})
