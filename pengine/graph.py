"""The transition graph: what is to be done, and what must be done before it.

Plain values that travel from the worker to the controller (`pengine.wire`) and that can be written as
Pacemaker's XML (`pengine.transition.graph_xml`). A synapse's action may start when every action whose id is in its
`inputs` has been confirmed.
"""

from __future__ import annotations

from typing import NamedTuple

import msgspec

RSC_OP = "rsc_op"
"""Kind: an operation of a resource, done by the executor of `node_name` (or through `router_node`)."""
PSEUDO_EVENT = "pseudo_event"
"""Kind: nothing to do; a point that other actions wait for."""
CRM_EVENT = "crm_event"
"""Kind: the controller's own work: fencing (`stonith`), `do_shutdown`, `clear_failcount`, `lrm_delete`."""

ANNOUNCED = "CRM_meta_migrate_announced"
"""Attribute of a `migrate_to` of which the history of its target tells (`pengine.transition.announcements`)."""
MAY_ARRIVE_FROM = "CRM_meta_may_arrive_from"
"""Attribute of a stop or a probe after which the resource may still come from this node, which is out of reach. Its
result is recorded with a `migrate_source` and no `migrate_target`."""
BUNDLE_PART = "CRM_meta_bundle"
"""Attribute of the operations of a bundle's containers, addresses and connections, as they are run: its id."""
BUNDLE_HOST = "CRM_meta_bundle_host"
"""Attribute of those of its connections: the node of the container."""


class Busy(NamedTuple):
    """An operation that an earlier graph has begun, or may still begin: what is tied to it has to wait."""

    resource: str
    node: str
    """A migration concerns two nodes, and is told for each."""


class ResourceRef(msgspec.Struct, array_like=True):
    """Which resource an action is about: what a `primitive` child of the action says."""

    id: str
    standard: str
    provider: str | None
    type: str
    long_id: str | None = None
    tag: str = "primitive"


class Action(msgspec.Struct, array_like=True):
    """One action. `attributes` are exactly those of Pacemaker's graph (CRM_meta_*, parameters)."""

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
    """Parameters whose names are not XML names (they begin with a digit)."""
    downed: list[str] | None = None
    """Ids of the nodes that are down once this action has succeeded."""
    maintenance: list[tuple[str, str]] | None = None
    """For `maintenance_nodes`: (node id, "0" or "1")."""
    reason: str = ""
    """Why a node is fenced, for people; Pacemaker's XML has no place for it."""
    migration_sources: tuple[str, ...] = ()
    """For a stop or a probe: the remote and guest nodes that may be live-migrating the resource to this node.

    The DC withholds the action until each of these nodes has joined or is known to be down.
    """


class Synapse(msgspec.Struct, array_like=True):
    """Actions (always one) and the ids of those that must be confirmed before."""

    id: int
    priority: int
    actions: tuple[Action, ...]
    inputs: tuple[int, ...]


class Graph(msgspec.Struct, array_like=True):
    """A whole transition."""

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
    """As configured; what the XML form shows."""
    stonith_timeout: str = "60s"
    outside: tuple[Action, ...] = ()
    """What synapses wait for and nobody will do, so that they never start; the XML form names these too."""
