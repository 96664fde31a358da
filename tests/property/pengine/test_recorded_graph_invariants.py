"""The graphs for Pacemaker's regression inputs keep the safety invariants."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from cib.document import Document
from pengine.constants import PRIMITIVE, PROMOTED
from pengine.scheduler import finish
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Resource
from tests.conformance.recordings import SCHEDULER_INPUTS, needs_scheduler_cases
from tests.property.pengine.graph_invariants import Facts, actions_in_loops, violations

NOW = 1_700_000_000


def primitives(resource: Resource) -> Iterator[Resource]:
    if resource.kind == PRIMITIVE:
        yield resource
    for child in (*resource.children, *filter(None, [resource.bundled])):
        yield from primitives(child)


def facts_of(cluster: Cluster) -> Facts:
    """Return the state that the history records. An input file offers no other evidence."""
    facts = Facts(launchers={node.name: node.connection.launcher.id for node in cluster.nodes if node.is_guest})
    for resource in (each for outermost in cluster.resources for each in primitives(outermost)):
        name = resource.id if resource.settings.unique else resource.base_id
        if resource.removed:
            name = resource.history_id or name
        found, top = resource.found, resource.top()
        # With `requires` below `fencing`, the administrator has declared that a lost node does not count.
        nodes = [each for each in found.running_on if resource.needs_fencing or (each.online and not each.unclean)]
        nodes = [each for each in nodes if not each.is_guest or each.connection.launcher.found.running_on]
        facts.active |= {(name, each.name) for each in nodes}
        if found.orig_role == PROMOTED:
            facts.promoted |= {(name, each.name) for each in nodes}
        if found.migration_target is not None:
            facts.sent.add((name, found.migration_target.name))
        if found.start_pending:  # the graph repeats that start
            facts.active -= {(name, each.name) for each in nodes if each is found.pending_node}
        if not resource.settings.unique:
            facts.cloned.add(name)
        if resource.is_connection or resource.is_fence_device:
            facts.unlimited.add(name)
        if top.settings.promotable:
            facts.promoted_max[resource.base_id] = top.settings.promoted_max
    return facts


def findings(path: Path) -> list[str]:
    document = Document.from_bytes(path.read_bytes(), path.name)
    cluster = read_cluster(unpack(document, as_run=True), int(document.root.get("execution-date") or NOW))
    facts = facts_of(cluster)
    graph = finish(cluster).graph
    return violations(graph, facts) + actions_in_loops(graph)


@pytest.mark.conformance
@pytest.mark.timeout(300)
@needs_scheduler_cases
def test_no_execution_order_violates_an_invariant() -> None:
    paths = sorted(SCHEDULER_INPUTS.glob("*.xml"))
    assert paths
    assert {path.stem: found for path in paths if (found := findings(path))} == {}
