"""The upgrade from schema 2.10 to 3.0, which renames and moves obsolete options.

Sets with an `id-ref` are expanded first, so that each is transformed for its own context. Copies that still equal their
original become references again. The result must match Pacemaker's, so the same settings are lost.

Source: the behaviour of `cibadmin --upgrade`.
"""

from __future__ import annotations

import copy
import shlex
from collections.abc import Iterator

from cib.catalogue.legacy_option_names import (
    CLUSTER_NAMES,
    DROPPED_CLUSTER_OPTIONS,
    FORMER_STACKS,
    ISOLATION,
    OPERATION_ATTRIBUTES,
    TO_DEFAULTS,
    fencing_parameter,
)
from cib.tree.xml import Element, elements, name_of, new_element, remove_element, replace_element
from cib.upgrade.upgrade_warnings import UpgradeReports
from cib.values.validation_reports import Report

_SETS = ("cluster_property_set", "instance_attributes", "meta_attributes")
_COPY, _INSIDE, _NEW = "_cibtr-2_", "__cibtr-2_", "_2TO3_"
_STICKINESS = ("resource-failure-stickiness", "resource_failure_stickiness")
_ONCE_PER_RESOURCE = ("start", "promote")
"""Operations whose `requires` becomes a meta attribute of the resource."""


def upgrade_to_3(root: Element) -> list[Report]:
    """Upgrade a document to schema 3.0 in place, and return reports about dropped or changed settings."""
    configuration = root.find("configuration")
    assert configuration is not None, "a valid CIB must have a configuration section"
    _expand_references(configuration)
    told = UpgradeReports()
    step = _Step(configuration, told)
    step.cluster_options()
    for node in configuration.iterfind("nodes/node[@type='normal']"):
        node.set("type", "member")
    for resource in list(configuration.iter("primitive", "template")):
        step.parameters(resource)
        step.meta_attributes(resource)
        step.operations(resource)
    for colocation in configuration.iterfind("constraints/rsc_colocation"):
        for name in ("score-attribute", "score-attribute-mangle"):
            if colocation.attrib.pop(name, None) is not None:
                told.lost(colocation, f"attribute '{name}' is dropped: it had no effect")
    _restore_references(configuration)
    return told.reports


def _expand_references(configuration: Element) -> None:
    """Replace each attribute set that has an `id-ref` with a copy of the referenced set, if both are of the
    same kind.
    """
    for holder in [each for each in configuration.iter(*_SETS) if each.get("id-ref") is not None]:
        wanted = holder.get("id-ref", "")
        originals = [each for each in configuration.iter(name_of(holder)) if each.get("id") == wanted]
        if len(originals) != 1:
            continue
        written = copy.deepcopy(originals[0])
        for inner in written.iterdescendants("*"):
            if (identity := inner.get("id")) is not None:
                inner.set("id", f"{_INSIDE}{wanted}__{identity}")
        written.set("id", _COPY + wanted)
        replace_element(holder, written)


def _restore_references(configuration: Element) -> None:
    """Restore the `id-ref`s that were replaced with copies of attribute sets at the start of the schema upgrade.

    A copy that now differs from the referenced set is kept.
    """
    for written in [each for each in configuration.iter(*_SETS) if each.get("id", "").startswith(_COPY)]:
        wanted = written.get("id", "").removeprefix(_COPY)
        originals = [each for each in configuration.iter(name_of(written)) if each.get("id") == wanted]
        if len(originals) == 1 and _content(originals[0]) == _content(written):
            replace_element(written, new_element(name_of(written), **{"id-ref": wanted}))


def _content(element: Element) -> tuple[object, ...]:
    """Return a comparable representation of an element that ignores ids."""
    attributes = sorted((str(name), str(value)) for name, value in element.attrib.items() if name != "id")
    return (name_of(element), attributes, [_content(child) for child in elements(element)])


def _remove_if_empty(holder: Element) -> None:
    if holder.find("nvpair") is None:
        remove_element(holder)


def _pairs(holder: Element) -> Iterator[tuple[Element, str, str]]:
    for pair in list(holder.iterchildren("nvpair")):
        if pair.get("id-ref") is None:
            yield pair, pair.get("name", ""), pair.get("value", "")


def _without_rule(holders: Iterator[Element]) -> list[Element]:
    return [holder for holder in holders if holder.find("rule") is None]


def _names(holders: list[Element]) -> set[str]:
    return {pair.get("name", "") for holder in holders for pair in holder.iterchildren("nvpair")}


class _Step:
    """Applies the schema 3.0 transformations to one configuration."""

    def __init__(self, configuration: Element, told: UpgradeReports) -> None:
        self._configuration = configuration
        self._defaults: dict[str, list[Element]] = {"op_defaults": [], "rsc_defaults": []}
        """The nvpairs to move into each defaults section."""
        self._told = told

    # cluster options

    def cluster_options(self) -> None:
        """Upgrade the cluster options: rename or drop obsolete ones, and move defaults to `rsc_defaults` and
        `op_defaults`.
        """
        for holder in list(self._configuration.iterfind("crm_config/cluster_property_set")):
            for pair, name, value in _pairs(holder):
                if name in CLUSTER_NAMES:
                    pair.set("name", CLUSTER_NAMES[name])
                elif name in TO_DEFAULTS or name.replace("_", "-") == "default-resource-failure-stickiness":
                    holder.remove(pair)
                    self._to_defaults(holder, pair, name, value)
                elif name in DROPPED_CLUSTER_OPTIONS or (name == "cluster-infrastructure" and value in FORMER_STACKS):
                    holder.remove(pair)
                    self._told.lost(pair, f"option {name}={value} is dropped: it has no effect any more")
            _remove_if_empty(holder)
        self._write_defaults()

    def _to_defaults(self, holder: Element, pair: Element, name: str, value: str) -> None:
        section, new_name = TO_DEFAULTS.get(name, ("rsc_defaults", "migration-threshold"))
        if name not in TO_DEFAULTS:
            if value != "-INFINITY":
                self._told.lost(
                    pair,
                    f"option {name}={value} is dropped: only the value -INFINITY can be converted (it "
                    "becomes migration-threshold=1)",
                )
                return
            pair.set("value", "1")
        if holder.find("rule") is not None:
            self._told.lost(
                pair,
                f"option {name}={value} is dropped because its attribute set has a rule. Set {new_name} "
                f"in {section} instead",
            )
            return
        defaults = self._configuration.find(section)
        holders = _without_rule(defaults.iterchildren("meta_attributes")) if defaults is not None else []
        if defaults is not None and (not holders or new_name in _names(holders[:1])):
            why = f"already sets {new_name}" if holders else "has no unconditional meta_attributes set"
            self._told.lost(
                pair,
                f"option {name}={value} is dropped because {section} {why}. To keep the value, run 'crm "
                f"configure {section} {new_name}={shlex.quote(pair.get('value', ''))}'",
            )
            return
        pair.set("name", new_name)
        self._defaults[section].append(pair)

    def _write_defaults(self) -> None:
        for section, pairs in self._defaults.items():
            defaults = self._configuration.find(section)
            if defaults is None and pairs:
                defaults = new_element(section)
                defaults.append(new_element("meta_attributes", id=f"{_NEW}-{section.replace('_', '-')}"))
                self._configuration.append(defaults)
            if defaults is not None and pairs:
                _without_rule(defaults.iterchildren("meta_attributes"))[0].extend(pairs)

    # resources

    def parameters(self, resource: Element) -> None:
        """Rename or drop obsolete fence device parameters."""
        for holder in list(resource.iterchildren("instance_attributes")):
            for pair, name, value in _pairs(holder):
                renamed = fencing_parameter(name, value)
                if renamed is None:
                    continue
                if renamed == ("", ""):
                    holder.remove(pair)
                    self._told.lost(pair, f"parameter {name}={value} is dropped: fence devices no longer support it")
                else:
                    pair.set("name", renamed[0])
                    if pair.get("value") is not None:
                        pair.set("value", renamed[1])
            _remove_if_empty(holder)

    def meta_attributes(self, resource: Element) -> None:
        """Upgrade a resource's obsolete meta attributes.

        A resource that uses the removed isolation feature is configured as stopped. A failure stickiness of -INFINITY
        becomes `migration-threshold=1`.
        """
        for holder in list(resource.iterchildren("meta_attributes")):
            first = True
            for pair, name, value in _pairs(holder):
                renamed = _meta_attribute(name, value)
                if renamed is None:
                    first = False
                    continue
                if name in ISOLATION:
                    self._told.lost(
                        pair, f"{name} is no longer supported, so the resource is stopped. Use a bundle instead"
                    )
                # In a set without a rule, a converted pair is kept only if it is the first.
                if renamed == ("", "") or (holder.find("rule") is None and not first):
                    holder.remove(pair)
                    if name not in ISOLATION:
                        self._told.lost(pair, f"{name}={value} is dropped")
                else:
                    pair.set("name", renamed[0])
                    pair.set("value", renamed[1])
                first = False
            _remove_if_empty(holder)

    def operations(self, resource: Element) -> None:
        """Move `requires` from operations to the resource, and misplaced operation parameters to meta attributes."""
        new: dict[str, Element] = {}
        for operation in resource.iterfind("operations/op"):
            for holder in list(operation.iterchildren("meta_attributes", "instance_attributes")):
                self._required_by_set(operation, holder, new)
            _to_operation_meta(operation)
            for holder in list(operation.iterchildren("meta_attributes", "instance_attributes")):
                _remove_if_empty(holder)
        for operation in resource.iterfind("operations/op"):
            self._required_by_attribute(resource, operation, new)
        if "requires" not in _names(_without_rule(resource.iterchildren("meta_attributes"))):
            resource.extend(new.values())

    def _required_by_attribute(self, resource: Element, operation: Element, new: dict[str, Element]) -> None:
        value = operation.attrib.pop("requires", None)
        if value is None:
            return
        if operation.get("name") not in _ONCE_PER_RESOURCE:
            self._told.lost(operation, f"requires={value} is dropped: it applies only to start and promote operations")
            return
        holder = new_element("meta_attributes", id=f"{_NEW}{resource.get('id', '')}-meta")
        identity = f"{_NEW}{operation.get('id', '')}-meta-requires"
        holder.append(new_element("nvpair", id=identity, name="requires", value=str(value)))
        new.clear()
        new[""] = holder

    def _required_by_set(self, operation: Element, holder: Element, new: dict[str, Element]) -> None:
        for pair, name, value in _pairs(holder):
            if name != "requires":
                continue
            holder.remove(pair)
            if operation.get("name") not in _ONCE_PER_RESOURCE:
                self._told.lost(pair, f"requires={value} is dropped: it applies only to start and promote operations")
            else:
                moved = _meta_set_like(holder, f"{_NEW}{holder.get('id', '')}")
                moved.append(pair)
                if moved.find("rule") is None:
                    new.clear()
                new[moved.get("id", "")] = moved


def _meta_set_like(holder: Element, identity: str) -> Element:
    """Return a new `meta_attributes` set with the same score and rule as `holder`."""
    new = new_element("meta_attributes", id=identity)
    if (score := holder.get("score")) is not None:
        new.set("score", score)
    new.extend([copy.deepcopy(rule) for rule in holder.iterchildren("rule")])
    return new


def _to_operation_meta(operation: Element) -> None:
    """Move an operation's misplaced instance attributes to its meta attributes.

    An attribute is dropped instead if a later, unconditional `instance_attributes` set also defines it.
    """
    holders = list(operation.iterchildren("instance_attributes"))
    moved: list[tuple[Element, list[Element]]] = []
    for place, holder in enumerate(holders):
        later = _names(_without_rule(iter(holders[place + 1 :])))
        misplaced = [(pair, name) for pair, name, _ in _pairs(holder) if name in OPERATION_ATTRIBUTES]
        moved.append((holder, [pair for pair, name in misplaced if name not in later]))
        for pair, _ in misplaced:
            holder.remove(pair)
    always = [pair for holder, pairs in moved if holder.find("rule") is None for pair in pairs]
    if always:
        present = _without_rule(operation.iterchildren("meta_attributes"))
        target = present[0] if present else new_element("meta_attributes", id=f"{_NEW}{operation.get('id', '')}-meta")
        if not present:
            operation.append(target)
        target.extend(always)
    for holder, pairs in moved:
        if pairs and holder.find("rule") is not None:
            target = _meta_set_like(holder, f"{_NEW}{holder.get('id', '')}")
            target.extend(pairs)
            operation.append(target)


def _meta_attribute(name: str, value: str) -> tuple[str, str] | None:
    """Return the (name, value) that replaces an obsolete meta attribute.

    Return empty strings if the attribute must be dropped, or None if it needs no change.
    """
    if name in ISOLATION:
        return "target-role", "Stopped"
    if name in _STICKINESS:
        return ("migration-threshold", "1") if value == "-INFINITY" else ("", "")
    return None
