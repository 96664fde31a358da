"""The crm syntax of cluster properties, defaults, nodes, the fencing topology and tags."""

from __future__ import annotations

from collections import Counter

from cib.tree.xml import Element, add_element, children, new_element
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.constraint_parsing import TransformError
from manage.configuration.language.object_types.attribute_sets import ATTRIBUTES, UTILIZATION, Sets, write_pair
from manage.configuration.language.object_types.converter_interface import Kind
from manage.configuration.language.object_types.rules import RULE
from manage.configuration.language.object_types.xml_field_mapping import (
    DESCRIPTION,
    Fields,
    Id,
    Parts,
    References,
    Row,
    Table,
)
from manage.configuration.language.parsed_objects import FencingLevel, FencingTopology, Node, Properties, Tag, series_of
from manage.configuration.language.quoting_and_highlighting import Writer
from manage.configuration.language.syntax_tree import SyntaxTree
from manage.configuration.language.syntax_tree_helpers import setting_of, text_of, tokens_of
from manage.configuration.language.xml_building import Context, nonempty_attributes
from manage.configuration.language.xml_reading import NotExpressible, require_only

DEFAULT_SET_IDS = {"property": "cib-bootstrap-options", "rsc_defaults": "rsc-options", "op_defaults": "op-options"}
_SETS = {keyword: Sets(keyword) for keyword in DEFAULT_SET_IDS}
NODE_TYPES = ("member", "remote", "ping", "normal")


class _Properties(Kind[Properties]):
    """Converts `property`, `rsc_defaults` and `op_defaults` lines."""

    type, symbols, tags = Properties, tuple(_SETS), ("cluster_property_set", "meta_attributes")

    def parse(self, tree: SyntaxTree) -> Properties:
        content = _SETS[tree.data].parse(tree)
        if not content.pairs and not content.id and not content.reference and not content.rules:
            raise TransformError("expected at least one NAME=VALUE", None)
        for pair in content.pairs:
            # Allow it if the set has an ID, so that the output of `show` can be loaded again.
            if tree.data == "property" and not pair.value and not pair.reference and not content.id:
                raise TransformError(
                    f"'{pair.name}' has no value: write {pair.name}=VALUE, or delete the property to "
                    "restore its default",
                    None,
                )
        return Properties(tree.data, content)

    def build(self, thing: Properties, context: Context) -> Element:
        element = _SETS[thing.keyword].build(thing.content, context)
        if not thing.content.reference and not thing.id:
            element.set("id", DEFAULT_SET_IDS[thing.keyword])
        return element

    def read(self, element: Element) -> Properties:
        parent = element.getparent()
        section = "" if parent is None else str(parent.tag)
        keyword = {"crm_config": "property", "rsc_defaults": "rsc_defaults", "op_defaults": "op_defaults"}.get(section)
        if keyword is None:
            keyword = "property" if element.tag == "cluster_property_set" else "rsc_defaults"
        content = _SETS[keyword].read(element)
        if content.score:
            raise NotExpressible("score of a property set")
        return Properties(keyword, content)

    def write(self, writer: Writer, thing: Properties) -> list[str]:
        head = writer.head(thing.keyword, f"{thing.id}:")
        if thing.content.reference:
            return [f"{writer.style.keyword(thing.keyword)} $id-ref={thing.content.reference}"]
        rules = [line for rule in thing.content.rules for line in RULE.write(writer, rule)]
        return [head, *rules, *(write_pair(writer, pair) for pair in thing.content.pairs)]


class _NodeName(Row[Node]):
    """The `[ID:] NAME[:TYPE]` part of a node line. The ID defaults to the name."""

    attributes = ("id", "uname", "type")

    def parse(self, tree: SyntaxTree, found: Fields) -> None:
        token = tokens_of(tree, "NODE_NAME")[0]
        name, colon, kind = token.rpartition(":")
        if not colon:
            name, kind = str(token), ""
        elif kind not in NODE_TYPES:
            raise TransformError(
                f"'{kind}' is not a type of node (member, remote){did_you_mean(kind, NODE_TYPES)}", token
            )
        identifier = text_of(tree, "NODE_ID").removesuffix(":") or setting_of(tree, "ID_SETTING")
        found.update(id=identifier, name=name, type=kind)

    def build(self, thing: Node, element: Element, context: Context) -> None:
        element.attrib.update(
            {"id": thing.id or thing.name, "uname": thing.name} | nonempty_attributes(type=thing.type)
        )

    def read(self, element: Element, found: Fields) -> None:
        found.update(id=element.get("id", ""), name=element.get("uname", ""), type=element.get("type", ""))

    def write(self, writer: Writer, thing: Node) -> list[str]:
        name = thing.name + (f":{thing.type}" if thing.type not in ("", "member") else "")
        return [writer.style.identifier(name if thing.id in ("", thing.name) else f"{thing.id}: {name}")]


class _FencingTopologies(Kind[FencingTopology]):
    """Converts `fencing_topology` lines.

    Levels are numbered in order, and apply to all nodes if they have no target.
    """

    type, symbols, tags = FencingTopology, ("fencing_topology",), ("fencing-topology",)

    def parse(self, tree: SyntaxTree) -> FencingTopology:
        levels: list[FencingLevel] = []
        kind = target = ""
        found = True
        indexes: dict[str, int] = {}
        for token in tokens_of(tree):
            if token.type == "DEVICES":
                if token.startswith(",") or token.endswith(","):
                    why = "separate the devices of one fencing level with commas and no spaces, as in a,b"
                    raise TransformError(f"'{token}' is not allowed here: {why}", token)
                found = True
                key = series_of(kind, target)
                indexes[key] = indexes.get(key, 0) + 1
                levels.append(FencingLevel(kind, target, str(token), indexes[key]))
                continue
            if not found:
                raise TransformError(f"'{target}' has no device", token)
            found = False
            kind, _, target = (
                token.partition(":") if token.startswith(("pattern:", "attr:")) else ("node", "", token[:-1])
            )
            if kind == "attr" and "=" not in target:
                raise TransformError("expected attr:NAME=VALUE", token)
        if not found:
            raise TransformError(f"'{target}' has no device", tokens_of(tree)[-1])
        return FencingTopology(tuple(levels))

    def build(self, thing: FencingTopology, context: Context) -> Element:
        element = new_element("fencing-topology")
        if all(not level.target_kind for level in thing.levels):
            for target in [{"target": node} for node in sorted(context.node_names)] or [{"target-pattern": ".*"}]:
                for level in thing.levels:
                    add_element(element, "fencing-level", target, index=str(level.number), devices=level.devices)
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

    def read(self, element: Element) -> FencingTopology:
        require_only(element, tags=("fencing-level",))
        levels = []
        for child in children(element):
            require_only(
                child, "id", "target", "target-pattern", "target-attribute", "target-value", "index", "devices"
            )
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
                raise NotExpressible(
                    "crm syntax cannot express fencing levels that are not numbered consecutively from 1"
                )
        return FencingTopology(tuple(levels))

    def write(self, writer: Writer, thing: FencingTopology) -> list[str]:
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


KINDS = (
    _Properties(),
    Table(Node, "node", "node", line=(_NodeName("name"),), below=(DESCRIPTION, Parts("sets", ATTRIBUTES, UTILIZATION))),
    _FencingTopologies(),
    Table(Tag, "tag", "tag", line=(Id("id", terminal="TAG_ID"), References("members", "obj_ref", terminal="OBJECT"))),
)
