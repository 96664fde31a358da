"""Check that the agent of each primitive is installed and accepts the configured parameters.

Schema validation cannot detect these errors, which would otherwise appear later as failed operations.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from difflib import get_close_matches
from functools import cache
from typing import Protocol

from cib.configuration import remote_nodes
from cib.tree.nvpairs import values_of
from cib.tree.xml import Element, MalformedXml, children, descendants, find_by_id, to_line
from cib.values.scalars import ValueFormatError, interval_ms_or, is_true, parse_interval_ms
from cib.values.validation_reports import Report
from crmd.client_errors import ClientError
from crmd.recorded.fencer_adapter import SELF_FENCING
from ipc.agent_classes import WITH_PARAMETERS
from lrmd.systemd.resource_units import UNIT_CLASSES, units_of
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.checks.systemd_units_check import UnitsCheck
from manage.configuration.editing.advised_timeouts import general_timeout
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.agent_names import agent_text
from manage.configuration.language.typo_warnings import STANDARD_OPERATIONS
from manage.resources.agents.metadata import (
    AgentMetadata,
    agent_types,
    parse_metadata,
    providers_of,
    read_metadata,
    standards,
)
from stonith.bmc_ownership import BMC_AGENTS

_FENCING_OF_THE_CLUSTER = ("provides", "stonith-timeout", "priority")
"""Fence device parameters that are meant for the cluster, not the agent."""
CLUSTER_SUPPLIED_PARAMETERS = frozenset({"action", "port", "plug", "nodename"})
"""Required fence agent parameters that the cluster supplies itself."""
SHORT_TIMEOUT = "agent.timeout.short"
"""The code for an explicit timeout below the agent's advice. It is usually deliberate, so the shell does not warn."""
_TARGET_PARAMETERS = frozenset({"pcmk_host_list", "pcmk_host_map", "pcmk_host_check"})
_UNDERSTOOD_EVERYWHERE = ("OCF_CHECK_LEVEL", "trace_ra", "trace_file")


class AgentSource(Protocol):
    """An interface for requesting agent metadata from the executor (lrmd).

    It is used when this process cannot find an agent. The executor may still find it, because its environment can
    differ.
    """

    def metadata(self, agent: str) -> bytes:
        """The agent's meta-data. Raises crmd.client.ClientError."""


def check_agents(copy: WorkingCopy, executor: AgentSource | None, *, whole: bool = False) -> list[Report]:
    """Report agents that are not installed on this node, and missing or unknown parameters.

    Only new and changed primitives are checked unless `whole` is set. `executor` is queried for agents that this
    process cannot find.
    """
    chosen = list(copy.root.iter("primitive")) if whole else changed_primitives(copy)
    units, known = UnitsCheck(copy.cib), _metadata_lookup(executor)
    reports = [report for each in chosen for report in _check_agent(copy, each, known, units, timeouts=whole)]
    if whole:
        return reports + check_unique(copy.cib, known)
    return reports + (_new_clashes(copy, chosen, known) if chosen else [])


def changed_primitives(copy: WorkingCopy) -> list[Element]:
    """Return the primitives that are new or changed, or that use a new or changed resource template."""
    before = {each.get("id"): to_line(each) for each in configuration_in(copy.base).iter("primitive", "template")}
    now = list(copy.root.iter("primitive", "template"))
    changed = {each.get("id", "") for each in now if before.get(each.get("id")) != to_line(each)}
    return [each for each in now if each.tag == "primitive" and changed & {each.get("id"), each.get("template")}]


def _new_clashes(copy: WorkingCopy, changed: list[Element], known: MetadataLookup) -> list[Report]:
    """Report changed primitives that share the value of a parameter that their agent declares unique.

    A duplicate that already existed before the change is only a warning.
    """
    names = [element.get("id", "") for element in changed]
    found = check_unique(copy.cib, known, names)
    old = [(each.id, each.text) for each in (check_unique(copy.base, known, names) if found else ())]
    return [as_warnings([each])[0] if (each.id, each.text) in old else each for each in found]


def _metadata_lookup(executor: AgentSource | None) -> MetadataLookup:
    """Return a cached lookup function for agent metadata, which falls back to the executor."""

    @cache
    def known(standard: str, provider: str, kind: str) -> AgentMetadata | None:
        found = read_metadata(standard, provider, kind)
        return _query_executor(executor, standard, provider, kind) if found is None and executor is not None else found

    return known


def check_agent(copy: WorkingCopy, element: Element, executor: AgentSource | None) -> list[Report]:
    """Check the agent and parameters of a single primitive."""
    return _check_agent(copy, element, _metadata_lookup(executor), UnitsCheck(copy.cib))


def _check_agent(
    copy: WorkingCopy, element: Element, known: MetadataLookup, units: UnitsCheck, *, timeouts: bool = False
) -> list[Report]:
    template = copy.find(element.get("template", ""))
    source = element if template is None else template
    standard, provider, kind = (source.get(name, "") for name in ("class", "provider", "type"))
    if not standard or not kind or (standard, kind) == ("stonith", SELF_FENCING):
        return []
    metadata = known(standard, provider, kind)
    in_bundle = next(element.iterancestors("bundle"), None) is not None
    if metadata is None:
        missing = [_missing(element, standard, provider, kind)]
        # The agent may exist only in the bundle's image or on a remote node.
        is_elsewhere = in_bundle or (standard in standards() and standard != "stonith" and remote_nodes(copy.document))
        return as_warnings(missing) if is_elsewhere else missing
    reports = [] if in_bundle else units.warnings_for(element.get("id", ""), standard, kind)
    if kind.endswith(".timer") and not in_bundle:
        is_new = not configuration_in(copy.base).xpath("resources//*[@type=$kind]", kind=kind)
        reports += units.check_timer(element.get("id", ""), standard, kind, is_new=is_new)
    if standard in WITH_PARAMETERS:
        reports += _parameters(element, [element] if template is None else [element, template], standard, metadata)
        reports += short_timeouts(element, metadata) if timeouts else []
    if standard == "ocf":
        unknown = _unknown_operations(copy, element, source, metadata)
        reports += as_warnings(unknown) if in_bundle else unknown  # The image may have another version of the agent.
    return [*reports, *_check_stop_timeout(copy, source, element, metadata)]


def _unknown_operations(copy: WorkingCopy, element: Element, source: Element, metadata: AgentMetadata) -> list[Report]:
    """Report operations that are neither standard nor in the agent's metadata.

    An agent may implement an action that its metadata omits, so only a new, misspelt monitor is an error.
    """
    known = {*STANDARD_OPERATIONS, "status", *(action.name for action in metadata.actions)}
    reports = []
    for holder in dict.fromkeys((element, source)):
        for name in sorted(_operation_names(holder) - known):
            action, _, role = name.partition("_")
            is_role = action == "monitor" and role in ("Promoted", "Unpromoted", "Master", "Slave")
            advice = f": write 'op monitor role={role}'" if is_role else did_you_mean(name, sorted(known))
            text = f"the agent does not list the operation '{name}' in its metadata{advice}"
            report = Report("agent.operation.unknown", "error", text, "primitive", element.get("id", ""))
            old = find_by_id(configuration_in(copy.base), holder.get("id", ""))
            is_new = old is None or name not in _operation_names(old)
            recurs = any(op.get("name") == name and interval_ms_or(op.get("interval"), 0) for op in holder.iter("op"))
            is_typo = not name.startswith("monitor") and get_close_matches(name.lower(), ["monitor"], cutoff=0.8)
            reports += [report] if is_new and recurs and (is_role or is_typo) else as_warnings([report])
    return reports


def _operation_names(resource: Element) -> set[str]:
    return {each.get("name", "") for each in resource.iter("op")}


def as_warnings(reports: list[Report]) -> list[Report]:
    """Return copies of the reports downgraded to warnings, which do not block a commit."""
    return [Report(each.code, "warning", each.text, each.element, each.id) for each in reports]


def short_timeouts(element: Element, metadata: AgentMetadata) -> list[Report]:
    """Return a warning for each operation whose timeout is shorter than the agent recommends."""
    advised: dict[str, str] = {}
    for action in metadata.actions:
        if timeout := dict(action.attributes).get("timeout"):
            advised.setdefault(action.name, timeout)
    reports: list[Report] = []
    for operation in descendants(element):
        name, given = operation.get("name", ""), operation.get("timeout")
        if operation.tag != "op" or given is None or name not in advised:
            continue
        try:
            is_short = parse_interval_ms(given) < parse_interval_ms(advised[name])
        except ValueFormatError:
            continue
        if is_short:
            text = f"the {name} timeout is {given}, but the agent advises at least {advised[name]}"
            reports.append(Report(SHORT_TIMEOUT, "warning", text, "primitive", element.get("id", "")))
    return reports


def _query_executor(executor: AgentSource, standard: str, provider: str, kind: str) -> AgentMetadata | None:
    try:
        return parse_metadata(executor.metadata(":".join(part for part in (standard, provider, kind) if part)))
    except ClientError, MalformedXml:
        return None


def _missing(element: Element, standard: str, provider: str, kind: str) -> Report:
    if standard not in standards():
        why = f"the class '{standard}' is not supported; use one of {', '.join(standards())}"
    elif standard == "ocf" and not agent_types("ocf", provider):
        why = f"there is no provider '{provider}' on this node{did_you_mean(provider, providers_of('ocf'))}"
    else:
        near = did_you_mean(kind, agent_types(standard, provider))
        why = f"there is no agent '{agent_text(standard, provider, kind)}' on this node{near}"
    return Report("agent.missing", "error", why, "primitive", element.get("id", ""))


def _check_stop_timeout(copy: WorkingCopy, source: Element, element: Element, metadata: AgentMetadata) -> list[Report]:
    """Warn if `op_defaults` gives a stop operation a timeout that is shorter than the agent recommends."""
    if (source.get("provider"), source.get("type")) == ("pacemaker", "remote"):
        return []  # the controller closes the connection itself, and no agent runs
    advised = next((dict(each.attributes).get("timeout") for each in metadata.actions if each.name == "stop"), None)
    operations = [each for part in (element, source) for each in descendants(part) if each.tag in ("op", "operations")]
    is_told = any(each.get("id-ref") or (each.get("name") == "stop" and each.get("timeout")) for each in operations)
    given = general_timeout(copy)
    if advised is None or is_told or not given or interval_ms_or(given, 0) >= interval_ms_or(advised, 0):
        return []
    identifier = element.get("id", "")
    text = (
        f"op_defaults sets the stop timeout to {given}, but the agent advises "
        f"{advised}{'s' if advised.isdigit() else ''}. If a stop times out, the node is fenced. Apply "
        f"the advised timeouts: run 'crm configure default-timeouts {identifier}'"
    )
    return [Report("agent.timeout", "warning", text, "primitive", identifier)]


def _parameters(element: Element, sources: list[Element], standard: str, metadata: AgentMetadata) -> list[Report]:
    sets = [child for source in sources for child in children(source) if child.tag == "instance_attributes"]
    pairs = [pair for content in sets for pair in descendants(content) if pair.tag == "nvpair"]
    given = {pair.get("name", "") for pair in pairs}
    # A referenced set or nvpair may define any parameter.
    by_reference = any(e.get("id-ref") for e in [*sets, *pairs])
    known = {parameter.name for parameter in metadata.parameters}
    identifier = element.get("id", "")
    reports = []
    for parameter in metadata.parameters:
        # Fence agents mark both the current and the deprecated name as required.
        names = {parameter.name, *parameter.same_as}
        names |= {each.name for each in metadata.parameters if parameter.name in each.same_as}
        from_cluster = standard == "stonith" and not names.isdisjoint(CLUSTER_SUPPLIED_PARAMETERS)
        if parameter.must_be_set and names.isdisjoint(given) and not by_reference and not from_cluster:
            text = f"the agent needs the parameter '{parameter.name}' ({parameter.short or parameter.kind})"
            reports.append(Report("agent.parameter.missing", "error", text, "primitive", identifier))
    for name in sorted(given - known):
        if name and not _is_general(name, standard):
            text = f"the agent does not know the parameter '{name}'{did_you_mean(name, sorted(known))}"
            reports.append(Report("agent.parameter.unknown", "warning", text, "primitive", identifier))
    # The known BMC agents are subject to a strict rule. The metadata of other agents allows only a guess.
    is_unknown_agent = standard == "stonith" and not any(each.get("type") in BMC_AGENTS for each in sources)
    if is_unknown_agent and not by_reference and not given & _TARGET_PARAMETERS and is_bmc_agent(metadata):
        text = (
            "the device has no host list. If it controls the BMC of one machine, fencing any other node "
            "would reset the wrong machine and be reported as successful, which can corrupt data. "
            f"Specify the node that it fences: run 'crm resource param {identifier} set pcmk_host_list "
            "NODE'"
        )
        reports.append(Report("fencing.anybody", "warning", text, "primitive", identifier))
    if standard == "stonith" and _unfences(metadata) and not _provides_unfencing(sources):
        text = (
            "the device fences a node by cutting off its disks or switch ports. The cluster does not "
            "restore that access before it starts resources on the node again. Add 'meta provides=unfencing' "
            "to the device"
        )
        reports.append(Report("fencing.provides", "error", text, "primitive", identifier))
    return reports


def _unfences(metadata: AgentMetadata) -> bool:
    """Return whether a fence agent requires its `on` action (unfencing) when a node joins."""
    flags = [dict(action.attributes) for action in metadata.actions if action.name == "on"]
    return any(flag.get(name, "0") not in ("0", "false") for flag in flags for name in ("automatic", "required"))


def _provides_unfencing(sources: list[Element]) -> bool:
    sets = [child for source in sources for child in children(source) if child.tag == "meta_attributes"]
    pairs = [pair for content in sets for pair in descendants(content) if pair.tag == "nvpair"]
    by_reference = any(e.get("id-ref") for e in [*sets, *pairs])
    return by_reference or any(e.get("name") == "provides" and e.get("value") == "unfencing" for e in pairs)


def is_bmc_agent(metadata: AgentMetadata) -> bool:
    """Return whether a fence agent controls a single BMC: it requires no plug and cannot list targets."""
    actions = {action.name: dict(action.attributes) for action in metadata.actions}
    places = [parameter for parameter in metadata.parameters if parameter.name in ("plug", "port")]
    on_target = actions.get("on", {}).get("on_target", "0") != "0"
    return (
        "status" in actions
        and "list" not in actions
        and not on_target
        and not any(parameter.required for parameter in places)
    )


def _is_general(name: str, standard: str) -> bool:
    if standard == "stonith":
        return name.startswith("pcmk_") or name in _FENCING_OF_THE_CLUSTER
    return name in _UNDERSTOOD_EVERYWHERE or name.startswith("CRM_meta_")


# Uniqueness checks. Agent metadata marks the parameters, such as an IP address, that two resources must not share.
# Stopping one such resource would also remove the other's address.


_MOUNT = ("Filesystem", "directory")
"""A shared mount point is only a warning, because separate resources may use it on different nodes."""
_UNIT = ("systemd", "unit")
MetadataLookup = Callable[[str, str, str], AgentMetadata | None]
"""A function that returns an agent's metadata, given its class, provider and type."""


def check_unique(cib: Element, known: MetadataLookup, changed: Collection[str] | None = None) -> list[Report]:
    """Report primitives that share the value of a parameter that their agent declares unique, or a systemd unit.

    If `changed` is given, only the primitives that it names are checked.
    """
    found = [_Agent(cib, element) for element in descendants(cib) if element.tag == "primitive"]
    kinds = {each.kind for each in found if changed is None or each.id in changed}
    holders: dict[tuple[str, str, str], list[str]] = {}
    confined = _confined_resources(cib)
    for each in found:
        if each.standard in UNIT_CLASSES and not each.is_in_bundle and confined.isdisjoint(each.path):
            holders.setdefault((*_UNIT, units_of(each.standard, each.kind)[0]), []).append(each.id)
        if each.standard != "ocf" or each.kind not in kinds:
            continue  # Scripts have no such metadata, and fence devices may share hardware.
        metadata = known(each.standard, each.provider, each.kind)
        for parameter in metadata.parameters if metadata is not None else ():
            is_meant = parameter.unique or (each.kind, parameter.name) == _MOUNT
            if is_meant and (value := each.values.get(parameter.name)):
                # Ignore the provider: agents of the same type manage the same object.
                holders.setdefault((each.kind, parameter.name, value), []).append(each.id)
    return [
        _report((kind, name), value, names)
        for (kind, name, value), names in holders.items()
        if len(names) > 1 and (changed is None or not set(changed).isdisjoint(names))
    ]


def _confined_resources(cib: Element) -> set[str]:
    """Return the resources that are limited to some nodes. Several of them may each run a unit on their own nodes."""
    locations = list(cib.iter("rsc_location"))
    if not is_true(values_of(list(cib.iter("crm_config")), "cluster_property_set").get("symmetric-cluster", "true")):
        return {each.get("rsc", "") for each in locations}
    scores = ((each, part.get("score", "")) for each in locations for part in each.iter("rsc_location", "rule"))
    return {each.get("rsc", "") for each, score in scores if score.upper().startswith("-INF")}


class _Agent:
    """The agent of a primitive, and the parameters that it gets."""

    __slots__ = ("id", "is_in_bundle", "kind", "path", "provider", "standard", "values")

    def __init__(self, cib: Element, element: Element) -> None:
        template = find_by_id(cib, element.get("template", "")) if element.get("template") else None
        source = element if template is None else template
        self.id = element.get("id", "")
        self.path = {self.id, *(each.get("id") for each in element.iterancestors("group", "clone", "master"))}
        self.is_in_bundle = next(element.iterancestors("bundle"), None) is not None
        self.standard, self.provider, self.kind = (source.get(name, "") for name in ("class", "provider", "type"))
        self.values = values_of([element] if template is None else [element, template], "instance_attributes")


def _report(parameter: tuple[str, str], value: str, names: list[str]) -> Report:
    text = f"{parameter[1]}={value} is also used by {', '.join(names[:-1])}"
    if parameter == _UNIT:
        text = f"{value} is also managed by {', '.join(names[:-1])}. To run a unit on several nodes, clone one resource"
        return Report("agent.unique", "error", text, "primitive", names[-1])
    if parameter == _MOUNT:
        return Report(
            "agent.unique",
            "warning",
            f"{text}. Make sure that these resources never run on the same node",
            "primitive",
            names[-1],
        )
    return Report("agent.unique", "error", f"{text}, but '{parameter[1]}' must be unique", "primitive", names[-1])
