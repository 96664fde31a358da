"""Warns a user who sets an option that Pacekeeper accepts but ignores. Such options are not health problems."""

from __future__ import annotations

from collections.abc import Iterator

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.operation_attributes import NO_DEFAULTS
from cib.catalogue.resource_meta import META_BY_NAME
from cib.tree.xml import Element
from cib.values.validation_reports import Report

_OF_CLUSTER = {name: option.ignored for name, option in OPTION_BY_NAME.items()}
_OF_RESOURCES = {name: meta.ignored for name, meta in META_BY_NAME.items()}
_OF_OPERATIONS = dict.fromkeys(NO_DEFAULTS, "set this attribute on each operation instead of in op_defaults")
_PLACES = (
    ("crm_config/cluster_property_set", _OF_CLUSTER),
    ("resources//meta_attributes", _OF_RESOURCES),
    ("rsc_defaults/meta_attributes", _OF_RESOURCES),
    ("op_defaults/meta_attributes", _OF_OPERATIONS),
)


def check_ignored_settings(root: Element) -> Iterator[Report]:
    """Yield a warning for each ignored setting in a `cib` element."""
    for place, reasons in _PLACES:
        for pair in root.iterfind(f"configuration/{place}/nvpair"):
            name = pair.get("name", "")
            if why := reasons.get(name):
                text = f"{name} is accepted but has no effect: {why}"
                yield Report("setting.ignored", "warning", text, "nvpair", pair.get("id", ""))
    for pair in root.iterfind("configuration/crm_config/cluster_property_set[rule]/nvpair[@name='enable-acl']"):
        text = "enable-acl in a set with a rule is ignored until a node has joined the DC. Set it without a rule"
        yield Report("setting.ignored", "warning", text, "nvpair", pair.get("id", ""))
