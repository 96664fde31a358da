"""Forms for primitives, groups and clones."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from itertools import count

from cib.catalogue.operation_attributes import OPERATION_ATTRIBUTES
from cib.catalogue.option_definition import Setting
from cib.catalogue.resource_meta import CLONE_META, DEVICE_META, GROUP_META, RESOURCE_META
from cib.values.scalars import interval_ms_or
from ipc.agent_classes import WITH_PARAMETERS
from manage.configuration.checks.agents_check import CLUSTER_SUPPLIED_PARAMETERS
from manage.configuration.language.parsed_objects import (
    AgentSpec,
    AttributeSet,
    Container,
    Operation,
    Operations,
    Primitive,
)
from manage.frontend.drafts.agent_metadata import settings_of
from manage.frontend.drafts.form_fields import Field, FieldGroup, field_of, given_values, set_part, with_values
from manage.resources.agents.metadata import AgentMetadata

_OPERATION = {setting.name: setting for setting in OPERATION_ATTRIBUTES}
_SHOWN = ("interval", "timeout", "on-fail", "role")
"""The operation attributes that a form can edit. Other attributes are preserved."""
_USUAL = ("monitor", "start", "stop")
_OF_DEVICES = ("ip", "username", "password", "plug", "pcmk_host_list")
"""Parameters that most fence devices need, although their metadata does not mark them as required."""


def primitive_parts(thing: Primitive, agent: AgentSpec | None, metadata: AgentMetadata | None) -> list[FieldGroup]:
    """Return the form for a primitive or template."""
    known = settings_of(agent, metadata) if agent is not None else []
    parameters = metadata.parameters if metadata is not None else ()
    is_device = agent is not None and agent.standard == "stonith"
    by_others = CLUSTER_SUPPLIED_PARAMETERS if is_device else frozenset[str]()
    required = [
        each.name for each in parameters if each.must_be_set and each.name not in by_others and thing.agent is not None
    ]
    if is_device:
        known = sorted(known, key=lambda each: each.name not in _OF_DEVICES)
    first = _OF_DEVICES if is_device else ()
    meta = (*RESOURCE_META, *DEVICE_META) if is_device else RESOURCE_META
    parameters_part = set_part("Parameters", "params", thing.parts, known, required, first=first)
    takes_any = agent is None or agent.standard in WITH_PARAMETERS or bool(parameters_part.fields)
    parts = [
        *([parameters_part] if takes_any else []),
        _operations_part(thing, metadata),
        set_part("Meta attributes", "meta", thing.parts, meta),
    ]
    if any(isinstance(each, AttributeSet) and each.keyword == "utilization" for each in thing.parts):
        parts.append(set_part("Utilization", "utilization", thing.parts, ()))
    return parts


def _operations_part(thing: Primitive, metadata: AgentMetadata | None) -> FieldGroup:
    """Return fields for each configured operation, and for monitor, start and stop if they are missing."""
    own, is_shared = _operations(thing)
    part = FieldGroup("Operations", [], [])
    if is_shared:
        return part
    count_of = Counter(operation.name for operation in own)
    for place, operation in enumerate(own):
        values = dict(operation.attributes)
        title = f"{operation.name}{_every(values) if count_of[operation.name] > 1 else ''}"
        part.fields += _row(f"op.{place}.", title, values, _advised(metadata, operation.name))
    there = {operation.name for operation in own}
    for name in _USUAL:
        if name not in there:
            advised = _advised(metadata, name)
            part.more += _row(f"op.{name}.", name, {}, advised)
    return part


def _every(values: Mapping[str, str]) -> str:
    return f" every {values['interval']}" if interval_ms_or(values.get("interval"), 0) else ""


def _row(prefix: str, title: str, values: Mapping[str, str], advised: Mapping[str, str]) -> Iterator[Field]:
    for name in _SHOWN:
        if name in ("on-fail", "role") and name not in values:
            continue
        made = field_of(_OPERATION[name], prefix, values.get(name))
        made.label = f"{title}: {name}"
        if name in advised:
            made.about += f". The agent recommends {advised[name]}"
        yield made


def _advised(metadata: AgentMetadata | None, name: str) -> dict[str, str]:
    for action in metadata.actions if metadata is not None else ():
        if action.name == name:
            found = dict(action.attributes)
            return {key: found[key] for key in ("interval", "timeout") if found.get(key, "0") not in ("", "0")}
    return {}


def _operations(thing: Primitive) -> tuple[tuple[Operation, ...], bool]:
    """Return a primitive's operations, and whether they are a reference to another resource's operations."""
    found = next((each for each in thing.parts if isinstance(each, Operations)), None)
    return (found.operations, bool(found.reference)) if found is not None else ((), False)


def filled_primitive(thing: Primitive, given: Mapping[str, str]) -> Primitive:
    """Return the primitive described by a submitted form."""
    parts: tuple[object, ...] = thing.parts
    for keyword in ("params", "meta", "utilization"):
        parts = with_values(parts, keyword, given_values(given, keyword))
    made = _filled_operations(thing, given)
    if made != _operations(thing)[0]:
        there = next((each for each in thing.parts if isinstance(each, Operations)), None)
        new = Operations(made, there.id if there is not None else "")
        parts = tuple(new if each is there else each for each in parts) if there is not None else (*parts, new)
        parts = tuple(each for each in parts if each is not new or made)
    return Primitive(
        thing.id, thing.agent, thing.template, thing.description,
        tuple(each for each in parts if isinstance(each, (AttributeSet, Operations))), thing.is_template,
    )  # fmt: skip


def _filled_operations(thing: Primitive, given: Mapping[str, str]) -> tuple[Operation, ...]:
    """Return the operations in a submitted form. Clearing all fields of an operation removes it."""
    found = []
    own, is_shared = _operations(thing)
    if is_shared:
        return own
    for place, operation in enumerate(own):
        values = dict(operation.attributes)
        changed = {name: given[f"op.{place}.{name}"].strip() for name in _SHOWN if f"op.{place}.{name}" in given}
        values = {name: value for name, value in {**values, **changed}.items() if value}
        if values or operation.sets or not operation.attributes:
            found.append(Operation(operation.name, tuple(values.items()), operation.sets, operation.id))
    for name in _USUAL:
        values = {each: given.get(f"op.{name}.{each}", "").strip() for each in _SHOWN}
        values = {each: value for each, value in values.items() if value}
        if values:
            found.append(Operation(name, tuple({"interval": "0", **values}.items())))
    return tuple(found)


def container_parts(thing: Container) -> list[FieldGroup]:
    """Return the form for a group or clone."""
    is_group = thing.keyword == "group"
    about = "List the members in start order." if is_group else "The primitive or group to clone."
    member = Field("members", "members" if is_group else "resource", " ".join(thing.members), "resources", about=about)
    member.required = True
    known: tuple[Setting, ...] = (*GROUP_META, *RESOURCE_META) if is_group else (*CLONE_META, *RESOURCE_META)
    first = () if is_group else ("promotable", "clone-max", "interleave")
    return [
        FieldGroup("", [member]),
        set_part("Meta attributes", "meta", thing.sets, _each_once(known), first=first),
    ]


def _each_once(settings: Iterable[Setting]) -> tuple[Setting, ...]:
    found: dict[str, Setting] = {}
    for setting in settings:
        found.setdefault(setting.name, setting)
    return tuple(found.values())


def filled_container(thing: Container, given: Mapping[str, str]) -> Container:
    """Return the group or clone described by a submitted form."""
    members = tuple(given["members"].replace(",", " ").split()) if "members" in given else thing.members
    sets = with_values(thing.sets, "meta", given_values(given, "meta"))
    return Container(
        thing.keyword, thing.id, members, thing.description,
        tuple(each for each in sets if isinstance(each, AttributeSet)),
    )  # fmt: skip


def free_name(beginning: str, taken: Iterable[str]) -> str:
    """Return an unused ID, appending a number to `beginning` if necessary."""
    there = set(taken)
    return next(name for number in count(1) if (name := f"{beginning}{number if number > 1 else ''}") not in there)
