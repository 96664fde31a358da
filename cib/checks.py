"""Semantic checks of a schema-valid configuration: settings that the cluster would ignore or apply unexpectedly.

Source: the problems that Pacemaker's `crm_verify` reports. The wording and the advice are our own.
"""

from __future__ import annotations

from collections.abc import Iterable
from difflib import get_close_matches

from msgspec.structs import replace

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.legacy_option_names import CLUSTER_NAMES_OF_3
from cib.catalogue.resource_meta import META_BY_NAME
from cib.catalogue.setting_names import OPTION_NAMES, intended_name
from cib.catalogue.supported_resource_classes import not_run_message, why_not_run
from cib.catalogue.value_checks import problem
from cib.checking.bundle_storage import check_bundle_storage
from cib.checking.contradictory_constraints import check_placement
from cib.checking.failure_tolerance import check_failure_tolerance
from cib.checking.ineffective_constraints import check_ineffective_parts
from cib.checking.ineffective_settings import check_ineffective_settings, proper_place
from cib.checking.ordering_loops import describe_loop, ordering_loops
from cib.configuration import ClusterOptions, cluster_options, resources, voteless_nodes, voters
from cib.document import Document
from cib.errors import SchemaError
from cib.tree.nvpairs import BOOTSTRAP_OPTIONS
from cib.tree.schema_versions import is_legacy_schema
from cib.tree.xml import Element, elements, name_of
from cib.upgrade.in_memory_upgrade import upgrade_in_memory
from cib.values.dates import parse_instant
from cib.values.regex_matcher import posix_pattern
from cib.values.regex_parser import PatternError
from cib.values.scalars import ValueFormatError, boolean_or, parse_interval_ms
from cib.values.validation_reports import Report, Severity
from ipc.agent_classes import NEVER_PROMOTED

_RESOURCE_NAMES = frozenset({"primitive", "group", "clone", "master", "bundle", "template", "tag"})
_OF_AGENTS = ("hostName_", "azure-events_", "azure-events-az_")
"""Prefixes of the cluster properties in which the Azure agents of resource-agents store their state."""
_ONCE_ONLY = frozenset({"start", "stop", "promote", "demote", "notify", "migrate_to", "migrate_from", "reload"})


def check(document: Document) -> tuple[Report, ...]:
    """Return the errors and warnings for a schema-valid document, options first and then in document order.

    A document with an old schema is upgraded in memory first. If that fails, the upgrade errors are returned.
    """
    changes: tuple[Report, ...] = ()
    if is_legacy_schema(document.root.get("validate-with", "")):
        try:
            root, changes = upgrade_in_memory(document.root)
        except SchemaError as error:
            return (Report("schema.former", "error", error.text, "cib"), *error.reports)
        document = document if root is document.root else Document(root)
    options = cluster_options(document)
    return (
        *_check_options(document, options),
        *_check_fencing(document, options),
        *_check_nodes(document),
        *_check_resources(document),
        *(
            report
            for each in document.root.iterchildren("configuration")
            for report in check_ineffective_settings(each)
        ),
        *check_failure_tolerance(document),
        *_check_constraints(document),
        *check_placement(document, options),
        *check_bundle_storage(document, options),
        *_check_tags(document),
        *_check_levels(document),
        *changes,
    )


def _report(code: str, severity: Severity, text: str, element: Element | None) -> Report:
    if element is None:
        return Report(code, severity, text)
    return Report(code, severity, text, name_of(element), element.get("id", ""), element.sourceline or 0)


# options


def _check_options(document: Document, options: ClusterOptions) -> Iterable[Report]:
    section = document.section("crm_config")
    for pair in section.iterdescendants("nvpair") if section is not None else ():
        name, value = pair.get("name", ""), pair.get("value", "")
        option = OPTION_BY_NAME.get(CLUSTER_NAMES_OF_3.get(name, name))
        expected = problem(option, value) if option is not None else ""
        if expected:
            text = f"option {name} has the value '{value}', expected {expected}. The default is used instead"
            yield _report("option.value", "error", text, pair)
        elif option is not None and name != option.name and options.values.get(option.name, value) != value:
            text = (
                f"option {name}={value} is ignored because it is also set under its current name, "
                f"{option.name}. Remove it with 'crm_attribute --type crm_config --name {name} --delete'"
            )
            yield _report("option.twice", "warning", text, pair)
        elif name == "remove-after-stop" and boolean_or(value, default=False):
            text = (
                "option remove-after-stop is deprecated. Remove it with 'crm_attribute --type crm_config "
                "--name remove-after-stop --delete'"
            )
            yield _report("option.deprecated", "warning", text, pair)
        parent = pair.getparent()
        # Tools store their own options in other property sets. Those are not cluster options.
        own = parent is not None and parent.get("id") == BOOTSTRAP_OPTIONS
        if own and name and option is None and not name.startswith(_OF_AGENTS):
            near = intended_name(name, OPTION_NAMES) or "".join(get_close_matches(name, sorted(OPTION_BY_NAME), n=1))
            hint = f"; did you mean '{near}'?" if near else ""
            if not near.startswith(name):
                hint = proper_place(name) or hint
            yield _report("option.unknown", "warning", f"unknown cluster option '{name}'{hint}", pair)
    fences = options.values.get("no-quorum-policy", "").lower() in ("fence", "suicide")
    if fences and not options.stonith_enabled:
        text = (
            f"no-quorum-policy={options.values['no-quorum-policy']} is treated as stop because fencing is "
            "disabled. Enable fencing, or run 'crm configure property no-quorum-policy=stop'"
        )
        yield _report("option.policy", "error", text, section)


def _check_fencing(document: Document, options: ClusterOptions) -> Iterable[Report]:
    needs_device = options.stonith_enabled and not options.watchdog_timeout_ms
    if needs_device and not any(each.standard == "stonith" for each in resources(document)):
        text = (
            "no resource will be started: fencing is enabled (stonith-enabled, on by default), but "
            "there is no fencing device. Configure one (see 'crm help manual fencing'). Without "
            "fencing, split brain can corrupt shared data. Only if the nodes share no data, you can "
            "disable fencing with 'crm configure property stonith-enabled=false'"
        )
        yield _report("fencing.none", "error", text, None)


# nodes


def _check_nodes(document: Document) -> Iterable[Report]:
    section = document.section("nodes")
    seen: set[str] = set()
    for node in section.iterchildren("node") if section is not None else ():
        uname = node.get("uname", "")
        if uname in seen:
            yield _report("node.duplicate", "warning", f"another node is also named '{uname}'", node)
        seen.add(uname)


# resources


def _check_resources(document: Document) -> Iterable[Report]:
    yield from _check_votes(document)
    section = document.section("resources")
    for element in section.iterdescendants("*") if section is not None else ():
        match element.tag:
            case "primitive":
                yield from _check_template(document, element)
                yield from _check_runner(document, element)
            case "operations":
                yield from _check_operations(element)
            case "clone" | "master":
                yield from _check_clone(element)
            case "meta_attributes":
                yield from _check_meta(element)
    defaults = document.section("rsc_defaults")
    for holder in defaults.iterchildren("meta_attributes") if defaults is not None else ():
        yield from _check_meta(holder)
    defaults = document.section("op_defaults")
    for pair in defaults.iterdescendants("nvpair") if defaults is not None else ():
        yield from _check_operation_default(pair)


def _check_operation_default(pair: Element) -> Iterable[Report]:
    name, value = pair.get("name", ""), pair.get("value", "")
    if name in ("timeout", "start-delay", "interval"):
        try:
            parse_interval_ms(value)
        except ValueFormatError as error:
            yield _report("op.default", "warning", f"{name} '{value}' is not {error.expected}; it is ignored", pair)


def _is_promotable(clone: Element) -> bool:
    pairs = [pair for holder in clone.iterchildren("meta_attributes") for pair in holder.iterchildren("nvpair")]
    return clone.tag == "master" or any(
        pair.get("name") == "promotable" and boolean_or(pair.get("value"), default=False) for pair in pairs
    )


def _check_clone(clone: Element) -> Iterable[Report]:
    """Report promotable clones of init scripts or systemd units, which cannot be promoted."""
    for primitive in clone.iterdescendants("primitive") if _is_promotable(clone) else ():
        standard = primitive.get("class")
        if standard in NEVER_PROMOTED:
            name = primitive.get("id", "")
            text = (
                f"Resource {name}:0 is of type {standard} and therefore cannot be used as a promotable clone resource; "
                f"use an agent of class ocf, or remove 'promotable' from {clone.get('id')}"
            )
            yield replace(_report("clone.promotable", "error", text, clone), resources=(name,), value=standard)


def _check_template(document: Document, primitive: Element) -> Iterable[Report]:
    name = primitive.get("template")
    section = document.section("resources")
    if name is not None and section is not None and document.child(section, "template", name) is None:
        yield _report(
            "template.kind",
            "error",
            f"'{name}' is not a template; the resource that refers to it is ignored",
            primitive,
        )


def _check_runner(document: Document, primitive: Element) -> Iterable[Report]:
    """Report a primitive whose resource class Pacekeeper does not support."""
    section, name = document.section("resources"), primitive.get("template")
    template = document.child(section, "template", name) if section is not None and name is not None else None
    agent = primitive if template is None else template
    why = why_not_run(agent.get("class"))
    if why:
        yield _not_run(primitive, primitive.get("id", ""), why)


def _check_votes(document: Document) -> Iterable[Report]:
    for name in sorted(set(voters(document)).intersection(voteless_nodes(document))):
        text = (
            "this node is listed as a voting cluster node, but a resource defines a remote, guest or bundle "
            "node with the same name. If they are the same node, run 'crm configure edit' and declare it as "
            f"'{name}:remote'"
        )
        yield Report("node.vote", "warning", text, "node", name)


def _not_run(element: Element, name: str, why: str) -> Report:
    return _report(
        "resource.not-run",
        "warning",
        f"{not_run_message(name, why)}. Resources that depend on it will not start",
        element,
    )


def _check_operations(holder: Element) -> Iterable[Report]:
    seen: dict[tuple[str, int], Element] = {}
    for operation in holder.iterchildren("op"):
        name = operation.get("name", "")
        try:
            interval_ms = parse_interval_ms(operation.get("interval", "0"))
        except ValueFormatError as error:
            yield _report("op.interval", "error", f"interval '{error.value}' is not {error.expected}", operation)
            continue
        if interval_ms and name in _ONCE_ONLY:
            yield _report(
                "op.recurring", "error", f"{name} cannot be a recurring operation. Set its interval to 0", operation
            )
        other = seen.setdefault((name, interval_ms), operation)
        if other is not operation:
            text = (
                f"this operation is ignored because '{other.get('id', '')}' is also a {name} with an "
                f"interval of {interval_ms} ms. Give the operations different intervals, even if their "
                "roles differ"
            )
            yield _report("op.clash", "error", text, operation)
        yield from _check_operation_values(operation, name)


def _check_operation_values(operation: Element, name: str) -> Iterable[Report]:
    timeout = operation.get("timeout")
    if timeout is not None:
        try:
            parse_interval_ms(timeout)
        except ValueFormatError as error:
            text = f"timeout '{timeout}' is not {error.expected}; the default is used"
            yield _report("op.timeout", "warning", text, operation)
    on_fail = operation.get("on-fail")
    if name == "stop" and on_fail is not None and on_fail not in ("ignore", "block", "fence"):
        text = (
            f"on-fail={on_fail} is not allowed for a stop operation, so the default is used. Use ignore, block or fence"
        )
        yield _report("op.on-fail", "error", text, operation)


def _check_meta(holder: Element) -> Iterable[Report]:
    for pair in holder.iterchildren("nvpair"):
        name, value = pair.get("name", ""), pair.get("value")
        if value is None or value in ("#default", "default"):
            continue
        known = META_BY_NAME.get(name)
        expected = problem(known, value) if known is not None else ""
        if known is not None and expected:
            severity: Severity = "error" if known.kind == "select" else "warning"
            text = f"meta attribute {name} has the value '{value}', expected {expected}"
            text += "; it is ignored" if known.kind == "select" else ""  # Other values may be read as 0 or false.
            yield _report("meta.value", severity, text, pair)


# constraints


def _check_constraints(document: Document) -> Iterable[Report]:
    section = document.section("constraints")
    if section is None:
        return
    kinds = _kinds_of_ids(document)
    unpromotable = _unpromotable(document)
    nodes = document.section("nodes")
    node_names = {each.get("uname", "") for each in nodes.iterchildren("node")} if nodes is not None else set()
    if node_names:
        node_names.update(voteless_nodes(document))
    for constraint in elements(section):
        for attribute in ("rsc", "with-rsc", "first", "then"):
            yield from _check_reference(constraint, constraint.get(attribute), kinds)
        for reference in constraint.iterdescendants("resource_ref"):
            yield from _check_reference(constraint, reference.get("id"), kinds)
        yield from _check_itself(constraint)
        yield from _check_symmetry(constraint)
        yield from _check_roles(constraint, unpromotable)
        yield from check_ineffective_parts(constraint)
        yield from _check_pattern(constraint)
        yield from _check_node_name(constraint, node_names)
        if constraint.tag == "rsc_location":
            yield from _check_location_rules(constraint)
    resources_section = document.section("resources")
    for loop in (
        ordering_loops(resources_section, section, document.section("tags")) if resources_section is not None else ()
    ):
        report = _report("constraint.loop", "warning", describe_loop(loop), loop[0].cause)
        yield replace(report, resources=tuple(name for wait in loop for name in (wait.resource, wait.then[0])))


def _unpromotable(document: Document) -> frozenset[str]:
    """Return the ids of resources that are never promoted: those outside promotable clones and bundles."""
    section = document.section("resources")
    found: set[str] = set()
    for top in elements(section) if section is not None else ():
        may_promote = top.tag == "bundle" or (top.tag in ("clone", "master") and _is_promotable(top))
        if not may_promote:
            found |= {each.get("id", "") for each in top.iter("primitive", "group", "clone")}
    return frozenset(found)


def _check_roles(constraint: Element, unpromotable: frozenset[str]) -> Iterable[Report]:
    pairs = (
        ("rsc", "role"), ("rsc", "rsc-role"), ("with-rsc", "with-rsc-role"),
        ("first", "first-action"), ("then", "then-action"),
    )  # fmt: skip
    for who, what in pairs:
        name, value = constraint.get(who), constraint.get(what, "")
        if name in unpromotable and value in ("Promoted", "Master", "Unpromoted", "Slave", "promote", "demote"):
            text = (
                f"{what} is {value}, but '{name}' is not part of a promotable clone. Correct the constraint "
                f"with 'crm configure edit {constraint.get('id')}'"
            )
            yield _report("constraint.role", "warning", text, constraint)


def _check_symmetry(constraint: Element) -> Iterable[Report]:
    is_serial = constraint.tag == "rsc_order" and constraint.get("kind", "").lower() == "serialize"
    if is_serial and boolean_or(constraint.get("symmetrical"), default=False):
        text = (
            "symmetrical=true is ignored with kind=Serialize. Remove it or change the kind with 'crm "
            f"configure edit {constraint.get('id')}'"
        )
        yield _report("constraint.symmetry", "warning", text, constraint)


def _check_itself(constraint: Element) -> Iterable[Report]:
    """Report a constraint that relates a resource to itself, has only one resource, or lists one twice."""
    for one, other in (("rsc", "with-rsc"), ("first", "then")):
        name = constraint.get(one)
        same_role = constraint.get("rsc-role") == constraint.get("with-rsc-role")
        same_action = (constraint.get("first-action") or "start") == (constraint.get("then-action") or "start")
        if name is not None and name == constraint.get(other) and same_role and same_action:
            text = (
                f"the constraint has no effect because it relates '{name}' to itself. Specify two different resources"
            )
            yield _report("constraint.itself", "warning", text, constraint)
    names = [reference.get("id", "") for reference in constraint.iterdescendants("resource_ref")]
    if constraint.tag in ("rsc_order", "rsc_colocation") and len(names) == 1:
        text = f"the constraint has no effect because it lists only '{names[0]}'. Specify at least two resources"
        yield _report("constraint.itself", "warning", text, constraint)
    for name in dict.fromkeys(each for each in names if constraint.tag != "rsc_order" and names.count(each) > 1):
        yield _report("constraint.itself", "warning", f"the constraint lists '{name}' more than once", constraint)
    if constraint.tag == "rsc_order":
        for holder in constraint.iterchildren("resource_set"):
            inside = [reference.get("id", "") for reference in holder.iterchildren("resource_ref")]
            for name in dict.fromkeys(each for each in inside if inside.count(each) > 1):
                text = f"resource set '{holder.get('id', '')}' lists '{name}' more than once"
                yield _report("constraint.itself", "warning", text, constraint)


def _kinds_of_ids(document: Document) -> dict[str, str]:
    configuration = document.section("configuration")
    found = configuration.iterdescendants(*_RESOURCE_NAMES) if configuration is not None else ()
    return {element.get("id", ""): name_of(element) for element in found}


def _check_reference(constraint: Element, wanted: str | None, kinds: dict[str, str]) -> Iterable[Report]:
    if wanted is not None and wanted not in kinds:
        text = (
            f"there is no resource, template or tag '{wanted}', so the constraint is ignored. Correct it, or "
            f"remove it with 'crm configure delete {constraint.get('id')}'"
        )
        yield _report("constraint.reference", "error", text, constraint)


def _check_pattern(constraint: Element) -> Iterable[Report]:
    pattern = constraint.get("rsc-pattern")
    if pattern is not None:
        try:
            posix_pattern(pattern.removeprefix("!"))
        except PatternError as error:
            text = f"rsc-pattern '{pattern}' is not a valid regular expression: {error}"
            yield _report("constraint.pattern", "error", text, constraint)


def _check_node_name(constraint: Element, names: set[str]) -> Iterable[Report]:
    node = constraint.get("node")
    if node is not None and names and node not in names:
        text = f"there is no node '{node}' in the cluster. Known nodes: {', '.join(sorted(names))}"
        yield _report("constraint.node", "warning", text, constraint)


def _check_location_rules(constraint: Element) -> Iterable[Report]:
    for date in constraint.iterdescendants("date_expression"):
        for attribute in ("start", "end"):
            value = date.get(attribute)
            if value is not None and not _is_instant(value):
                text = (
                    f"{attribute} '{value}' is not a valid date. Use a form such as 2030-12-31 or 2030-12-31T23:00:00Z"
                )
                yield _report("rule.date", "error", text, date)
    for rule in constraint.iterchildren("rule"):
        if all(rule.get(name) is None for name in ("score", "score-attribute", "id-ref")):
            yield _report("rule.score", "error", "a location rule requires a score or a score-attribute", rule)


def _is_instant(text: str) -> bool:
    try:
        parse_instant(text, now=0)
    except ValueFormatError:
        return False
    return True


# tags


def _check_tags(document: Document) -> Iterable[Report]:
    section, configuration = document.section("tags"), document.section("configuration")
    if section is None or configuration is None:
        return
    known = {element.get("id") for element in configuration.iterdescendants("*") if element.tag != "obj_ref"}
    for reference in section.iterdescendants("obj_ref"):
        if reference.get("id") not in known:
            text = f"the tag refers to '{reference.get('id', '')}', which does not exist"
            yield _report("tag.reference", "warning", text, reference.getparent())


# fencing levels


def _check_levels(document: Document) -> Iterable[Report]:
    section = document.section("fencing-topology")
    devices = {each.id for each in resources(document) if each.standard == "stonith"}
    for level in section.iterchildren("fencing-level") if section is not None else ():
        pattern = level.get("target-pattern")
        if pattern is not None:
            try:
                posix_pattern(pattern)
            except PatternError as error:
                text = f"target-pattern '{pattern}' is not a valid POSIX extended regular expression: {error}"
                yield _report(
                    "level.pattern",
                    "error",
                    f"{text}. Nodes that the pattern might match cannot be fenced. Correct it with 'crm "
                    "configure edit'",
                    level,
                )
        for name in map(str.strip, level.get("devices", "").split(",")):
            if name not in devices:
                yield _report("level.device", "warning", f"there is no fencing device '{name}'", level)
