"""A small model of a configuration, which is independent of the parsers under test."""

from __future__ import annotations

from dataclasses import dataclass

from lxml.builder import E

from cib.tree.xml import Element

RESOURCES = ("primitive", "group", "clone")
FENCE_DEVICE = "fence"
_SETS = {"params": "instance_attributes", "meta": "meta_attributes"}
_PAIRS = {"colocation": ("rsc", "with-rsc"), "order": ("first", "then")}


@dataclass(frozen=True)
class Item:
    """A resource or constraint. The keys of `values` are the field names of its form in the console."""

    kind: str
    name: str
    values: dict[str, str]

    def having(self, key: str, value: str) -> Item:
        return Item(self.kind, self.name, {**self.values, key: value})

    @property
    def references(self) -> list[str]:
        """The members of a group or clone, or the resources of a constraint."""
        return " ".join(self.values.get(key, "") for key in ("members", "resource", "resources")).split()

    def attributes(self, prefix: str) -> dict[str, str]:
        return {key.removeprefix(prefix): value for key, value in self.values.items() if key.startswith(prefix)}

    @property
    def line(self) -> str:
        """The definition in crm syntax."""
        values, words = self.values, [self.kind, self.name]
        match self.kind:
            case "location":
                words += (values["resource"], f"{values['score']}:", values["node"])
            case "colocation" | "order":
                words += (f"{values.get('score') or values['order-kind']}:", values["resources"])
            case _:
                words.append(values.get("agent") or values["members"])
        for keyword, prefix in (("params", "params."), ("meta", "meta."), ("op monitor", "op.0.")):
            if found := self.attributes(prefix):
                words += (keyword, *(f"{name}={value}" for name, value in found.items()))
        return " ".join(words)


Configuration = dict[str, Item]


def write_xml(items: Configuration, cib: Element) -> None:
    """Replace the resources and constraints in a CIB. The fence device is kept."""
    resources, constraints = cib.find("configuration/resources"), cib.find("configuration/constraints")
    members = {name for each in items.values() if each.kind in RESOURCES for name in each.references}
    tops = [each for each in items.values() if each.kind in RESOURCES and each.name not in members]
    resources[:] = [resources.find(f"*[@id='{FENCE_DEVICE}']"), *(_resource(each, items) for each in tops)]
    constraints[:] = [_constraint(each) for each in items.values() if each.kind not in RESOURCES]


def _resource(item: Item, items: Configuration) -> Element:
    element = E(item.kind, id=item.name)
    if item.kind == "primitive":
        element.attrib.update(zip(("class", "provider", "type"), item.values["agent"].split(":"), strict=True))
    for keyword, tag in _SETS.items():
        if found := item.attributes(f"{keyword}."):
            prefix = f"{item.name}-{tag}"
            pairs = (E.nvpair(id=f"{prefix}-{name}", name=name, value=value) for name, value in found.items())
            element.append(E(tag, *pairs, id=prefix))
    if monitor := item.attributes("op.0."):
        element.append(E.operations(E.op(id=f"{item.name}-monitor-10s", name="monitor", **monitor)))
    element.extend(_resource(items[name], items) for name in item.references)
    return element


def _constraint(item: Item) -> Element:
    values = item.values
    if item.kind == "location":
        return E.rsc_location(id=item.name, rsc=values["resource"], score=values["score"], node=values["node"])
    strength = {"score": values["score"]} if item.kind == "colocation" else {"kind": values["order-kind"]}
    return E(f"rsc_{item.kind}", strength, dict(zip(_PAIRS[item.kind], item.references, strict=True)), id=item.name)


def read_xml(cib: Element) -> Configuration:
    """Return the resources and constraints of a CIB, except the fence device."""
    elements = (*cib.find("configuration/resources").iter(*RESOURCES), *cib.find("configuration/constraints"))
    return {each.get("id"): _item(each) for each in elements if each.get("id") != FENCE_DEVICE}


def _item(element: Element) -> Item:
    kind, get = element.tag.removeprefix("rsc_"), element.get
    values = {
        "agent": ":".join(filter(None, map(get, ("class", "provider", "type")))),
        "members": " ".join(each.get("id") for each in element.iterchildren(*RESOURCES)),
        "resource": get("rsc") if kind == "location" else "",
        "resources": " ".join(map(get, _PAIRS.get(kind, ()))),
        "node": get("node"),
        "score": get("score"),
        "order-kind": get("kind"),
    }
    for keyword, tag in _SETS.items():
        values |= {f"{keyword}.{pair.get('name')}": pair.get("value") for pair in element.iterfind(f"{tag}/nvpair")}
    for place, operation in enumerate(element.iterfind("operations/op")):
        values |= {f"op.{place}.{name}": value for name, value in operation.items() if name not in ("id", "name")}
    return Item(kind, get("id"), {key: value for key, value in values.items() if value})
