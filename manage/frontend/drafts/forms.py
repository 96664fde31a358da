"""Converts configuration objects to forms and back. Objects without a form are edited as text."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.catalogue.operation_attributes import NO_DEFAULTS, OPERATION_ATTRIBUTES
from cib.catalogue.option_definition import Setting
from cib.catalogue.resource_meta import RESOURCE_META
from cib.tree.xml import Element
from ipc.access.secret_masking import shown
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import (
    AgentSpec,
    AttributeSet,
    Colocation,
    ConfigurationObject,
    Container,
    Location,
    Node,
    Order,
    Primitive,
    Properties,
)
from manage.configuration.language.xml_conversion import read
from manage.configuration.language.xml_reading import NotExpressible
from manage.frontend.drafts.constraint_forms import constraint_parts, filled_constraint, is_simple
from manage.frontend.drafts.form_fields import (
    NEW,
    Field,
    FieldGroup,
    custom_rows,
    given_values,
    set_part,
    setting_problem,
    with_values,
)
from manage.frontend.drafts.resource_forms import container_parts, filled_container, filled_primitive, primitive_parts
from manage.resources.agents.metadata import AgentMetadata

MetadataLookup = Callable[[AgentSpec], AgentMetadata | None]
"""A function that returns an agent's metadata."""
_INFINITY = re.compile(r"^\s*([+-]?)inf(inity)?\s*$", re.IGNORECASE)
_EDITOR_FIELDS = ("view", "once", "version", "content", "object", "kind", "agent", "then", "anyway", "remove", "text")
"""The fields of the editor page that are not values of the object."""
_NODE_ATTRIBUTES = (
    Setting("standby", "select", "off", "prevent the node from running resources", words=("on", "off")),
    Setting("maintenance", "select", "off", "stop managing and monitoring the node's resources", words=("on", "off")),
)
_OF_SETS: dict[str, tuple[str, tuple[Setting, ...], tuple[str, ...]]] = {
    "property": ("Cluster properties", CLUSTER_OPTIONS, ("stonith-enabled", "no-quorum-policy")),
    "rsc_defaults": ("Resource defaults", RESOURCE_META, ("resource-stickiness", "migration-threshold")),
    "op_defaults": (
        "Operation defaults",
        tuple(each for each in OPERATION_ATTRIBUTES if each.name not in NO_DEFAULTS),
        ("timeout",),
    ),
}


def parse_element(element: Element) -> ConfigurationObject | None:
    """Convert an XML element to a configuration object. Return None if crm syntax cannot express it."""
    try:
        return read(element)
    except NotExpressible:
        return None


def agent_of(copy: WorkingCopy, thing: ConfigurationObject | None) -> AgentSpec | None:
    """Return a primitive's agent, which it may inherit from a template."""
    if not isinstance(thing, Primitive):
        return None
    if thing.agent is not None or not thing.template:
        return thing.agent
    template = copy.find(thing.template)
    found = parse_element(template) if template is not None else None
    return found.agent if isinstance(found, Primitive) else None


def form_of(copy: WorkingCopy, thing: ConfigurationObject | None, known: MetadataLookup) -> list[FieldGroup]:
    """Return the sections of the web form for editing a configuration object, or an empty list if no form
    supports it.
    """
    match thing:
        case Primitive():
            agent = agent_of(copy, thing)
            return primitive_parts(thing, agent, known(agent) if agent is not None else None)
        case Container():
            return container_parts(thing)
        case Location() | Colocation() | Order() if is_simple(thing):
            return constraint_parts(thing)
        case Node():
            parts = [
                set_part("Attributes", "attributes", thing.sets, _NODE_ATTRIBUTES, first=("standby", "maintenance"))
            ]
            return [*parts, set_part("Utilization", "utilization", thing.sets, ())]
        case Properties() if not (thing.content.rules or thing.content.reference):
            title, settings, first = _OF_SETS[thing.keyword]
            return [set_part(title, thing.keyword, (thing.content,), settings, first=first)]
    return []


def filled(thing: ConfigurationObject, given: Mapping[str, str]) -> ConfigurationObject:
    """Return an object updated from a submitted form. Missing fields keep their values. Raises LanguageError."""
    match thing:
        case Primitive():
            return filled_primitive(thing, given)
        case Container():
            return filled_container(thing, given)
        case Location() | Colocation() | Order():
            return filled_constraint(thing, given)
        case Node():
            sets: tuple[object, ...] = thing.sets
            for keyword in ("attributes", "utilization"):
                sets = with_values(sets, keyword, given_values(given, keyword))
            own = tuple(each for each in sets if isinstance(each, AttributeSet))
            return Node(thing.id, thing.name, thing.type, thing.description, own)
        case Properties():
            sets = with_values((thing.content,), thing.keyword, given_values(given, thing.keyword))
            content = next((each for each in sets if isinstance(each, AttributeSet)), None)
            return Properties(thing.keyword, content or AttributeSet(thing.keyword, thing.content.id))
    return thing


def fill_and_validate(parts: list[FieldGroup], given: Mapping[str, str]) -> int:
    """Fill a form with submitted values, validate them, and return the number of invalid fields."""
    wrong = 0
    for part in parts:
        part.custom = custom_rows(given, part.others)
        for field in list(part.more):
            if given.get(field.name):
                part.more.remove(field)
                part.fields.append(field)
        for field in part.fields:
            field.value = given.get(field.name, field.value)
            field.problem = _problem(field)
            wrong += bool(field.problem)
    return wrong


def _problem(field: Field) -> str:
    if field.required and not field.value.strip():
        return "this field is required"
    words = () if field.kind == "boolean" else field.words  # Booleans have several valid spellings.
    return setting_problem(Setting(field.label, field.kind, "", "", words=words), field.value)


def edited_values(parts: list[FieldGroup], given: Mapping[str, str]) -> dict[str, str]:
    """Return the submitted values without the fields that the user did not change. `inf` becomes INFINITY."""
    found = dict(given)
    for field in (field for part in parts for field in (*part.fields, *part.more) if field.name in given):
        if given[field.name] == field.value:
            del found[field.name]
        elif field.kind == "score":
            found[field.name] = _INFINITY.sub(r"\1INFINITY", given[field.name])
    return found


def differing_input(parts: list[FieldGroup], given: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return the label and value of each submitted field that differs from the form `parts`. Secrets are masked."""
    labels = {field.name: field.label for part in parts for field in (*part.fields, *part.more)}
    rows = [
        (labels.get(name, name.split(".", 1)[-1]), value)
        for name, value in edited_values(parts, given).items()
        if name in labels or (value and NEW not in name and name not in _EDITOR_FIELDS)
    ]
    sets = dict.fromkeys(name.partition(NEW)[0] for name in given if NEW in name)
    rows += [row for keyword in sets for row in custom_rows(given, keyword)]
    return [(name, shown(name, value)) for name, value in rows]
