"""Convert obsolete options in crm lines to their current names and sections, as a CIB schema upgrade would."""

from __future__ import annotations

from cib.catalogue.legacy_option_names import CLUSTER_NAMES, DROPPED_CLUSTER_OPTIONS, FORMER_STACKS, TO_DEFAULTS
from cib.tree.elements import Tree
from cib.tree.schema_versions import is_legacy_schema
from cib.tree.xml import Element, children, clone, find_by_id, parent_of, shell_of, tag_of
from cib.upgrade.to_schema_3 import upgrade_to_3
from manage.configuration.editing.sections import configuration_in
from manage.configuration.language.object_types.cluster import DEFAULT_SET_IDS

_FAILURE_STICKINESS = "default-resource-failure-stickiness"


def upgrade_legacy_options(document: Tree, changed: Element | None = None) -> list[str]:
    """Convert the options that the current schema no longer allows, and return notices for the user.

    If `changed` is given, only that object is searched for them.
    """
    cib = document.root
    sets = _option_sets(cib) if changed is None else [changed] if changed.tag == "cluster_property_set" else []
    has_old = any(_is_old(pair.get("name", ""), pair.get("value", "")) for holder in sets for pair in children(holder))
    operations = (configuration_in(cib) if changed is None else changed).iter("op")
    if not has_old and not any("requires" in each.attrib for each in operations):
        return []
    if is_legacy_schema(cib.get("validate-with", "")):
        return []
    # The upgrade bypasses the journal, so run it on a copy.
    upgraded, configuration = shell_of(cib), clone(configuration_in(cib))
    upgraded.append(configuration)
    notices = _upgrade(upgraded)
    upgraded.remove(configuration)
    document.replace(configuration_in(cib), configuration)
    return notices


def _upgrade(cib: Element) -> list[str]:
    moved = [pair for holder in _option_sets(cib) for pair in children(holder) if pair.get("name") in TO_DEFAULTS]
    notices = [report.sentence() for report in upgrade_to_3(cib)]
    for pair in moved:
        holder = parent_of(pair)
        section = None if holder is None else parent_of(holder)
        if holder is not None and section is not None and (where := tag_of(section)) in DEFAULT_SET_IDS:
            _name_as_usual(cib, holder, DEFAULT_SET_IDS[where])
            notices.append(f"{pair.get('name')}={pair.get('value')} was moved from the cluster properties to {where}")
    return notices


def _option_sets(cib: Element) -> list[Element]:
    sections = [section for part in children(cib) for section in children(part) if section.tag == "crm_config"]
    return [holder for section in sections for holder in children(section)]


def _is_old(name: str, value: str) -> bool:
    return (
        name in CLUSTER_NAMES
        or name in TO_DEFAULTS
        or name in DROPPED_CLUSTER_OPTIONS
        or name.replace("_", "-") == _FAILURE_STICKINESS
        or (name == "cluster-infrastructure" and value in FORMER_STACKS)
    )


def _name_as_usual(cib: Element, holder: Element, usual: str) -> None:
    """Replace an attribute set's ID with the one that `crm` normally uses, if a schema upgrade generated the current
    ID.

    Nothing changes if the normal ID, `usual`, is already taken.
    """
    if holder.get("id", "").startswith("_2TO3_") and find_by_id(cib, usual) is None:
        holder.set("id", usual)
