"""From pacemaker-3.10 to 4.0: what was deprecated for long gets its present form, or goes.

Elements that stand for another one go on doing so; where that one is removed, the first of them takes its place.
Source: what `cibadmin --upgrade` of Pacemaker 3.0 does.
"""

from __future__ import annotations

import copy

from cib.catalogue.former_names import CLUSTER_NAMES_OF_3
from cib.tree.xml import Element, elements, name_of, new_element, remove_element, replace_element
from cib.upgrade.constraints import spell_out_locations
from cib.upgrade.removals import remove_unsupported
from cib.upgrade.reports import UpgradeReports
from cib.values.reports import Report
from cib.values.scalars import ValueFormatError, parse_score

PREFIX = "pcmk__3_10_upgrade-"
"""What ids begin with that an upgrade makes."""
_SETS = frozenset({"cluster_property_set", "instance_attributes", "meta_attributes", "utilization"})
_FIRST_SET = "cib-bootstrap-options"
_GONE_META = {
    "resource": {"restart-type": "use the kind of an order (rsc_order) instead"},
    "op": {"can_fail": "use on-fail=ignore instead", "role_after_failure": "use on-fail=stop or demote instead"},
}
_DEFAULT = "#default"
_LEVELS_MAX = 9


def upgrade_to_4(root: Element) -> list[Report]:
    """Change a document in place; returns what was lost or means something else now."""
    configuration = root.find("configuration")
    assert configuration is not None, "a valid document has one"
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
            told.lost(date, "attribute 'moon' is dropped: phases of the moon are not told any more")
    spell_out_locations(configuration, PREFIX, told)
    remove_unsupported(configuration, told)
    _restore_referenced(configuration, before)
    _repair_permissions(configuration, told)
    return told.reports


def _write_out_named_pairs(configuration: Element) -> None:
    """A pair that stood for another one under a name of its own becomes one of its own."""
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
    """Sets stand last, and the one that counts most first among them."""
    holders = [child for child in elements(parent) if name_of(child) in _SETS]
    for holder in holders:
        parent.remove(holder)
    parent.extend(sorted(holders, key=_precedence))


def _precedence(holder: Element) -> tuple[bool, int]:
    original = holder
    if (wanted := holder.get("id-ref")) is not None:
        top = holder.getroottree().getroot()
        original = next((each for each in top.iter(name_of(holder)) if each.get("id") == wanted), holder)
    try:
        score = parse_score(original.get("score", "0"))
    except ValueFormatError:
        score = 0
    return original.get("id") != _FIRST_SET, -score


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
        told.lost(pair, f"option {name}={value} is dropped: stopped resources stay known to their nodes")
        holder.remove(pair)
    elif name == "stonith-action" and value == "poweroff":
        pair.set("value", "off")


def _drop_meta_attribute(holder: Element, pair: Element, place: str, told: UpgradeReports) -> None:
    name = pair.get("name", "")
    if name in _GONE_META[place]:
        told.lost(pair, f"{name}={pair.get('value', '')} is dropped: {_GONE_META[place][name]}")
        holder.remove(pair)


def _keep_one_of_each_name(configuration: Element, holder: Element) -> None:
    """Of several pairs of one name the one remains that counted: the first, or the first after the last #default."""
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
        assert constraints is not None, "a valid document has them"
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
            told.lost(level, f"it is dropped: its index is {index}, and levels are tried up to {_LEVELS_MAX} only")
            remove_element(level)


# references


def _restore_referenced(configuration: Element, before: Element) -> None:
    """Where something was removed that others stand for, let the first of them have its content."""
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
    """A permission for something that is gone is one for nothing: were it left out, another might count instead."""
    known = {each.get("id") for each in configuration.iter("*")}
    permissions = list(configuration.iter("acl_permission"))
    for permission in permissions:
        if (reference := permission.get("reference")) is not None and reference not in known:
            del permission.attrib["reference"]
            permission.set("xpath", "/*[false()]")
    with_path = [permission for permission in permissions if permission.get("xpath") is not None]
    if told.reports and with_path:
        told.lost(
            with_path[0], "things have changed their names and places: check what the paths of access lists match"
        )
