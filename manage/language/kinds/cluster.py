"""What is said of the cluster as a whole: properties and defaults, nodes, the fencing topology, tags."""

from __future__ import annotations

from collections import Counter

from cib.tree.xml import Element, add_element, children, new_element
from manage.ground.errors import did_you_mean
from manage.language.build import Context, present
from manage.language.constraint_items import (
    TransformError,
)
from manage.language.kinds.attribute_sets import (
    add_sets,
    build_set,
    parse_set,
    parse_sets,
    read_set,
    read_sets,
    write_pair,
    write_set,
)
from manage.language.kinds.kind import LineKind
from manage.language.kinds.rules import write_rule
from manage.language.objects import (
    FencingLevel,
    FencingTopology,
    Node,
    Properties,
    Tag,
    series_of,
)
from manage.language.read import NotExpressible, only
from manage.language.syntax_tree import SyntaxTree
from manage.language.transform import branches_of, checked_id, setting_of, text_of, tokens_of
from manage.language.write import Writer

DEFAULT_SET_IDS = {"property": "cib-bootstrap-options", "rsc_defaults": "rsc-options", "op_defaults": "op-options"}


NODE_TYPES = ("member", "remote", "ping", "normal")


def _parse_properties(head: str, tree: SyntaxTree) -> Properties:
    content = parse_set(head, branches_of(tree)[0])
    if not content.pairs and not content.id and not content.reference and not content.rules:
        raise TransformError("a name with a value is missing: NAME=VALUE", None)
    for pair in content.pairs:
        # What `show` prints of a set that has such a pair names the set.
        if head == "property" and not pair.value and not pair.reference and not content.id:
            raise TransformError(
                f"'{pair.name}' has no value: write {pair.name}=VALUE, or delete the property to have its default", None
            )
    return Properties(head, content)


def _build_properties(thing: Properties, context: Context) -> Element:
    element = build_set(thing.content, context)
    if not thing.content.reference and not thing.id:
        element.set("id", DEFAULT_SET_IDS[thing.keyword])
    return element


def _read_properties(element: Element) -> Properties:
    parent = element.getparent()
    section = "" if parent is None else str(parent.tag)
    keyword = {"crm_config": "property", "rsc_defaults": "rsc_defaults", "op_defaults": "op_defaults"}.get(section)
    if keyword is None:
        keyword = "property" if element.tag == "cluster_property_set" else "rsc_defaults"
    content = read_set(element, keyword)
    if content.score:
        raise NotExpressible("score of a property set")
    return Properties(keyword, content)


def _write_properties(writer: Writer, thing: Properties) -> list[str]:
    head = writer.head(thing.keyword, f"{thing.id}:")
    if thing.content.reference:
        return [f"{writer.style.keyword(thing.keyword)} $id-ref={thing.content.reference}"]
    rules = [write_rule(writer, rule) for rule in thing.content.rules]
    return [head, *rules, *(write_pair(writer, pair) for pair in thing.content.pairs)]


def _parse_node(head: str, tree: SyntaxTree) -> Node:
    token = tokens_of(tree, "NODE_NAME")[0]
    name, colon, kind = token.rpartition(":")
    if not colon:
        name, kind = str(token), ""
    elif kind not in NODE_TYPES:
        raise TransformError(f"'{kind}' is not a type of node (member, remote){did_you_mean(kind, NODE_TYPES)}", token)
    identifier = text_of(tree, "NODE_ID").removesuffix(":") or setting_of(tree, "ID_SETTING")
    return Node(identifier, name, kind, setting_of(tree, "DESCRIPTION"), tuple(parse_sets(tree, "attributes")))


def _build_node(thing: Node, context: Context) -> Element:
    attributes = {"id": thing.id or thing.name, "uname": thing.name}
    element = new_element("node", attributes | present(type=thing.type, description=thing.description))
    add_sets(element, thing.sets, context)
    return element


def _read_node(element: Element) -> Node:
    only(element, "id", "uname", "type", "description", tags=("instance_attributes", "utilization"))
    sets = read_sets(element, {"instance_attributes": "attributes", "utilization": "utilization"})
    return Node(
        element.get("id", ""), element.get("uname", ""), element.get("type", ""), element.get("description", ""), sets
    )


def _write_node(writer: Writer, thing: Node) -> list[str]:
    name = thing.name + (f":{thing.type}" if thing.type not in ("", "member") else "")
    head = writer.head("node", name if thing.id in ("", thing.name) else f"{thing.id}: {name}")
    return [head, *writer.description(thing.description), *(write_set(writer, content) for content in thing.sets)]


def _parse_fencing_topology(head: str, tree: SyntaxTree) -> FencingTopology:
    levels: list[FencingLevel] = []
    kind = target = ""
    found = True
    indexes: dict[str, int] = {}
    for token in tokens_of(tree):
        if token.type == "DEVICES":
            if token.startswith(",") or token.endswith(","):
                message = f"'{token}' cannot stand here: devices of one level are joined without spaces, as in a,b"
                raise TransformError(message, token)
            found = True
            key = series_of(kind, target)
            indexes[key] = indexes.get(key, 0) + 1
            levels.append(FencingLevel(kind, target, str(token), indexes[key]))
            continue
        if not found:
            raise TransformError(f"'{target}' has no device", token)
        found = False
        kind, _, target = token.partition(":") if token.startswith(("pattern:", "attr:")) else ("node", "", token[:-1])
        if kind == "attr" and "=" not in target:
            raise TransformError("expected attr:NAME=VALUE", token)
    if not found:
        raise TransformError(f"'{target}' has no device", tokens_of(tree)[-1])
    return FencingTopology(tuple(levels))


def _build_fencing_topology(thing: FencingTopology, context: Context) -> Element:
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


def _read_fencing_topology(element: Element) -> FencingTopology:
    only(element, tags=("fencing-level",))
    levels = []
    for child in children(element):
        only(child, "id", "target", "target-pattern", "target-attribute", "target-value", "index", "devices")
        if "target" in child.attrib:
            kind, target = "node", child.get("target", "")
        elif "target-pattern" in child.attrib:
            kind, target = "pattern", child.get("target-pattern", "")
        else:
            kind, target = "attr", f"{child.get('target-attribute')}={child.get('target-value')}"
        try:
            index = int(child.get("index", ""))
        except ValueError:
            raise NotExpressible("index of a fencing-level") from None
        levels.append(FencingLevel(kind, target, child.get("devices", ""), index, child.get("id", "")))
    if not levels:
        raise NotExpressible("no fencing-level")
    count: Counter[str] = Counter()
    for level in levels:
        series = series_of(level.target_kind, level.target)
        count[series] += 1
        if level.number != count[series]:
            raise NotExpressible("levels that are not counted from 1 on")
    return FencingTopology(tuple(levels))


def _write_fencing_topology(writer: Writer, thing: FencingTopology) -> list[str]:
    by_target: dict[str, list[str]] = {}
    for level in thing.levels:
        target = f"{level.target}:" if level.target_kind == "node" else f"{level.target_kind}:{level.target}"
        by_target.setdefault(target, []).append(level.devices)
    keyword = writer.style.keyword("fencing_topology")
    same = len({tuple(devices) for devices in by_target.values()}) == 1
    if same and by_target.keys() == {f"{name}:" for name in writer.node_names}:
        return [f"{keyword} {' '.join(next(iter(by_target.values())))}"]
    return [
        keyword,
        *(
            f"{writer.style.identifier(target)} {' '.join(map(writer.style.reference, devices))}"
            for target, devices in by_target.items()
        ),
    ]


def _parse_tag(head: str, tree: SyntaxTree) -> Tag:
    token = tokens_of(tree, "TAG_ID")[0]
    return Tag(checked_id(token, token.removesuffix(":")), tuple(str(member) for member in tokens_of(tree, "OBJECT")))


def _build_tag(thing: Tag, context: Context) -> Element:
    element = new_element("tag", {"id": thing.id})
    for member in thing.members:
        add_element(element, "obj_ref", {"id": member})
    return element


def _read_tag(element: Element) -> Tag:
    only(element, "id", tags=("obj_ref",))
    return Tag(element.get("id", ""), tuple(child.get("id", "") for child in children(element)))


def _write_tag(writer: Writer, thing: Tag) -> list[str]:
    return [" ".join([writer.head("tag", thing.id), *map(writer.style.reference, thing.members)])]


KINDS = (
    LineKind(
        Properties,
        ("property", "rsc_defaults", "op_defaults"),
        ("cluster_property_set", "meta_attributes"),
        _parse_properties,
        _build_properties,
        _read_properties,
        _write_properties,
    ),
    LineKind(Node, ("node",), ("node",), _parse_node, _build_node, _read_node, _write_node),
    LineKind(
        FencingTopology,
        ("fencing_topology",),
        ("fencing-topology",),
        _parse_fencing_topology,
        _build_fencing_topology,
        _read_fencing_topology,
        _write_fencing_topology,
    ),
    LineKind(Tag, ("tag",), ("tag",), _parse_tag, _build_tag, _read_tag, _write_tag),
)
