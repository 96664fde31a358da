"""Groups the predicted effects of a configuration change by service."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import Struct

from cib.tree.xml import Element
from cib.values.attribute_names import base_name
from manage.configuration.editing.sections import RESOURCES, configuration_in, object_id, outermost
from manage.state.command_outcomes.service_states import DownResource
from manage.state.simulation.transition_steps import BLOCKED, PlannedStep


class AffectedService(Struct, frozen=True):
    """A top-level resource or a node, with the steps that a change causes for it."""

    name: str
    steps: list[PlannedStep]
    is_interrupted: bool
    down: list[DownResource]
    """The service's resources that stay down."""

    @property
    def summary(self) -> str:
        """The effects in one line, such as `move from n1 to n2 (vip, web)`."""
        members: dict[str, list[str]] = {}
        for step in self.steps:
            members.setdefault(_action_text(step), []).append(base_name(step.subject))
        texts = [
            text if names == [self.name] else f"{text} ({', '.join(dict.fromkeys(names))})"
            for text, names in members.items()
        ]
        texts += (f"{'may stay' if each.pending else 'stays'} down: {each.reason}" for each in self.down[:1])
        return "; ".join(texts)


def group_by_service(
    cibs: Iterable[Element], steps: list[PlannedStep], interruptions: list[PlannedStep], down: list[DownResource]
) -> list[AffectedService]:
    """Return the services that the steps and outages concern, worst first. `cibs` define the services."""
    resources = (each for cib in cibs for each in configuration_in(cib).iter(*RESOURCES)) if steps or down else ()
    service_of = {object_id(each): object_id(outermost(each)) for each in resources}
    steps_by_service: dict[str, list[PlannedStep]] = {}
    down_by_service: dict[str, list[DownResource]] = {}
    for step in steps:
        steps_by_service.setdefault(service_of.get(base_name(step.subject), step.subject), []).append(step)
    for each in down:
        down_by_service.setdefault(service_of.get(each.resource, each.resource), []).append(each)
    interrupting = set(interruptions)
    found = []
    for name in {**steps_by_service, **down_by_service}:
        own = steps_by_service.get(name, [])
        found.append(AffectedService(name, own, not interrupting.isdisjoint(own), down_by_service.get(name, [])))
    return sorted(found, key=lambda each: (not each.down, not each.is_interrupted))


def _action_text(step: PlannedStep) -> str:
    nodes = list(dict.fromkeys(filter(None, (step.origin, step.destination))))
    place = f" from {nodes[0]} to {nodes[1]}" if len(nodes) == 2 else "".join(f" on {node}" for node in nodes)
    return step.action + place + (BLOCKED if step.blocked else "")
