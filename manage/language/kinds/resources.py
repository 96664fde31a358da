"""Primitives and templates with their operations, groups, clones and bundles."""

from __future__ import annotations

from collections.abc import Iterable

from cib.tree.xml import Element, add_element, children, new_element, tag_of
from manage.ground.errors import did_you_mean
from manage.language.agents import agent_text, find_agent
from manage.language.build import Context, present, resolve
from manage.language.constraint_items import (
    ROLES,
    TransformError,
    canonical_role,
)
from manage.language.kinds.attribute_sets import (
    KEYWORD_OF_SET,
    KEYWORD_OF_TAG,
    add_sets,
    build_set,
    pair_tokens,
    parse_bare_set,
    parse_keyword_set,
    parse_pairs,
    parse_sets,
    read_set,
    read_sets,
    write_set,
)
from manage.language.kinds.kind import LineKind
from manage.language.objects import (
    AgentSpec,
    AttributeSet,
    Bundle,
    Container,
    Mapping,
    Monitor,
    Operation,
    Operations,
    Primitive,
)
from manage.language.read import NotExpressible, check_role, only
from manage.language.syntax_tree import SyntaxTree, Token
from manage.language.transform import (
    XML_NAME,
    branches_of,
    checked_id,
    identifier_of,
    option_of,
    setting_of,
    text_of,
    tokens_of,
)
from manage.language.write import Writer

OPERATION_ATTRIBUTES = ("interval", "timeout", "description", "start-delay", "interval-origin", "enabled",
                        "record-pending", "role", "requires", "on-fail", "id", "name")  # fmt: skip
"""Names behind `op NAME` that are attributes of the operation; others are parameters of it."""


RESOURCE_TAGS = ("primitive", "group", "clone", "master", "bundle", "template")


def _parse_operation(tree: SyntaxTree) -> Operation:
    token = tokens_of(tree, "OPERATION_NAME")[0]
    attributes: dict[str, str] = {}
    parameters: list[Token] = []
    identifier = ""
    for word in pair_tokens(tree):
        name, is_pair, value = word.partition("=")
        if name in ("$id", "id") and value:
            identifier = checked_id(word, value)
        elif name in OPERATION_ATTRIBUTES and is_pair:
            attributes[name] = canonical_role(word, value) if name == "role" else value
        else:
            parameters.append(word)
    sets = [parse_keyword_set(child) for child in branches_of(tree) if child.data in KEYWORD_OF_SET]
    if parameters:
        sets.insert(0, AttributeSet("op_params", pairs=parse_pairs("op_params", parameters)))
    attributes.setdefault("interval", "0")
    return Operation(str(token), tuple(attributes.items()), tuple(sets), identifier)


def operation_element(operation: Operation, context: Context) -> Element:
    """The `op` of an operation; without an id where none is named."""
    element = new_element("op", present(id=operation.id) | {"name": operation.name} | dict(operation.attributes))
    add_sets(element, operation.sets, context)
    return element


def _build_operations(operations: Operations, context: Context) -> Element:
    if operations.reference:
        return new_element("operations", {"id-ref": resolve(operations.reference, "operations", "operations", context)})
    element = new_element("operations", present(id=operations.id))
    for operation in operations.operations:
        element.append(operation_element(operation, context))
    return element


def _read_operation(element: Element) -> Operation:
    known = ("id", "name", "interval", "timeout", "description", "start-delay", "interval-origin", "enabled",
             "record-pending", "role", "requires", "on-fail")  # fmt: skip
    only(element, *known, tags=("instance_attributes", "meta_attributes"))
    attributes = tuple((n, v) for n, v in element.items() if n not in ("id", "name"))
    check_role(element)
    sets = read_sets(element, {"instance_attributes": "op_params", "meta_attributes": "op_meta"})
    return Operation(element.get("name", ""), attributes, sets, element.get("id", ""))


def _read_operations(element: Element) -> Operations:
    only(element, "id", "id-ref", tags=("op",))
    if "id-ref" in element.attrib:
        return Operations(reference=element.get("id-ref", ""))
    return Operations(tuple(_read_operation(child) for child in children(element)), element.get("id", ""))


def _write_operation(writer: Writer, operation: Operation) -> list[str]:
    options = [writer.option(name, value) for name, value in operation.attributes]
    head = " ".join([writer.style.keyword("op"), operation.name, *options])
    return [head, *(write_set(writer, content) for content in operation.sets)]


def _write_operations(writer: Writer, operations: Operations) -> list[str]:
    keyword = writer.style.keyword("operations")
    if operations.reference:
        return [f"{keyword} $id-ref={writer.style.reference(operations.reference)}"]
    lines = [f"{keyword} $id={operations.id}"] if operations.id else []
    for operation in operations.operations:
        lines += _write_operation(writer, operation)
    return lines


def parse_monitor(tree: SyntaxTree) -> Monitor:
    """It is added to its resource, and has no element of its own."""
    token = tokens_of(tree, "MONITORED")[0]
    resource, _, role = token.partition(":")
    interval, _, timeout = text_of(tree, "INTERVAL").partition(":")
    if role and canonical_role(token, role) not in ROLES:
        raise TransformError(f"'{role}' is not a role{did_you_mean(role, ROLES)}", token)
    return Monitor(resource, canonical_role(token, role) if role else "", interval, timeout)


def _parse_agent(token: Token) -> AgentSpec:
    if token in ("params", "meta", "utilization", "operations", "op"):
        raise TransformError(f"expected an agent before '{token}'", token)
    try:
        return find_agent(str(token))
    except ValueError as error:
        raise TransformError(str(error), token) from None


def _parse_parts(tree: SyntaxTree) -> tuple[AttributeSet | Operations, ...]:
    parts: list[AttributeSet | Operations] = []
    operations: list[Operation] = []
    place, identifier, reference = -1, "", ""
    for child in branches_of(tree):
        if child.data in ("operations", "operation") and place < 0:
            place = len(parts)
        if child.data == "operations":
            identifier, reference = setting_of(child, "ID_SETTING"), setting_of(child, "ID_REFERENCE")
        elif child.data == "operation":
            operations.append(_parse_operation(child))
        elif child.data == "bare_set":
            parts.append(parse_bare_set("params", child))
        elif child.data in KEYWORD_OF_SET:
            parts.append(parse_keyword_set(child))
    if place >= 0:
        parts.insert(place, Operations(tuple(operations), identifier, reference))
    return tuple(parts)


def _parse_primitive(head: str, tree: SyntaxTree) -> Primitive:
    agent, template = None, ""
    for child in (*branches_of(tree), tree):
        if child.data == "agent" and text_of(child, "TEMPLATE"):
            template = text_of(child, "TEMPLATE")[1:]
        elif child.data in ("agent", "rsc_template"):
            token = tokens_of(child, "AGENT")[0]
            agent = _parse_agent(token)
    return Primitive(
        identifier_of(tree),
        agent,
        template,
        setting_of(tree, "DESCRIPTION"),
        _parse_parts(tree),
        is_template=tree.data == "rsc_template",
    )


def _build_primitive(thing: Primitive, context: Context) -> Element:
    tag = "template" if thing.is_template else "primitive"
    attributes = {"id": thing.id}
    if thing.template:
        attributes["template"] = thing.template
    elif thing.agent is not None:
        attributes |= present(class_=thing.agent.standard, provider=thing.agent.provider, type=thing.agent.type)
    if thing.description:
        attributes["description"] = thing.description
    element = new_element(tag, attributes)
    for part in thing.parts:
        element.append(_build_operations(part, context) if isinstance(part, Operations) else build_set(part, context))
    return element


def _read_primitive(element: Element) -> Primitive:
    tags = ("instance_attributes", "meta_attributes", "utilization", "operations")
    only(element, "id", "class", "provider", "type", "template", "description", tags=tags)
    template = element.get("template", "")
    agent = None
    if not template:
        if not element.get("class") or not element.get("type"):
            raise NotExpressible("an agent without a class or a type")
        agent = AgentSpec(element.get("class", ""), element.get("provider", ""), element.get("type", ""))
    elif "class" in element.attrib:
        raise NotExpressible("primitive with a template and a class")
    parts: list[AttributeSet | Operations] = []
    for child in children(element):
        if child.tag == "operations":
            if any(isinstance(part, Operations) for part in parts):
                raise NotExpressible("two operations elements")
            parts.append(_read_operations(child))
        else:
            parts.append(read_set(child, KEYWORD_OF_TAG[str(child.tag)]))
    return Primitive(
        element.get("id", ""), agent, template, element.get("description", ""), tuple(parts),
        is_template=element.tag == "template",
    )  # fmt: skip


def _write_primitive(writer: Writer, thing: Primitive) -> list[str]:
    keyword = "rsc_template" if thing.is_template else "primitive"
    agent = f"@{thing.template}"
    if thing.agent is not None:
        agent = agent_text(thing.agent.standard, thing.agent.provider, thing.agent.type)
    lines = [f"{writer.head(keyword, thing.id)} {agent}", *writer.description(thing.description)]
    for part in thing.parts:
        lines += _write_operations(writer, part) if isinstance(part, Operations) else [write_set(writer, part)]
    return lines


def _parse_container(head: str, tree: SyntaxTree) -> Container:
    members = [str(token) for token in tokens_of(tree, "RESOURCE")]
    for token in tokens_of(tree, "RESOURCE"):
        if members.count(str(token)) > 1:
            raise TransformError(f"'{token}' is listed twice", token)
    sets = tuple(parse_sets(tree))
    keyword = "master" if head in ("ms", "master") else str(tree.data)
    return Container(keyword, identifier_of(tree), tuple(members), setting_of(tree, "DESCRIPTION"), sets)


def _build_container(thing: Container, context: Context) -> Element:
    element = new_element(thing.keyword, present(id=thing.id, description=thing.description))
    add_sets(element, thing.sets, context)
    return element


def _read_container(element: Element) -> Container:
    tags = ("instance_attributes", "meta_attributes", *RESOURCE_TAGS)
    only(element, "id", "description", tags=tags)
    members = tuple(child.get("id", "") for child in children(element) if child.tag in RESOURCE_TAGS)
    if not members:
        raise NotExpressible(f"{tag_of(element)} without members")
    return Container(
        str(element.tag), element.get("id", ""), members, element.get("description", ""), read_sets(element)
    )


def _write_container(writer: Writer, thing: Container) -> list[str]:
    keyword = "ms" if thing.keyword == "master" else thing.keyword
    members = " ".join(writer.style.reference(member) for member in thing.members)
    return [
        f"{writer.head(keyword, thing.id)} {members}",
        *writer.description(thing.description),
        *(write_set(writer, content) for content in thing.sets),
    ]


def _attribute_from(token: Token) -> tuple[str, str]:
    """An option that becomes an attribute of the element itself."""
    name, value = option_of(token)
    if not XML_NAME.match(name):
        raise TransformError(f"'{name}' cannot be an option of a bundle", token)
    return name, value


def _parse_mapping(tree: SyntaxTree) -> Mapping:
    return Mapping(tuple(_attribute_from(token) for token in tokens_of(tree, "OPTION")))


def _read_mapping(element: Element) -> Mapping:
    return Mapping(tuple(element.items()))


def _parse_bundle(head: str, tree: SyntaxTree) -> Bundle:
    network: tuple[tuple[str, str], ...] | None = None
    ports: tuple[Mapping, ...] = ()
    storage: tuple[Mapping, ...] = ()
    primitive = ""
    for child in branches_of(tree):
        if child.data == "network":
            network = tuple(_attribute_from(token) for token in tokens_of(child, "OPTION"))
            ports = tuple(_parse_mapping(mapping) for mapping in branches_of(child))
        elif child.data == "storage":
            storage = tuple(_parse_mapping(mapping) for mapping in branches_of(child))
        elif child.data == "bundle_primitive":
            primitive = text_of(child, "RESOURCE")
    options = tuple(_attribute_from(token) for token in tokens_of(tree, "OPTION"))
    runtime = text_of(tree, "RUNTIME").lower()
    return Bundle(
        identifier_of(tree), runtime, options, "", network, ports, storage, tuple(parse_sets(tree)), primitive
    )


def _build_bundle(thing: Bundle, context: Context) -> Element:
    element = new_element("bundle", present(id=thing.id, description=thing.description))
    add_element(element, thing.runtime, dict(thing.options))
    if thing.network is not None:
        network = add_element(element, "network", dict(thing.network))
        for port in thing.ports:
            add_element(network, "port-mapping", dict(port.attributes))
    if thing.storage:
        storage = add_element(element, "storage")
        for mapping in thing.storage:
            add_element(storage, "storage-mapping", dict(mapping.attributes))
    add_sets(element, thing.sets, context)
    return element


def _read_bundle(element: Element) -> Bundle:
    runtimes = ("docker", "podman", "rkt")
    only(element, "id", tags=(*runtimes, "network", "storage", "primitive", "meta_attributes"))
    by_tag = {str(child.tag): child for child in children(element)}
    runtime = next((name for name in runtimes if name in by_tag), "")
    if not runtime or not by_tag[runtime].attrib:
        raise NotExpressible("bundle without a container")
    network, storage = by_tag.get("network"), by_tag.get("storage")
    return Bundle(
        element.get("id", ""),
        runtime,
        tuple(by_tag[runtime].items()),
        "",
        None if network is None else tuple(network.items()),
        () if network is None else tuple(_read_mapping(child) for child in children(network)),
        () if storage is None else tuple(_read_mapping(child) for child in children(storage)),
        read_sets(element),
        by_tag["primitive"].get("id", "") if "primitive" in by_tag else "",
    )


def _write_bundle(writer: Writer, thing: Bundle) -> list[str]:
    def options(pairs: Iterable[tuple[str, str]]) -> str:
        return "".join(f" {writer.option(name, value)}" for name, value in pairs)

    def mappings(keyword: str, content: tuple[Mapping, ...]) -> str:
        return "".join(f" {writer.style.keyword(keyword)}{options(mapping.attributes)}" for mapping in content)

    lines = [writer.head("bundle", thing.id), writer.style.keyword(thing.runtime) + options(thing.options)]
    if thing.network is not None:
        network = writer.style.keyword("network") + options(thing.network)
        lines.append(network + mappings("port-mapping", thing.ports))
    if thing.storage:
        lines.append(writer.style.keyword("storage") + mappings("storage-mapping", thing.storage))
    lines += [write_set(writer, content) for content in thing.sets]
    if thing.primitive:
        lines.append(f"{writer.style.keyword('primitive')} {writer.style.reference(thing.primitive)}")
    return lines


KINDS = (
    LineKind(
        Primitive,
        ("primitive", "rsc_template"),
        ("primitive", "template"),
        _parse_primitive,
        _build_primitive,
        _read_primitive,
        _write_primitive,
    ),
    LineKind(
        Container,
        ("group", "clone"),
        ("group", "clone", "master"),
        _parse_container,
        _build_container,
        _read_container,
        _write_container,
    ),
    LineKind(Bundle, ("bundle",), ("bundle",), _parse_bundle, _build_bundle, _read_bundle, _write_bundle),
)
