"""From pacemaker-3.10 to 4.0: a location has one rule, and no constraint has a lifetime."""

from __future__ import annotations

import copy

from cib.tree.xml import Element, elements, new_element
from cib.upgrade.reports import UpgradeReports


def spell_out_locations(configuration: Element, prefix: str, told: UpgradeReports) -> None:
    """Make a location of each rule, and a condition of each lifetime. `prefix` begins all new ids."""
    section = configuration.find("constraints")
    assert section is not None, "a valid document has them"
    for constraint in list(elements(section)):
        if constraint.tag != "rsc_location":
            _drop_lifetime(constraint, told)
            continue
        parts = [constraint]
        if len(constraint.findall("rule")) > 1:
            parts = _split(constraint, prefix)
            _follow(configuration, constraint.get("id", ""), [part.get("id", "") for part in parts])
            for part in parts:
                constraint.addprevious(part)
            section.remove(constraint)
        for part in parts:
            _lifetime_as_rule(part, prefix)


def _drop_lifetime(constraint: Element, told: UpgradeReports) -> None:
    for lifetime in constraint.findall("lifetime"):
        told.lost(constraint, "its lifetime is dropped, so that it always holds; only locations can depend on time")
        constraint.remove(lifetime)


def _split(location: Element, prefix: str) -> list[Element]:
    """Return one location for each rule. What they share stands in the first, and the others refer to it."""
    parts: list[Element] = []
    for number, rule in enumerate(location.findall("rule"), 1):
        part = new_element("rsc_location", **{str(name): str(value) for name, value in location.attrib.items()})
        part.set("id", f"{prefix}{location.get('id', '')}-{number}")
        shared = [*location.findall("resource_set"), *location.findall("lifetime")]
        copies = [copy.deepcopy(each) for each in shared]
        if number > 1:
            copies = [_as_references(each) for each in copies]
        sets = [each for each in copies if each.tag == "resource_set"]
        part.extend([*sets, copy.deepcopy(rule), *(each for each in copies if each.tag == "lifetime")])
        parts.append(part)
    return parts


def _as_references(element: Element) -> Element:
    """Return what stands for an element: itself by its id, or, where it has none, the same with such children."""
    name = str(element.tag)
    if (identity := element.get("id") or element.get("id-ref")) is not None:
        return new_element(name, **{"id-ref": identity})
    holder = new_element(name)
    holder.extend([_as_references(child) for child in elements(element)])
    return holder


def _follow(configuration: Element, old: str, new: list[str]) -> None:
    """Permissions for a location hold for all that became of it."""
    any_of_them = " or ".join([f"@id = '{name}'" for name in new])
    for permission in configuration.iter("acl_permission"):
        if permission.get("reference") == old:
            del permission.attrib["reference"]
            permission.set("xpath", f"//*[{any_of_them}]")


def _lifetime_as_rule(location: Element, prefix: str) -> None:
    """Let a location hold if its own condition and one of those of its lifetime do.

    The score stands at the outer rule, where it counts.
    """
    lifetime = location.find("lifetime")
    if lifetime is None:
        return
    identity = location.get("id", "").removeprefix(prefix)
    condition = location.find("rule")
    if condition is None:
        condition = _node_rule(location, f"{prefix}{identity}-node-score-rule")
    both = new_element("rule", **{"id": f"{prefix}{identity}-lifetime-and-rule", "boolean-op": "and"})
    for name in ("score", "score-attribute", "role"):
        if (value := _original(condition).get(name)) is not None:
            both.set(name, value)
    times = lifetime.findall("rule")
    location.remove(lifetime)
    both.append(condition)
    if len(times) == 1:
        both.append(times[0])
    else:
        either = new_element("rule", **{"id": f"{prefix}{identity}-lifetime-or-rule", "boolean-op": "or"})
        either.extend(times)
        both.append(either)
    location.append(both)


def _node_rule(location: Element, identity: str) -> Element:
    rule = new_element("rule", id=identity, score=location.attrib.pop("score", "0"))
    node = location.attrib.pop("node", "")
    rule.append(new_element("expression", id=f"{identity}-expr", attribute="#uname", operation="eq", value=node))
    return rule


def _original(rule: Element) -> Element:
    """Return the rule that this one stands for, or itself."""
    wanted = rule.get("id-ref")
    if wanted is None:
        return rule
    top = rule.getroottree().getroot()
    return next((each for each in top.iter("rule") if each.get("id") == wanted), rule)
