"""View models for a resource's page: placement, failures and configuration."""

from __future__ import annotations

from msgspec import Struct

from cib.tree.xml import Element, parent_of
from cib.values.attribute_names import base_name
from cib.values.scalars import format_score
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.resource_references import constraints_of, refers_to
from manage.configuration.editing.sections import RESOURCES
from manage.configuration.editing.show import text_of
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.action_buttons import Choice, choices, for_resource
from manage.frontend.view_models.last_operations import Event, events
from manage.frontend.view_models.resources import ResourceStates, Row, service_row, unloaded_row
from manage.frontend.view_models.suggested_fixes import Way, remedy_view
from manage.state.simulation.explanation_messages import cause, contribution
from manage.state.simulation.placement_explanation import remedies_for, with_claims
from manage.state.status.model import ResourceView
from manage.state.status.resource_location import find_views
from pengine.explain.explanation_types import Explanation, NodeScore, PartView

_NOT_KNOWN = "The placement cannot be explained, because your ACL hides part of the cluster."


class OnNode(Struct, frozen=True):
    """The placement score of a resource on one node, with the reasons for it."""

    node: str
    score: str
    """The score, which can be INFINITY or -INFINITY. Empty if the resource has none on this node."""
    is_there: bool
    chosen: bool
    against: tuple[str, ...]
    """The reasons why the resource is not placed on this node."""
    made_of: tuple[str, ...]
    """The contributions to the score, in the order in which they were added."""


class PrimitiveDetails(Struct, frozen=True):
    """The placement scores of a primitive or clone instance on all nodes."""

    id: str
    places: list[OnNode]


class ErrorOutput(Struct, frozen=True):
    """The last output of the agent, container or unit when an operation failed. Secrets are masked."""

    resource: str
    node: str
    task: str
    lines: tuple[str, ...]


class ResourceDetails(Struct, frozen=True):
    """A resource with its placement explanation, operations, configuration and available actions."""

    resource: Row
    why: str
    """A one-sentence explanation of the resource's placement."""
    ways: tuple[Way, ...]
    """The suggested remedies."""
    members: list[Row]
    """The members of a group, or the instances of a clone or bundle."""
    parts: list[PrimitiveDetails]
    events: list[Event]
    constraints: str
    """The constraints that refer to the resource, in crm syntax."""
    text: str
    """The resource's definition in crm syntax."""
    choices: list[Choice]
    error_output: list[ErrorOutput] = []


def resource_details(snapshot: Snapshot, name: str) -> ResourceDetails:
    """Return the details of a resource or instance. Raise Failure if it does not exist."""
    if snapshot.is_outline:
        return _summary(snapshot, name)
    status = snapshot.listing
    found = find_views(status.resources, name)
    if not found:
        known = sorted({each for view in status.resources for each in _names(view)})
        raise Failure(exit_codes.NO_SUCH, f"there is no resource '{name}'{did_you_mean(name, known)}")
    view, states = found[0], ResourceStates(status)
    explanation = snapshot.explanation(view.full_id if len(found) == 1 else name)
    primitives = {each.id for each in view.primitives()}
    ways = [remedy_view(snapshot, each) for part in explanation.parts for each in remedies_for(part)]
    if view.running_on():
        ways += [
            remedy_view(snapshot, count.remedy) for one in sorted(primitives) for count in states.counts.get(one, [])
        ]
    done = snapshot.operations_of(primitives)
    if not snapshot.is_whole:
        ways = []
    own, row = _configured(snapshot, view.id), states.row(view)
    return ResourceDetails(
        resource=row,
        why=with_claims(explanation, snapshot.status.topics).lines[0] if snapshot.is_whole else _NOT_KNOWN,
        ways=tuple(dict.fromkeys(ways)),
        members=[states.row(each) for each in (view.children if len(found) == 1 else found)],
        parts=_parts(explanation) if snapshot.is_whole else [],
        events=[event for one in sorted(primitives) for event in events(done, one)],
        constraints=_constraints(snapshot, own),
        text=text_of(snapshot.copy, own[:1]),
        choices=choices(snapshot, for_resource(snapshot, view, has_failed=bool(row.failures))),
        error_output=[
            ErrorOutput(each.resource, each.node, each.task, each.error_lines)
            for each in status.failures
            if each.error_lines and not primitives.isdisjoint((each.resource, base_name(each.resource)))
        ],
    )


def is_configured(snapshot: Snapshot, name: str) -> bool:
    """Return whether a name is the ID of a configured resource, rather than of an instance or an orphan."""
    return bool(_configured(snapshot, name))


def _summary(snapshot: Snapshot, name: str) -> ResourceDetails:
    """Return the definition of a configured resource and the state of its service."""
    own = _configured(snapshot, name)
    service = next((each for each in snapshot.brief_status.services if own[-1].get("id") in each.resources), None)
    row, why = unloaded_row(name, str(own[0].tag)), ""
    if service is not None and service.name == name:
        row = service_row(service)
    elif service is not None:
        why = f"{name} belongs to the service {service.name}, which {service.text}."
    return ResourceDetails(row, why, (), [], [], [], _constraints(snapshot, own), text_of(snapshot.copy, own[:1]), [])


def _constraints(snapshot: Snapshot, resources: list[Element]) -> str:
    return text_of(snapshot.copy, [each for each in constraints_of(snapshot.copy.root) if _names_any(each, resources)])


def _names(view: ResourceView) -> list[str]:
    return [view.id, *(name for child in view.children for name in _names(child))]


def _configured(snapshot: Snapshot, name: str) -> list[Element]:
    """Return the XML element of a resource, followed by its enclosing group and clone."""
    element = snapshot.copy.find(name)
    found = []
    while element is not None and element.tag in RESOURCES:
        found.append(element)
        element = parent_of(element)
    return found


def _names_any(constraint: Element, elements: list[Element]) -> bool:
    return any(refers_to(constraint, each.get("id", "")) for each in elements)


def _parts(explanation: Explanation) -> list[PrimitiveDetails]:
    return [PrimitiveDetails(part.id, [_place(view, part) for view in part.nodes]) for part in explanation.parts]


def _place(view: NodeScore, part: PartView) -> OnNode:
    reasons = view.obstacles or ([view.against] if view.against is not None else [])
    return OnNode(
        node=view.node,
        score="" if view.score is None else format_score(view.score),
        is_there=view.current,
        chosen=view.chosen,
        against=tuple(cause(reason, part.id) for reason in reasons),
        made_of=tuple(contribution(row.source, row.constraint, format_score(row.amount)) for row in view.contributions),
    )
