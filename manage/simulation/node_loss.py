"""Predict how the cluster would react to a node failure, and identify harmful consequences."""

from __future__ import annotations

import time
from collections.abc import Iterable

from msgspec import Struct

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from manage.simulation.event_injection import inject
from manage.simulation.injected_events import FAILING, Injections, NodeModified, ResultInjected
from manage.simulation.input_cib import read_document
from manage.simulation.transition_steps import plan
from manage.simulation.transition_summary import ResourceChange, TransitionSummary, summarize
from pengine.local_timezone import process_zone
from pengine.scheduler import decide
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack_element
from pengine.working_set.cluster_model import Cluster


class Loss(Struct, frozen=True):
    """The predicted consequences of losing a node."""

    plans: list[str]
    """The planned resource actions, such as `move db from n1 to n2`."""
    unwanted: list[str]
    """Harmful consequences, such as loss of quorum or resources that stay stopped."""


def loss_of(data: bytes, node: str) -> Loss:
    """Simulate the loss of a node in the CIB `data`. Raises Failure if the CIB is invalid."""
    root, _ = read_document("the configuration", data)
    as_run = is_of_pacekeeper(root)

    def cluster() -> Cluster:
        return read_cluster(unpack_element(root, process_zone(), as_run=as_run), int(time.time()), sanitized=True)

    before = cluster()
    lost = node_loss_injections(before, node)
    inject(root, before, lost)
    after = cluster()
    decide(after)
    summary = summarize(after)
    changes = [change for change in summary.resources if not after.by_id[change.resource].is_fence_device]
    return Loss([plan(change) for change in changes], list(_unwanted(summary, changes, node, quorate=not lost.quorum)))


def node_loss_injections(cluster: Cluster, node: str) -> Injections:
    """Return the events to inject into a CIB to simulate a node's failure, including any resulting loss of quorum."""
    lost = Injections()
    found = cluster.node_by_name.get(node.lower())
    if found is not None and (connection := found.connection) is not None:
        # A remote node has no vote. Simulate its loss as a failure of its connection.
        holders = connection.found.running_on
        lost.results += (ResultInjected(f"{connection.id}_monitor_30000@{each.name}=1") for each in holders)
        return lost
    lost.nodes.append(NodeModified(FAILING, node))
    members = [each for each in cluster.nodes if not each.is_remote_kind]
    others = [each for each in members if each.online and each.name.lower() != node.lower()]
    # A two-node cluster keeps quorum and relies on fencing.
    if len(members) > 2 and 2 * len(others) <= len(members):
        lost.quorum = "false"
    return lost


def _unwanted(summary: TransitionSummary, changes: list[ResourceChange], node: str, *, quorate: bool) -> Iterable[str]:
    if not quorate:
        yield "the other nodes would have no quorum"
    for fenced in summary.nodes:
        if fenced.node != node and not fenced.launcher:
            yield f"{fenced.node} would be fenced, too"
    if not any(fenced.node == node for fenced in summary.nodes):
        yield f"the cluster would not fence {node} if it were lost"
    promoted = {_base(change) for change in changes if change.new_role == "Promoted" and change.destination}
    for change in changes:
        if change.blocked:
            yield f"{change.resource} would be blocked: {change.reason or 'the required actions cannot run'}"
        elif change.change == "Stop" and ":" not in change.resource:
            yield f"{change.resource} would be stopped and would not fail over" + (
                f" ({change.reason})" if change.reason else ""
            )
        elif change.change in ("Stop", "Demote") and change.old_role == "Promoted" and _base(change) not in promoted:
            yield f"no instance of {_base(change)} would be promoted"


def _base(change: ResourceChange) -> str:
    return change.resource.partition(":")[0]
