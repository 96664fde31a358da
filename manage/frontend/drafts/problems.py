"""Assigns each problem of a draft to an object."""

from __future__ import annotations

from msgspec import Struct

from cib.tree.xml import children, descendants
from cib.values.validation_reports import Report
from manage.configuration.change.review import Review
from manage.configuration.editing.sections import RESOURCES, object_id
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import AgentSpec
from manage.frontend.drafts.draft import DraftedConfiguration
from manage.frontend.drafts.forms import agent_of, parse_element


class DraftProblem(Struct, frozen=True):
    """A validation error or warning. `object` is empty if it concerns the whole configuration."""

    object: str
    severity: str
    """Either `error` or `warning`."""
    text: str
    code: str


def agents_in(view: DraftedConfiguration) -> list[AgentSpec]:
    """Return the agents of the resources that a draft changes."""
    found = [agent_of(view.copy, parse_element(each)) for name in view.names for each in view.copy.find_all(name)]
    return list(dict.fromkeys(agent for agent in found if agent is not None))


def problems_of(review: Review) -> list[DraftProblem]:
    """Return the problems of a change with their objects, errors first."""
    found = review.problems
    owners = _owners(review.change) if found else {}
    told = (DraftProblem(owners.get(each.id, ""), each.severity, _sentence(each, owners), each.code) for each in found)
    return sorted(dict.fromkeys(told), key=lambda each: each.severity != "error")


def _sentence(report: Report, owners: dict[str, str]) -> str:
    """Return a problem's message, omitting the object's name if the page already shows it."""
    return report.text if report.id in owners else report.sentence()


def _owners(copy: WorkingCopy) -> dict[str, str]:
    """Map each XML ID to the configuration object that contains it."""
    found: dict[str, str] = {}
    for element in copy.objects():
        name = object_id(element)
        found.setdefault(element.get("id", ""), name)
        for part in children(element):
            if part.tag not in RESOURCES:
                for inner in descendants(part):
                    found.setdefault(inner.get("id", ""), name)
    found.pop("", None)
    return found
