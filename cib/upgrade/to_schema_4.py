"""The upgrade from schema 3.10 to 4.0, which converts or removes deprecated syntax.

References by `id-ref` are preserved. If their target is removed, the first reference receives its content.

Source: the behaviour of `cibadmin --upgrade` in Pacemaker 3.0.
"""

from __future__ import annotations

import copy

from cib.catalogue.legacy_option_names import CLUSTER_NAMES_OF_3
from cib.tree.xml import Element, elements, name_of, new_element, remove_element, replace_element
from cib.upgrade.upgrade_warnings import UpgradeReports
from cib.values.scalars import score_or
from cib.values.validation_reports import Report

PREFIX = "pcmk__3_10_upgrade-"
"""The prefix of the ids that the upgrade generates."""
_SETS = frozenset({"cluster_property_set", "instance_attributes", "meta_attributes", "utilization"})
_FIRST_SET = "cib-bootstrap-options"
_GONE_META = {
    "resource": {"restart-type": "use the 'kind' attribute of an order constraint instead"},
    "op": {"can_fail": "use on-fail=ignore instead", "role_after_failure": "use on-fail=stop or demote instead"},
}
_DEFAULT = "#default"
_LEVELS_MAX = 9


def upgrade_to_4(root: Element) -> list[Report]:
    """Upgrade a document to schema 4.0 in place, and return warnings about dropped or changed settings."""
    configuration = root.find("configuration")
    assert configuration is not None, "a valid CIB must have a configuration section"
    told = UpgradeReports()
    before = copy.deepcopy(configuration)
    _write_out_named_pairs(configuration)
    for parent in list(configuration.iter("*")):
        _sort_sets(parent)
    _change_pairs(configuration, told)
    _change_nodes(configuration)
    _change_resources(configuration)
    _drop_high_levels(configuration, told)
    for date in configuration.iter("date_spec"):
        if date.attrib.pop("moon", None) is not None:
            told.lost(date, "attribute 'moon' is dropped: rules no longer support moon phases")
    split_locations(configuration, PREFIX, told)
    remove_unsupported(configuration, told)
    _restore_referenced(configuration, before)
    _repair_permissions(configuration, told)
    return told.reports


def _write_out_named_pairs(configuration: Element) -> None:
    """Replace each nvpair that has both `id-ref` and `name` with an independent nvpair."""
    for pair in list(configuration.iter("nvpair")):
        wanted, name = pair.get("id-ref"), pair.get("name")
        if wanted is None or name is None:
            continue
        original = _by_id(configuration, wanted)
        value = original.get("value") if original is not None else None
        own = new_element("nvpair", id=f"{PREFIX}{wanted}-{name}", name=name)
        if value is not None:
            own.set("value", value)
        replace_element(pair, own)


def _by_id(configuration: Element, wanted: str) -> Element | None:
    return next((each for each in configuration.iter("*") if each.get("id") == wanted and each.tag != "node"), None)


# sets


def _sort_sets(parent: Element) -> None:
    """Move an element's nvpair sets after its other children, highest precedence first."""
    holders = [child for child in elements(parent) if name_of(child) in _SETS]
    for holder in holders:
        parent.remove(holder)
    parent.extend(sorted(holders, key=_precedence))


def _precedence(holder: Element) -> tuple[bool, int]:
    original = holder
    if (wanted := holder.get("id-ref")) is not None:
        top = holder.getroottree().getroot()
        original = next((each for each in top.iter(name_of(holder)) if each.get("id") == wanted), holder)
    return original.get("id") != _FIRST_SET, -score_or(original.get("score"))


def _change_pairs(configuration: Element, told: UpgradeReports) -> None:
    for holder in list(configuration.iter(*sorted(_SETS))):
        parent = holder.getparent()
        section = name_of(parent) if parent is not None else ""
        for pair in list(holder.iterchildren("nvpair")):
            if pair.get("id-ref") is None and pair.get("value") is None:
                holder.remove(pair)
            elif section == "crm_config":
                _change_cluster_option(holder, pair, told)
            elif holder.tag == "meta_attributes":
                _drop_meta_attribute(holder, pair, "op" if section in ("op", "op_defaults") else "resource", told)
        _keep_one_of_each_name(configuration, holder)
    for reference in list(configuration.iter("nvpair")):
        wanted = reference.get("id-ref")
        if wanted is not None and _by_id(configuration, wanted) is None:
            parent = reference.getparent()
            assert parent is not None
            parent.remove(reference)


def _change_cluster_option(holder: Element, pair: Element, told: UpgradeReports) -> None:
    name, value = pair.get("name", ""), pair.get("value", "")
    if name in CLUSTER_NAMES_OF_3:
        pair.set("name", CLUSTER_NAMES_OF_3[name])
    elif name == "remove-after-stop":
        told.lost(pair, f"option {name}={value} is dropped: the history of stopped resources is now always kept")
        holder.remove(pair)
    elif name == "stonith-action" and value == "poweroff":
        pair.set("value", "off")


def _drop_meta_attribute(holder: Element, pair: Element, place: str, told: UpgradeReports) -> None:
    name = pair.get("name", "")
    if name in _GONE_META[place]:
        told.lost(pair, f"{name}={pair.get('value', '')} is dropped: {_GONE_META[place][name]}")
        holder.remove(pair)


def _keep_one_of_each_name(configuration: Element, holder: Element) -> None:
    """Remove nvpairs with duplicate names from an attribute set, keeping only the nvpair that takes effect.

    Normally the first nvpair with a name takes effect. The value `#default` cancels all earlier nvpairs with that name,
    so that the next one takes effect instead.
    """
    by_name: dict[str, list[Element]] = {}
    for pair in holder.iterchildren("nvpair"):
        wanted = pair.get("id-ref")
        original = pair if wanted is None else _by_id(configuration, wanted)
        if original is not None:
            by_name.setdefault(original.get("name", ""), []).append(pair)
    for pairs in by_name.values():
        defaults = [place for place, pair in enumerate(pairs) if pair.get("value") == _DEFAULT]
        last = defaults[-1] if defaults else -1
        kept = min(last + 1, len(pairs) - 1)
        for place, pair in enumerate(pairs):
            if place != kept:
                holder.remove(pair)


# nodes, resources, fencing levels


def _change_nodes(configuration: Element) -> None:
    constraints = configuration.find("constraints")
    for node in configuration.iterfind("nodes/node[@type='ping']"):
        node.set("type", "member")
        uname = node.get("uname", "")
        ban = {"id": f"{PREFIX}ping-node-ban-{uname}", "rsc-pattern": ".*", "node": uname, "score": "-INFINITY"}
        assert constraints is not None, "a valid CIB must have a constraints section"
        constraints.append(new_element("rsc_location", **ban, **{"resource-discovery": "never"}))


def _change_resources(configuration: Element) -> None:
    for clone in list(configuration.iter("master")):
        clone.tag = "clone"
        identity = f"{PREFIX}promotable-legacy-{clone.get('id', '')}-meta_attributes"
        holder = new_element("meta_attributes", id=identity, score="INFINITY")
        holder.append(new_element("nvpair", id=f"{identity}-promotable", name="promotable", value="true"))
        clone.insert(0, holder)
    for container in configuration.iter("docker", "podman", "rkt"):
        number = container.attrib.pop("masters", None)
        if number is not None:
            container.set("promoted-max", number)


def _drop_high_levels(configuration: Element, told: UpgradeReports) -> None:
    for level in configuration.findall("fencing-topology/fencing-level"):
        index = level.get("index", "0")
        if int(index) > _LEVELS_MAX:
            told.lost(level, f"the fencing level is dropped: its index {index} exceeds the maximum of {_LEVELS_MAX}")
            remove_element(level)


# references


def _restore_referenced(configuration: Element, before: Element) -> None:
    """Repair `id-ref`s to elements that the upgrade removed.

    The first reference to each is replaced with a copy of the removed element.
    """
    known = {each.get("id") for each in configuration.iter("*")}
    for reference in list(configuration.iter("*")):
        wanted = reference.get("id-ref")
        if wanted is None or wanted in known or reference.tag == "operations":
            continue
        original = _by_id(before, wanted)
        if original is not None and original.tag == reference.tag:
            content = copy.deepcopy(original)
            replace_element(reference, content)
            known |= {each.get("id") for each in content.iter("*")}


def _repair_permissions(configuration: Element, told: UpgradeReports) -> None:
    """Rewrite the ACL permissions that refer to elements removed by the upgrade, so that they match nothing.

    The permissions are not deleted, because other permissions could then apply instead.
    """
    known = {each.get("id") for each in configuration.iter("*")}
    permissions = list(configuration.iter("acl_permission"))
    for permission in permissions:
        if (reference := permission.get("reference")) is not None and reference not in known:
            del permission.attrib["reference"]
            permission.set("xpath", "/*[false()]")
    with_path = [permission for permission in permissions if permission.get("xpath") is not None]
    if told.reports and with_path:
        told.lost(
            with_path[0],
            "the upgrade renamed or moved elements. Check that the XPath expressions in the ACLs still match",
        )


# In schema 4.0, a location constraint has at most one rule, and constraints have no lifetime.


def split_locations(configuration: Element, prefix: str, told: UpgradeReports) -> None:
    """Create one location constraint per rule, and convert lifetimes to rules. New ids start with `prefix`."""
    section = configuration.find("constraints")
    assert section is not None, "a valid CIB must have a constraints section"
    for constraint in list(elements(section)):
        if constraint.tag != "rsc_location":
            _drop_lifetime(constraint, told)
            continue
        parts = [constraint]
        if len(constraint.findall("rule")) > 1:
            parts = _split(constraint, prefix)
            _retarget_permissions(configuration, constraint.get("id", ""), [part.get("id", "") for part in parts])
            for part in parts:
                constraint.addprevious(part)
            section.remove(constraint)
        for part in parts:
            _lifetime_as_rule(part, prefix)


def _drop_lifetime(constraint: Element, told: UpgradeReports) -> None:
    for lifetime in constraint.findall("lifetime"):
        told.lost(
            constraint,
            "the lifetime is dropped, so the constraint always applies. Only location constraints can depend on time",
        )
        constraint.remove(lifetime)


def _split(location: Element, prefix: str) -> list[Element]:
    """Split a location constraint into one constraint per rule.

    The first new constraint contains the resource sets and the lifetime, and the others refer to them by `id-ref`.
    """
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
    """Return a new element that refers to `element` by `id-ref`.

    If `element` has no id, return a copy of it in which each child is replaced by such a reference.
    """
    name = str(element.tag)
    if (identity := element.get("id") or element.get("id-ref")) is not None:
        return new_element(name, **{"id-ref": identity})
    holder = new_element(name)
    holder.extend([_as_references(child) for child in elements(element)])
    return holder


def _retarget_permissions(configuration: Element, old: str, new: list[str]) -> None:
    """Make the ACL permissions for a location constraint apply to all constraints that it was split into."""
    any_of_them = " or ".join([f"@id = '{name}'" for name in new])
    for permission in configuration.iter("acl_permission"):
        if permission.get("reference") == old:
            del permission.attrib["reference"]
            permission.set("xpath", f"//*[{any_of_them}]")


def _lifetime_as_rule(location: Element, prefix: str) -> None:
    """Convert a location constraint's `lifetime` element into an ordinary rule.

    The new rule matches if the constraint's original condition and at least one lifetime rule match. The score is
    copied to the new rule, because only the outermost rule's score is used.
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
    """Return a rule, following its `id-ref` if it has one."""
    wanted = rule.get("id-ref")
    if wanted is None:
        return rule
    top = rule.getroottree().getroot()
    return next((each for each in top.iter("rule") if each.get("id") == wanted), rule)


# Schema 4.0 removes some kinds of resource. Their dependent objects are removed with them.


_GONE_CLASSES = frozenset({"nagios", "upstart"})
_REFERENCES = ("rsc", "with-rsc", "first", "then")


def remove_unsupported(configuration: Element, told: UpgradeReports) -> None:
    """Remove nagios, upstart and rkt resources, which schema 4.0 does not support."""
    gone: set[str] = set()
    for resource in [*configuration.iter("template"), *configuration.iter("primitive")]:
        standard = resource.get("class", "").lower()
        if standard in _GONE_CLASSES:
            told.lost(
                resource, f"the resource is dropped: the class {standard} is no longer supported. Use systemd or ocf"
            )
            _remove(resource, gone)
        elif resource.get("template") in gone:
            told.lost(
                resource, f"the resource is dropped because its template '{resource.get('template')}' was dropped"
            )
            _remove(resource, gone)
    for container in list(configuration.iter("rkt")):
        bundle = container.getparent()
        assert bundle is not None
        told.lost(bundle, "the bundle is dropped: rkt containers are no longer supported. Use podman or docker")
        _remove(bundle, gone)
    for group in [*configuration.iter("group"), *configuration.iter("clone")]:
        if group.find("primitive") is None and group.find("group") is None:
            told.lost(group, f"the {name_of(group)} is dropped because it has no members left")
            _remove(group, gone)
    if gone:
        _remove_constraints(configuration, gone)


def _remove(element: Element, gone: set[str]) -> None:
    gone |= {each.get("id", "") for each in element.iter("primitive", "template", "group", "clone", "bundle")}
    remove_element(element)


def _remove_constraints(configuration: Element, gone: set[str]) -> None:
    """Remove the constraints on removed resources.

    A constraint with resource sets is kept if any set still has members.
    """
    for reference in list(configuration.iter("resource_ref")):
        if reference.get("id") in gone:
            _drop(reference)
    empty = {each.get("id", "") for each in configuration.iter("resource_set") if _is_empty(each)}
    for holder in list(configuration.iter("resource_set")):
        if _is_empty(holder) or holder.get("id-ref") in empty:
            parent = holder.getparent()
            _drop(holder)
            if parent is not None and parent.find("resource_set") is None:
                _drop(parent)
    for constraint in list(configuration.iterfind("constraints/*")):
        if any(constraint.get(name) in gone for name in _REFERENCES):
            _drop(constraint)


def _is_empty(holder: Element) -> bool:
    return name_of(holder) == "resource_set" and holder.get("id-ref") is None and holder.find("resource_ref") is None


def _drop(element: Element) -> None:
    parent = element.getparent()
    if parent is not None:
        parent.remove(element)
