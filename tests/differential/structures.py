"""Adds less common resource structures to a CIB, keeping it valid.

These include guests in groups, nested resources, cloned fence devices, bundle and remote node settings, operation
parameters and roles, and shared attribute sets.
"""

from __future__ import annotations

from collections.abc import Callable

from lxml import etree

from tests.differential.configuration import Document

_BEHAVIOUR = {
    "target-role": ("Stopped", "Started"),
    "is-managed": ("false",),
    "maintenance": ("true",),
    "priority": ("5",),
    "resource-stickiness": ("0", "30", "INFINITY", "-20"),
    "multiple-active": ("block", "stop_only", "stop_unexpected"),
    "migration-threshold": ("1",),
    "critical": ("false",),
}


def add_structures(document: Document) -> None:
    """Make some of the changes, each where there is something that it can be made to."""
    for change in _CHANGES:
        if document.maybe(20):
            change(document)


def choose(document: Document, path: str) -> etree._Element | None:
    """Return one of the elements at a path, if there are any."""
    found = [item for item in document.root.iterfind(path) if isinstance(item.tag, str)]
    return document.chance.choice(found) if found else None


def set_meta(document: Document, element: etree._Element, name: str, value: str) -> None:
    """Give a resource a meta attribute that it has not yet."""
    block = element.find("meta_attributes")
    if block is None:
        block = etree.Element("meta_attributes", id=document.new_id("set"))
        last = element.find("instance_attributes")
        if element.tag == "bundle":
            inside = element.find("primitive")
            if inside is not None:
                inside.addprevious(block)
            else:
                element.append(block)
        else:
            element.insert(0 if last is None else list(element).index(last) + 1, block)
    if all(pair.get("name") != name for pair in block.iter("nvpair")):
        etree.SubElement(block, "nvpair", id=document.new_id("pair"), name=name, value=value)


def _behave(document: Document, path: str) -> None:
    element = choose(document, path)
    if element is not None:
        name = document.chance.choice(sorted(_BEHAVIOUR))
        set_meta(document, element, name, document.chance.choice(_BEHAVIOUR[name]))


def _bundle(document: Document) -> None:
    _behave(document, "configuration/resources/bundle")


def _clone(document: Document) -> None:
    _behave(document, "configuration/resources/clone")


def _member(document: Document) -> None:
    _behave(document, "configuration/resources//group/primitive")


def _inside_bundle(document: Document) -> None:
    _behave(document, "configuration/resources/bundle/primitive")


def _guest_in_group(document: Document) -> None:
    member = choose(document, "configuration/resources/group/primitive[@class='ocf']")
    if member is not None and member.get("type") != "remote":
        set_meta(document, member, "remote-node", "inner9")


def _launched(document: Document) -> None:
    """A resource that runs inside of another, which restarts when that fails."""
    path = "configuration/resources/primitive[@class='ocf'][@provider='heartbeat']"
    launcher, inside = choose(document, path), choose(document, path)
    if (
        launcher is None
        or inside is None
        or launcher is inside
        or inside.find(".//nvpair[@name='remote-node']") is not None
    ):
        return
    set_meta(document, inside, "container", str(launcher.get("id")))
    for operation in inside.iterfind("operations/op"):
        if document.maybe(40):
            operation.set("on-fail", "restart-container")


def _remote_entry(document: Document) -> None:
    """Remote and guest nodes may have attributes, and are in the list of nodes then."""
    others = [node for node in document.nodes if node.kind != "member"]
    if not others:
        return
    node = document.chance.choice(others)
    element = etree.SubElement(document.node_section, "node", id=node.id, uname=node.name, type="remote")
    name, value = document.chance.choice(
        (("site", "a"), ("standby", "on"), ("maintenance", "true"), ("resource-discovery-enabled", "false"))
    )
    document.pairs(element, "instance_attributes", {name: value})


def _cloned_device(document: Document) -> None:
    device = document.resources.find("primitive[@id='fencing']")
    named = document.constraints.xpath("//*[@*='fencing'][not(self::primitive)]")
    if device is None or named:
        return
    clone = etree.Element("clone", id="fencing-clone")
    device.addprevious(clone)
    clone.append(device)


def _operation_parameters(document: Document) -> None:
    operation = choose(document, "configuration/resources//op")
    if operation is not None and len(operation) == 0:
        document.pairs(operation, "instance_attributes", {"depth": "10"})


def _further_monitor(document: Document) -> None:
    operations = choose(document, "configuration/resources//operations")
    if operations is None:
        return
    attributes = {"id": document.new_id("op"), "name": "monitor"}
    attributes["interval"] = document.chance.choice(("12s", "10s", "20s", "0"))
    if document.maybe(60):
        attributes["role"] = document.chance.choice(("Started", "Unpromoted", "Stopped", "Promoted"))
    etree.SubElement(operations, "op", attributes)


def _scored_order(document: Document) -> None:
    order = choose(document, "configuration/constraints/rsc_order[@first]")
    if order is not None and "kind" not in order.attrib:
        order.set("score", document.chance.choice(("0", "INFINITY", "-1", "100")))


def _constraint_role(document: Document) -> None:
    constraint = choose(document, "configuration/constraints/rsc_colocation[@rsc]")
    if constraint is not None:
        name = document.chance.choice(("rsc-role", "with-rsc-role"))
        constraint.set(name, document.chance.choice(("Started", "Stopped", "Unpromoted", "Promoted")))


def _location_role(document: Document) -> None:
    constraint = choose(document, "configuration/constraints/rsc_location[@node]")
    if constraint is not None and constraint.find("resource_set") is None:
        constraint.set("role", document.chance.choice(("Started", "Stopped", "Unpromoted", "Promoted")))


def _further_rule(document: Document) -> None:
    constraint = choose(document, "configuration/constraints/rsc_location/rule/..")
    if constraint is None:
        return
    rule = etree.SubElement(constraint, "rule", id=document.new_id("rule"), score=document.chance.choice(("7", "-7")))
    etree.SubElement(
        rule, "expression", id=document.new_id("expression"), attribute="#uname", operation="eq", value="n2"
    )


def _shared_settings(document: Document) -> None:
    """A set of meta attributes that another resource refers to."""
    source = choose(document, "configuration/resources//meta_attributes[@id]")
    target = choose(document, "configuration/resources/primitive")
    if source is None or target is None or target.find("meta_attributes") is not None:
        return
    if source.find("nvpair[@name='remote-node']") is None and source.find("nvpair[@name='container']") is None:
        parameters = target.find("instance_attributes")
        reference = etree.Element("meta_attributes", {"id-ref": str(source.get("id"))})
        target.insert(0 if parameters is None else list(target).index(parameters) + 1, reference)


_CHANGES: tuple[Callable[[Document], None], ...] = (
    _bundle,
    _clone,
    _member,
    _inside_bundle,
    _guest_in_group,
    _launched,
    _remote_entry,
    _cloned_device,
    _operation_parameters,
    _further_monitor,
    _scored_order,
    _constraint_role,
    _location_role,
    _further_rule,
    _shared_settings,
)
