"""Determines from the configuration which units and disks only the cluster may start or mount on each node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import UTC
from functools import cache, cached_property

from cib.configuration import cluster_options, node_id, nodes, remote_nodes
from cib.document import Document
from cib.tree.rules import parse_rule
from cib.tree.xml import Element
from cib.typed_views.status_view import remote_state
from cib.typed_views.transient_node_attributes import transient_values
from cib.values.regex_matcher import posix_pattern
from cib.values.regex_parser import PatternError
from cib.values.rules import RuleContext, passes
from cib.values.scalars import is_false, is_true, leading_integer
from crmd.recorded.configured_primitives import Primitive, filesystems, primitives
from lrmd.systemd.guard_list import GuardedDisk, GuardedUnit, GuardList
from lrmd.systemd.resource_units import UNIT_CLASSES, units_to_guard
from pengine.document.id_references import References
from pengine.document.nvset_parser import SetReader


class GuardPlan:
    """The start guards for one version of the configuration. `wall` is the Unix time at which rules are evaluated."""

    def __init__(self, document: Document, wall: int) -> None:
        self._version = document.version.configuration
        self._document = document
        self._wall = wall
        self._attributes = {each.uname: each.attributes for each in nodes(document)}
        self._units_of = cache(units_to_guard)
        services = primitives(document, lambda standard, kind: bool(self._units_of(standard, kind)))
        self._services = [each for each in services if self._needs_guard(each)]
        self._disks = filesystems(document)
        self._lists: dict[tuple[frozenset[str], bool], GuardList] = {}
        self._unprobed: dict[str, frozenset[str]] = {}

    @property
    def is_empty(self) -> bool:
        return not self._services and not self._disks

    def is_for(self, document: Document) -> bool:
        """Return whether the plan was made from this document, and its configuration has not changed since."""
        return document is self._document and document.version.configuration == self._version

    def for_node(self, node: str) -> GuardList:
        """Return a node's guards. Equal lists are the same object."""
        if self.is_empty:
            return GuardList()
        if node not in self._unprobed:
            self._unprobed[node] = self._not_probed_on(node)
        key = self._unprobed[node], self._is_in_maintenance(node)
        if key not in self._lists:
            self._lists[key] = self._list(*key)
        return self._lists[key]

    def _list(self, unprobed: frozenset[str], in_maintenance: bool) -> GuardList:
        units = (
            GuardedUnit(name, each.standard == "systemd", in_maintenance or _is_left_to_administrator(each))
            for each in self._services
            if each.id not in unprobed
            for name in self._units_of(each.standard, each.type)
        )
        disks = (
            GuardedDisk(each.parameters.get("device", ""), each.parameters.get("directory", ""))
            for each in self._disks
            if each.id not in unprobed
        )
        return GuardList(tuple(dict.fromkeys(units)), tuple(dict.fromkeys(disks)))

    def _is_in_maintenance(self, node: str) -> bool:
        document = self._document
        attributes = transient_values(document, node_id(document, node)) | self._attributes.get(node, {})
        remote = remote_state(document, node)
        if is_true(attributes.get("maintenance")) or (remote is not None and remote.in_maintenance):
            return True
        return cluster_options(document).maintenance_mode

    def _needs_guard(self, service: Primitive) -> bool:
        """Return False for an unmanaged service, and for a cloned unit that may run on every node at any time."""
        if is_false(service.meta.get("is-managed")):
            return service.standard == "systemd" and service.type.endswith("mount")  # A second mount corrupts data.
        if service.standard not in UNIT_CLASSES or not service.is_cloned:
            return True
        limit = leading_integer(service.meta.get("clone-max"))
        if limit is not None and limit < len(self._attributes):
            return True
        follows_member = next(service.element.itersiblings("primitive", preceding=True), None) is not None
        return follows_member or not self._ordered_later.isdisjoint(service.lineage)

    @cached_property
    def _ordered_later(self) -> set[str]:
        """The resources that an order constraint starts after another resource."""
        orders = self._document.root.iterfind("configuration/constraints/rsc_order")
        return {name for each in orders for name in self._with_tagged([each.get("then", ""), *_in_sets(each)[1:]])}

    def _with_tagged(self, names: list[str]) -> Iterator[str]:
        tags = self._document.section("tags")
        for name in names:
            tag = self._document.child(tags, "tag", name) if tags is not None else None
            yield from [name] if tag is None else (each.get("id", "") for each in tag.iterchildren("obj_ref"))

    # With `resource-discovery`, the cluster ignores a resource on a node, which may then run the unit for itself.

    def _not_probed_on(self, node: str) -> frozenset[str]:
        never: set[str] = set()
        exclusive: set[str] = set()
        allowed: set[str] = set()
        for location, names in self._discovery_limits:
            applies = self._applies(location, node)
            if location.get("resource-discovery") == "exclusive":
                exclusive |= names
                allowed |= names if applies else set()
            elif applies:
                never |= names
        return frozenset(never | (exclusive - allowed))

    @cached_property
    def _discovery_limits(self) -> list[tuple[Element, set[str]]]:
        """The location constraints that limit probes, each with the primitives that it concerns."""
        holders: dict[str, list[str]] = {}
        tops: dict[str, list[str]] = {}
        for each in (*self._services, *self._disks):
            tops.setdefault(each.lineage[-1], []).append(each.id)
            for name in each.lineage:
                holders.setdefault(name, []).append(each.id)
        found = []
        for location in self._document.root.iterfind("configuration/constraints/rsc_location[@resource-discovery]"):
            named = [*self._with_tagged([location.get("rsc", ""), *_in_sets(location)])]
            if pattern := location.get("rsc-pattern"):
                with suppress(PatternError):
                    expression = posix_pattern(pattern.removeprefix("!"))
                    named += [name for name in tops if expression.is_in(name) != pattern.startswith("!")]
            if location.get("resource-discovery") in ("never", "exclusive"):
                found.append((location, {each for name in named for each in holders.get(name, ())}))
        return found

    def _applies(self, location: Element, node: str) -> bool:
        if (named := location.get("node")) is not None:
            return named.lower() == node.lower()
        context, reader = RuleContext(self._wall, self._rule_attributes(node)), self._reader
        rules = (parse_rule(reader.resolve(each), UTC, reader.resolve) for each in location.iterchildren("rule"))
        return any(passes(each, context) for each in rules)

    def _rule_attributes(self, node: str) -> Mapping[str, str]:
        kind = self._remote_kinds.get(node, "cluster")
        return {**self._attributes.get(node, {}), "#uname": node, "#id": node_id(self._document, node), "#kind": kind}

    @cached_property
    def _remote_kinds(self) -> dict[str, str]:
        return {name: "container" if each.launcher else "remote" for name, each in remote_nodes(self._document).items()}

    @cached_property
    def _reader(self) -> SetReader:
        return SetReader(References(self._document.root, None), UTC)


def _is_left_to_administrator(service: Primitive) -> bool:
    """Return whether a resource is in maintenance, or is a stopped clone of a server such as a replicated database.

    Each node has its own copy of such a server's data, and tools such as pg_upgradecluster start the unit.
    """
    is_stopped_server = service.standard == "ocf" and service.is_cloned and service.is_disabled
    return is_stopped_server or is_true(service.meta.get("maintenance"))


def _in_sets(constraint: Element) -> list[str]:
    return [each.get("id", "") for each in constraint.iter("resource_ref")]
