"""Lists the files of one resource, and compares them between nodes. Functions raise Failure and ClientError."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import NamedTuple

from crmd.client import names_server
from ipc import exit_codes
from ipc.text.control_characters import printable
from ipc.tool_error import Failure
from manage.cib_backend import Backend, own_name
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.change.edit_configuration import read_copy
from manage.health.failover_readiness.dependencies import need_of, primitives_of, with_colocated
from manage.health.failover_readiness.node_facts import NodeFacts, ResourceFacts, Scope
from manage.health.node_checks.node_inspection import inspect_for_failover, inspectable_nodes
from manage.nodes.remote_execution.run_on_nodes import is_local_node
from manage.resources.operations.resource_parameters import find_resource
from manage.resources.service_files.collection import (
    accept_machine,
    examine_nodes,
    is_unready,
    may_run,
    past_starts,
    reference_node,
)
from manage.resources.service_files.differences import Difference
from manage.resources.service_files.items import Examined, Item
from manage.state.status.conditions import cluster_of
from manage.state.status.failover_readiness import DataPlace
from pengine.scheduler import apply_constraints
from pengine.working_set.cluster_model import Cluster


class ResourceFiles(NamedTuple):
    """The files of a resource on its source node, and how other nodes differ from that node."""

    source: str
    items: dict[Item, Examined]
    differences: dict[str, list[Difference]]
    """By node. A node without differences has an empty list."""
    unreached: dict[str, str]
    """The nodes that could not be compared, with the reason."""
    is_only_server: bool
    """Whether the whole resource runs on the source and nowhere else, which shows that the source's files work."""
    lacks: str
    """Something without which the resource cannot run on the source, unless it runs there."""
    data: dict[str, DataPlace]
    """The paths to which the resource writes its data."""
    unready: str
    """The active node, if it was not ready for the resource when it took over."""
    service: str
    """The ID of the top-level resource."""
    facts: dict[str, NodeFacts]


def inspect_files(
    backend: Backend, name: str, nodes: Sequence[str] | None, source: str = "", *, with_accepted: bool = False
) -> ResourceFiles:
    """Compare a resource's files on `nodes`, or with None on all nodes that the constraints allow.

    The default `source` is the active node, or the local node if the resource is stopped. If the active node was not
    ready for the resource, the default is a node that was.
    """
    if not backend.live or names_server():
        raise Failure(exit_codes.UNIMPLEMENTED, "the files can be inspected only on a member of a running cluster")
    identifier, document = find_resource(read_copy(backend), name).get("id", ""), backend.parsed()
    cluster = cluster_of(document, int(time.time()))
    instances = [each for each in cluster.by_id.values() if each.base_id == identifier]
    primitives = [each for instance in instances for each in primitives_of(instance) if not each.not_run]
    known = [each.name for each in cluster.nodes]
    for node in filter(None, (*(nodes or ()), source)):
        if node not in known:
            raise Failure(exit_codes.NO_SUCH, f"there is no node '{node}'{did_you_mean(node, known)}")
    names = sorted({each.base_id for each in primitives})
    active = [node.name for each in cluster.by_id.values() if each.base_id in names for node in each.found.running_on]
    apply_constraints(cluster)
    reachable = inspectable_nodes(document, backend.client().state().members)
    allowed = [each for each in cluster.nodes if not each.is_guest and may_run(primitives, each.index)]
    flagged = [each.name for each in cluster.nodes if any(is_unready(cluster, each, one) for one in primitives)]
    unready = next((each for each in active if each in flagged), "")
    if unready and not source:
        source = reference_node(cluster, primitives[0], reachable, past_starts(cluster))
    source = source or next(filter(is_local_node, active), "") or next(iter(active), "")
    source = source or own_name(backend)
    if nodes is None:
        nodes = [each.name for each in allowed]
    others = [each for each in dict.fromkeys(nodes) if each != source]
    asked = [each for each in (source, *others) if each in reachable]
    facts, errors = inspect_for_failover(document, asked, Scope(names, source))

    def failure_of(node: str) -> str:
        return printable(errors.get(node, "it sent no results" if node in reachable else "it is offline"))

    if source not in facts or source in errors:
        raise Failure(exit_codes.UNAVAILABLE, f"{source} did not list the files of '{name}': {failure_of(source)}")
    if unchecked := [each for each in names if each not in facts[source].resources]:
        raise Failure(exit_codes.UNAVAILABLE, f"{source} did not list the files of {unchecked[0]} in time")
    listed = facts[source].resources
    if failed := [each.text for one in names for each in listed[one].unmet if each.kind == "inspection"]:
        raise Failure(exit_codes.UNAVAILABLE, f"{source} did not list the files of '{name}', because {failed[0]}")
    items = list(dict.fromkeys(each for one in names for each in listed[one].items))
    setups = examine_nodes(document, facts, int(time.time()), keeps_source=True)
    needs = with_colocated(need_of(each, is_promoted=False) for each in primitives)
    shares_files = any(each.type == "Filesystem" for each, _ in needs)
    is_serving = all(_serves_on(cluster, each, source) for each in names)
    unmet = (each.text for one in names for each in listed[one].unmet if each.certainty == "certain")

    def differences(node: str) -> list[Difference]:
        found: dict[tuple[str, str, str], Difference] = {}
        for one in names:
            there = facts[node].resources.get(one, ResourceFacts())
            for each in setups.differences(
                one, (source, listed[one]), (node, there), shares_files=shares_files, with_accepted=with_accepted
            ):
                # Two primitives can find one difference in different ways, and an acceptance must cover both.
                found.setdefault((each.name, each.text, each.fingerprint if with_accepted else ""), each)
        return list(found.values())

    examined = setups.files.get(source, {})
    return ResourceFiles(
        source,
        {each: examined.get(each, Examined(not_checked="the node did not answer")) for each in items},
        {node: differences(node) for node in others if node in facts},
        {node: failure_of(node) for node in others if node not in facts},
        is_serving and set(active) == {source},
        "" if is_serving else next(unmet, ""),
        {path: place for one in names for path, place in listed[one].data.items()},
        unready,
        instances[0].outermost().id if instances else identifier,
        facts,
    )


def _serves_on(cluster: Cluster, primitive: str, node: str) -> bool:
    instances = (each for each in cluster.by_id.values() if each.base_id == primitive and not each.found.failed)
    return any(one.name == node for each in instances for one in each.found.running_on)


def files_in_use(backend: Backend, name: str, node: str) -> dict[Item, str]:
    """Return the items of the primitives that run on a node and are not part of a resource, with a primitive's ID."""
    identifier, document = find_resource(read_copy(backend), name).get("id", ""), backend.parsed()
    resources = cluster_of(document, int(time.time())).by_id.values()
    own = {each.base_id for one in resources if one.base_id == identifier for each in primitives_of(one.top())}
    running = (each for one in resources for each in primitives_of(one) if not each.not_run)
    others = sorted({each.base_id for each in running if node in (one.name for one in each.found.running_on)} - own)
    if not others:
        return {}
    facts, errors = inspect_for_failover(document, [node], Scope(others, node))
    if node in errors or node not in facts:
        why = printable(errors.get(node, "it did not answer"))
        raise Failure(exit_codes.UNAVAILABLE, f"{node} did not list the files of its other resources: {why}")
    return {item: user for user, each in facts[node].resources.items() for item in each.items}


def accept_differences(backend: Backend, files: ResourceFiles, node: str) -> None:
    """Record on a node that its present differences from the source are deliberate."""
    fingerprints = sorted({each.fingerprint for each in files.differences[node] if each.change != "not-checked"})
    if error := accept_machine(backend.parsed(), files.facts, node, fingerprints):
        raise Failure(exit_codes.ERROR, f"{node} did not record the accepted differences: {printable(error)}")
