"""From objects to XML. Ids that a line does not name are kept from the object's previous version, or made."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import assert_never

from msgspec import Struct, field

from cib.tree.xml import Element, add_element, children, descendants, find_by_id, new_element, parse_xml
from crmsh.ground.errors import LanguageError
from crmsh.language.objects import (
    AclTarget,
    Alert,
    AttributeExpression,
    AttributeSet,
    Bundle,
    Colocation,
    ConfigurationObject,
    Container,
    Expression,
    FencingTopology,
    Location,
    Member,
    Monitor,
    Node,
    Operation,
    Operations,
    Order,
    Permission,
    Primitive,
    Properties,
    RawXml,
    Recipient,
    ResourceSet,
    Role,
    Rule,
    Select,
    Tag,
    Ticket,
    User,
)

SET_TAGS = {
    "params": "instance_attributes",
    "attributes": "instance_attributes",
    "op_params": "instance_attributes",
    "meta": "meta_attributes",
    "op_meta": "meta_attributes",
    "utilization": "utilization",
    "property": "cluster_property_set",
    "rsc_defaults": "meta_attributes",
    "op_defaults": "meta_attributes",
}
DEFAULT_SET_IDS = {"property": "cib-bootstrap-options", "rsc_defaults": "rsc-options", "op_defaults": "op-options"}

_WITHOUT_ID = frozenset(
    {"operations", "select", "select_nodes", "select_fencing", "select_resources", "select_attributes", "docker",
     "podman", "rkt", "network", "storage", "fencing-topology", "resource_ref", "obj_ref", "role", "role_ref"}
)  # fmt: skip


class OpenReference(Struct, frozen=True):
    """A reference to something that was not there yet."""

    reference: str
    tag: str
    subject: str

    def resolve(self, root: Element) -> str:
        """The id that it means. Raises LanguageError where there is still nothing."""
        target = find_by_id(root, self.reference)
        for element in descendants(target) if target is not None else ():
            if element.tag == self.tag and element.get("id"):
                return element.get("id", "")
        raise LanguageError(self.subject, f"there is no {self.tag} with the id '{self.reference}' to refer to")


class Context(Struct):
    """What building needs to know of the configuration around the object."""

    root: Element
    """The `configuration` element, where references lead."""
    has_id: Callable[[str], bool]
    """Whether it has an id in use; those of an object that is about to be replaced don't count."""
    open_references: list[OpenReference] | None = None
    """Where a text is loaded: references to what may come later in it. None: all must be there."""
    given: set[str] = field(default_factory=set)
    """The ids of what is being built."""

    def is_used(self, identifier: str) -> bool:
        """Whether nothing else can get this id."""
        return identifier in self.given or self.has_id(identifier)

    def free_id(self, wanted: str) -> str:
        """That id, with a number behind it where it is in use."""
        return _first_free(lambda number: f"{wanted}-{number}", self) if self.is_used(wanted) else wanted

    @property
    def node_names(self) -> list[str]:
        """The names of all nodes."""
        nodes = [node for section in children(self.root) if section.tag == "nodes" for node in children(section)]
        return [node.get("uname", "") for node in nodes]


def build(thing: ConfigurationObject, context: Context, previous: Element | None = None) -> Element:
    """The element of an object; members of groups, clones and bundles are not in it.

    Raises LanguageError for a reference that leads nowhere.
    """
    element = _build(thing, context)
    _assign_ids(element, previous, element.get("id", ""), context)
    return element


def _build(thing: ConfigurationObject, context: Context) -> Element:
    match thing:
        case Primitive():
            return _primitive(thing, context)
        case Container():
            element = new_element(thing.keyword, _present(id=thing.id, description=thing.description))
            _add_sets(element, thing.sets, context)
            return element
        case Bundle():
            return _bundle(thing, context)
        case Location():
            return _location(thing, context)
        case Colocation():
            return _colocation(thing)
        case Order():
            return _order(thing)
        case Ticket():
            return _ticket(thing)
        case Properties():
            return _properties(thing, context)
        case FencingTopology():
            return _fencing_topology(thing, context)
        case Role():
            return _role(thing)
        case AclTarget():
            element = new_element(thing.keyword, {"id": thing.id})
            for role in thing.roles:
                add_element(element, "role", {"id": role})
            return element
        case User():
            return _user(thing)
        case Tag():
            element = new_element("tag", {"id": thing.id})
            for member in thing.members:
                add_element(element, "obj_ref", {"id": member})
            return element
        case Alert():
            return _alert(thing, context)
        case Node():
            return _node(thing, context)
        case RawXml():
            return parse_xml(thing.text)
        case Monitor():
            raise AssertionError("a monitor is added to its resource, it has no element of its own")
        case _:
            assert_never(thing)


def _present(**values: str) -> dict[str, str]:
    """Attributes that have a value; `_` in a name stands for a dash, a trailing one protects a Python keyword."""
    return {name.rstrip("_").replace("_", "-"): value for name, value in values.items() if value}


# --- sets, rules, operations


def _add_sets(parent: Element, sets: Iterable[AttributeSet], context: Context) -> None:
    for content in sets:
        parent.append(_set(content, context))


def _set(content: AttributeSet, context: Context) -> Element:
    tag = SET_TAGS[content.keyword]
    if content.reference:
        return new_element(tag, {"id-ref": _resolve(content.reference, tag, content.keyword, context)})
    element = new_element(tag, _present(id=content.id, score=content.score))
    for rule in content.rules:
        element.append(_rule(rule, context))
    for pair in content.pairs:
        if pair.reference:
            _resolve(pair.reference, "nvpair", content.keyword, context)
            add_element(element, "nvpair", _present(id_ref=pair.reference, name=pair.name))
        else:
            attributes = _present(id=pair.id, name=pair.name)
            if pair.value is not None:
                attributes["value"] = pair.value
            add_element(element, "nvpair", attributes)
    return element


def _resolve(reference: str, tag: str, subject: str, context: Context) -> str:
    """The id that a reference means: of such an element itself, or of the first one inside the object named."""
    asked = OpenReference(reference, tag, subject)
    try:
        return asked.resolve(context.root)
    except LanguageError:
        if context.open_references is None:
            raise
        context.open_references.append(asked)
        return reference


def _rule(rule: Rule, context: Context) -> Element:
    if rule.reference:
        return new_element("rule", {"id-ref": _resolve(rule.reference, "rule", "rule", context)})
    attributes = _present(id=rule.id, role=rule.role)
    if rule.score_attribute:
        attributes["score-attribute"] = rule.score_attribute
    else:
        attributes["score"] = rule.score or "INFINITY"
    if rule.boolean_op == "or":
        attributes["boolean-op"] = "or"
    element = new_element("rule", attributes)
    for expression in rule.expressions:
        _add_expression(element, expression)
    return element


def _add_expression(parent: Element, expression: Expression) -> None:
    if isinstance(expression, AttributeExpression):
        add_element(
            parent,
            "expression",
            _present(
                id=expression.id,
                operation=expression.operation,
                attribute=expression.attribute,
                type=expression.type,
                value_source=expression.value_source,
            )
            | ({} if expression.value is None else {"value": expression.value}),
        )
        return
    element = add_element(
        parent,
        "date_expression",
        _present(id=expression.id, operation=expression.operation, start=expression.start, end=expression.end),
    )
    if expression.spans:
        tag = "date_spec" if expression.operation == "date_spec" else "duration"
        add_element(element, tag, _present(id=expression.spans_id) | dict(expression.spans))


def _operations(operations: Operations, context: Context) -> Element:
    if operations.reference:
        return new_element(
            "operations", {"id-ref": _resolve(operations.reference, "operations", "operations", context)}
        )
    element = new_element("operations", _present(id=operations.id))
    for operation in operations.operations:
        element.append(operation_element(operation, context))
    return element


def operation_element(operation: Operation, context: Context) -> Element:
    """The `op` of an operation; without an id where none is named."""
    element = new_element("op", _present(id=operation.id) | {"name": operation.name} | dict(operation.attributes))
    _add_sets(element, operation.sets, context)
    return element


# --- resources


def _primitive(thing: Primitive, context: Context) -> Element:
    tag = "template" if thing.is_template else "primitive"
    attributes = {"id": thing.id}
    if thing.template:
        attributes["template"] = thing.template
    elif thing.agent is not None:
        attributes |= _present(class_=thing.agent.standard, provider=thing.agent.provider, type=thing.agent.type)
    if thing.description:
        attributes["description"] = thing.description
    element = new_element(tag, attributes)
    for part in thing.parts:
        element.append(_operations(part, context) if isinstance(part, Operations) else _set(part, context))
    return element


def _bundle(thing: Bundle, context: Context) -> Element:
    element = new_element("bundle", _present(id=thing.id, description=thing.description))
    add_element(element, thing.runtime, dict(thing.options))
    if thing.network is not None:
        network = add_element(element, "network", dict(thing.network))
        for port in thing.ports:
            add_element(network, "port-mapping", dict(port.attributes))
    if thing.storage:
        storage = add_element(element, "storage")
        for mapping in thing.storage:
            add_element(storage, "storage-mapping", dict(mapping.attributes))
    _add_sets(element, thing.sets, context)
    return element


# --- constraints


def _location(thing: Location, context: Context) -> Element:
    element = new_element(
        "rsc_location",
        _present(
            id=thing.id,
            rsc=thing.resource,
            rsc_pattern=thing.pattern,
            role=thing.role,
            resource_discovery=thing.discovery,
            score=thing.score,
            node=thing.node,
        ),
    )
    for content in thing.sets:
        _add_resource_set(element, content, "role")
    for rule in thing.rules:
        element.append(_rule(rule, context))
    return element


def _add_resource_set(parent: Element, content: ResourceSet, mark: str) -> None:
    attributes = _present(
        id=content.id, require_all=content.require_all, sequential=content.sequential, **{mark: content.mark}
    )
    element = add_element(parent, "resource_set", attributes)
    for member in content.members:
        add_element(element, "resource_ref", {"id": member})


def _colocation(thing: Colocation) -> Element:
    element = new_element(
        "rsc_colocation", _present(id=thing.id, score=thing.score, node_attribute=thing.node_attribute)
    )
    if thing.members:
        first, second = thing.members
        _set_member(element, "rsc", "rsc-role", first)
        _set_member(element, "with-rsc", "with-rsc-role", second)
    for content in thing.sets:
        _add_resource_set(element, content, "role")
    return element


def _set_member(element: Element, name: str, mark_name: str, member: Member) -> None:
    element.set(name, member.resource)
    if member.mark:
        element.set(mark_name, member.mark)


def _order(thing: Order) -> Element:
    element = new_element("rsc_order", _present(id=thing.id, kind=thing.kind, symmetrical=thing.symmetrical))
    if thing.members:
        first, then = thing.members
        _set_member(element, "first", "first-action", first)
        _set_member(element, "then", "then-action", then)
    for content in thing.sets:
        _add_resource_set(element, content, "action")
    return element


def _ticket(thing: Ticket) -> Element:
    element = new_element("rsc_ticket", _present(id=thing.id, ticket=thing.ticket, loss_policy=thing.loss_policy))
    for member in thing.members:
        _set_member(element, "rsc", "rsc-role", member)
    for content in thing.sets:
        _add_resource_set(element, content, "role")
    return element


# --- the rest


def _properties(thing: Properties, context: Context) -> Element:
    element = _set(thing.content, context)
    if not thing.content.reference and not thing.id:
        element.set("id", DEFAULT_SET_IDS[thing.keyword])
    return element


def _fencing_topology(thing: FencingTopology, context: Context) -> Element:
    element = new_element("fencing-topology")
    if all(not level.target_kind for level in thing.levels):
        if not context.node_names:
            for level in thing.levels:
                add_element(
                    element,
                    "fencing-level",
                    {"target-pattern": ".*", "index": str(level.number), "devices": level.devices},
                )
            return element
        for node in sorted(context.node_names):
            for level in thing.levels:
                add_element(
                    element, "fencing-level", {"target": node, "index": str(level.number), "devices": level.devices}
                )
        return element
    for level in thing.levels:
        attributes = {"index": str(level.number), "devices": level.devices}
        if level.target_kind == "pattern":
            attributes["target-pattern"] = level.target
        elif level.target_kind == "attr":
            name, _, value = level.target.partition("=")
            attributes |= {"target-attribute": name, "target-value": value}
        else:
            attributes["target"] = level.target
        add_element(element, "fencing-level", attributes)
    return element


def _role(thing: Role) -> Element:
    element = new_element("acl_role", _present(id=thing.id, description=thing.description))
    for permission in thing.permissions:
        add_element(element, "acl_permission", _permission(permission))
    return element


def _permission(permission: Permission) -> dict[str, str]:
    return _present(
        id=permission.id,
        kind=permission.access,
        description=permission.description,
        xpath=permission.xpath,
        reference=permission.reference,
        object_type=permission.object_type,
        attribute=permission.attribute,
    )


def _user(thing: User) -> Element:
    element = new_element("acl_user", _present(id=thing.id, description=thing.description))
    for role in thing.roles:
        add_element(element, "role_ref", {"id": role})
    for permission in thing.permissions:
        add_element(element, "acl_permission", _permission(permission))
    return in_former_access(element)


def in_former_access(element: Element) -> Element:
    """The element of a role or a user with its permissions as clusters before pacemaker-2.0 have them."""
    for child in children(element):
        if child.tag == "acl_permission":
            given = {_FORMER_NAMES.get(name, name): value for name, value in child.items()}
            former = new_element(
                given.pop("kind"), {name: value for name, value in given.items() if name != "description"}
            )
            element.replace(child, former)
    return element


_FORMER_NAMES = {"reference": "ref", "object-type": "tag"}


def _alert(thing: Alert, context: Context) -> Element:
    element = new_element("alert", _present(id=thing.id, path=thing.path, description=thing.description))
    for part in thing.parts:
        match part:
            case AttributeSet():
                element.append(_set(part, context))
            case Select():
                select = add_element(element, "select")
                for kind, names in part.kinds:
                    chosen = add_element(select, f"select_{kind}")
                    for name in names:
                        add_element(chosen, "attribute", {"name": name})
            case Recipient():
                recipient = add_element(
                    element, "recipient", _present(id=part.id, value=part.value, description=part.description)
                )
                _add_sets(recipient, part.sets, context)
            case _:
                assert_never(part)
    return element


def _node(thing: Node, context: Context) -> Element:
    attributes = {"id": thing.id or thing.name, "uname": thing.name}
    element = new_element("node", attributes | _present(type=thing.type, description=thing.description))
    _add_sets(element, thing.sets, context)
    return element


# --- ids


def _base_id(element: Element, owner: str) -> str:
    tag = str(element.tag)
    match tag:
        case "nvpair":
            return f"{owner}-{element.get('name', '')}"
        case "op":
            return f"{owner}-{element.get('name')}-{element.get('interval', '0s')}"
        case "resource_set" | "acl_permission" | "attribute" | "port-mapping" | "storage-mapping":
            return owner
        case "fencing-level":
            return "fencing"
        case "expression" | "date_expression":
            return f"{owner}-expression"
        case _:
            return f"{owner}-{tag}"


def _key(element: Element) -> tuple[str, ...]:
    names: dict[str, tuple[str, ...]] = {
        "nvpair": ("name",),
        "op": ("name", "interval", "role"),
        "recipient": ("value",),
        "fencing-level": ("target", "target-pattern", "target-attribute", "target-value", "index"),
        "acl_permission": ("kind", "xpath", "reference", "object-type", "attribute"),
        "expression": ("attribute", "operation"),
        "date_expression": ("operation",),
        "port-mapping": ("port", "range"),
        "storage-mapping": ("target-dir",),
    }
    return (str(element.tag), *(element.get(name, "") for name in names.get(str(element.tag), ())))


def _assign_ids(element: Element, previous: Element | None, owner: str, context: Context) -> None:
    """Give ids to all that lack one below an element: those of the previous version first, for the same thing."""
    if element.get("id"):
        context.given.add(element.get("id", ""))
    former = [] if previous is None else children(previous)
    pairs: list[tuple[Element, Element | None]] = []
    for child in children(element):
        match_ = next((other for other in former if _key(other) == _key(child)), None)
        if match_ is not None:
            former.remove(match_)
        pairs.append((child, match_))
    for child, match_ in pairs:
        if "id" in child.attrib:
            context.given.add(child.get("id", ""))
        elif "id-ref" not in child.attrib and str(child.tag) not in _WITHOUT_ID:
            kept = match_.get("id", "") if match_ is not None else ""
            child.set("id", kept if kept and not context.is_used(kept) else _made_id(child, owner, context))
            context.given.add(child.get("id", ""))
        elif str(child.tag) == "operations" and match_ is not None and match_.get("id") and not child.attrib:
            child.set("id", match_.get("id", ""))
        if match_ is not None:
            _keep_defaults(child, match_)
        _assign_ids(child, match_, child.get("id") or owner, context)


def _keep_defaults(element: Element, previous: Element) -> None:
    """Lines leave out what holds anyway; where it was written, it stays."""
    if element.tag == "resource_set":
        for name in ("sequential", "require-all"):
            if name not in element.attrib and previous.get(name) == "true":
                element.set(name, "true")
    elif element.tag == "expression" and "type" not in element.attrib and previous.get("type") == "string":
        if element.get("value") == previous.get("value"):
            element.set("type", "string")
    elif element.tag == "rule" and "id-ref" not in element.attrib:
        operator = previous.get("boolean-op")
        if operator is not None and "boolean-op" not in element.attrib and (operator == "and" or len(element) == 1):
            element.set("boolean-op", operator)
        if element.get("score") == "INFINITY" and not {"score", "score-attribute"} & {*previous.attrib}:
            del element.attrib["score"]


def _made_id(element: Element, owner: str, context: Context) -> str:
    base = re.sub(r"[^\w.\-]", ".", _base_id(element, owner))
    if re.match(r"\d+$", owner) or not re.match(r"[A-Za-z_]", base):
        base = f"num-{base}"
    if element.tag == "recipient":
        return _first_free(lambda number: f"{base}-{number + 1}", context)
    return context.free_id(base)


def _first_free(name: Callable[[int], str], context: Context) -> str:
    number = 0
    while context.is_used(name(number)):
        number += 1
    return name(number)
