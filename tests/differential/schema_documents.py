"""Generates random CIBs from a schema, with or without an error.

The CIBs cover every element type that the schema allows. Their ids are unique and their references resolve, but they
are not meaningful configurations.
"""

from __future__ import annotations

import copy
from random import Random

from cib.tree.xml import Element, name_of, new_element
from cib.validation.id_integrity import REFERENCE_ATTRIBUTES, REFERENCES_BY_ID
from cib.validation.relax_ng import cib_grammar
from cib.validation.relax_ng_patterns import (
    NOT_ALLOWED,
    AttributePattern,
    ChoicePattern,
    Data,
    ElementPattern,
    GroupPattern,
    Interleave,
    OneOrMore,
    Pattern,
    Value,
)

_DEEPEST = 12
_REPEATED = (0, 1, 1, 2)
_RULES_DEEP = 2
"""libxml2 takes twice as long for each rule inside a rule that has a mistake."""
_NUMBERS = {"integer": ("-3", "0", "7"), "nonNegativeInteger": ("0", "4"), "positiveInteger": ("1", "9")}
_WORDS = (
    "a", "1", "5s", "", "requires", "restart-type", "isolation", "pcmk_off_cmd", "timeout", "cluster-infrastructure",
    "cman", "stonith-action", "poweroff", "default_resource_stickiness", "corosync",
)  # fmt: skip
_VALUES = (
    *_WORDS, "INFINITY", "high", "Started", "Promoted", "Master", "true", "yes", "remote", "ping", "upstart", "systemd",
    "integer", "demote", "12", "-5", "a b",
)  # fmt: skip
_STRANGERS = ("kind", "moon", "name", "influence", "ordering", "promoted-max", "masters", "requires", "value", "bogus")


class _DeadEnd(Exception):
    """Nothing is allowed where something has to be."""


class _Content:
    """What an element gets, in the order in which it comes."""

    def __init__(self) -> None:
        self.attributes: dict[str, str] = {}
        self.children: list[Element] = []

    def add(self, other: _Content) -> None:
        self.attributes |= other.attributes
        self.children += other.children


def valid_document(version: str, chance: Random) -> Element:
    """Return a document that claims a version, such as `pacemaker-3.9`, and conforms to it."""
    while True:
        try:
            (root,) = _content(cib_grammar(version).start, chance, 0).children
        except _DeadEnd:
            continue
        if any(_depth(rule) > _RULES_DEEP for rule in root.iter("rule")):
            continue
        root.set("validate-with", version)
        if _connect(root, chance):
            return root


def _depth(rule: Element) -> int:
    return sum(1 for each in rule.iterancestors("rule")) + 1


def _content(pattern: Pattern, chance: Random, depth: int) -> _Content:
    """Choose what a pattern allows."""
    content = _Content()
    if isinstance(pattern, ChoicePattern):
        sides = [pattern.left, pattern.right]
        if depth > _DEEPEST and pattern.nullable:
            return content
        chance.shuffle(sides)
        try:
            return _content(sides[0], chance, depth)
        except _DeadEnd:
            return _content(sides[1], chance, depth)
    if isinstance(pattern, OneOrMore):
        for _ in range(max(chance.choice(_REPEATED), 1)):
            content.add(_content(pattern.inner, chance, depth))
    elif isinstance(pattern, GroupPattern | Interleave):
        left, right = _content(pattern.left, chance, depth), _content(pattern.right, chance, depth)
        if isinstance(pattern, Interleave) and chance.random() < 0.5:
            left, right = right, left
        content.add(left)
        content.add(right)
    elif isinstance(pattern, AttributePattern):
        content.attributes[pattern.name or "any"] = _value(pattern.content, chance)
    elif isinstance(pattern, ElementPattern):
        content.children.append(_element(pattern, chance, depth + 1))
    elif pattern is NOT_ALLOWED:
        raise _DeadEnd
    return content


def _element(pattern: ElementPattern, chance: Random, depth: int) -> Element:
    if depth > 2 * _DEEPEST:
        raise _DeadEnd
    assert pattern.name is not None
    element = new_element(pattern.name)
    if pattern.name != "status":
        content = _content(pattern.content(), chance, depth)
        for name, value in content.attributes.items():
            element.set(name, value)
        element.extend(content.children)
    return element


def _value(pattern: Pattern, chance: Random) -> str:
    if isinstance(pattern, ChoicePattern):
        return _value(chance.choice([pattern.left, pattern.right]), chance)
    if isinstance(pattern, Value):
        return pattern.text
    if isinstance(pattern, Data):
        if pattern.kind in _NUMBERS:
            return chance.choice(_NUMBERS[pattern.kind])
        if pattern.kind == "boolean":
            return chance.choice(["true", "false", "1", "0"])
        if pattern.regex:
            return "80"
        return chance.choice([word for word in _WORDS if word not in pattern.banned])
    return chance.choice(_WORDS)


def _connect(root: Element, chance: Random) -> bool:
    """Give unique ids, and let references lead to any of them; False where there is none."""
    own = [each for each in root.iter("*") if each.get("id") is not None and each.tag not in REFERENCES_BY_ID]
    own = [each for each in own if each.tag != "obj_ref"]
    for number, element in enumerate(own):
        element.set("id", f"i{number}")
    names = [each.get("id", "") for each in own if each.tag not in ("node", "acl_target")]
    for element in root.iter("*"):
        tag = name_of(element)
        referring = ["id-ref", *REFERENCE_ATTRIBUTES.get(tag, ())]
        if tag in REFERENCES_BY_ID or tag == "obj_ref":
            referring.append("id")
        for name in referring:
            if element.get(name) is not None:
                if not names:
                    return False
                element.set(name, chance.choice(names))
    return True


def mutant(document: Element, chance: Random) -> tuple[Element, str]:
    """Return a copy with one change, which is a mistake more often than not, and what was done."""
    root = copy.deepcopy(document)
    configuration = root.find("configuration")
    assert configuration is not None
    inside = list(configuration.iter("*"))
    element = chance.choice(inside)
    names = [str(name) for name in element.attrib]
    kind = chance.choice(["drop", "value", "stranger", "name", "twice", "move", "dangling", "remove"])
    what = f"{kind} {name_of(element)} {element.get('id', '')}"
    if kind in ("drop", "value") and names:
        name = chance.choice(names)
        what += f" {name}"
        if kind == "drop":
            del element.attrib[name]
        else:
            element.set(name, chance.choice(_VALUES))
    elif kind == "stranger":
        element.set(chance.choice(_STRANGERS), chance.choice(_VALUES))
    elif kind == "name":
        element.tag = name_of(chance.choice(inside))
    elif kind == "twice" and element is not configuration:
        element.addnext(copy.deepcopy(element))
    elif kind == "move":
        target = chance.choice(inside)
        if target is not element and element not in target.iterancestors():
            target.append(element)
    elif kind == "dangling":
        references = [each for each in inside if each.get("id-ref") or each.tag in REFERENCES_BY_ID]
        for reference in references[:1]:
            reference.set("id-ref" if reference.get("id-ref") else "id", "nowhere")
    elif kind == "remove" and element is not configuration:
        parent = element.getparent()
        assert parent is not None
        parent.remove(element)
    return root, what


def has_deep_rules(root: Element) -> bool:
    """Whether rules stand so deep in each other that libxml2 may need long."""
    return any(_depth(rule) > _RULES_DEEP + 1 for rule in root.iter("rule"))
