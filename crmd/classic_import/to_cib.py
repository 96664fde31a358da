"""Converts haresources and the related ha.cf settings into the initial CIB configuration.

Each line becomes a group that prefers the line's node. With `auto_failback on` or `legacy`, stickiness is 0 and the
group fails back to that node. With `off`, stickiness is INFINITY and the group stays where it is.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from itertools import count
from pathlib import Path
from typing import Literal

import msgspec

from cib.requests import Request
from cib.typed_views.empty_cib import empty_document
from crmd.classic_import.fencing import FencingProblem, FoundDevice, convert_line, only_on
from crmd.classic_import.haresources import Resource, ResourceLine, Script, ServiceAddress, is_disk
from crmd.classic_import.import_plan import (
    ImportPlan,
    OnlyOn,
    PlannedGroup,
    PlannedPreference,
    PlannedPrimitive,
    configuration_xml,
)
from crmd.classic_import.import_record import GROUP_PREFIX, RECORD, file_digest, record_after
from crmd.classic_import.primitives import FindScript, KnowsStatus, convert
from heartbeat.config.cib_import_settings import StonithLine
from ipc.text.config_file_errors import Problem, render
from stonith.bmc_ownership import ownership_faults
from stonith.device import Device, is_same_node

PREFERENCE = "100"
"""The score of a group's preferred node. It beats stickiness 0 and loses to stickiness INFINITY."""
MARK = "haresources-imported"
"""The cluster property that records the import. It prevents a second import after all resources are deleted."""
_ALIAS_LENGTH_MAX = 15
_STORAGE_SCRIPTS = ("LVM", "Raid1", "drbddisk")


class LegacySettings(msgspec.Struct, frozen=True):
    """The ha.cf settings that affect the import."""

    config: Path
    """The directory of ha.cf and haresources, for error messages."""
    nodes: tuple[str, ...]
    auto_failback: Literal["on", "off", "legacy"]
    stonith: tuple[StonithLine, ...] = ()
    stonith_files: Mapping[str, str] = {}
    """The contents of the readable parameter files that `stonith` lines refer to."""
    labels: Mapping[str, str] = {}
    """The interface labels that an earlier import gave to addresses. Changing a label would restart its address."""


class ImportRefused(ValueError):
    """Raised if ha.cf or haresources cannot be imported. `problems` lists each error with its location."""

    def __init__(self, problems: Sequence[Problem]) -> None:
        super().__init__("\n".join(render(problem) for problem in problems))
        self.problems = tuple(problems)


def plan_import(
    lines: Sequence[ResourceLine],
    settings: LegacySettings,
    find: FindScript,
    knows_status: KnowsStatus = lambda name: True,
) -> ImportPlan:
    """Build the import plan, or raise `ImportRefused` with all errors."""
    problems: list[Problem] = []
    warnings: list[str] = []
    unique = _unique_names()
    labels = dict(settings.labels)
    groups: list[PlannedGroup] = []
    constraints: list[PlannedPreference | OnlyOn] = []
    for line in lines:
        if line.node not in settings.nodes:
            expected = "one of " + ", ".join(settings.nodes)
            problems.append(
                Problem(
                    "error",
                    settings.config / "haresources",
                    line.line,
                    "the node is not listed in ha.cf",
                    line.node,
                    expected,
                )
            )
        found = [convert(_labelled(resource, labels), find, knows_status) for resource in line.resources]
        members = tuple(msgspec.structs.replace(each.primitive, id=unique(each.base)) for each in found)
        for resource, each in zip(line.resources, found, strict=True):
            if each.warning:
                problem = Problem("warning", settings.config / "haresources", resource.line, each.warning)
                warnings.append(render(problem))
        group = PlannedGroup(unique(GROUP_PREFIX + _short(line.node, settings.nodes)), members)
        groups.append(group)
        name = unique(f"{group.id}_prefers_{_short(line.node, settings.nodes)}")
        constraints.append(PlannedPreference(name, group.id, line.node, PREFERENCE))
    devices = _devices(settings, unique, constraints, problems, warnings)
    if problems:
        raise ImportRefused(problems)
    disks = [each.text for line in lines for each in line.resources if _uses_disk(each)]
    if not devices:
        warnings.append(_without_device(disks))
    return ImportPlan(
        nodes=settings.nodes,
        groups=tuple(groups),
        devices=devices,
        constraints=tuple(constraints),
        properties=(("stonith-enabled", "true" if devices or disks else "false"), (MARK, "true")),
        stickiness="INFINITY" if settings.auto_failback == "off" else "0",
        warnings=tuple(warnings),
        source=file_digest(lines),
    )


def _labelled(resource: Resource, labels: dict[str, str]) -> Resource:
    """Give an address an alias such as eth0:0, as classic `IPaddr` did, and add it to `labels`.

    ifconfig shows only addresses that have an alias. Without a known interface, the alias could be too long.
    """
    if not isinstance(resource, ServiceAddress) or resource.script != "IPaddr" or resource.label or not resource.device:
        return resource
    taken = set(labels.values())
    label = labels.get(resource.address) or next(str(number) for number in count() if str(number) not in taken)
    if ":" in resource.address or len(f"{resource.device}:{label}") > _ALIAS_LENGTH_MAX:
        return resource
    labels[resource.address] = label
    return msgspec.structs.replace(resource, label=label)


def requests(plan: ImportPlan) -> tuple[Request, ...]:
    """Return the CIB request that writes the first configuration, with the record of its import.

    Everything is in one request, so that the import creates only one new CIB version.
    """

    def writing(each: ImportPlan) -> tuple[Request, ...]:
        return (Request("modify", section="configuration", xml=configuration_xml(each), allow_create=True),)

    record = (RECORD, record_after(empty_document(), writing(plan), plan.source))
    return writing(msgspec.structs.replace(plan, properties=(*plan.properties, record)))


def describe(plan: ImportPlan) -> list[str]:
    """Format the plan in crm shell syntax, one line per object."""
    lines = [f"node {name}" for name in plan.nodes]
    for primitive in [member for group in plan.groups for member in group.members] + list(plan.devices):
        lines.append(f"primitive {primitive.id} {primitive.agent}")
        if primitive.parameters:
            lines[-1] += " params " + " ".join(f'{name}="{value}"' for name, value in primitive.parameters)
        lines[-1] += "".join(
            f" op {op.name} interval={op.interval} timeout={op.timeout}{'' if op.is_enabled else ' enabled=false'}"
            for op in primitive.operations
        )
    lines += [f"group {group.id} {' '.join(member.id for member in group.members)}" for group in plan.groups]
    for item in plan.constraints:
        if isinstance(item, PlannedPreference):
            lines.append(f"location {item.id} {item.resource} {item.score}: {item.node}")
        else:
            lines.append(f"location {item.id} {item.resource} rule -inf: #uname ne {item.node}")
    lines.append("property " + " ".join(f"{name}={value}" for name, value in plan.properties))
    lines.append(f"rsc_defaults resource-stickiness={plan.stickiness}")
    return lines


def _devices(
    settings: LegacySettings,
    unique: Callable[[str], str],
    constraints: list[PlannedPreference | OnlyOn],
    problems: list[Problem],
    warnings: list[str],
) -> tuple[PlannedPrimitive, ...]:
    devices: list[PlannedPrimitive] = []
    line_of: dict[str, int] = {}
    file = settings.config / "ha.cf"
    for stonith in settings.stonith:
        try:
            found = convert_line(stonith.words, settings.stonith_files)
        except FencingProblem as error:
            problems.append(Problem("error", file, stonith.line, str(error), error.value, error.expected))
            continue
        device = msgspec.structs.replace(_with_bmc_owner(found, settings.nodes), id=unique(found.base))
        devices.append(device)
        line_of[device.id] = stonith.line
        if found.only_from:
            constraints.append(only_on(device, found.only_from))
    for fault in ownership_faults([Device(each.id, each.type, dict(each.parameters)) for each in devices]):
        text = f"{fault.device.id} will not be used for fencing: {fault.text}"
        warnings.append(render(Problem("warning", file, line_of[fault.device.id], text)))
    return tuple(devices)


def _with_bmc_owner(found: FoundDevice, nodes: Sequence[str]) -> PlannedPrimitive:
    """Add the missing host list of a BMC that only one node of a pair operates. It can only be meant for the peer."""
    primitive = found.primitive
    peers = [node for node in nodes if not is_same_node(node, found.only_from)]
    faults = ownership_faults([Device("", primitive.type, dict(primitive.parameters))])
    if len(nodes) == 2 and len(peers) == 1 and any(each.kind == "no-host-list" for each in faults):
        return msgspec.structs.replace(primitive, parameters=(*primitive.parameters, ("pcmk_host_list", peers[0])))
    return primitive


def _uses_disk(resource: Resource) -> bool:
    """Return whether a resource activates storage that is corrupted if two nodes use it."""
    if not isinstance(resource, Script):
        return False
    return resource.name in _STORAGE_SCRIPTS or (resource.name == "Filesystem" and is_disk(resource.arguments[0]))


def _without_device(disks: Sequence[str]) -> str:
    """Return the warning for an import without a fence device."""
    if disks:
        return (
            f"ha.cf has no stonith line, so no resource starts or fails over: without fencing, two nodes could use "
            f"{', '.join(disks)} at the same time and corrupt the data. Run 'crm cluster fence-setup', or accept "
            "that risk with 'crm configure property stonith-enabled=false'"
        )
    return (
        "ha.cf has no stonith line, so fencing is off (stonith-enabled=false). An isolated node is "
        "assumed to be down, and its services then run twice (split brain)"
    )


def _unique_names() -> Callable[[str], str]:
    """Return a function that makes IDs unique by appending a number to repeated names."""
    taken: dict[str, int] = {}

    def unique(base: str) -> str:
        name = base if re.match(r"[A-Za-z_]", base) else f"rsc_{base}"
        taken[name] = taken.get(name, 0) + 1
        if taken[name] == 1:
            return name
        return unique(f"{name}_{taken[name]}")

    return unique


def _short(node: str, nodes: Sequence[str]) -> str:
    """Return the node's short host name for use in an ID, or its full name if the short one is ambiguous."""
    short = node.partition(".")[0]
    alone = sum(name.partition(".")[0] == short for name in nodes) <= 1
    return re.sub(r"[^A-Za-z0-9_-]+", "_", short if alone else node)
