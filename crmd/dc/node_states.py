"""Maintains the node states in the CIB, including which members are held back from running resources.

The states are written when all members have joined, and when the fencing of a member begins or ends.
`crmd.dc.node_quarantine` decides which lost nodes need no fencing. `crmd.dc.node_admission` ensures that all members
have the states before any action is requested.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from cib.requests import Request as CibRequest
from cib.values.attribute_names import SHUTDOWN
from crmd.dc.action_execution import Execution
from crmd.dc.fencing_status import ClusterFencingStatus
from crmd.dc.join import Join, JoinMember, JoinPhase
from crmd.dc.node_admission import Admission
from crmd.dc.node_quarantine import lost_idle_nodes, runs_nothing, waits_for_quorum
from crmd.dc.outbox import DcOutbox, JoinRecorded, NodesEntered, Upkeep
from crmd.dc.remote import bundle_node_mapping
from crmd.member.attribute_changes import AttributeChanges
from crmd.peer_messages import NO_FENCING, FencingHere, JoinRequest, Term
from crmd.recorded import shutdown_locks, surviving_attributes
from crmd.recorded.cib_view import CibView, NodeRow
from crmd.recorded.operation_history import may_run
from heartbeat.messages import Member, Quorum
from ipc.status_notices import Notices, state_topic
from ipc.time_units import Milliseconds
from pengine.graph import Busy


class NodeRegister:
    """The DC's component that writes each node's membership and resource state to the CIB.

    Each newly elected DC creates a new instance.
    """

    def __init__(
        self,
        outbox: DcOutbox,
        term: Term,
        cib: CibView,
        join: Join,
        execution: Execution,
        resets: ClusterFencingStatus,
        attribute_changes: AttributeChanges,
        answer_bound_ms: int,
    ) -> None:
        self._outbox = outbox
        self._me = term.dc
        self._cib = cib
        self._join = join
        self._execution = execution
        self._resets = resets
        self._attribute_changes = attribute_changes
        self._gate = Admission(outbox, term, resets, answer_bound_ms)
        self._first_record = True
        self._unprobed: dict[str, frozenset[tuple[str, int]]] = {}
        """Held members that have not been probed, each with the fencings that had succeeded before it was held."""
        self._silent: set[str] = set()
        """The unprobed members that were lost while their fencing is still in progress."""

    # Confirmation by the members

    @property
    def all_confirmed(self) -> bool:
        """Whether all members have confirmed that they received the latest node states, so that the DC may start
        actions.
        """
        return self._gate.open

    def written(self, members: dict[str, Member], now: Milliseconds) -> None:
        """Ask the members to confirm that they have received the new node states.

        Members that are leaving are not asked.
        """
        rows = self._cib.node_rows()
        self._gate.await_confirmation((name for name in members if not self._leaves(rows.get(name))), now)

    def unconfirmed(self) -> tuple[str, ...]:
        """Return the members that have not confirmed the node states, ignoring those that were allowed to shut down."""
        rows = self._cib.node_rows()
        for name in [name for name in self._gate.unconfirmed if self._leaves(rows.get(name))]:
            self._gate.remove_member(name)
        return self._gate.unconfirmed

    @staticmethod
    def _leaves(row: NodeRow | None) -> bool:
        return row is not None and not row.expected_member and not row.pending

    def on_confirmation(self, sender: str, number: int, now: Milliseconds) -> None:
        """Handle a member's confirmation that it has received the node states.

        The confirmation also proves that the member is alive. If a fencing attempt against it has ended, the member is
        now allowed to run resources again, unless it has already been recorded as fenced.
        """
        name = self._gate.on_reply(sender, number)
        if name and self._execution.fencings.fenced.get(name) != self._resets.last_seen(name):
            self._outbox.write(JoinRecorded((name,)), self._cib.member_joined(name))
            self._execution.abort(f"the fencing of {name} has ended and the node is responding", now)

    def member_unavailable(self, name: str, now: Milliseconds) -> None:
        """Drop the actions and fencing operations of a member whose controller has become unavailable."""
        self._gate.remove_member(name)
        self._resets.forget(name)
        self._release_silent(now)
        self._gate.resets_changed()
        self._execution.node_unavailable(name, now)
        self._execution.fencings.resets_changed(now)

    # resets

    def on_join_request(self, request: JoinRequest, sender: str) -> None:
        """Store the fencer status from a member's join request."""
        self._resets.update(sender, request.fencing or NO_FENCING)
        self._gate.remove_member(sender)

    def on_fencer_status(self, sender: str, fencing: FencingHere, now: Milliseconds, *, recorded: bool) -> None:
        """Store a member's latest report of its fencing operations.

        `recorded` says whether this DC has written the node states to the CIB yet. Until it has, the report is only
        stored and triggers no action.
        """
        over = self._resets.update(sender, fencing)
        if recorded:
            self._resets_changed(over, now)

    def _resets_changed(self, over: Iterable[str], now: Milliseconds) -> None:
        """React when a fencing operation starts or ends on any member. `over` lists the nodes that are now fenced."""
        for name in over:
            if self._may_run_something(name):
                self._learn_down(name, now)
        for name in [name for name, before in self._unprobed.items() if self._resets.ended(name) - before]:
            del self._unprobed[name]
            self._execution.abort(f"{name} was fenced", now)
        self._release_silent(now)
        self._gate.resets_changed()
        self._execution.fencings.resets_changed(now)

    def _release_silent(self, now: Milliseconds) -> None:
        """Run the scheduler again when the fencing of a lost node that was recorded as running no resources has ended.

        Resource starts were blocked while that fencing was in progress.
        """
        for name in sorted(name for name in self._silent if not self._resets.under_way(name)):
            self._silent.remove(name)
            self._execution.abort(f"the fencing of {name} has ended", now)

    def _may_run_something(self, name: str) -> bool:
        """Return whether the CIB indicates that a node may be running resources.

        This is the case if the node is recorded as up, or has an operation history or a claim.
        The history can be outdated even after a clean shutdown, because resources that are stopped while the
        controller is down are not recorded as stopped.
        """
        row = self._cib.node_row(name)
        is_up = row is None or row.in_ccm or row.online or row.expected_member
        return bool(is_up or self._cib.history(name) or self._execution.ledger.on_node(name))

    def _learn_down(self, name: str, now: Milliseconds) -> None:
        incarnation = self._resets.last_seen(name)
        if self._execution.fencings.fenced.get(name) != incarnation:
            self._execution.fencings.known_down(name, "off", incarnation, now)

    def reset_by_tool(self, name: str, now: Milliseconds) -> None:
        """Prevent the DC from starting resources on a healthy member, because an administrator has requested its
        fencing.
        """
        if self._join.joined(name) and not self._gate.holds(name):
            self._outbox.write(JoinRecorded((name,)), self._hold_back(name, idle=False, is_known=True))
            self._execution.abort(f"fencing of {name} was requested", now)

    def _hold_back(self, name: str, *, idle: bool, is_known: bool = False) -> list[CibRequest]:
        """Prevent the DC from starting resources on a member that is being fenced, and return the CIB updates that
        record this.

        Set `is_known` if the CIB already has the state of the member's resources. Otherwise the member is treated as
        not yet probed.
        """
        text = f"no resources will be started on {name} until its pending fencing has finished"
        self._outbox.note("notice", "join.held", text, node=name)
        self._gate.hold(name)
        if not is_known:
            self._unprobed[name] = self._resets.ended(name)
        return self._cib.member_held(name, idle=idle)

    @property
    def unprobed(self) -> list[str]:
        """The members that are waiting to be fenced and whose resources have not been probed.

        While this list is not empty, the DC must not start any resource, because it could already be active on one of
        these members. The scheduler does not prevent this by itself. If such a member reported no active resources, the
        scheduler treats it as down. Otherwise it still restarts resources on other nodes, without knowing whether they
        also run on the member.
        """
        return [name for name in self._unprobed if self._gate.holds(name) or name in self._silent]

    def held_resources(self) -> set[Busy]:
        """Return the resources that the scheduler must skip because their node is being fenced.

        This includes the resources on remote nodes that are connected through such a node. All of them keep running,
        but cannot be moved until the fencing ends. If they were not skipped, the scheduler would treat them as
        unavailable and stop the resources that depend on them.
        """
        found: set[Busy] = set()
        nodes = list(self._gate.held)
        for node in nodes:
            names = sorted({entry.resource for entry in self._cib.history(node)})
            active = [name for name in names if may_run(self._cib.history(node, name))]
            found.update(Busy(name, node) for name in active)
            nodes += [name for name in active if self._cib.is_remote(name) and name not in nodes]
        return found

    @property
    def advice(self) -> Notices:
        """Cluster status messages about the members that may not run resources until their pending fencing
        has ended.
        """
        return {
            f"{name} cannot start resources until its pending fencing has finished.": state_topic(name)
            for name in self._gate.held
        }

    def probed(self) -> tuple[str, ...]:
        """Return the members on which all resources are probed.

        Members that await fencing or are shutting down are excluded.
        """
        rows = self._cib.node_rows().items()
        staying = [name for name, row in rows if self._join.joined(name) and row.expected_member and not row.pending]
        return tuple(name for name in staying if SHUTDOWN not in self._cib.transient(name))

    # writing

    def keep_numbers(self) -> None:
        """Restore the record of the highest assigned node ID if a configuration change removed or lowered it."""
        if requests := self._cib.numbers.to_keep(self._cib.document):
            self._outbox.write(Upkeep("record the highest node ID"), requests)

    def restore_erased(self, left: dict[str, int]) -> bool:
        """Record a node again if a client has erased its state, and return whether there was one.

        The scheduler would otherwise fence a healthy or cleanly stopped member as a node that it has never seen.
        """
        rows = self._cib.node_rows()
        recorded = {name for name, row in rows.items() if row.in_ccm or row.online}
        missing = {each.member.name for each in self._join.members if not self._was_fenced(each.member)} - recorded
        erased = [name for name in self._cib.node_names() if name in missing and self._join.joined(name)]
        for name in erased:
            requests = (
                self._cib.member_held(name, idle=False) if self._gate.holds(name) else self._cib.member_joined(name)
            )
            self._outbox.write(JoinRecorded((name,)), requests)
        if requests := [*self._unrecorded_leaves(rows, left), *self._execution.routes.restore_erased()]:
            self._outbox.write(Upkeep("restore the state of a node"), requests)
        return bool(erased or requests)

    def quorum(self, quorum: Quorum) -> None:
        """Record a change of quorum in the CIB.

        When quorum is gained, allow resources on the members that were barred from running any until then.
        """
        requests = self._cib.dc(self._me, quorum.quorate)
        for name, row in self._cib.node_rows().items():
            if quorum.quorate and row.pending and self._join.joined(name) and not self._gate.holds(name):
                requests += self._cib.member_joined(name)
        self._outbox.write(JoinRecorded(()), requests)

    def record(self, quorum: Quorum, left: dict[str, int], now: Milliseconds) -> None:
        """Write the state of the joined members and of all absent nodes. `left` holds the nodes that left cleanly."""
        self._cib.assign_node_ids(entry.member.name for entry in self._join.members)
        entered = [*self._cib.missing_nodes(), *self._cib.numbers.to_keep(self._cib.document)]
        if quorum.config_writes:
            entered += self._cib.missing_marks()
        self._outbox.write(NodesEntered(), entered, force=True)
        requests = self._cib.dc(self._me, quorum.quorate)
        rows = self._cib.node_rows()
        over = [name for name in self._resets.fenced_nodes() if not self._join.joined(name)]
        idle = self._idle_and_gone(rows, left) if quorum.quorate else ()
        names = []
        told: dict[str, dict[str, bundle_node_mapping.NodeReport]] = {}
        for entry in self._join.members:
            name = entry.member.name
            if entry.phase is JoinPhase.CONFIRMED and not entry.recorded and entry.request is not None:
                request = entry.request
                parts = told[name] = bundle_node_mapping.by_node(
                    name, request.table, request.unrecorded, request.in_flight
                )
                own = replace(request, table=parts[name].table(request.table))
                requests += self._member_requests(entry, own, rows.get(name), quorum)
                requests += self._execution.bundle_node_updates(name, request.table, parts)
                names.append(name)
            elif entry.phase is JoinPhase.GONE and name not in over and not self._was_fenced(entry.member):
                requests += self._without_controller(entry.member, rows.get(name))
        requests += self._changes_by_other_partitions(set(names))
        self._first_record = False
        present = {entry.member.name for entry in self._join.members}
        for name, row in rows.items():
            if name not in present:
                requests += self._absent_requests(name, row, clean=name in left or name in idle)
        requests += self._unrecorded_leaves(rows, left)  # for example after the view's only controller restarted
        self._outbox.write(JoinRecorded(tuple(names)), requests)
        for name in names:
            member = self._join.find(name)
            assert member is not None
            assert member.request is not None
            member.recorded = True
            self._execution.take_over(told[name], member.request.table, now)
        self._resets_changed(over, now)  # Includes fencer reports that arrived during the join.

    def _unrecorded_leaves(self, rows: dict[str, NodeRow], left: dict[str, int]) -> list[CibRequest]:
        """Return the requests that record the clean shutdown of nodes that have no state in the CIB."""
        missing = (node for node in self._cib.node_names() if node in left and node not in rows)
        absent = (node for node in missing if self._join.find(node) is None)
        return [request for node in absent for request in self._cib.member_gone(node, clean=True)]

    def _without_controller(self, member: Member, row: NodeRow | None) -> list[CibRequest]:
        name = member.name
        if self._is_new_incarnation(member, row):
            # Clear the old incarnation's attributes now. Once the node is recorded as a member, they would look
            # current.
            surviving = surviving_attributes.after_restart(self._cib, name, None)
            return [*self._cib.controller_gone(name, let_go=False), *self._cib.replace_transient(name, surviving)]
        return self._cib.controller_gone(name, let_go=self._leaves(row) and SHUTDOWN in self._cib.transient(name))

    def _was_fenced(self, member: Member) -> bool:
        return self._execution.fencings.fenced.get(member.name) == member.generation

    def _idle_and_gone(self, rows: dict[str, NodeRow], left: dict[str, int]) -> tuple[str, ...]:
        """Return and log the lost nodes that need no fencing because they never ran a resource."""
        names = lost_idle_nodes(self._join.members, rows, self._cib.node_names(), left)
        for name in names:
            text = f"{name} was lost before it ran any resources, so it does not need to be fenced"
            self._outbox.note("notice", "join.spared", text, node=name)
            if self._resets.under_way(name):
                self._unprobed[name] = self._resets.ended(name)
                self._silent.add(name)
        return names

    def _member_requests(
        self, entry: JoinMember, request: JoinRequest, row: NodeRow | None, quorum: Quorum
    ) -> list[CibRequest]:
        name = entry.member.name
        if self._resets.under_way(name):
            requests = self._hold_back(name, idle=runs_nothing(request, row))
        elif not quorum.quorate and waits_for_quorum(
            request, row, self._cib.quorum_policy(), fencing=self._cib.options().stonith_enabled
        ):
            requests = self._cib.member_waits(name)
        else:
            requests = self._cib.member_joined(name)
        if request.table is not None:
            requests += self._cib.replace_history(name, request.table)
            requests += shutdown_locks.kept(self._cib, name)
        if request.table is not None and request.attributes is not None:
            requests += self._cib.update_transient(name, self._merged(name, dict(request.attributes)))
        elif request.table is not None and self._is_new_incarnation(entry.member, row):
            surviving = surviving_attributes.after_restart(self._cib, name, request.table)
            requests += self._cib.replace_transient(name, self._merged(name, surviving))
        else:
            requests += self._cib.update_transient(name, self._merged(name, self._cib.transient(name)))
        if request.stopping:
            requests += self._cib.request_shutdown(name)
        return requests

    def _merged(self, name: str, attributes: dict[str, str]) -> dict[str, str]:
        """Return a joining member's attributes with the changes that any member has seen, and without `shutdown`.

        That attribute can be left over from before a restart, if the member's previous join was interrupted. It would
        shut the member down again as soon as it joined. A real shutdown request has its own field in the join request.
        """
        merged = self._attribute_changes.applied_to(name, attributes, is_private=False)
        merged.pop(SHUTDOWN, None)
        return merged

    def _changes_by_other_partitions(self, joining: set[str]) -> list[CibRequest]:
        """Return the requests that apply the reported attribute changes to remote nodes and to recorded members."""
        changes = self._attribute_changes
        requests = []
        for name in changes.nodes:
            if name not in joining and (self._join.joined(name) or self._cib.is_remote(name)):
                merged = changes.applied_to(name, self._cib.transient(name), is_private=False)
                requests += self._cib.update_transient(name, merged)
        return requests

    def _is_new_incarnation(self, member: Member, row: NodeRow | None) -> bool:
        """Return whether a node has restarted since its transient attributes were written.

        A restart can be so quick that the CIB never records the node as down. It is then detected by the node's
        generation number, which changes on every start.
        """
        if row is None or not row.in_ccm:
            return True
        requests = (entry.request for entry in self._join.members if entry.request is not None)
        incarnations = [
            each.generation for request in requests for each in request.recorded if each.name == member.name
        ]
        return self._first_record and bool(incarnations) and member.generation not in incarnations

    def _absent_requests(self, name: str, row: NodeRow, *, clean: bool) -> list[CibRequest]:
        if row.in_ccm or row.online or (clean and row.expected_member):
            return self._cib.member_gone(name, clean=clean)
        return []
