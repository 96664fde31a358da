"""The crm syntax of primitives, templates, operations, groups, clones and bundles."""

from __future__ import annotations

from typing import Any

from cib.catalogue.operation_attributes import OPERATION_BY_NAME
from cib.tree.xml import Element, add_element, children, new_element
from ipc.tolerated_failures import TOLERATED_FAILURES
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.agent_names import agent_text, find_agent
from manage.configuration.language.constraint_parsing import ROLES, TransformError, canonical_role
from manage.configuration.language.object_types.attribute_sets import (
    META,
    PARAMS,
    UTILIZATION,
    Sets,
    pair_tokens,
    parse_pairs,
)
from manage.configuration.language.object_types.converter_interface import Kind
from manage.configuration.language.object_types.xml_field_mapping import DESCRIPTION, ID, Fields, Parts, Row, Table
from manage.configuration.language.parsed_objects import (
    AgentSpec,
    AttributeSet,
    Bundle,
    BundleSection,
    Container,
    Monitor,
    Operation,
    Operations,
    Primitive,
)
from manage.configuration.language.quoting_and_highlighting import Writer
from manage.configuration.language.syntax_tree import SyntaxTree, Token
from manage.configuration.language.syntax_tree_helpers import (
    XML_NAME,
    branches_of,
    checked_id,
    option_of,
    setting_of,
    text_of,
    tokens_of,
)
from manage.configuration.language.xml_building import Context, nonempty_attributes, resolve
from manage.configuration.language.xml_reading import NotExpressible, check_role, require_only

OPERATION_ATTRIBUTES = frozenset({*OPERATION_BY_NAME, "description", "requires", "id", "name"} - {TOLERATED_FAILURES})
"""The names after `op NAME` that become XML attributes. All other names become operation parameters."""


_OPERATION_SETS: Parts[Operation] = Parts("sets", Sets("op_params", "op_params_set"), Sets("op_meta", "op_meta_set"))


class _Operation(Kind[Operation]):
    """Converts an `op` clause, preserving the order of its attributes. A missing ID is assigned later."""

    type, symbols, tags = Operation, ("operation",), ("op",)

    def parse(self, tree: SyntaxTree) -> Operation:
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
        sets = _OPERATION_SETS.parse_all(tree)
        if parameters:
            sets = (AttributeSet("op_params", pairs=parse_pairs("op_params", parameters)), *sets)
        attributes.setdefault("interval", "0")
        return Operation(text_of(tree, "OPERATION_NAME"), tuple(attributes.items()), sets, identifier)

    def build(self, thing: Operation, context: Context) -> Element:
        element = new_element("op", nonempty_attributes(id=thing.id) | {"name": thing.name} | dict(thing.attributes))
        _OPERATION_SETS.build(thing, element, context)
        return element

    def read(self, element: Element) -> Operation:
        require_only(element, *OPERATION_ATTRIBUTES, tags=_OPERATION_SETS.tags)
        attributes = tuple((n, v) for n, v in element.items() if n not in ("id", "name"))
        check_role(element)
        sets = _OPERATION_SETS.read_all(element)
        return Operation(element.get("name", ""), attributes, sets, element.get("id", ""))

    def write(self, writer: Writer, thing: Operation) -> list[str]:
        options = [writer.option(name, value) for name, value in thing.attributes]
        return [" ".join([writer.style.keyword("op"), thing.name, *options]), *_OPERATION_SETS.write(writer, thing)]


OPERATION = _Operation()


class _Operations(Kind[Operations]):
    """Converts a resource's `operations` element between XML and crm syntax.

    The `operations` keyword is written only if the element has an ID or a reference.
    """

    type, symbols, tags = Operations, ("operations",), ("operations",)

    def parse(self, tree: SyntaxTree) -> Operations:
        return Operations((), setting_of(tree, "ID_SETTING"), setting_of(tree, "ID_REFERENCE"))

    def build(self, thing: Operations, context: Context) -> Element:
        if thing.reference:
            return new_element("operations", {"id-ref": resolve(thing.reference, "operations", "operations", context)})
        element = new_element("operations", nonempty_attributes(id=thing.id))
        for operation in thing.operations:
            element.append(OPERATION.build(operation, context))
        return element

    def read(self, element: Element) -> Operations:
        require_only(element, "id", "id-ref", tags=("op",))
        if "id-ref" in element.attrib:
            return Operations(reference=element.get("id-ref", ""))
        return Operations(tuple(OPERATION.read(child) for child in children(element)), element.get("id", ""))

    def write(self, writer: Writer, thing: Operations) -> list[str]:
        keyword = writer.style.keyword("operations")
        if thing.reference:
            return [f"{keyword} $id-ref={writer.style.reference(thing.reference)}"]
        lines = [f"{keyword} $id={thing.id}"] if thing.id else []
        for operation in thing.operations:
            lines += OPERATION.write(writer, operation)
        return lines


class _ResourceParts(Parts[Primitive]):
    """Converts the attribute sets and operations of a primitive.

    All `op` clauses are grouped at the position of the first one.
    """

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        parts: list[AttributeSet | Operations] = []
        operations: list[Operation] = []
        place, around = -1, Operations()
        for child in branches_of(tree):
            if child.data in ("operations", "operation") and place < 0:
                place = len(parts)
            if child.data == "operation":
                operations.append(OPERATION.parse(child))
            elif child.data == "operations":
                around = self.kinds.by_symbol[child.data].parse(child)
            elif child.data != "agent":
                parts.append(self.kinds.by_symbol[child.data].parse(child))
        if place >= 0:
            parts.insert(place, Operations(tuple(operations), around.id, around.reference))
        found[self.field] = tuple(parts)


class _Agent(Row[Primitive]):
    """The agent of a primitive: `[CLASS:[PROVIDER:]]TYPE` or `@TEMPLATE`."""

    attributes = ("class", "provider", "type", "template")

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        token = tokens_of(branches_of(tree)[0])[0] if tree.data == "primitive" else tokens_of(tree, "AGENT")[0]
        if token.type == "TEMPLATE":
            found.update(agent=None, template=token[1:])
            return
        if token in ("params", "meta", "utilization", "operations", "op"):
            raise TransformError(f"expected an agent before '{token}'", token)
        try:
            found["agent"] = find_agent(str(token))
        except ValueError as error:
            raise TransformError(str(error), token) from None

    def build(self, thing: Primitive, element: Element, context: Context) -> None:
        if thing.template:
            element.set("template", thing.template)
        elif (agent := thing.agent) is not None:
            element.attrib.update(nonempty_attributes(class_=agent.standard, provider=agent.provider, type=agent.type))

    def read(self, element: Element, found: Fields) -> None:
        agent = AgentSpec(element.get("class", ""), element.get("provider", ""), element.get("type", ""))
        template = found["template"] = element.get("template", "")
        if template and agent.standard:
            raise NotExpressible("crm syntax cannot express a primitive that has both a template and a class")
        if not template and not (agent.standard and agent.type):
            raise NotExpressible("crm syntax cannot express an agent without a class or a type")
        found["agent"] = None if template else agent

    def write(self, writer: Writer, thing: Primitive) -> list[str]:
        agent = thing.agent
        return [f"@{thing.template}" if agent is None else agent_text(agent.standard, agent.provider, agent.type)]


class _Members(Row[Container]):
    """Converts the list of member IDs of a group or clone.

    Only the IDs are handled here. `WorkingCopy` moves the members' XML elements into the group or clone.
    """

    tags = ("primitive", "group", "clone", "master", "bundle", "template")

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        tokens = tokens_of(tree, "RESOURCE")
        for token in tokens:
            if tokens.count(token) > 1:
                raise TransformError(f"'{token}' is listed twice", token)
        found[self.field] = tuple(map(str, tokens))

    def read(self, element: Element, found: Fields) -> None:
        found[self.field] = tuple(child.get("id", "") for child in element if child.tag in self.tags)

    def write(self, writer: Writer, thing: Container) -> list[str]:
        return [" ".join(map(writer.style.reference, thing.members))]


_RUNTIMES = ("docker", "podman", "rkt")
_MAPPINGS = {"network": "port-mapping", "storage": "storage-mapping"}


def _parse_section(tag: str, tree: SyntaxTree) -> BundleSection:
    options = []
    for token in tokens_of(tree, "OPTION"):
        name, value = option_of(token)
        if not XML_NAME.match(name):
            raise TransformError(f"'{name}' cannot be an option of a bundle", token)
        options.append((name, value))
    mappings = [_parse_section(_MAPPINGS[tag], each) for each in branches_of(tree)] if tag in _MAPPINGS else []
    return BundleSection(tag, tuple(options), tuple(mappings))


def _write_section(writer: Writer, section: BundleSection) -> str:
    words = [writer.style.keyword(section.tag), *(writer.option(name, value) for name, value in section.options)]
    return " ".join([*words, *(_write_section(writer, mapping) for mapping in section.mappings)])


class _Sections(Row[Bundle]):
    """The runtime, network and storage sections of a bundle. If a section is repeated, the last one wins."""

    tags = (*_RUNTIMES, *_MAPPINGS)

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        given = {each.data: _parse_section(each.data, each) for each in branches_of(tree) if each.data in _MAPPINGS}
        runtime = _parse_section(text_of(tree, "RUNTIME").lower(), tree)
        found[self.field] = (runtime, *(given[tag] for tag in _MAPPINGS if tag in given))

    def build(self, thing: Bundle, element: Element, context: Context) -> None:
        for section in thing.sections:
            made = add_element(element, section.tag, dict(section.options))
            for mapping in section.mappings:
                add_element(made, mapping.tag, dict(mapping.options))

    def read(self, element: Element, found: Fields) -> None:
        given = {str(child.tag): child for child in children(element)}
        runtime = next((name for name in _RUNTIMES if name in given), "")
        if not runtime or not given[runtime].attrib:
            raise NotExpressible("bundle without a container")
        sections = [BundleSection(runtime, tuple(given[runtime].items()))]
        for tag in (tag for tag in _MAPPINGS if tag in given):
            mappings = tuple(BundleSection(_MAPPINGS[tag], tuple(child.items())) for child in children(given[tag]))
            if tag == "network":
                sections.append(BundleSection(tag, tuple(given[tag].items()), mappings))
            elif mappings:
                sections.append(BundleSection(tag, (), mappings))
        found[self.field] = tuple(sections)

    def write(self, writer: Writer, thing: Bundle) -> list[str]:
        return [_write_section(writer, section) for section in thing.sections]


class _BundledPrimitive(Row[Bundle]):
    """Converts the reference from a bundle to its primitive. If a bundle names several primitives, the last is used."""

    tags = ("primitive",)

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        for child in branches_of(tree):
            if child.data == "bundle_primitive":
                found[self.field] = text_of(child, "RESOURCE")

    def read(self, element: Element, found: Fields) -> None:
        for child in element.iterchildren("primitive"):
            found[self.field] = child.get("id", "")

    def write(self, writer: Writer, thing: Bundle) -> list[str]:
        return (
            [f"{writer.style.keyword('primitive')} {writer.style.reference(thing.primitive)}"]
            if thing.primitive
            else []
        )


def parse_monitor(tree: SyntaxTree) -> Monitor:
    """Parse a `monitor` line, which adds an operation to an existing resource."""
    token = tokens_of(tree, "MONITORED")[0]
    resource, _, role = token.partition(":")
    interval, _, timeout = text_of(tree, "INTERVAL").partition(":")
    if role and canonical_role(token, role) not in ROLES:
        raise TransformError(f"'{role}' is not a role{did_you_mean(role, ROLES)}", token)
    return Monitor(resource, canonical_role(token, role) if role else "", interval, timeout)


KINDS: tuple[Kind[Any], ...] = (
    *(
        Table(
            Primitive, keyword, tag,
            line=(ID, _Agent("agent")),
            below=(DESCRIPTION, _ResourceParts("parts", PARAMS, META, UTILIZATION, _Operations())),
            variant=("is_template", tag == "template"),
            needs=lambda primitive: [type(part) for part in primitive.parts].count(Operations) < 2,
            first=("agent",),
        )
        for keyword, tag in (("primitive", "primitive"), ("rsc_template", "template"))
    ),
    *(
        Table(
            Container, keyword, tag,
            line=(ID, _Members("members")),
            below=(DESCRIPTION, Parts("sets", PARAMS, META)),
            symbols=(keyword, tag),
            variant=("keyword", tag),
            needs=lambda container: container.members,
            first=("members", "sets"),
        )
        for keyword, tag in (("group", "group"), ("clone", "clone"), ("ms", "master"))
    ),
    Table(
        Bundle, "bundle", "bundle",
        line=(ID,),
        below=(_Sections("sections"), Parts("sets", META), _BundledPrimitive("primitive")),
        first=("sections",),
    ),
)  # fmt: skip
