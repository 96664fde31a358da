"""Carry the values that a file or an earlier version does not control into the new configuration."""

from __future__ import annotations

from functools import cached_property
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from cib.editing.replication_records import restore_records, stored_records
from cib.tree.nvpairs import BOOTSTRAP_OPTIONS, values_of
from cib.tree.xml import Element, clone, ids_in, shell_of, tag_of
from ipc.access.secret_masking import PATTERNS, shown
from manage.configuration.editing.attribute_precedence import has_rule
from manage.configuration.editing.object_comparison import are_equivalent, significant_ids
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.sections import resource_default_names, section_for
from manage.configuration.editing.temporary_marks import is_inherited
from manage.configuration.editing.value_owners import (
    CERTIFICATE,
    PROPERTIES,
    Holder,
    OwnedValue,
    Owner,
    holders_of,
    owned_constraints,
    owned_values,
)
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.xml_building import Context
from manage.resources.operations.move_constraints import node_of


class OperatorState(Struct, frozen=True):
    """A setting, such as standby, that was made in the running cluster rather than by `crm configure apply`."""

    kind: Literal["setting", "secret", "move", "attribute"]
    """`setting` is maintenance, standby or a target role. `attribute` is a node attribute or custom property."""
    object: str
    """The resource or node, or `crm_config` or `rsc_defaults`."""
    name: str
    """The name of the attribute or parameter, or the ID of the move or ban constraint."""
    value: str
    """The value, or the node of a move or ban."""

    @property
    def text(self) -> str:
        """A description of the setting for use in messages, such as `standby=on of n1`."""
        if self.kind == "secret":
            return f"the secret {self.name} of {self.object}"
        if self.kind == "move":
            return f"the constraint {self.name} of {self.object}"
        return f"{self.name}={self.value} of {'the cluster' if self.object == PROPERTIES[0] else self.object}"


def keep_cluster_state(current: Element, new: WorkingCopy) -> list[str]:
    """Give a restored configuration the values that the cluster and its agents maintain in the `current` one.

    An outdated promotion score or DRBD constraint would let the cluster promote outdated data. Return warnings about
    the values that were not restored or could not be kept.
    """
    values = UndeclaredValues(current, new)
    values.keep_cluster_state()
    return [*values.warnings, *(f"this change removes {state.text}" for state in values.lost)]


class UndeclaredValues:
    """Preserves run-time values, such as standby or agent state, when a file replaces the configuration.

    The values are copied from the current configuration, `old`, into the file's configuration, `new`.
    """

    def __init__(self, old: Element, new: WorkingCopy, obscure: tuple[str, ...] = PATTERNS) -> None:
        self._obscure = obscure
        self._old, self._new, self._document = old, new, new.document
        self._values = list(owned_values(old, new.root))
        self._holders = holders_of(new.root)
        self.kept: list[OperatorState] = []
        self.lost: list[OperatorState] = []
        """The operator state that the new configuration removes or overrides."""
        self.expired: list[OperatorState] = []
        """The part of `lost` that a resource had inherited from a former parent, and that ends in a new parent."""
        self.ignored: list[str] = []
        """The file's values that were ignored because the cluster maintains them."""

    @property
    def warnings(self) -> list[str]:
        """A message for each value in `ignored`."""
        return [f"{text} is not restored, because the cluster maintains this value" for text in self.ignored]

    def keep_cluster_state(self, *, registers_nodes: bool = False) -> None:
        """Replace the new configuration's copies of cluster and agent state with the current state.

        With `registers_nodes`, a remote node that the current configuration lacks keeps its certificate.
        """
        restore_records(self._document, stored_records(self._old))
        self._update_outdated_values(registers_nodes)
        present = {(each.key, each.value) for each in owned_values(self._new.root, self._old)}
        for each in self._values:
            if each.owner is Owner.CLUSTER and (each.key, each.value) not in present:
                self._keep_node(each.holder)
                self._copy(each, each.holder)
        self._keep_cluster_constraints()

    def keep_for_load(self, *, is_update: bool) -> None:
        """Preserve the values that the cluster maintains itself when `crm configure load` changes the configuration.

        Settings that an administrator made, such as standby, are not preserved. They are listed in `lost`. An update
        can add a remote node.
        """
        self.keep_cluster_state(registers_nodes=is_update)
        for each, declared in [(each, self._declared(each.holder, each)) for each in self._values]:
            if each.owner is Owner.AUTOMATIC and declared is None:
                self._copy(each, each.holder)
            elif each.owner in (Owner.OPERATOR, Owner.SECRET) and declared != each.value and not each.is_applied:
                self._report(self.lost, each)
        self._keep_moves(discard=True)

    def keep_for_apply(self, *, discard: bool) -> None:
        """Copy the current run-time values into the configuration that `crm configure apply` will write.

        Values that the cluster maintains itself are always kept. Other run-time values are kept unless the file sets
        them. If `discard` is true, maintenance, standby, target roles and move constraints are dropped.
        """
        restore_records(self._document, {})  # The current records are copied below.
        undeclared = [each for each in self._values if not each.is_applied or each.owner is Owner.CLUSTER]
        self._prepare_declared({(each.key, each.value) for each in undeclared})
        # Decide before copying, so that a copied value is not mistaken for a declared one.
        for each, holders in [(each, self._destinations(each, discard=discard)) for each in undeclared]:
            for holder in holders:
                if holder == each.holder or self._declared(holder, each) != each.value:
                    self._copy(each, holder)
                    self._report(self.kept, each, holder)
        self._keep_cluster_constraints()
        self._keep_moves(discard=discard)

    def _update_outdated_values(self, registers_nodes: bool) -> None:
        """Update or remove the cluster's and agents' values that differ from the current ones.

        A configuration without resources is new or was erased, so it accepts the values that it lacks.
        """
        current = {(each.key, each.value) for each in self._values}
        of_cluster = {each.key: each for each in self._values if each.owner is Owner.CLUSTER}
        has_resources, current_ids = self._old.find("resources/*") is not None, ids_in(self._old)
        known = holders_of(self._old)
        for each in list(owned_values(self._new.root, self._old)):
            if registers_nodes and each.name == CERTIFICATE and each.holder not in known:
                continue
            is_state = each.key in of_cluster or (each.owner is Owner.CLUSTER and has_resources)
            if is_state and (each.key, each.value) not in current:
                self.ignored.append(_state_of(each, each.holder, self._obscure).text)
                if (newer := of_cluster.get(each.key)) and newer.pair.get("id") == each.pair.get("id"):
                    self._document.set_attribute(each.pair, "value", newer.value)
                    continue
                self._document.remove(each.pair)
                set_id = each.attribute_set.get("id")
                if not len(each.attribute_set) and set_id not in current_ids and set_id not in self._significant:
                    self._document.remove(each.attribute_set)

    def _keep_node(self, holder: Holder) -> None:
        """Add a current node that the new configuration lacks, unless another node has its ID there."""
        if holder[0] == "node" and holder not in self._holders:
            node, section = shell_of(holders_of(self._old)[holder]), section_for(self._document, "node")
            if all(each.get("id") != node.get("id") for each in section):
                self._holders[holder] = self._document.add(section, "node", dict(node.items()))

    def _prepare_declared(self, undeclared: set[tuple[tuple[Holder, str, str], str]]) -> None:
        """Prepare the file's configuration before the current run-time values are copied into it.

        Values that the cluster maintains itself are removed from it. Values that the file introduces get an ID that
        identifies them as written by `apply`.
        """
        of_cluster = {each.key for each in self._values if each.owner is Owner.CLUSTER}
        for each in list(owned_values(self._new.root, self._old)):
            is_new = (each.key, each.value) not in undeclared
            # Other programs address the standard cluster options by their usual IDs.
            is_option = each.holder == PROPERTIES and each.owner is not Owner.UNKNOWN
            has_fixed_id = is_option or each.pair.get("id") in self._significant
            if each.owner is Owner.CLUSTER or each.key in of_cluster:
                self._document.remove(each.pair)
                self.ignored += [_state_of(each, each.holder, self._obscure).text] if is_new else []
            elif not has_fixed_id and each.plain_id:
                self._document.set_attribute(each.pair, "id", each.applied_id if is_new else each.plain_id)
        for constraint in _constraints(self._new.root, Owner.CLUSTER).values():
            self._document.remove(constraint)

    def _destinations(self, value: OwnedValue, *, discard: bool) -> list[Holder]:
        """Return the resources, nodes or option sections of the new configuration to which a current value must be
        copied.

        If the new configuration drops or overrides the value, add it to `lost`.
        """
        if value.owner is Owner.INITIAL:
            # A kept default would take precedence over a value that the file sets under a rule.
            return [] if value.name in resource_default_names(self._new.root) else [value.holder]
        declared = self._declared(value.holder, value)
        if declared == value.value:
            return []
        if declared is not None or (discard and value.owner is Owner.OPERATOR):
            self._report(self.lost, value)
            return []
        kind, name = value.holder
        found = [value.holder] if value.holder in self._holders or not name else []
        if value.owner is Owner.SECRET and self._nesting.members(name) and not self._old_nesting.members(name):
            found = []  # The name now belongs to a group or clone, whose members have no such secret file.
        if kind == "resource" and value.is_neutral:
            # An earlier `resource start` of a member must not defeat the file's value for its group.
            if self._is_contradicted(self._nesting.containers(name), value):
                return []
            if self._declared(("rsc_defaults", ""), value) not in (None, value.value):
                self.kept += [_state_of(value, each, self._obscure) for each in found]
            return found
        if kind == "resource" and value.owner is Owner.OPERATOR:
            if is_inherited(value.pair) and self._nesting.has_new_parent(name, self._old_nesting):
                found = []
                self._report(self.expired, value)
            found += [("resource", each) for each in self._departed_members(value)]
            if self._is_contradicted((*self._nesting.members(name), *self._nesting.primitives(name)), value):
                self._report(self.lost, value)
        if not found:
            self._report(self.lost, value)
        return found

    def _departed_members(self, value: OwnedValue) -> list[str]:
        """Return the primitives that would lose an inherited value because they leave the group or clone that sets it.

        This also happens when the group or clone is renamed. Values that the file overrides are added to `lost`.
        """
        found = []
        for name in self._departed(value.holder[1]):
            path = (*self._old_nesting.containers(name), name)
            nearer = [self._old_nesting[each] for each in path[path.index(value.holder[1]) + 1 :]]
            if value.name in values_of(nearer, "meta_attributes"):
                continue
            if self._is_contradicted((*self._nesting.containers(name), name), value):
                self._report(self.lost, value, ("resource", name))
            else:
                found.append(name)
        return found

    def _departed(self, parent: str) -> list[str]:
        """Return the primitives that leave a group, clone or bundle but remain in the configuration."""
        return [
            name
            for name in self._old_nesting.primitives(parent)
            if name in self._nesting and parent not in (*self._nesting.containers(name), name)
        ]

    def _is_contradicted(self, resources: tuple[str, ...], value: OwnedValue) -> bool:
        return any(self._declared(("resource", name), value) not in (None, value.value) for name in resources)

    def _declared(self, holder: Holder, value: OwnedValue) -> str | None:
        """Return the value that the new configuration gives to a setting, ignoring values that depend on a rule.

        `value` identifies the setting. `holder` is the resource, node or option section to look in.
        """
        if holder not in self._holders:
            return None
        return values_of([self._holders[holder]], tag_of(value.attribute_set), BOOTSTRAP_OPTIONS).get(value.name)

    def _copy(self, value: OwnedValue, holder: Holder) -> None:
        """Copy a current value to a resource, node or option section (`holder`) of the new configuration.

        IDs are preserved, because drills and agents find their values by ID.
        """
        if not holder[1]:
            self._holders[holder] = section_for(self._document, "", holder[0])
        if (element := self._holders.get(holder)) is None:
            return
        tag, source, is_own = tag_of(value.attribute_set), value.attribute_set, holder == value.holder
        set_id = source.get("id", "") if is_own else f"{holder[1]}-{tag}"
        target = next((each for each in element.iterchildren(tag) if each.get("id") == set_id), None)
        if target is None or has_rule(target):
            target = self._document.add(element, tag, {**dict(source.items()), "id": self._free_id(set_id)})
        pair_id = value.pair.get("id", "") if is_own else f"{set_id}-{value.name}"
        self._document.add(target, "nvpair", {**dict(value.pair.items()), "id": self._free_id(pair_id)})

    def _keep_cluster_constraints(self) -> None:
        """Make the constraints of DRBD and of rolling restarts equal to the current ones.

        A deleted resource that is restored keeps its earlier constraint, because no newer information exists.
        """
        current, declared = _constraints(self._old, Owner.CLUSTER), _constraints(self._new.root, Owner.CLUSTER)
        for name, constraint in declared.items():
            if name not in current and _counterpart(constraint.get("rsc", ""), self._nesting, self._old_nesting):
                self.ignored.append(_constraint_state(constraint).text)
                self._document.remove(constraint)
        for name, constraint in current.items():
            resource = _counterpart(constraint.get("rsc", ""), self._old_nesting, self._nesting)
            if not resource:
                self.lost += [] if name in declared else [_constraint_state(constraint)]
                continue
            kept = clone(constraint)
            kept.set("rsc", resource)
            if name not in declared:
                self._document.insert(section_for(self._document, "rsc_location"), kept)
            elif not are_equivalent(kept, declared[name], frozenset()):
                self._document.replace(declared[name], kept)
            if resource != constraint.get("rsc"):
                self._new.notices.append(f"the constraint {name} now applies to {resource}")

    def _keep_moves(self, *, discard: bool) -> None:
        declared = _constraints(self._new.root, Owner.OPERATOR)
        for name, constraint in _constraints(self._old, Owner.OPERATOR).items():
            state = _constraint_state(constraint)
            if name in declared:
                self.lost += [state] if node_of(declared[name]) != state.value else []
            elif not discard and state.object in self._nesting:
                kept = clone(constraint)
                kept.set("rsc", self._nesting.constraint_target(state.object))
                self._document.insert(section_for(self._document, "rsc_location"), kept)
                self.kept.append(state)
                self.lost += [replace(state, object=member) for member in self._departed(state.object)]
            else:
                self.lost.append(state)

    def _report(self, states: list[OperatorState], value: OwnedValue, holder: Holder | None = None) -> None:
        if value.owner not in (Owner.CLUSTER, Owner.AUTOMATIC) and not value.is_neutral:
            states.append(_state_of(value, holder or value.holder, self._obscure))

    def _free_id(self, wanted: str) -> str:
        self._ids.given.add(found := self._ids.free_id(wanted))
        return found

    @cached_property
    def _ids(self) -> Context:
        return Context(self._new.root, ids_in(self._new.root).__contains__)

    @cached_property
    def _significant(self) -> frozenset[str]:
        return significant_ids(self._new.root)

    @cached_property
    def _nesting(self) -> Nesting:
        return Nesting.of(self._new.root)

    @cached_property
    def _old_nesting(self) -> Nesting:
        return Nesting.of(self._old)


def _constraints(configuration: Element, owner: Owner) -> dict[str, Element]:
    return {each.get("id", ""): each for each, found in owned_constraints(configuration).items() if found is owner}


def _counterpart(resource: str, source: Nesting, target: Nesting) -> str:
    """Return the name under which `target` has a resource of `source`, even if its clone was renamed, or ""."""
    names = (resource, *source.primitives(resource))
    return next((target.constraint_target(name) for name in names if name in target), "")


def _constraint_state(constraint: Element) -> OperatorState:
    return OperatorState("move", constraint.get("rsc", ""), constraint.get("id", ""), node_of(constraint))


def _state_of(value: OwnedValue, holder: Holder, obscure: tuple[str, ...]) -> OperatorState:
    return OperatorState(
        "secret" if value.owner is Owner.SECRET else "setting" if value.owner is Owner.OPERATOR else "attribute",
        holder[1] or holder[0],
        value.name,
        shown(value.name, value.value, obscure),
    )
