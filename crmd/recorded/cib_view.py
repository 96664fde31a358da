"""What the controller reads from the CIB and writes into it, by node names and typed values.

Reading goes by what the local replica has at the moment of the call; writing returns requests, which change nothing
until they are carried out. Node ids are looked up (`node_numbers`).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Protocol

import msgspec

from cib import status
from cib.catalogue.runners import VERSION_ENDING
from cib.configuration import (
    ClusterOptions,
    ConfiguredRemote,
    attribute_places,
    bundle_nodes,
    cluster_options,
    node_name,
    nodes,
    remote_nodes,
    voters,
)
from cib.document import Document
from cib.editing.merge import incremented
from cib.replication.history import HistoryPoint
from cib.requests import Request
from cib.settings import add_node, add_remote_node, delete_node_attribute, set_node_attribute, set_property
from cib.tree.xml import serialise
from cib.typed.status_view import (
    HistoryEntryView,
    NodeStateView,
    node_history,
    node_states,
    recorded_agent,
    remote_state,
    resource_history,
)
from cib.typed.transient import foreign_names, transient_values
from cib.values.attribute_names import DIGESTS_ALL, DIGESTS_SECURE, LEFT_RUNNING, SHUTDOWN, UNFENCED, failures_of
from cib.values.other_manager_mark import OTHER_MANAGER
from cib.values.parameter_digests import operation_digest, restart_digest, secure_digest
from cib.values.scalars import is_true
from cib.values.version import ConfigurationVersion
from crmd.recorded import last_roles, live_migrations, other_manager
from crmd.recorded.left_running import LeftResource, LeftRunningMark, marks, to_text
from crmd.recorded.node_numbers import NodeNumbers
from crmd.recorded.result_places import kept
from heartbeat.messages import ClusterSettings, Engine
from ipc.version import NAME, VERSION
from lrmd.actions import CHANGES_STATE
from lrmd.messages import AgentTraits, Finished, OcfExit, Operation, OperationStatus, ResourceTable
from pengine.graph import MAY_ARRIVE_FROM

_WATCHDOG = "have-watchdog"
_MARKS = {LEFT_RUNNING, OTHER_MANAGER}
"""Node attributes that say that more may run on a node than its history knows."""
SINGLE_LAST = "_last_0"


class HasDocument(Protocol):
    """A replica, as far as reading goes."""

    @property
    def document(self) -> Document:
        """The document now."""

    @property
    def point(self) -> HistoryPoint:
        """Where its history stands."""


class NodeRow(msgspec.Struct, frozen=True):
    """What the CIB says of a node."""

    id: str
    in_ccm: int
    """Wall clock seconds since when it is a member of the view; 0: it is not."""
    online: int
    """The same for its controller."""
    expected_member: bool
    pending: bool
    """It takes part and is given nothing."""

    @property
    def held(self) -> bool:
        """Whether that is because it is to be reset, and runs nothing."""
        return self.pending and not self.in_ccm and bool(self.online)


class CibView:
    """The CIB as the controller sees it. `wall` and `voters` are kept up to date by the controller."""

    def __init__(self, replica: HasDocument) -> None:
        self._replica = replica
        self.wall = 0
        """Wall clock seconds now."""
        self.voters: tuple[str, ...] = ()
        """Nodes that have a vote, as heartbeat said."""
        self.numbers = NodeNumbers()
        self.engine: Engine = "heartbeat"
        self._options: ClusterOptions | None = None
        self._options_text = b""
        self._options_of: Document | None = None
        self._options_version: ConfigurationVersion | None = None
        self._remotes: tuple[Document, ConfigurationVersion, dict[str, ConfiguredRemote]] | None = None

    # reading

    @property
    def document(self) -> Document:
        """The document now."""
        return self._replica.document

    def point(self) -> HistoryPoint:
        """Where the replica's history stands."""
        return self._replica.point

    def options(self) -> ClusterOptions:
        """The cluster's options, with defaults; read anew when their section changed (they are asked for often)."""
        document = self.document
        version = document.version.configuration
        if self._options is None or self._options_of is not document or self._options_version != version:
            section = document.section("crm_config")
            text = b"" if section is None else serialise(section)
            if self._options is None or text != self._options_text:
                self._options, self._options_text = cluster_options(document), text
            self._options_of, self._options_version = document, version
        return self._options

    def node_names(self) -> tuple[str, ...]:
        """The cluster nodes of the configuration, in the document's order."""
        return voters(self.document)

    def remote_nodes(self) -> dict[str, ConfiguredRemote]:
        """The remote and guest nodes of the configuration; read anew when that changed."""
        document, known = self.document, self._remotes
        if known is None or known[0] is not document or known[1] != document.version.configuration:
            known = self._remotes = (document, document.version.configuration, remote_nodes(document))
        return known[2]

    def is_remote(self, name: str) -> bool:
        """Whether a node is a remote, guest or bundle node, or was one."""
        return remote_state(self.document, name) is not None or name in self.remote_nodes()

    def id_of(self, name: str) -> str:
        """A node's id."""
        return self.numbers.id_of(self.document, name)

    def name_of(self, name: str) -> str:
        """The name of a node that somebody calls by its name or its id."""
        return node_name(self.document, name)

    def node_rows(self) -> dict[str, NodeRow]:
        """State of each cluster node that has one, by name."""
        return {row.uname: _row(row) for row in node_states(self.document)}

    def node_row(self, name: str) -> NodeRow | None:
        """That of one."""
        states = node_states(self.document, name)
        return _row(states[-1]) if states else None

    def transient(self, name: str) -> dict[str, str]:
        """A node's transient attributes."""
        return transient_values(self.document, self.id_of(name))

    def private(self, name: str) -> dict[str, str]:
        """Those of them that are marked as private (`crmd.dc.private_changes`)."""
        return transient_values(self.document, self.id_of(name), only_private=True)

    def history(self, name: str, resource: str = "") -> tuple[HistoryEntryView, ...]:
        """What is recorded of a node's operations, of one resource or of all."""
        node_id = self.id_of(name)
        if resource:
            return resource_history(self.document, node_id, resource)
        return node_history(self.document, node_id)

    def newest_call_id(self, name: str, resource: str) -> int:
        """The newest call id recorded of a resource on a node; 0 if there is none."""
        # An operation that is under way has none yet (-1).
        return max([0, *(entry.call_id for entry in self.history(name, resource))])

    def has_single_result(self, name: str, resource: str) -> bool:
        """Whether the result of an operation that is not a recurring one is recorded of a resource on a node."""
        return any(not entry.interval_ms for entry in self.history(name, resource))

    def is_same(self, name: str, result: Finished) -> bool:
        """Whether exactly this result is recorded."""
        return any(
            (entry.call_id, entry.rc, entry.status, entry.last_rc_change)
            == (result.call_id, result.exit_code, int(result.status), result.changed_at)
            for entry in self.history(name, result.operation.resource)
        )

    def is_recorded(self, name: str, result: Finished) -> bool:
        """Whether this result, or a later one in its place, is recorded."""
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
        """Write one result.

        One that was lost with its executor says only that nothing is known of the resource there: its history goes, so
        that the policy engine has it probed. A stop that was lost so is no reason to fence the node.
        """
        resource = result.operation.resource
        if result.exit_code == OcfExit.UNKNOWN:
            newest = self.newest_call_id(name, resource)
            if newest > result.call_id:
                return []
            erased = self.delete_resource_history(name, resource) if self.history(name, resource) else []
            return [*erased, *last_roles.after_lost(self.document, self.id_of(name), result.operation)]
        record = _record(name, result)
        requests = [*live_migrations.ended_by(self, name, result), *self._enter(name, result, record)]
        if result.operation.interval_ms and status.failed(record):
            # It stands in the place of the last failure, and in its own still that it is under way.
            requests += self.delete_under_way(name, resource, result.operation.transition_key)
        if result.operation.action in CHANGES_STATE:
            return [*self._silenced(name, resource), *requests]
        return requests

    def _silenced(self, name: str, resource: str) -> list[Request]:
        """Forget the monitors that are recorded as under way: what changed the resource's state has ended them, and
        they have no result."""
        silenced = [
            entry.entry
            for entry in self.history(name, resource)
            if entry.interval_ms and entry.status == OperationStatus.PENDING
        ]
        return [status.delete_history_entry(self.id_of(name), resource, entry) for entry in silenced]

    def under_way(self, name: str, resource: str, transition_key: str) -> HistoryEntryView | None:
        """What is recorded of an operation that has no result yet."""
        return next(
            (
                entry
                for entry in self.history(name, resource)
                if entry.status == OperationStatus.PENDING and entry.transition_key == transition_key
            ),
            None,
        )

    def delete_under_way(self, name: str, resource: str, transition_key: str) -> list[Request]:
        """Forget an operation that was recorded as under way and has no result in its place.

        What a single one was to change is not known then: the whole history goes, so that the resource is probed.
        """
        entry = self.under_way(name, resource, transition_key)
        if entry is None:
            return []
        if not entry.interval_ms:
            return self.erase_for_probe(name, resource)
        return [status.delete_history_entry(self.id_of(name), resource, entry.entry)]

    def record_under_way(self, name: str, operation: Operation, since: int) -> list[Request]:
        """Write that an operation is under way, where its result will stand. `since`: wall clock seconds."""
        none_yet = Finished(
            0, -1, operation, None, status.PENDING_RC, OperationStatus.PENDING, "", "", since, since, 0, 0
        )  # fmt: skip
        return self._enter(name, none_yet, _record(name, none_yet))

    def _enter(self, name: str, result: Finished, record: status.OperationRecord) -> list[Request]:
        operation = result.operation
        # What another agent did under this name would be taken for this one's.
        agent = recorded_agent(self.document, self.id_of(name), operation.resource)
        changed = agent is not None and agent != (
            operation.agent.standard,
            operation.agent.provider,
            operation.agent.type,
        )
        requests = self.delete_resource_history(name, operation.resource) if changed else []
        return [*requests, status.record_operation(self.id_of(name), _resource(result), record)]

    def replace_history(self, name: str, table: ResourceTable) -> list[Request]:
        """Let a node's history be what its executor knows.

        Of a resource whose state it does not know, nothing is written, so that the policy engine has it probed before
        it starts it anywhere: the last result there may be of a time before an operation that was lost.
        """
        resources = []
        for state in table.resources:
            results = kept(state)
            if results and not state.unknown:
                resources.append((_resource(results[-1]), tuple(_record(name, result) for result in results)))
        node_id = self.id_of(name)
        return [*status.replace_history(node_id, resources), *last_roles.from_table(self.document, node_id, table)]

    def erase_for_probe(self, name: str, resource: str) -> list[Request]:
        """Erase a resource's history on a node, but keep the fact that the resource may be active there."""
        role = last_roles.from_history(self.document, self.id_of(name), resource)
        return [*self.delete_resource_history(name, resource), *role]

    def delete_resource_history(self, name: str, resource: str) -> list[Request]:
        """Forget a resource on a node."""
        if not resource:
            return []
        return [*live_migrations.lost_with(self, name, resource), status.delete_history(self.id_of(name), resource)]

    def delete_operation(self, name: str, resource: str, operation: str, interval_ms: int) -> list[Request]:
        """Forget a recurring operation that was cancelled, its last failure too."""
        node_id = self.id_of(name)
        return [
            status.delete_history_entry(node_id, resource, entry.entry)
            for entry in self.history(name, resource)
            if entry.operation == operation and entry.interval_ms == interval_ms
        ]

    # writing: attributes

    def set_transient(self, name: str, attribute: str, value: str, *, private: bool = False) -> list[Request]:
        """Set a transient attribute; `value++` and `value+=N` count from 0 where there is none.

        What another program has written under ids of its own is replaced: of two values one would not count.
        """
        node_id, present = self.id_of(name), self.transient(name).get(attribute)
        requests = []
        if present is None:
            value = _first(value)
        elif attribute in foreign_names(self.document, node_id):
            value = incremented("value", present, value)
            requests.append(status.delete_foreign_attribute(node_id, attribute))
        return [*requests, status.set_transient_attribute(node_id, attribute, value, private=private)]

    def set_private(self, name: str, attributes: dict[str, str]) -> list[Request]:
        """Enter private attributes of a node, for members that can't keep them elsewhere."""
        node_id = self.id_of(name)
        return [status.set_transient_attribute(node_id, *pair, private=True) for pair in attributes.items()]

    def delete_transient(self, name: str, attributes: Iterable[str]) -> list[Request]:
        """Delete transient attributes, whoever wrote them."""
        node_id = self.id_of(name)
        foreign = foreign_names(self.document, node_id)
        return [
            (status.delete_foreign_attribute if each in foreign else status.delete_transient_attribute)(node_id, each)
            for each in attributes
        ]

    def replace_transient(self, name: str, attributes: dict[str, str]) -> list[Request]:
        """Let a node's transient attributes be these; what is marked as private stays so."""
        if attributes and self.transient(name) == attributes:
            return []
        node_id, private = self.id_of(name), self.private(name)
        return [
            status.delete_transient_attributes(node_id),
            *(
                status.set_transient_attribute(node_id, *pair, private=pair[0] in private)
                for pair in attributes.items()
            ),
        ]

    def set_attribute(
        self,
        name: str,
        attribute: str,
        value: str | None,
        *,
        permanent: bool,
        set_name: str = "",
        private: bool = False,
    ) -> list[Request]:
        """Set an attribute of a node, or with None delete it; a permanent one is part of the configuration."""
        if not permanent:
            return (
                self.delete_transient(name, (attribute,))
                if value is None
                else self.set_transient(name, attribute, value, private=private)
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
        # A tool of another program may have set it in a set of its own: one of two values would not count.
        places = [] if set_name else attribute_places(self.document, node_id, attribute)
        if places:
            return [set_node_attribute(node_id, attribute, value, *place) for place in places]
        return [*requests, set_node_attribute(node_id, attribute, value if present else _first(value), set_name)]

    def clear_failures(self, name: str, resource: str, operation: str = "", interval_ms: int = -1) -> list[Request]:
        """Delete fail counts and last failures on a node."""
        return self.delete_transient(name, failures_of(self.transient(name), resource, operation, interval_ms))

    def ask_to_leave(self, name: str) -> list[Request]:
        """A node wants to leave: its resources are to be moved away. Since when is kept where it is known.

        It is written even where the document has it already, since what goes before in the same change may replace
        the node's attributes.
        """
        since = self.transient(name).get(SHUTDOWN, "0")
        return [status.set_transient_attribute(self.id_of(name), SHUTDOWN, since if since != "0" else str(self.wall))]

    # writing: nodes

    def left_running(self) -> tuple[LeftRunningMark, ...]:
        """What nodes left running when they stopped."""
        return marks(nodes(self.document))

    def leave_running(self, name: str, resources: tuple[LeftResource, ...]) -> list[Request]:
        """Mark what a node leaves running."""
        return self.set_attribute(name, LEFT_RUNNING, to_text(resources), permanent=True)

    def under_other_manager(self) -> dict[str, dict[str, str]]:
        """The nodes on which another cluster manager runs, with the attributes they have there."""
        return other_manager.marked(nodes(self.document))

    def clear_marks(self, names: Iterable[str]) -> list[Request]:
        """It is known what runs on these nodes: take away what says that it may be more."""
        marked = {node.uname: node for node in nodes(self.document) if _MARKS & node.attributes.keys()}
        return [
            delete_node_attribute(marked[name].id, mark)
            for name in names
            if name in marked
            for mark in sorted(_MARKS & marked[name].attributes.keys())
        ]

    def take_settings(self, settings: ClusterSettings) -> None:
        """The messaging layer says what it is, and which ids its nodes have."""
        self.engine, self.numbers.of_ring = settings.engine, dict(settings.node_ids)

    def give_numbers(self, members: Iterable[str]) -> None:
        """Let nodes that have no id yet have numbers from now on: those with a vote, and these."""
        self.numbers.give(self.document, (*self.voters, *members))

    def missing_nodes(self) -> list[Request]:
        """Enter the nodes that have a vote and are not in the configuration."""
        listed = {node.uname for node in nodes(self.document)}
        return [add_node(self.id_of(name), name) for name in self.voters if name not in listed]

    def stray_states(self) -> list[Request]:
        """Let the state of each node stand under the id that the configuration gives it.

        Who is not configured yet has a state already, and may be entered by hand with any id. Without its state the
        policy engine would take a node that is well for one that never came up.
        """
        ids = {node.uname: node.id for node in nodes(self.document)}
        rows = [(name, row.id) for name, row in self.node_rows().items()]
        strays = [(old, ids[name]) for name, old in rows if ids.get(name, old) != old]
        return [request for old, new in strays for request in status.move_node_state(self.document, old, new)]

    def missing_marks(self) -> list[Request]:
        """Enter what the cluster runs on and the DC's version, where the configuration says otherwise."""
        marks = {"cluster-infrastructure": NAME, "dc-version": VERSION}
        if self.engine == "corosync":
            marks = {"cluster-infrastructure": self.engine, "dc-version": VERSION + VERSION_ENDING}
        present = self.options().values
        return [set_property(name, value) for name, value in marks.items() if present.get(name) != value]

    def missing_watchdog(self) -> list[Request]:
        """Enter that nodes have a watchdog that can be counted on, which the policy engine takes for a device."""
        options = self.options()
        known = is_true(options.values.get(_WATCHDOG, ""))
        return [] if known or not options.watchdog_timeout_ms else [set_property(_WATCHDOG, "true")]

    def outdated_watchdog(self) -> list[Request]:
        """Enter that no watchdog counts, where the configuration still says so: nothing else might be able to fence."""
        options = self.options()
        known = is_true(options.values.get(_WATCHDOG, ""))
        return [set_property(_WATCHDOG, "false")] if known and not options.watchdog_timeout_ms else []

    def dc(self, name: str, quorate: bool) -> list[Request]:
        """Write who is DC and whether the view has quorum, for the policy engine."""
        return [status.update_cib_attributes(have_quorum="1" if quorate else "0", dc_uuid=self.id_of(name))]

    def member_joined(self, name: str) -> list[Request]:
        """A member takes part; times that are recorded stay."""
        return [self._present(name, join="member", expected="member")]

    def member_waits(self, name: str) -> list[Request]:
        """A member takes part and is to be given nothing yet."""
        return [self._present(name, join="pending")]

    def member_held(self, name: str, *, idle: bool) -> list[Request]:
        """A member is to be reset: it is given nothing new.

        `idle`: nothing runs there. Then it does not count as a member, although its controller is there: for a member
        the policy engine would wait, and start nothing anywhere that was not looked for there.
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
        """A node is not in the view; `clean`: it said that nothing runs there and left, or was given nothing.

        That of one that is held back is for the DC to know, not for whoever finds the record later.
        """
        row = self.node_row(name)
        doubtful = "member" if row is not None and row.held else None
        return [self._update(name, in_ccm=0, crmd=0, join="down", expected="down" if clean else doubtful)]

    def controller_gone(self, name: str, *, let_go: bool) -> list[Request]:
        """A node is in the view, but nobody takes orders there.

        What runs there is not known. It was to be a member, so the policy engine calls it unclean; unless it was
        `let_go` with nothing left to stop.
        """
        row = self.node_row(name)
        since = row.in_ccm if row is not None and row.in_ccm else self.wall
        return [self._update(name, in_ccm=since, crmd=0, join="down", expected="down" if let_go else "member")]

    def expect_down(self, name: str) -> list[Request]:
        """A member has nothing left to do and will leave."""
        return [self._update(name, expected="down")]

    def fenced(self, name: str) -> list[Request]:
        """A node is known to be down: nothing that was recorded of it holds any more."""
        node_id = self.id_of(name)
        return [
            self._update(name, in_ccm=0, crmd=0, join="down", expected="down"),
            *live_migrations.lost_with(self, name),
            status.delete_history(node_id),
            status.delete_transient_attributes(node_id),
        ]

    def takes_histories_along(self, name: str) -> bool:
        """Whether `fenced` lets other nodes' histories go too: those of where its guests were to migrate."""
        return bool(live_migrations.lost_with(self, name))

    def unfenced(self, name: str, digests_all: str, digests_secure: str) -> list[Request]:
        """A node has its disks and ports back, by devices with these parameters."""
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
    """A value that counts, where there is nothing to count on."""
    return "1" if value == "value++" else value.removeprefix("value+=")


def _row(state: NodeStateView) -> NodeRow:
    return NodeRow(state.id, state.in_ccm, state.crmd, state.expected == "member", state.join == "pending")


def _resource(result: Finished) -> status.HistoryResource:
    operation = result.operation
    agent = operation.agent
    launcher = operation.meta.get("CRM_meta_container", "")
    return status.HistoryResource(operation.resource, agent.standard, agent.provider, agent.type, launcher)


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
        status=int(result.status),
        call_id=result.call_id,
        node=name,
        exit_reason=result.exit_reason,
        error_lines=result.error_lines or (),
        last_rc_change=result.changed_at,
        exec_ms=result.exec_ms,
        queue_ms=result.queue_ms,
        digest=operation_digest(attributes, interval_ms),
        # a recurring operation is simply begun anew when parameters change: only single ones tell what needs a restart
        restart_digest=restart_digest(attributes, interval_ms, restart) if reloads else "",
        force_restart=restart if reloads else (),
        secure_digest=secure_digest(attributes, interval_ms, private) if private else "",
        secure_params=private,
        migrate_source=operation.meta.get("CRM_meta_migrate_source") or operation.meta.get(MAY_ARRIVE_FROM, ""),
        migrate_target=operation.meta.get("CRM_meta_migrate_target", ""),
    )
