"""Forms for the wizards that create a service, virtual IP address or fence device."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import groupby

from msgspec import Struct

from cib.catalogue.option_definition import Setting
from cib.configuration import cluster_options, fenceable_nodes
from cib.tree.xml import descendants
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.load_objects import load_objects
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from manage.fencing.devices.fence_device_setup import (
    DeviceArguments,
    configuration_lines,
    missing_parameters,
    plan_devices,
    require_separate_bmcs,
)
from manage.frontend.drafts.form_fields import Field, FieldGroup, field_of
from manage.health.findings.fencing_limits import SetupAdvice, setup_advice
from manage.resources.agents.metadata import AgentMetadata
from manage.resources.secrets.new_secrets import extract_secrets
from manage.wizards.apply import apply_wizard
from manage.wizards.arguments import WizardError, fill, is_wanted, value_problem
from manage.wizards.autodetect import with_detected_values
from manage.wizards.definition import NamedParameter, Wizard, all_parameters, load, names
from manage.wizards.descriptions import format_default
from manage.wizards.parameter_types import KINDS
from manage.wizards.postgresql_checks import Checked
from manage.wizards.preflight import apply_findings

_RARE = ("broadcast", "iflabel", "nic")
"""Parameters that are collapsed by default."""
_KINDS = {"time": "duration", "integer": "nonnegative_integer", "port": "port", "boolean": "boolean"}
"""Maps wizard parameter types to form field types."""
_ADDRESSES = ("IPaddr", "IPaddr2", "IPv6addr", "aws-vpc-move-ip", "gcp-vpc-move-route")


class SetupStep(Struct, frozen=True):
    """One item in the setup checklist for a new cluster."""

    title: str
    why: str
    address: str
    done: bool


def first_steps(copy: WorkingCopy) -> list[SetupStep]:
    """Return the setup checklist, or an empty list if the cluster already has fencing and a service."""
    agents = [(each.get("class"), each.get("type")) for each in descendants(copy.root) if each.tag == "primitive"]
    is_on = cluster_options(copy.document).stonith_enabled
    is_fenced = is_on and any(standard == "stonith" for standard, _ in agents)
    has_address = any(kind in _ADDRESSES for _, kind in agents)
    has_service = any(standard != "stonith" and kind not in _ADDRESSES for standard, kind in agents)
    steps = [
        SetupStep(
            "Fencing",
            "Fencing powers off a lost node before its services fail over. Without it, failover is blocked "
            "or can corrupt data.",
            "/wizards/fencing",
            is_fenced,
        ),
        SetupStep(
            "Virtual IP address",
            "Clients connect to this address, which moves with the service.",
            "/wizards/virtual-ip",
            has_address,
        ),
        SetupStep("Service", "Choose a wizard below.", "", has_service),
    ]
    return [] if all(step.done for step in steps) or (is_fenced and has_service) else steps


def all_wizards() -> list[Wizard]:
    """Return all wizards, sorted by category and name."""
    return sorted((load(name) for name in names()), key=lambda wizard: (wizard.category, wizard.name))


def wizard_parts(wizard: Wizard, given: Mapping[str, str], nodes: Sequence[str]) -> list[FieldGroup]:
    """Return a wizard's form with submitted values and errors. Each included wizard has its own section."""
    parts: list[FieldGroup] = []
    offered = (slot for slot in all_parameters(wizard) if not slot.prepares_disks)
    for include, all_ in groupby(offered, key=lambda slot: slot.part):
        title = load(include.wizard).summary if include is not None else ""
        fields = [_field(slot, given, nodes) for slot in all_]
        is_open = include is None or include.required or include.if_missing or any(field.value for field in fields)
        rare = [field for field in fields if field.label in _RARE and not field.value] if is_open else fields
        parts.append(FieldGroup(title, [field for field in fields if field not in rare], rare))
    return parts


def _field(slot: NamedParameter, given: Mapping[str, str], nodes: Sequence[str]) -> Field:
    parameter = slot.parameter
    setting = Setting(parameter.name, _KINDS.get(parameter.kind, "string"), format_default(slot), parameter.summary)
    made = field_of(setting, "", given.get(slot.name, ""), required=slot.required)
    made.name, made.value = slot.name, given.get(slot.name, "")
    made.expected = KINDS[parameter.kind].expected
    made.default = made.default or (f"e.g. {parameter.example}" if parameter.example else "")
    made.kind = parameter.kind if parameter.kind == "node" and not made.words else made.kind
    if given:
        missing = slot.required and is_wanted(slot, {name: text for name, text in given.items() if text})
        if made.value:
            example = f", e.g. {parameter.example}" if parameter.example else ""
            made.problem = value_problem(slot, made.value, nodes, example)
        else:
            made.problem = "this field is required" if missing else ""
    return made


def wizard_values(wizard: Wizard, given: Mapping[str, str], nodes: Sequence[str] = ()) -> dict[str, str]:
    """Return the wizard's values in a form, with those that can be detected on this machine."""
    known = {slot.name for slot in all_parameters(wizard)}
    values = {name: text.strip() for name, text in given.items() if name in known}
    return with_detected_values(wizard.name, values, nodes)


def place_wizard(copy: WorkingCopy, wizard: Wizard, given: Mapping[str, str], checked: Checked | None = None) -> None:
    """Add a wizard's objects to the working copy. Raise Failure with all validation errors.

    `checked` is the result of the wizard's checks. If it is given, the wizard's secrets have been stored.
    """
    try:
        nodes = copy.node_names()
        filled = fill(wizard, wizard_values(wizard, given, nodes), nodes, uses_secrets=checked is not None)
        apply_wizard(copy, filled)
        apply_findings(copy, checked or Checked())
    except WizardError as error:
        raise Failure(exit_codes.DATA_ERROR, error.problems[0], error.problems[1:]) from None


def fencing_parts(metadata: AgentMetadata, nodes: Sequence[str], given: Mapping[str, str]) -> list[FieldGroup]:
    """Return the form for a fence agent's shared and per-node parameters."""
    fields = []
    for question in missing_parameters(metadata, nodes, DeviceArguments({}, {})):
        name = f"{question.node}:{question.name}" if question.node else question.name
        made = field_of(Setting(question.name, "string", "", question.text), "", "", required=question.required)
        made.name, made.label, made.value = name, name, given.get(name, "")
        made.problem = "this field is required" if given and question.required and not made.value else ""
        fields.append(made)
    return [FieldGroup("", fields, [])]


def fencing_advice(copy: WorkingCopy, agent: str, metadata: AgentMetadata, *, has_arbiter: bool) -> SetupAdvice:
    """Return the limits that fencing with this agent would have."""
    made = plan_devices(agent, metadata, fenceable_nodes(copy.document), DeviceArguments({}, {}))
    return setup_advice(copy.document, made, has_arbiter=has_arbiter)


def place_fencing(
    copy: WorkingCopy, agent: str, metadata: AgentMetadata, given: Mapping[str, str], *, uses_secrets: bool = False
) -> None:
    """Add fence devices for all nodes and enable fencing. Raises Failure or LanguageError.

    Set `uses_secrets` if the devices' passwords have been stored as secrets.
    """
    nodes, told = fenceable_nodes(copy.document), DeviceArguments({}, {})
    for question in missing_parameters(metadata, nodes, DeviceArguments({}, {})):
        name = f"{question.node}:{question.name}" if question.node else question.name
        value = given.get(name, "").strip()
        if value:
            (told.own.setdefault(question.node, {}) if question.node else told.common)[question.name] = value
        elif question.required:
            raise LanguageError("", f"{name} is missing: {question.text}")
    made = plan_devices(agent, metadata, nodes, told)
    taken = next((device.id for device in made if copy.find(device.id) is not None), "")
    if taken:
        raise Failure(exit_codes.EXISTS, f"{taken} is already configured: edit the existing device instead")
    require_separate_bmcs(copy.document, made)
    load_objects(copy, [parse_line(line) for line in configuration_lines(made)], "update")
    if uses_secrets:
        extract_secrets(copy, [device.id for device in made])
