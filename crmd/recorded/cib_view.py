"""The controller's typed interface to the CIB, addressed by node name.

Read methods use the local replica's current document. Write methods only return requests, which change nothing until
they are applied. `crmd.recorded.node_ids` maps node names to IDs.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import UTC, tzinfo
from typing import Protocol

import msgspec

from cib import status
from cib.catalogue.supported_resource_classes import VERSION_ENDING
from cib.configuration import (
    ClusterOptions,
    ConfiguredRemote,
    NoQuorumPolicy,
    attribute_places,
    bundle_nodes,
    cluster_options,
    node_name,
    nodes,
    quorum_policy,
    remote_nodes,
    voters,
)
from cib.document import Document
from cib.editing.merge import incremented
from cib.property_requests import (
    add_node,
    add_remote_node,
    delete_empty_attribute_set,
    delete_node_attribute,
    set_node_attribute,
    set_property,
)
from cib.replication.version_history import CommitMark, HistoryPoint
from cib.requests import Request
from cib.tree.xml import serialise
from cib.typed_views.status_view import (
    HistoryEntryView,
    NodeStateView,
    node_history,
    node_states,
    recorded_agent,
    remote_state,
    resource_history,
)
from cib.typed_views.transient_node_attributes import foreign_names, transient_values
from cib.values.attribute_names import DIGESTS_ALL, DIGESTS_SECURE, LEFT_RUNNING, SHUTDOWN, UNFENCED, failures_of
from cib.values.other_manager_attribute import OTHER_MANAGER
from cib.values.parameter_digests import operation_digest, restart_digest, secure_digest
from cib.values.scalars import is_true
from cib.values.version import ConfigurationVersion
from crmd.recorded import live_migrations, other_cluster_manager
from crmd.recorded.inconclusive_probes import is_deferred, leaves_state_unknown
from crmd.recorded.left_running import LeftResource, LeftRunningMark, marks, to_text
from crmd.recorded.node_ids import NodeNumbers
from crmd.recorded.operation_history import kept
from crmd.recorded.property_rules import PropertyRules
from heartbeat.messages import ClusterSettings, Engine
from ipc.version import NAME, VERSION
from lrmd.action_types import CHANGES_STATE
from lrmd.messages import AgentTraits, Finished, Operation, OperationStatus, ResourceTable, latest_advice
from pengine.graph import MAY_ARRIVE_FROM

_WATCHDOG = "have-watchdog"
_MARKS = {LEFT_RUNNING, OTHER_MANAGER}
"""The node attributes which indicate that a node may run resources that its history does not show."""
SINGLE_LAST = "_last_0"


class HasDocument(Protocol):
    """The read-only interface of a CIB replica."""

    @property
    def document(self) -> Document:
        """The current CIB."""

    @property
    def point(self) -> HistoryPoint:
        """The current version and recent version history of the CIB."""

    @property
    def commit_mark(self) -> CommitMark | None:
        """The newest version that is known to have been committed while a voter was absent."""


class NodeRow(msgspec.Struct, frozen=True):
    """A cluster node's `node_state` entry in the CIB."""

    id: str
    in_ccm: int
    """The Unix time at which the node became a member, or 0 if it is not one."""
    online: int
    """The Unix time at which the node's controller came online, or 0 if it is offline."""
    expected_member: bool
    pending: bool
    """Whether the node has joined but may not start resources yet."""

    @property
    def held(self) -> bool:
        """Whether the node runs no resources and may receive none, because it is about to be fenced."""
        return self.pending and not self.in_ccm and bool(self.online)


class CibView:
    """Reads the local CIB and builds requests to update it.

    The controller must keep two attributes up to date: `wall`, the current Unix time, and `voters`, the nodes that have
    a quorum vote.
    """

    def __init__(self, replica: HasDocument, zone: tzinfo = UTC) -> None:
        self._zone = zone
        self._replica = replica
        self.wall = 0
        """The current Unix time in seconds."""
        self.voters: tuple[str, ...] = ()
        """The voting nodes, as reported by the cluster stack."""
        self.numbers = NodeNumbers()
        self.engine: Engine = "heartbeat"
        self._options: ClusterOptions | None = None
        self._options_text = b""
        self._active_sets: tuple[str, ...] = ()
        self._rules: PropertyRules | None = None
        self._quorum_policy: tuple[tuple[PropertyRules, ClusterOptions], NoQuorumPolicy] | None = None
        self._remotes: tuple[Document, ConfigurationVersion, dict[str, ConfiguredRemote]] | None = None

    # reading

    @property
    def document(self) -> Document:
        """The current CIB."""
        return self._replica.document

    def point(self) -> HistoryPoint:
        """Return the current version and recent version history of the local CIB."""
        return self._replica.point

    def commit_mark(self) -> CommitMark | None:
        """Return the newest version that is known to have been committed while a voter was absent."""
        return self._replica.commit_mark

    def options(self) -> ClusterOptions:
        """Return the cluster options in effect. The result is cached until `crm_config` or a rule's result changes."""
        active = self.property_rules().active(self.wall)
        if self._options is None or active != self._active_sets:
            self._options, self._active_sets = cluster_options(self.document, active), active
        return self._options

    def quorum_policy(self) -> NoQuorumPolicy:
        """Return the effective `no-quorum-policy`. The result is cached until the configuration changes."""
        key = self.property_rules(), self.options()
        if self._quorum_policy is None or self._quorum_policy[0] != key:
            self._quorum_policy = key, quorum_policy(self.document, key[1])
        return self._quorum_policy[1]

    def runs_without_quorum(self) -> bool:
        """Return whether a partition without quorum keeps its resources running."""
        return self.quorum_policy() in ("ignore", "freeze")

    def property_rules(self) -> PropertyRules:
        """Return the rules of the cluster property sets. The result is cached until the configuration changes."""
        document, rules = self.document, self._rules
        if rules is None or rules.document is not document or rules.version != document.version.configuration:
            rules = self._rules = PropertyRules(document, self._zone)
            section = document.section("crm_config")
            text = b"" if section is None else serialise(section)
            if text != self._options_text:
                self._options, self._options_text = None, text
        return rules

    def node_names(self) -> tuple[str, ...]:
        """Return the names of the configured cluster nodes in document order."""
        return voters(self.document)

    def remote_nodes(self) -> dict[str, ConfiguredRemote]:
        """Return the configured remote and guest nodes. The result is cached until the configuration changes."""
        document, known = self.document, self._remotes
        if known is None or known[0] is not document or known[1] != document.version.configuration:
            known = self._remotes = (document, document.version.configuration, remote_nodes(document))
        return known[2]

    def is_remote(self, name: str) -> bool:
        """Whether a node is a remote, guest or bundle node, or was one."""
        return remote_state(self.document, name) is not None or name in self.remote_nodes()

    def id_of(self, name: str) -> str:
        """Return the CIB ID of the named node."""
        return self.numbers.id_of(self.document, name)

    def name_of(self, name: str) -> str:
        """Return a node's name, given its name or its ID."""
        return node_name(self.document, name)

    def node_rows(self) -> dict[str, NodeRow]:
        """Return the recorded state of each cluster node by name."""
        return {row.uname: _row(row) for row in node_states(self.document)}

    def node_row(self, name: str) -> NodeRow | None:
        """Return a cluster node's recorded state, or None if it has none."""
        states = node_states(self.document, name)
        return _row(states[-1]) if states else None

    def is_recorded_down(self, name: str) -> bool:
        """Return whether a cluster node was fenced, has left cleanly, or was removed from the configuration."""
        row = self.node_row(name)
        return name not in self.node_names() if row is None else not (row.in_ccm or row.online or row.expected_member)

    def transient(self, name: str) -> dict[str, str]:
        """A node's transient attributes."""
        return transient_values(self.document, self.id_of(name))

    def history(self, name: str, resource: str = "") -> tuple[HistoryEntryView, ...]:
        """Return a node's operation history, for one resource or for all."""
        node_id = self.id_of(name)
        if resource:
            return resource_history(self.document, node_id, resource)
        return node_history(self.document, node_id)

    def newest_call_id(self, name: str, resource: str) -> int:
        """Return the highest call ID in a resource's history on a node, or 0."""
        # A pending operation has the call ID -1.
        return max([0, *(entry.call_id for entry in self.history(name, resource))])

    def has_single_result(self, name: str, resource: str) -> bool:
        """Return whether a resource's history on a node contains at least one result of a single-run (non-recurring)
        operation, such as a start or probe.
        """
        return any(not entry.interval_ms for entry in self.history(name, resource))

    def is_same(self, name: str, result: Finished) -> bool:
        """Return whether a node's operation history in the CIB contains exactly this result."""
        return any(
            (entry.call_id, entry.rc, entry.status, entry.last_rc_change)
            == (result.call_id, result.exit_code, _recorded_status(result), result.changed_at)
            for entry in self.history(name, result.operation.resource)
        )

    def is_recorded(self, name: str, result: Finished) -> bool:
        """Return whether the history contains this result or a later one that replaces it."""
        if self.is_same(name, result):
            return True
        operation = result.operation
        entries = self.history(name, operation.resource)
        if operation.interval_ms:
            same = (operation.action, operation.interval_ms)
            later = [entry for entry in entries if (entry.operation, entry.interval_ms) == same]
        else:
            later = [entry for entry in entries if entry.entry == f"{operation.resource}{SINGLE_LAST}"]
        return any(entry.call_id > result.call_id for entry in later)

    # writing: histories

    def record_result(self, name: str, result: Finished) -> list[Request]:
        """Return the CIB requests that record an operation result.

        If the executor died during the operation, the resource's state is unknown. The requests then erase the
        resource's history, so that the scheduler probes it. An interrupted stop is therefore not a failed stop, and
        does not cause fencing. The same applies to an inconclusive probe that is retried.
        """
        resource = result.operation.resource
        if leaves_state_unknown(result):
            newest = self.newest_call_id(name, resource)
            if newest > result.call_id:
                return []
            return self.delete_resource_history(name, resource) if self.history(name, resource) else []
        record = _record(name, result)
        requests = [*live_migrations.ended_by(self, name, result), *self._enter(name, result, record)]
        if result.operation.interval_ms and status.failed(record):
            # A failure goes into the last-failure entry, so the operation's own entry would stay pending.
            requests += self.delete_pending(name, resource, result.operation.transition_key)
        if result.operation.action in CHANGES_STATE:
            return [*self._delete_pending_monitors(name, resource), *requests]
        return requests

    def _delete_pending_monitors(self, name: str, resource: str) -> list[Request]:
        """Return the CIB requests that delete the "pending" history entries of a resource's monitors.

        They are used when a change of the resource's state has cancelled those monitors.
        """
        silenced = [
            entry.entry
            for entry in self.history(name, resource)
            if entry.interval_ms and entry.status == OperationStatus.PENDING
        ]
        return [status.delete_history_entry(self.id_of(name), resource, entry) for entry in silenced]

    def pending_entry(self, name: str, resource: str, transition_key: str) -> HistoryEntryView | None:
        """Return the pending history entry of the operation with this transition key, or None."""
        return next(
            (
                entry
                for entry in self.history(name, resource)
                if entry.status == OperationStatus.PENDING and entry.transition_key == transition_key
            ),
            None,
        )

    def delete_pending(self, name: str, resource: str, transition_key: str) -> list[Request]:
        """Return the requests that delete the pending entry of an operation that ended without a result.

        For a non-recurring operation the outcome is unknown, so the whole history is erased and the resource is probed.
        """
        entry = self.pending_entry(name, resource, transition_key)
        if entry is None:
            return []
        if not entry.interval_ms:
            return self.delete_resource_history(name, resource)
        return [status.delete_history_entry(self.id_of(name), resource, entry.entry)]

    def record_pending(self, name: str, operation: Operation, since: int) -> list[Request]:
        """Return the requests that record an operation as pending since the Unix time `since`."""
        none_yet = Finished(
            0, -1, operation, None, status.PENDING_RC, OperationStatus.PENDING, "", "", since, since, 0, 0
        )  # fmt: skip
        return self._enter(name, none_yet, _record(name, none_yet))

    def _enter(self, name: str, result: Finished, record: status.OperationRecord) -> list[Request]:
        operation = result.operation
        # Erase the history of a different agent under the same name, which would be attributed to this one.
        agent = recorded_agent(self.document, self.id_of(name), operation.resource)
        changed = agent is not None and agent != (
            operation.agent.standard,
            operation.agent.provider,
            operation.agent.type,
        )
        requests = self.delete_resource_history(name, operation.resource) if changed else []
        return [*requests, status.record_operation(self.id_of(name), _resource([result]), record)]

    def replace_history(self, name: str, table: ResourceTable) -> list[Request]:
        """Return the CIB requests that replace a node's operation history with the resource states that its executor
        reported.

        A resource in an unknown state gets no history, because an operation may have run since its last known result.
        The scheduler then probes the resource before starting it anywhere.
        """
        resources = []
        for state in table.resources:
            results = kept(state)
            if results and not state.unknown:
                resources.append((_resource(results), tuple(_record(name, result) for result in results)))
        return list(status.replace_history(self.id_of(name), resources))

    def delete_resource_history(self, name: str, resource: str) -> list[Request]:
        """Return the requests that delete a resource's history on a node."""
        if not resource:
            return []
        return [*live_migrations.lost_with(self, name, resource), status.delete_history(self.id_of(name), resource)]

    def delete_operation(self, name: str, resource: str, operation: str, interval_ms: int) -> list[Request]:
        """Return the requests that delete a cancelled recurring operation and its last failure from the history."""
        node_id = self.id_of(name)
        return [
            status.delete_history_entry(node_id, resource, entry.entry)
            for entry in self.history(name, resource)
            if entry.operation == operation and entry.interval_ms == interval_ms
        ]

    # writing: attributes

    def set_transient(self, name: str, attribute: str, value: str) -> list[Request]:
        """Return the CIB requests that set a transient node attribute. For `value++` and `value+=N`, an unset attribute
        counts as 0.

        If another program has stored the same attribute under a different XML ID, that nvpair is deleted, so that it
        cannot override the new value.
        """
        node_id, present = self.id_of(name), self.transient(name).get(attribute)
        requests = []
        if present is None:
            value = _first(value)
        elif attribute in foreign_names(self.document, node_id):
            value = incremented("value", present, value)
            requests.append(status.delete_foreign_attribute(node_id, attribute))
        return [*requests, status.set_transient_attribute(node_id, attribute, value)]

    def delete_transient(self, name: str, attributes: Iterable[str]) -> list[Request]:
        """Return the requests that delete transient attributes, including those that other programs wrote."""
        node_id = self.id_of(name)
        foreign = foreign_names(self.document, node_id)
        return [
            (status.delete_foreign_attribute if each in foreign else status.delete_transient_attribute)(node_id, each)
            for each in attributes
        ]

    def replace_transient(self, name: str, attributes: dict[str, str]) -> list[Request]:
        """Return the requests that replace a node's transient attributes."""
        if attributes and self.transient(name) == attributes:
            return []
        node_id = self.id_of(name)
        return [
            status.delete_transient_attributes(node_id),
            *(status.set_transient_attribute(node_id, *pair) for pair in attributes.items()),
        ]

    def update_transient(self, name: str, attributes: dict[str, str]) -> list[Request]:
        """Return the requests that give a node these transient attributes, without rewriting the unchanged ones."""
        present = self.transient(name)
        requests = self.delete_transient(name, (each for each in present if each not in attributes))
        for attribute, value in attributes.items():
            if present.get(attribute) != value:
                requests += self.set_transient(name, attribute, value)
        return requests

    def set_attribute(
        self, name: str, attribute: str, value: str | None, *, permanent: bool, set_name: str = ""
    ) -> list[Request]:
        """Return the requests that set a permanent or transient node attribute, or delete it if `value` is None."""
        if not permanent:
            return (
                self.delete_transient(name, (attribute,))
                if value is None
                else self.set_transient(name, attribute, value)
            )
        node_id = self.id_of(name)
        if value is None:
            return [delete_node_attribute(node_id, attribute)]
        entry = next((node for node in nodes(self.document) if node.id == node_id), None)
        present = entry is not None and attribute in entry.attributes
        requests = []
        if entry is None:
            is_voteless = self.is_remote(name) or name in bundle_nodes(self.document)
            requests.append(add_remote_node(name) if is_voteless else add_node(node_id, name))
        # Another tool may have put the attribute in its own set. Update it there, or one value would hide the other.
        places = [] if set_name else attribute_places(self.document, node_id, attribute)
        if places:
            return [set_node_attribute(node_id, attribute, value, *place) for place in places]
        return [*requests, set_node_attribute(node_id, attribute, value if present else _first(value), set_name)]

    def clear_failures(self, name: str, resource: str, operation: str = "", interval_ms: int = -1) -> list[Request]:
        """Delete fail counts and last failures on a node."""
        return self.delete_transient(name, failures_of(self.transient(name), resource, operation, interval_ms))

    def request_shutdown(self, name: str) -> list[Request]:
        """Return the CIB request that sets a node's `shutdown` attribute. If the attribute is already set, its
        timestamp is reused.

        The request is returned in that case too, because an earlier request in the same transaction may erase the
        node's attributes.
        """
        since = self.transient(name).get(SHUTDOWN, "0")
        return [status.set_transient_attribute(self.id_of(name), SHUTDOWN, since if since != "0" else str(self.wall))]

    # writing: nodes

    def left_running(self) -> tuple[LeftRunningMark, ...]:
        """Return the CIB's records of the resources that nodes left running when they shut down."""
        return marks(nodes(self.document))

    def leave_running(self, name: str, resources: tuple[LeftResource, ...]) -> list[Request]:
        """Return the requests that record which resources a node leaves running."""
        return self.set_attribute(name, LEFT_RUNNING, to_text(resources), permanent=True)

    def under_other_manager(self) -> dict[str, dict[str, str]]:
        """Return the nodes that the CIB records as running another cluster manager, each with its saved attributes."""
        return other_cluster_manager.marked(nodes(self.document))

    def clear_marks(self, names: Iterable[str]) -> list[Request]:
        """Return the CIB requests that delete two markers from the named nodes: "left resources running" and "runs
        another cluster manager".

        Call this once the real state of the nodes' resources is known.
        """
        marked = {node.uname: node for node in nodes(self.document) if _MARKS & node.attributes.keys()}
        requests = []
        for node in (marked[name] for name in names if name in marked):
            requests += [delete_node_attribute(node.id, mark) for mark in sorted(_MARKS & node.attributes.keys())]
            requests += delete_empty_attribute_set(self.document, node.id)
        return requests

    def apply_settings(self, settings: ClusterSettings) -> None:
        """Store the cluster stack's type and node IDs."""
        self.engine, self.numbers.corosync_ids = settings.engine, dict(settings.node_ids)

    def assign_node_ids(self, members: Iterable[str]) -> None:
        """Assign a numeric node ID to each voting node, and to each node in `members`, that has no ID yet."""
        self.numbers.assign(self.document, (*self.voters, *members))

    def missing_nodes(self) -> list[Request]:
        """Return the requests that add the voting nodes that are missing from the CIB's `nodes` section."""
        listed = {node.uname for node in nodes(self.document)}
        return [add_node(self.id_of(name), name) for name in self.voters if name not in listed]

    def stray_states(self) -> list[Request]:
        """Return the CIB requests that correct each `node_state` ID that differs from the node's ID in the `nodes`
        section.

        A mismatch arises if a node joins first, and an administrator then adds it to the `nodes` section with a
        different ID. The scheduler would then treat a healthy node as never seen.
        """
        ids = {node.uname: node.id for node in nodes(self.document)}
        rows = [(name, row.id) for name, row in self.node_rows().items()]
        strays = [(old, ids[name]) for name, old in rows if ids.get(name, old) != old]
        return [request for old, new in strays for request in status.move_node_state(self.document, old, new)]

    def missing_marks(self) -> list[Request]:
        """Return the requests that update the cluster-infrastructure and dc-version properties."""
        marks = {"cluster-infrastructure": NAME, "dc-version": VERSION}
        if self.engine == "corosync":
            marks = {"cluster-infrastructure": self.engine, "dc-version": VERSION + VERSION_ENDING}
        present = self.options().values
        return [set_property(name, value) for name, value in marks.items() if present.get(name) != value]

    def missing_watchdog(self) -> list[Request]:
        """Return the CIB request that sets the `have-watchdog` property, if watchdog fencing is enabled and the
        property is not set yet.

        The property makes the scheduler count the watchdog as a fence device.
        """
        options = self.options()
        known = is_true(options.values.get(_WATCHDOG, ""))
        return [] if known or not options.watchdog_timeout_ms else [set_property(_WATCHDOG, "true")]

    def outdated_watchdog(self) -> list[Request]:
        """Return the CIB request that clears the `have-watchdog` property after watchdog fencing was disabled.

        Otherwise the scheduler would assume that fencing is possible even with no fence device.
        """
        options = self.options()
        known = is_true(options.values.get(_WATCHDOG, ""))
        return [set_property(_WATCHDOG, "false")] if known and not options.watchdog_timeout_ms else []

    def dc(self, name: str, quorate: bool) -> list[Request]:
        """Return the requests that record the DC, the quorum state and the DC's results for the property rules."""
        return [
            status.update_cib_attributes(have_quorum="1" if quorate else "0", dc_uuid=self.id_of(name)),
            *self.property_rules().record(self.id_of(name), self.wall),
        ]

    def member_joined(self, name: str) -> list[Request]:
        """Return the request that records a member as joined, keeping any existing timestamps."""
        return [self._present(name, join="member", expected="member")]

    def member_waits(self, name: str) -> list[Request]:
        """Return the request that records a member as pending, so that it gets no resources yet."""
        return [self._present(name, join="pending")]

    def member_held(self, name: str, *, idle: bool) -> list[Request]:
        """Return the CIB request that bars a member from receiving resources until its pending fencing has ended.

        If the node runs no resources (`idle`), it is recorded as not being a member, although its controller is
        running. If it were recorded as a member, the scheduler would delay all resource starts until it could probe
        that node.
        """
        if not idle:
            return [self._present(name, join="pending", expected="member")]
        row = self.node_row(name)
        online = row.online if row is not None and row.online else self.wall
        return [self._update(name, in_ccm=0, crmd=online, join="pending", expected="down")]

    def _present(self, name: str, *, join: str, expected: str | None = None) -> Request:
        row = self.node_row(name)
        since = row.in_ccm if row is not None and row.in_ccm else self.wall
        online = row.online if row is not None and row.online else self.wall
        return self._update(name, in_ccm=since, crmd=online, join=join, expected=expected)

    def member_gone(self, name: str, *, clean: bool) -> list[Request]:
        """Return the CIB request that records that a node is no longer a member.

        Set `clean` if the node left cleanly or is known never to have run a resource. Otherwise the node is recorded as
        unclean. This applies even if the CIB shows that it was barred from running resources, because only the current
        DC can judge whether it really ran none.
        """
        row = self.node_row(name)
        doubtful = "member" if row is not None and row.held else None
        return [self._update(name, in_ccm=0, crmd=0, join="down", expected="down" if clean else doubtful)]

    def controller_gone(self, name: str, *, let_go: bool) -> list[Request]:
        """Return the CIB request that records that a member's controller is not running.

        The scheduler then treats the node as unclean, because the state of its resources is unknown. Set `let_go` to
        prevent this if the DC had already approved the node's shutdown.
        """
        row = self.node_row(name)
        since = row.in_ccm if row is not None and row.in_ccm else self.wall
        return [self._update(name, in_ccm=since, crmd=0, join="down", expected="down" if let_go else "member")]

    def expect_down(self, name: str) -> list[Request]:
        """Return the request that records a member as expected to leave, after its shutdown has completed."""
        return [self._update(name, expected="down")]

    def fenced(self, name: str) -> list[Request]:
        """Return the requests that record a node as fenced and delete its history and transient attributes."""
        node_id = self.id_of(name)
        return [
            self._update(name, in_ccm=0, crmd=0, join="down", expected="down"),
            *live_migrations.lost_with(self, name),
            status.delete_history(node_id),
            status.delete_transient_attributes(node_id),
        ]

    def has_migration_targets_to_probe(self, name: str) -> bool:
        """Return whether recording this node as fenced also forces probes on nodes to which it was migrating
        resources.
        """
        return bool(live_migrations.lost_with(self, name))

    def unfenced(self, name: str, digests_all: str, digests_secure: str) -> list[Request]:
        """Return the requests that record a node as unfenced, with the digests of the devices' parameters."""
        known = {UNFENCED: str(self.wall), DIGESTS_ALL: digests_all, DIGESTS_SECURE: digests_secure}
        return [
            status.set_transient_attribute(self.id_of(name), attribute, value) for attribute, value in known.items()
        ]

    def _update(
        self,
        name: str,
        *,
        in_ccm: int | None = None,
        crmd: int | None = None,
        join: str | None = None,
        expected: str | None = None,
    ) -> Request:
        return status.update_node_state(
            status.NodeStateUpdate(self.id_of(name), name, in_ccm, crmd, join, expected), origin="controller"
        )


def _first(value: str) -> str:
    """Return an attribute's initial value, treating `value++` and `value+=N` as increments from 0."""
    return "1" if value == "value++" else value.removeprefix("value+=")


def _row(state: NodeStateView) -> NodeRow:
    return NodeRow(state.id, state.in_ccm, state.crmd, state.expected == "member", state.join == "pending")


def _resource(results: Sequence[Finished]) -> status.HistoryResource:
    operation = results[-1].operation
    agent = operation.agent
    launcher = operation.meta.get("CRM_meta_container", "")
    advice = latest_advice(each for each in results if each.operation.agent == agent)
    return status.HistoryResource(operation.resource, agent.standard, agent.provider, agent.type, launcher, advice)


def _recorded_status(result: Finished) -> int:
    return int(OperationStatus.CANCELLED if is_deferred(result) else result.status)


def _record(name: str, result: Finished) -> status.OperationRecord:
    operation = result.operation
    attributes = {**operation.parameters, **operation.meta}
    interval_ms = operation.interval_ms
    traits = result.traits or AgentTraits()
    reloads = traits.restart_parameters is not None and not interval_ms
    restart, private = traits.restart_parameters or (), traits.private_parameters
    return status.OperationRecord(
        operation=status.recorded_task(operation.action, int(result.status)),
        interval_ms=interval_ms,
        transition_key=operation.transition_key,
        rc=result.exit_code,
        status=_recorded_status(result),
        call_id=result.call_id,
        node=name,
        exit_reason=result.exit_reason,
        error_lines=result.error_lines or (),
        tolerated=result.tolerated or None,
        immediate=result.immediate if isinstance(result.immediate, bool) else None,
        is_reload=operation.action in status.RELOADS,
        last_rc_change=result.changed_at,
        exec_ms=result.exec_ms,
        queue_ms=result.queue_ms,
        digest=operation_digest(attributes, interval_ms),
        # A recurring operation is simply restarted if parameters change, so it needs no restart digest.
        restart_digest=restart_digest(attributes, interval_ms, restart) if reloads else "",
        force_restart=restart if reloads else (),
        secure_digest=secure_digest(attributes, interval_ms, private) if private else "",
        secure_params=private,
        migrate_source=operation.meta.get("CRM_meta_migrate_source") or operation.meta.get(MAY_ARRIVE_FROM, ""),
        migrate_target=operation.meta.get("CRM_meta_migrate_target", ""),
    )
