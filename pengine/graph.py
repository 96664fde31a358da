"""The transition graph: the actions to execute and the dependencies between them.

The worker sends these values to the controller (`pengine.wire`). They can also be written in Pacemaker's XML format
(`pengine.transition.graph_xml`). A synapse's action may start once all actions in its `inputs` are confirmed.
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from ipc.operation_advice import Advice

RSC_OP = "rsc_op"
"""The action kind for a resource operation, which runs on `node_name`, possibly through `router_node`."""
PSEUDO_EVENT = "pseudo_event"
"""The action kind for a synchronisation point, which executes nothing."""
CRM_EVENT = "crm_event"
"""The action kind for tasks of the controller: `stonith`, `do_shutdown`, `clear_failcount` and `lrm_delete`."""

ANNOUNCED = "CRM_meta_migrate_announced"
"""Marks a `migrate_to` that is first recorded in the target's history. See
`pengine.transition.migration_announcements`.
"""
MAY_ARRIVE_FROM = "CRM_meta_may_arrive_from"
"""On a stop or probe, names an unreachable node from which the resource may still arrive by live migration.

The result is recorded with a `migrate_source` but no `migrate_target`.
"""
FREES_RESOURCES = "CRM_meta_frees_resources"
"""Marks a fencing that the rest of the graph does not fully account for, so the scheduler must run again after it.

Either the node is in maintenance, or some resources are restricted to their holders until the fencing has succeeded.
"""
BUNDLE_PART = "CRM_meta_bundle"
"""The attribute that gives the bundle id in operations of a bundle's containers, addresses and connections."""
BUNDLE_HOST = "CRM_meta_bundle_host"
"""The attribute that gives the container's host in operations of a bundle's connections."""
START_RETRY = "start_retry"
"""The meta attribute that marks a `clear_failcount` as the retry of a failed start."""
NODE_JOBS_MAX = 64
"""The maximum number of operations in flight per node. It matches the executor, and bounds the work per event."""


class Busy(NamedTuple):
    """An operation that an earlier transition has started or may still start. Related resources must wait for it."""

    resource: str
    node: str
    """The node of the operation. A live migration has one entry for each of its two nodes."""


class Suspended(NamedTuple):
    """The parts of the cluster that an administrator has taken out of management, and may change by hand."""

    resources: frozenset[str] = frozenset()
    """The IDs of the primitives that are configured as unmanaged or in maintenance."""
    nodes: frozenset[str] = frozenset()


class ResourceRef(msgspec.Struct, array_like=True):
    """The resource of an action, corresponding to the action's `primitive` child in the XML graph."""

    id: str
    standard: str
    provider: str | None
    type: str
    long_id: str | None = None
    tag: str = "primitive"


class Action(msgspec.Struct, array_like=True):
    """An action in the graph. `attributes` holds the parameters and CRM_meta_* values, as in Pacemaker."""

    id: int
    kind: str
    task: str
    task_key: str
    node_name: str | None = None
    node_uuid: str | None = None
    router_node: str | None = None
    internal_key: str | None = None
    mode: str | None = None
    shutdown_lock: int | None = None
    resource: ResourceRef | None = None
    attributes: dict[str, str] | None = None
    parameters: list[tuple[str, str]] = []
    """Parameters whose names are not valid XML names, for example because they begin with a digit."""
    downed: list[str] | None = None
    """Ids of the nodes that are down once this action has succeeded."""
    maintenance: list[tuple[str, str]] | None = None
    """For a `maintenance_nodes` action, each node's id and its new maintenance state ("0" or "1")."""
    reason: str = ""
    """The human-readable reason for a fencing action. It is not part of the XML graph."""
    migration_sources: tuple[str, ...] = ()
    """For a stop or a probe: the remote and guest nodes that may be live-migrating the resource to this node.

    The DC withholds the action until each of these nodes has joined or is known to be down.
    """
    unprobed_hosts: tuple[str, ...] = ()
    """For a start or promotion: the connecting remote nodes on which the resource may run but is never probed."""
    resolves_migration: bool = False
    """Whether this action ends a live migration or determines its outcome, so that the scheduler must run again."""
    precedes_fencing: bool = False
    """Whether the resource's `requires` option lets it become active before a lost node is fenced."""
    held_against: tuple[str, ...] = ()
    """For a restart in place: the lost remote, guest and bundle nodes whose fencing it need not wait for."""


class Synapse(msgspec.Struct, array_like=True):
    """An entry of the transition graph: one action, and the IDs of the actions that must complete before it.

    `actions` always has exactly one element.
    """

    id: int
    priority: int
    actions: tuple[Action, ...]
    inputs: tuple[int, ...]


class Graph(msgspec.Struct, array_like=True):
    """A transition graph: the actions with their dependencies (synapses), and the settings for executing them."""

    transition_id: int
    cluster_delay_ms: int
    stonith_timeout_ms: int
    failed_stop_offset: str
    failed_start_offset: str
    batch_limit: int
    migration_limit: int
    recheck_at: int | None
    synapses: tuple[Synapse, ...]
    cluster_delay: str = "60s"
    """The unparsed value of the cluster-delay option, for the XML graph."""
    stonith_timeout: str = "60s"
    outside: tuple[Action, ...] = ()
    """Inputs that are not in the graph, so that their synapses never start. They are needed for the XML graph."""
    suspended: Suspended = Suspended()
    blocked: frozenset[str] = frozenset()
    """The IDs of the primitives that a failure has blocked, as with `on-fail=block`."""
    stop_times: dict[str, dict[str, int]] = {}
    """By node and resource, the milliseconds that a lost node may need for a stop. See `wire.Schedule.lost`."""
    advice: dict[str, Advice] = {}
    """The agents' advice with which the graph was computed. See `ClusterState.advice`."""
