"""Combines the comparisons of files and machines into the differences of one primitive between two nodes. Pure."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping

from msgspec import Struct

from manage.health.failover_readiness.node_facts import ResourceFacts
from manage.resources.service_files.differences import Difference, compare, fingerprint
from manage.resources.service_files.items import Examined, Item, Machine, NodeStates
from manage.resources.service_files.machine_differences import compare_machines
from manage.resources.service_files.path_rules import is_excluded


class Setups(Struct, frozen=True):
    """The nodes' reports about the listed items and about their machines."""

    files: NodeStates = {}
    machines: Mapping[str, Machine] = {}
    """A node of release 1.2 is omitted."""
    references: Mapping[str, str] = {}
    """For each primitive whose active node was not ready for it, a node that was, or "" if none is online."""
    starts: Mapping[tuple[str, str], int] = {}
    """The time of each primitive's last start on each node. It is empty if all nodes are equal and ready."""

    def differences(
        self,
        resource: str,
        source: tuple[str, ResourceFacts],
        target: tuple[str, ResourceFacts],
        *,
        shares_files: bool,
        with_accepted: bool = False,
    ) -> list[Difference]:
        """Return how the `target` node differs from the `source` node, which has listed the primitive's needs."""
        (active, uses), (node, facts) = source, target
        states = self.files.get(active, {}), self.files.get(node, {})
        found = compare(uses.items, active, *states, shares_files=shares_files)
        judged = (self._with_history(each, resource, active, node) for each in found)
        found = [each for each in judged if not (each.is_harmless and each.change == "extra")]
        if resource not in self.machines.get(node, Machine()).changed:
            # A server that starts as root, such as nginx, may set the owners of its directories at its first start.
            found = [
                each for each in found if each.item.kind != "data" or each.item.user or each.name == each.item.name
            ]
        more = list(_extra_drop_ins(uses, facts, active))
        if active in self.machines and node in self.machines and is_real_service(uses):
            more += compare_machines(resource, uses, active, self.machines[active], self.machines[node])
        known = {(each.item.kind == "user", each.name) for each in found}
        found += (each for each in more if (each.aspect == "user", each.name) not in known)
        machines = (self.machines.get(each, Machine()) for each in (active, node))
        accepted = () if with_accepted else {one for each in machines for one in each.accepted.get(resource, ())}
        return [each for each in found if each.change == "not-checked" or each.fingerprint not in accepted]

    def _with_history(self, difference: Difference, resource: str, active: str, node: str) -> Difference:
        """Mark a file that was changed while the service ran on `node`, but had not been copied when it left."""
        took_over_at = self.starts.get((resource, active), 0)
        if (resource, node) not in self.starts or not 0 < difference.modified <= took_over_at:
            return difference
        if self.files[node][difference.item].states[os.fsencode(difference.name)].changed > took_over_at:
            return difference  # An old file was renamed or restored on the passive node since.
        # If both nodes have changed the file, the active node's version is newer, but lacks the other node's change.
        equal_at = max(self.starts[resource, node], self.machines.get(node, Machine()).equal_at.get(resource, 0))
        if not difference.is_newer and difference.modified <= equal_at:
            return difference
        if difference.change == "extra":
            states = self.files[active].get(difference.item, Examined()).states
            parent = states.get(os.fsencode(os.path.dirname(difference.name)))
            if parent is not None and parent.modified > took_over_at:
                return difference  # The file was probably deleted on purpose since.
            if difference.is_harmless and difference.modified < self.starts[resource, node]:
                return difference  # A copy leaves old files outside /etc in place.
        return difference._replace(is_inherited=True, is_harmless=False)


def is_real_service(uses: ResourceFacts) -> bool:
    """Return whether a primitive runs software of the machine, unlike an address or a mount."""
    return bool(uses.packages) or any(each.kind == "content" for each in uses.items)


def _extra_drop_ins(uses: ResourceFacts, facts: ResourceFacts, active: str) -> Iterator[Difference]:
    """Yield the drop-ins outside the listed directories, as in /run or in service.d, that only this node has."""
    trees = tuple(each.name for each in uses.items if each.kind == "content")
    ignored = (*trees, *(one for each in uses.items for one in each.excluded))
    for path in sorted(set(facts.drop_ins) - set(uses.drop_ins)) if uses.packages else ():
        if not is_excluded(path, ignored):
            text = f"the drop-in {path} exists, but not on {active}"
            yield Difference(Item("unit", path), path, "extra", text, fingerprint=fingerprint(path, "", "drop-in"))
