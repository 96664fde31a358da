"""Finds settings that have no effect because they are misspelt, in the wrong place, or have an invalid value.

All reports are warnings, because any name is legal: agents and tools may read their own attributes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from cib.catalogue.operation_attributes import NO_DEFAULTS, OPERATION_BY_NAME
from cib.catalogue.option_definition import by_name
from cib.catalogue.resource_meta import CLONE_META, GROUP_META, META_BY_NAME
from cib.catalogue.setting_names import ALERT_NAMES, META_NAMES, OPERATION_NAMES, OPTION_NAMES, intended_name
from cib.catalogue.value_checks import problem
from cib.tree.nvpairs import BOOTSTRAP_OPTIONS
from cib.tree.xml import Element, name_of
from cib.values.validation_reports import Report
from ipc.tolerated_failures import TOLERATED_FAILURES

INEFFECTIVE = "setting.ineffective"

_CLONES = ("clone", "master", "bundle")
_RESOURCES = ("primitive", "template", "group", *_CLONES)
_CLONE_NAMES = by_name(CLONE_META).keys() - by_name(GROUP_META).keys()
_INSTANCE_LIMITS = ("clone-max", "promoted-max", "promoted-node-max")
"""The clone options that are never read from the clone's members."""
_NEVER_PARAMETERS = frozenset(name for name in META_BY_NAME if "-" in name and not name.startswith("remote-"))
"""The meta attributes whose names are too specific to be parameters of an agent."""
_UNLISTED_ON_FAIL = ("nothing", "migrate")
"""Obsolete values that the scheduler accepts in attribute sets, but the schema rejects on an operation."""


def check_ineffective_settings(root: Element) -> Iterator[Report]:
    """Yield the warnings for a `configuration` element or for one object in it."""
    for content in root.iter("meta_attributes", "instance_attributes", "cluster_property_set"):
        holder = content.getparent()
        # `cib.checks` reports every unknown name in the default property set.
        if holder is None or content.get("id") == BOOTSTRAP_OPTIONS:
            continue
        if (check := _CHECKS.get((name_of(holder), name_of(content)))) is None:
            continue
        for pair in content.iterchildren("nvpair"):
            name = pair.get("name", "")
            if name and name != TOLERATED_FAILURES and (why := check(name, pair.get("value", ""), holder)):
                yield _report(pair, f"the cluster ignores '{name}' in {_described(holder)}{why}")
    for operation in root.iterfind(".//op[@start-delay]"):
        if why := _invalid_value("start-delay", operation.get("start-delay", "")):
            yield _report(operation, f"the cluster ignores 'start-delay' in {_described(operation)}{why}")


def proper_place(name: str) -> str:
    """Return the end of a message that explains where a known setting belongs, or "" for any other name."""
    if name in META_BY_NAME and not META_BY_NAME[name].ignored:
        return "; set this meta attribute after 'meta' or in rsc_defaults"
    if name in OPERATION_BY_NAME:
        return "; set this attribute directly after 'op NAME'"
    return "; set this cluster option with 'crm configure property'" if name in OPTION_NAMES else ""


def _report(element: Element, text: str) -> Report:
    return Report(INEFFECTIVE, "warning", text, name_of(element), element.get("id", ""), element.sourceline or 0)


def _described(holder: Element) -> str:
    if holder.tag == "op":
        resource = next(holder.iterancestors(*_RESOURCES), holder)
        return f"the {holder.get('name')} operation of '{resource.get('id')}'"
    return f"{name_of(holder)} '{holder.get('id')}'" if holder.get("id") else name_of(holder)


# Each check returns the end of the warning, or "" if the setting is effective or custom.


def _misspelt(name: str, known: frozenset[str]) -> str:
    return f"; did you mean '{meant}'?" if (meant := intended_name(name, known)) else ""


def _resource_meta(name: str, _value: str, holder: Element) -> str:
    if name == "restart-type":
        return "; use the 'kind' attribute of an order constraint instead of this obsolete attribute"
    if name not in META_NAMES:
        return _misspelt(name, META_NAMES) or proper_place(name)
    if name in _CLONE_NAMES and holder.tag in ("primitive", "group"):
        is_cloned = next(holder.iterancestors(*_CLONES), None) is not None
        if not is_cloned or META_BY_NAME[name].name in _INSTANCE_LIMITS:
            return "; set this meta attribute on a clone"
    return ""


def _resource_parameter(name: str, _value: str, _holder: Element) -> str:
    meant = name.replace("_", "-")
    return f"; did you mean 'meta {meant}'?" if meant in _NEVER_PARAMETERS else ""


def _operation_meta(name: str, value: str, holder: Element) -> str:
    if name not in OPERATION_BY_NAME:
        return _misspelt(name, OPERATION_NAMES) or proper_place(name)
    if holder.tag == "op":
        return proper_place(name) if name in NO_DEFAULTS else _invalid_value(name, value)
    # `cib.checks` reports invalid durations in op_defaults.
    return "" if OPERATION_BY_NAME[name].kind == "duration" else _invalid_value(name, value)


def _operation_parameter(name: str, value: str, operation: Element) -> str:
    why = proper_place(name) if name in OPERATION_BY_NAME else _misspelt(name, OPERATION_NAMES)
    why = why or _resource_parameter(name, value, operation)
    parameters = operation.iterfind("../../instance_attributes/nvpair")
    # An operation may override a parameter of its resource, and agents have parameters such as `timeout`.
    return why if why and all(each.get("name") != name for each in parameters) else ""


def _invalid_value(name: str, value: str) -> str:
    if value == "#default" or (name == "on-fail" and value.lower() in _UNLISTED_ON_FAIL):
        return ""
    expected = problem(OPERATION_BY_NAME[name], value)
    return f": the value is '{value}', expected {expected}" if expected else ""


def _alert_meta(name: str, _value: str, _holder: Element) -> str:
    return _misspelt(name, ALERT_NAMES)


def _property(name: str, _value: str, _holder: Element) -> str:
    return _misspelt(name, OPTION_NAMES)


_CHECKS: dict[tuple[str, str], Callable[[str, str, Element], str]] = {
    **{(tag, "meta_attributes"): _resource_meta for tag in (*_RESOURCES, "rsc_defaults")},
    **{(tag, "instance_attributes"): _resource_parameter for tag in _RESOURCES},
    ("op", "meta_attributes"): _operation_meta,
    ("op_defaults", "meta_attributes"): _operation_meta,
    ("op", "instance_attributes"): _operation_parameter,
    ("alert", "meta_attributes"): _alert_meta,
    ("recipient", "meta_attributes"): _alert_meta,
    ("crm_config", "cluster_property_set"): _property,
}
"""The check for each kind of attribute set, by the tags of its parent and of the set."""
