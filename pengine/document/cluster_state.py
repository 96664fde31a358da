"""The scheduler's input: the CIB as typed values.

Scheduler runs never modify these values, so one state can serve many runs. Strings that a later stage interprets, such
as rule scores and membership times, are kept unparsed.
"""

from __future__ import annotations

from datetime import UTC, tzinfo
from typing import TYPE_CHECKING

import msgspec

from cib.patchset import Patch
from cib.values.rules import Rule
from ipc.operation_advice import Advice
from ipc.tolerated_failures import ToleratedFailures

if TYPE_CHECKING:
    from pengine.document.constraints import ConstraintDefinition


class NameValueSet(msgspec.Struct):
    """A set of name/value pairs, with an optional rule that enables it."""

    id: str
    rule: Rule | None
    pairs: tuple[tuple[str, str], ...]


class NameValueBlock(msgspec.Struct):
    """All attribute sets of one type, such as `meta_attributes`, that belong to an element, in order of precedence."""

    sets: tuple[NameValueSet, ...] = ()
    has_rules: bool = False
    per_node: bool = False


EMPTY_BLOCK = NameValueBlock()


class NodeDefinition(msgspec.Struct):
    """A `node` element of the configuration."""

    id: str
    name: str
    kind: str
    score: int
    attributes: NameValueBlock
    utilization: NameValueBlock


class OperationDefinition(msgspec.Struct):
    """A configured operation (`op`). `attributes` holds all XML attributes except the id."""

    id: str
    name: str
    interval_ms: int
    enabled: bool
    attributes: dict[str, str]
    meta: NameValueBlock
    parameters: NameValueBlock


class PortMapping(msgspec.Struct):
    """A host port or port range that is forwarded to a container."""

    source: str
    target: str


class StorageMapping(msgspec.Struct):
    """A host directory that is mounted in a container. With `per_replica`, each replica gets a subdirectory."""

    source: str
    target: str
    options: str | None
    per_replica: bool


class BundleDefinition(msgspec.Struct):
    """The container, network and storage settings of a bundle."""

    runtime: str
    image: str
    replicas: int
    replicas_per_host: int
    promoted_max: int
    network: str | None
    options: str | None
    run_command: str | None
    first_address: str | None
    control_port: str | None
    host_interface: str | None
    host_netmask: str | None
    add_host: bool
    ports: tuple[PortMapping, ...]
    storage: tuple[StorageMapping, ...]


class ResourceDefinition(msgspec.Struct):
    """A configured primitive, group, clone or bundle, with its template expanded.

    `tag` is the element name. `attributes` holds the XML attributes, which also count as meta attributes.
    """

    tag: str
    id: str
    standard: str
    provider: str | None
    type: str
    attributes: dict[str, str]
    meta: NameValueBlock
    parameters: NameValueBlock
    utilization: NameValueBlock
    operations: tuple[OperationDefinition, ...] = ()
    children: tuple[ResourceDefinition, ...] = ()
    bundle: BundleDefinition | None = None
    promotable_element: bool = False
    """True for the old `master` element, which overrides any `promotable` meta-attribute."""
    guest: dict[str, str] | None = None
    """The meta attributes of a primitive that launches a guest node.

    Templates, referenced sets and rules are ignored, and the last value of a name takes precedence.
    """
    not_run: str = ""
    """Why Pacekeeper cannot run the resource's agent class, or "". Set only with `ClusterState.as_run`."""


class HistoryEntry(msgspec.Struct):
    """The recorded result of one operation of a resource on a node (`lrm_rsc_op`)."""

    id: str
    task: str
    key: str
    interval_ms: int
    call_id: int
    rc: int | None
    status: int | None
    last_change: int | None
    transition_key: str | None
    transition_magic: str | None
    digest: str | None
    restart_digest: str | None
    secure_digest: str | None
    force_restart: str | None
    secure_parameters: str | None
    feature_set: str | None
    migrate_source: str | None
    migrate_target: str | None
    exit_reason: str | None = None
    tolerated: ToleratedFailures | None = None
    immediate: bool | None = None
    """The `immediate-monitor` setting of an active monitor, or None if the setting cannot affect it."""


class ResourceHistory(msgspec.Struct):
    """The operation history of one resource on one node (`lrm_resource`)."""

    id: str
    standard: str
    provider: str | None
    type: str
    container: str | None
    shutdown_lock: int | None
    entries: tuple[HistoryEntry, ...]
    last_role: str | None = None
    """The role in which the resource may still be active. It counts only while there are no entries."""
    advice: Advice | None = None
    """The advice that the node has reported for the resource's agent, or None."""

    @property
    def not_running(self) -> bool:
        """Whether the history consists only of a probe that found the resource stopped, as it does on most nodes."""
        return len(self.entries) == 1 and _found_nothing(self.entries[0])


_RC_NOT_RUNNING = 7


def _found_nothing(entry: HistoryEntry) -> bool:
    """Return whether an entry is a probe that found the resource stopped, and records no failure or migration."""
    return (
        entry.rc == _RC_NOT_RUNNING
        and not (entry.migrate_target or entry.migrate_source)
        and entry.status == 0
        and entry.task == "monitor"
        and not entry.interval_ms
        and not entry.id.endswith("_last_failure_0")
    )


class Holds(msgspec.Struct, frozen=True):
    """The starts and promotions that need not wait for the fencing of a lost node, each as (resource, node)."""

    started: frozenset[tuple[str, str]] = frozenset()
    promoted: frozenset[tuple[str, str]] = frozenset()


NO_HOLDS = Holds()


class NodeStatus(msgspec.Struct):
    """A parsed `node_state` element: membership, transient attributes and operation histories."""

    id: str | None
    name: str | None
    attributes: dict[str, str]
    transient: NameValueBlock
    utilization: NameValueBlock
    resources: tuple[ResourceHistory, ...]
    holds: Holds = NO_HOLDS
    advice: tuple[tuple[str, Advice], ...] = ()
    """The agent and advice of each history that has advice."""


class TicketStatus(msgspec.Struct):
    """A ticket's state."""

    id: str
    granted: bool
    standby: bool
    attributes: dict[str, str]


class Source:
    """The interface to the CIB document from which a `ClusterState` was parsed."""

    def apply(self, *patches: Patch) -> ClusterState:
        """Apply patches to the document and return the new state."""
        raise NotImplementedError


class ClusterState(msgspec.Struct):
    """The whole CIB, parsed into typed values. The XML document belongs to this object and changes only through
    `apply`.

    The new state that `apply` returns reuses the same Python objects for everything that did not change. This holds for
    each node, resource, constraint, operation history, node state and ticket list, and for each field as a whole. A
    cache can therefore detect changes by object identity, provided that it keeps a reference to each object so that its
    `id` is not reused.
    """

    source: Source | None
    """The underlying document, or None if the state cannot be patched."""
    attributes: dict[str, str]
    """XML attributes of the `cib` element (have-quorum, dc-uuid, execution-date, ...)."""
    options: NameValueBlock
    nodes: tuple[NodeDefinition, ...]
    resources: tuple[ResourceDefinition, ...]
    constraints: tuple[ConstraintDefinition, ...]
    tags: dict[str, tuple[str, ...]]
    """For each tag and template, the ids of the resources that it represents, in document order."""
    resource_defaults: NameValueBlock
    operation_defaults: NameValueBlock
    tickets: tuple[TicketStatus, ...]
    node_status: tuple[NodeStatus, ...]
    zone: tzinfo = UTC
    """The time zone for dates that have no UTC offset."""
    any_unfencing: bool = False
    """Whether any resource requires or provides unfencing."""
    halts_before_takeover: bool = False
    """Whether the fence devices allow `no-quorum-policy` to default to `freeze`."""
    told: tuple[str, ...] = ()
    """Warnings about settings that were dropped when the configuration was converted to the current schema."""
    as_run: bool = False
    """Whether to schedule as a running Pacekeeper cluster does, instead of reproducing Pacemaker's results.

    See docs/design/scheduler.md for the differences.
    """
    advice: dict[str, Advice] = {}
    """The combined advice of all nodes by `agent_key`. It lacks the agents about which no node has reported."""

    def apply(self, *patches: Patch) -> ClusterState:
        """Apply patches to the document in order, and return the new state.

        Only the affected elements are parsed again, once for all patches. The old state stays unchanged, but must not
        be patched again. The digests in the patches are not verified. If a patch fails, its `cib.patchset` error is
        raised and the earlier patches remain applied.
        """
        assert self.source is not None
        return self.source.apply(*patches)
