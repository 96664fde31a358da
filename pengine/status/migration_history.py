"""Determine from the operation histories where a resource is after a live migration.

A migration consists of `migrate_to` on the source (the departure) and `migrate_from` on the target (the arrival).
Either entry may be missing, pending, failed, or left over from an earlier migration. Entries are ordered by the call
ids of one node or the transition numbers of one controller, never by the clocks of two nodes. The rules are:

- A `migrate_from` is superseded by the next stop or `migrate_to` on its node.
- A `migrate_to` is *resolved* once the target has confirmed either that the resource arrived or that it is not there.
- An announcement (see `pengine.transition.migration_announcements`) is resolved by the next operation that the DC
  requests on its node. The exception is an *early stop*: a stop that could not wait for the source to be fenced.
- Both histories may be lost, so any lost node that may be running the resource may also be migrating it. A probe
  therefore waits for that node to be fenced. If it cannot wait, it is an *early probe* and is repeated later.

Unless a migration is provably resolved, the resource may be on the target. See `resolve_possible_arrivals`.
"""

from __future__ import annotations

from collections.abc import Sequence

from ipc.status_notices import migration_target_topic
from pengine.constants import STARTED, STOPPED
from pengine.document.cluster_state import HistoryEntry
from pengine.status.operation_history_order import compare_entries, compare_transitions, is_self_initiated, sort_entries
from pengine.status.resource_state import add_running, fence_if_offline
from pengine.working_set.action_creation import can_fence, fence_node
from pengine.working_set.cluster_model import Cluster, Node, Resource

_CHANGES = frozenset({"start", "stop", "migrate_to", "migrate_from"})
_PENDING = -1
_RC_NOT_RUNNING, _RC_UNKNOWN = 7, 193

Entries = Sequence[HistoryEntry]


class _Migration:
    """A `migrate_to` entry and the related history on its source and target nodes."""

    def __init__(self, cluster: Cluster, resource: Resource, source: Node, departure: HistoryEntry) -> None:
        name = (departure.migrate_target or "").lower()
        self.source = source
        self.target = cluster.node_by_name.get(name)
        self.departure = departure
        self.target_entries = _entries(cluster, resource, name)
        own = _entries(cluster, resource, source.name_lower)
        if not own and cluster.state.as_run and (anonymous := cluster.history(resource.base_id, source.name_lower)):
            own = anonymous.entries
        self.since = _changes_after(own, departure)
        """The entries on the source that changed the resource's state after the `migrate_to`."""
        arrivals = [each for each in self.target_entries if _is_step(each, "migrate_from", source.name_lower, name)]
        last = arrivals[0] if len(arrivals) == 1 else None
        self.resolved = self._is_resolved(last, name)
        """Whether the target has confirmed the outcome of the migration, or None if the histories prove neither."""
        self.arrival = last if last is not None and self._is_its_arrival(last) else None

    def _is_resolved(self, arrival: HistoryEntry | None, target: str) -> bool | None:
        departure = self.departure
        if any(_is_step(each, "migrate_from", target, self.source.name_lower) for each in self.since):
            return True  # the resource has since migrated back from the target
        words = [each for each in self.target_entries if _establishes_state(each)]
        # A later transition that acted on the source was computed after the migrate_to had finished.
        later = [each for each in self.since if compare_transitions(each, departure) != 0]
        for word in (each for each in words if not _is_early(each, self.source.name_lower)):
            if word is not arrival and (compare_transitions(word, departure) or 0) > 0:
                return True
            if word is not arrival and any(compare_transitions(word, each) in (0, 1) for each in later):
                return True
        if arrival is not None and compare_transitions(arrival, departure) in (0, 1):
            ends = _changes_after(self.target_entries, arrival)
            if any(compare_transitions(each, departure) != 0 for each in ends):
                return True
        last = sort_entries(tuple(words))[-1] if words else None
        if last is None or compare_transitions(last, departure) == -1 or _is_announcement_of(last, departure):
            return False
        return None

    def _is_its_arrival(self, arrival: HistoryEntry) -> bool:
        if compare_transitions(arrival, self.departure) == -1:
            return False
        return bool(self.resolved) or not _changes_after(self.target_entries, arrival)

    @property
    def is_half_done(self) -> bool:
        """Whether only the `migrate_to` has happened, so that the `migrate_from` may still follow."""
        failed = any(
            each.task == "migrate_from" and each.status != _PENDING and not _is_done(each)
            for each in self.target_entries
            if self.resolved is None
        )
        return not (self.since or failed or _latest_entry(self.target_entries).task == "migrate_to")

    @property
    def awaits_target(self) -> bool:
        """Whether the `migrate_to` is the source's last operation, and the target has reported no result since."""
        return not (self.since or self.resolved) and (self.arrival is None or self.arrival.status == _PENDING)

    @property
    def target_is_known(self) -> bool:
        """Whether the migration's target node has any completed operation result for the resource."""
        return any(each.rc != _RC_UNKNOWN for each in self.target_entries)


def depends_on_other_node(entry: HistoryEntry) -> bool:
    """Return whether the meaning of a history entry depends on the state of the other node of a live migration."""
    return bool(entry.migrate_source) and not (entry.task == "migrate_from" and _is_done(entry))


def read_migrate_to(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> None:
    """Update a resource's state from a successful `migrate_to` on the source node."""
    if not _concerns(entry.migrate_source, node) or not entry.migrate_target:
        return
    journey = _Migration(cluster, resource, node, entry)
    _wait_for_held_target(cluster, resource, journey)
    if journey.target is not None and journey.awaits_target and _is_unfenced(cluster, journey.target):
        _wait_for_unfenced_target(cluster, resource, journey.target)
    arrival, target = journey.arrival, journey.target
    if arrival is not None and _is_done(arrival) and all(_is_being_stopped(each) for each in journey.since):
        _dangle(resource, node)
        return
    if journey.since and (arrival is not None or journey.resolved is not False):
        if arrival is None:
            _record_unconfirmed(cluster, resource, journey)
        return
    resource.found.orig_role = STARTED
    if target is None or not _is_up(cluster, target) or journey.resolved:
        if not journey.since and _is_remote_connection(cluster, resource):
            _dangle(resource, node)
        elif not journey.since:
            _fail_stuck(resource)
            _record_lost_target(cluster, resource, journey)
    elif arrival is not None and arrival.status != _PENDING:
        _add_target(cluster, resource, target, failed=True)
    elif journey.target_is_known:
        _add_target(cluster, resource, target, failed=False)
        cluster.possible_arrivals.append((resource, node.name_lower, target))
        if _is_up(cluster, node):
            resource.found.migration_target = target
            resource.found.migration_source = node
        if not journey.is_half_done:
            resource.settings.allow_migrate = False
    elif not resource.is_connection:  # The DC reschedules after every probe of a connection.
        cluster.unprobed_targets.add((resource.id, target.name))


def read_failed_migrate_to(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> None:
    """Update a resource's state from a failed `migrate_to`, after which it may be active on either node."""
    if not _concerns(entry.migrate_source, node) or not entry.migrate_target:
        return
    resource.found.orig_role = STARTED
    journey = _Migration(cluster, resource, node, entry)
    _wait_for_held_target(cluster, resource, journey)
    if journey.target is not None and journey.awaits_target and _is_unfenced(cluster, journey.target):
        _wait_for_unfenced_target(cluster, resource, journey.target)
    if not journey.since:
        _record_lost_target(cluster, resource, journey)
    if journey.since and journey.resolved is None:
        _record_unconfirmed(cluster, resource, journey)
    elif journey.target_is_known and not journey.resolved:
        if journey.target is not None and _is_up(cluster, journey.target):
            _add_target(cluster, resource, journey.target, failed=False)
            cluster.possible_arrivals.append((resource, node.name_lower, journey.target))
    elif not journey.since:
        resource.found.dangling_sources.append(node)


def unfinished_migration_target(cluster: Cluster, resource: Resource) -> Node | None:
    """Return the target of a live migration that lacks only its last steps. Another move now would be a restart."""
    found = resource.found
    source, target = found.migration_source, found.migration_target
    if not (target or found.dangling_sources) or not cluster.state.as_run or resource.is_connection or found.failed:
        return None
    if source is not None and target is not None:
        return target if source.online and not source.unclean and len(found.running_on) == 2 else None
    return found.running_on[0] if len(found.running_on) == 1 else None


def read_failed_migrate_from(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> None:
    """Update a resource's state from a failed `migrate_from`, after which it may still be active on the source."""
    if not _concerns(entry.migrate_target, node) or entry.migrate_source is None:
        return
    resource.found.orig_role = STARTED
    name = entry.migrate_source.lower()
    source = cluster.node_by_name.get(name)
    there = _entries(cluster, resource, name)
    if source is None or not _is_up(cluster, source) or all(each.rc == _RC_UNKNOWN for each in there):
        return
    # Use the source's own history: the resource is there from its last start or arrival until its next stop.
    last = _latest_entry(there)
    if _is_step(last, "migrate_to", name, node.name_lower) and last.status != _PENDING:
        add_running(cluster, resource, source, failed=False)


def read_announcement(cluster: Cluster, resource: Resource, node: Node, entries: Entries) -> None:
    """Record that a resource may have migrated live to a node, although the node's history shows it as stopped.

    Just before a live migration, the target runs a probe that records the source and target nodes. This function acts
    if that probe is the latest entry in the node's history.

    A later stop or probe that the node ran without a request from the DC records the same two nodes, and is treated in
    the same way. The resource may still have arrived after it.
    """
    if not any(each.migrate_source for each in entries):
        return
    last = _latest_entry(entries)
    if _is_early_probe(last):
        if not may_be_sending(cluster, (last.migrate_source or "").lower()):
            cluster.outdated_probes.append((resource, node))
        return
    if _is_early_stop(last) and _is_done(last):
        source = (last.migrate_source or "").lower()
        # Repeating the stop proves nothing while the source may still be migrating. Without fencing, however, a start
        # does not wait for the source, so the stop is repeated before it.
        may_start = not cluster.options.fencing_enabled and cluster.quorate and resource.settings.target_role != STOPPED
        if may_start or not may_be_sending(cluster, source):
            cluster.possible_arrivals.append((resource, source, node))
        return
    stopped_itself = last.task == "stop" and _is_done(last) and is_self_initiated(last)
    # A failed migrate_from counts as active until the failure expires. Expiry does not stop the resource.
    expired = cluster.state.as_run and last.task == "migrate_from" and resource.found.orig_role <= STOPPED
    is_open = _found_nothing(last) or stopped_itself or expired
    if is_open and _concerns(last.migrate_target, node) and last.migrate_source:
        cluster.possible_arrivals.append((resource, last.migrate_source.lower(), node))


def may_be_sending(cluster: Cluster, source: str) -> bool:
    """Return whether the node `source` may still be migrating resources away, because it is lost and cannot be fenced
    yet.
    """
    node = cluster.node_by_name.get(source)
    if node is not None and node.is_remote_kind and cluster.state.as_run:
        # `online` is no evidence here: placement sets it as soon as the connection is planned.
        return not (node.is_known_down or can_resolve_remote_nodes(cluster))
    if node is None or node.online:
        return False
    if cluster.options.fencing_enabled:
        return node.unclean and not can_fence(cluster, node)
    return node.may_be_partitioned


def can_resolve_remote_nodes(cluster: Cluster) -> bool:
    """Return whether this partition is allowed to reconnect or fence an unreachable remote node.

    This requires quorum or `no-quorum-policy=ignore`. Otherwise, actions that wait for the remote node could never run.
    """
    return cluster.quorate or cluster.quorum_policy == "ignore"


def is_lost(cluster: Cluster, node: Node) -> bool:
    """Return whether a node is unclean. A remote node that only needs to be reconnected does not count."""
    return node.unclean and not (cluster.state.as_run and node.kind == "remote" and not node.seen)


def is_fenced_target(cluster: Cluster, resource: Resource, target: Node) -> bool:
    """Return whether a migration's target is cleanly down, and fencing has erased the resource's history there."""
    is_down = target.is_known_down if target.is_remote_kind else not target.online
    return (
        cluster.state.as_run and is_down and not target.unclean and not _entries(cluster, resource, target.name_lower)
    )


def _is_up(cluster: Cluster, node: Node) -> bool:
    """Return whether a live migration's source or target node is up.

    For a remote or guest node, this uses the membership recorded in the status section. The node's `online` flag is
    unsuitable, because it is false until the node's history has been read, and while the node is being reconnected.
    """
    return node.online or (cluster.state.as_run and node.is_remote_kind and node.may_run_something)


def may_host_migratable(node: Node, resource: Resource) -> bool:
    """Return whether a live-migratable resource is active on a node, or may be because its location is unknown."""
    found = resource.found
    if resource.is_connection or not (resource.settings.allow_migrate or found.pending_task == "migrate_to"):
        return False
    return node in found.running_on or not (found.running_on or node.index in found.known_on)


def resolve_possible_arrivals(cluster: Cluster) -> None:
    """Schedule a probe or stop wherever a resource may have arrived by live migration after it was reported as stopped.

    If the resource is running on another node, it probably did not arrive. The possible target is then only probed,
    which causes no downtime. Otherwise the resource is stopped on the possible target before it starts anywhere.
    """
    for resource, node in cluster.outdated_probes:
        _mark_unprobed(resource, node)
    for resource, name, target in cluster.possible_arrivals:
        found, source = resource.found, cluster.node_by_name.get(name)
        if target in found.running_on and found.orig_role <= STOPPED:
            # Both histories show the resource as stopped, which would allow a start without a prior stop.
            found.orig_role = STARTED
            if not _is_remote_connection(cluster, resource):
                _fail_stuck(resource)
        if target in found.running_on or target in found.dangling_sources:
            continue
        if not _is_up(cluster, target) or (not target.online and is_lost(cluster, target)):
            _fence_if_sent(cluster, resource, name, target)
            continue
        if found.running_on and _waits_for_source(cluster, resource, name, target):
            continue
        if not (resource.managed or cluster.options.fencing_enabled) and may_be_sending(cluster, name):
            continue  # A probe would prove nothing, and would replace the record of the migration.
        source_unknown = source is not None and _is_up(cluster, source) and source.index not in found.known_on
        only_lost = bool(found.running_on) and all(is_lost(cluster, node) for node in found.running_on)
        is_elsewhere = bool(found.running_on or source_unknown) and not (only_lost or target.shutdown)
        if not resource.managed or is_elsewhere or (not found.running_on and _is_remote_connection(cluster, resource)):
            _mark_unprobed(resource, target)
        elif found.running_on:
            found.dangling_sources.append(target)
        else:
            found.orig_role = STARTED
            _add_target(cluster, resource, target, failed=True)
            _fail_stuck(resource)
    for resource, _, target in cluster.possible_arrivals:
        if target.is_remote_kind and target in resource.found.running_on and not target.unclean:
            fence_if_offline(cluster, resource, target)


def _is_remote_connection(cluster: Cluster, resource: Resource) -> bool:
    """Return whether a resource is the connection to a remote node.

    After an aborted migration, a connection is re-established rather than marked as failed. A failure would wrongly
    indicate that the remote node is unreachable.
    """
    return cluster.state.as_run and resource.is_connection and resource.launcher is None


def _waits_for_source(cluster: Cluster, resource: Resource, source: str, target: Node) -> bool:
    """Return whether to postpone probing a live migration's target until the lost source node is fenced or returns.

    Until then, the resource can still arrive, so a probe would prove nothing. The probe would also overwrite the
    history entry that makes the scheduler check the target later.
    """
    there = _entries(cluster, resource, target.name_lower)
    return bool(there) and _is_early(_latest_entry(there), source) and may_be_sending(cluster, source)


def _record_unconfirmed(cluster: Cluster, resource: Resource, journey: _Migration) -> None:
    """Record that a resource may be on a live migration's target, although the target never confirmed its arrival.

    This applies if the source node has completed further operations since its `migrate_to`.
    """
    target = journey.target
    if journey.resolved or target is None or not _is_up(cluster, target) or not journey.target_is_known:
        return
    if _shows_stopped(_latest_entry(journey.target_entries)) and any(each.status != _PENDING for each in journey.since):
        cluster.possible_arrivals.append((resource, journey.source.name_lower, target))


def _wait_for_held_target(cluster: Cluster, resource: Resource, journey: _Migration) -> None:
    """Treat a resource as unmanaged while the target of its live migration is waiting to rejoin the cluster.

    A node is kept waiting while a fence device may still reset it. It may be running the resource, but can be neither
    probed nor treated as lost.
    """
    target = journey.target
    if cluster.state.as_run and target is not None and target.pending and not journey.resolved and resource.managed:
        resource.managed = False
        cluster.awaited_targets[resource.id] = target
        cluster.note(
            f"{resource.id} is unmanaged until {target.name} rejoins the cluster, because it may have migrated there",
            topic=migration_target_topic(resource.id),
        )


def wait_for_unfenced_targets(cluster: Cluster) -> None:
    """Prevent the recovery of each resource that a lost node was expecting by live migration, without fencing.

    The target's history still shows the migration after the source has stopped the resource or lost its history. A
    resource that runs elsewhere without a failure did not migrate, and stays managed.
    """
    for target in (node for node in cluster.nodes if _is_unfenced(cluster, node)):
        histories = (history for listing in cluster.listings.get(target.name_lower, ()) for history in listing)
        expected = [history.id for history in histories if _expects_arrival(history.entries)]
        # When a remote node's lease expires, the DC replaces its history with this list.
        for name in (*expected, *target.status_attributes.get("arrivals", "").split()):
            resource = cluster.by_id.get(name)
            if resource is not None and (resource.found.failed or not resource.found.running_on):
                _wait_for_unfenced_target(cluster, resource, target)


def _expects_arrival(entries: Entries) -> bool:
    """Return whether a node's history names an incoming live migration whose outcome the node has not reported."""
    if not entries or any(each.task == "migrate_from" and _is_done(each) for each in entries):
        return False
    last = _latest_entry(entries)
    return bool(last.migrate_source) and last.task != "migrate_to" and (last.status == _PENDING or _shows_stopped(last))


def _is_unfenced(cluster: Cluster, node: Node) -> bool:
    """Return whether a node is lost, and this partition would recover its resources without fencing it."""
    if not (cluster.state.as_run and (cluster.quorate or cluster.quorum_policy in ("ignore", "freeze"))):
        return False
    if node.is_remote_kind:
        return node.is_lost_and_drained and node.status_attributes.get("node_fenced") == "0"
    return node.may_be_partitioned and not cluster.options.fencing_enabled


def _wait_for_unfenced_target(cluster: Cluster, resource: Resource, target: Node) -> None:
    """Treat a resource as unmanaged, because it may have migrated live to the lost node `target`.

    An isolated node stops its resources when it loses quorum or its lease, but the resource may have arrived after that
    stop. Waiting for `stop-grace` therefore proves nothing.
    """
    if resource.managed and not resource.is_connection:
        resource.managed = False
        cluster.awaited_targets[resource.id] = target
        cluster.note(
            f"{resource.id} is unmanaged until {target.name} rejoins the cluster, because it may have migrated there "
            f"and the node was not fenced. If you are sure that {target.name} is powered off, run: "
            f"stonith_admin --confirm={target.name}",
            topic=migration_target_topic(resource.id),
        )


def _record_lost_target(cluster: Cluster, resource: Resource, journey: _Migration) -> None:
    if journey.target is not None and journey.target.unclean and not journey.resolved:
        cluster.possible_arrivals.append((resource, journey.source.name_lower, journey.target))


def _fence_if_sent(cluster: Cluster, resource: Resource, source: str, target: Node) -> None:
    """Request the fencing of the offline node `target` if a resource may have migrated live to it.

    Only fencing can stop the resource there, so even a restart on the source node must wait for the fencing.

    Normally the source's history must show the migration. Because that history can be lost, a migration is also assumed
    if the target is unclean, or if the target last stopped the resource before the source could be fenced.
    """
    here, there = _entries(cluster, resource, source), _entries(cluster, resource, target.name_lower)
    sent = any(
        _is_step(each, "migrate_to", source, target.name_lower)
        and (not _changes_after(here, each) or (bool(there) and _is_announcement_of(_latest_entry(there), each)))
        for each in here
    )
    stopped_early = bool(there) and _is_early_stop(_latest_entry(there))
    if (
        (sent or stopped_early or (target.unclean and cluster.state.as_run))
        and resource.managed
        and cluster.options.fencing_enabled
        and not target.maintenance
    ):
        fence_node(cluster, target, f"{resource.id} may have migrated there")
        resource.found.dangling_sources.append(target)


def _mark_unprobed(resource: Resource, node: Node) -> None:
    """Mark a resource's state on a node as unknown, so that it is probed again."""
    current: Resource | None = resource
    while current is not None:
        current.found.known_on.pop(node.index, None)
        current = None if current.settings.unique else current.parent


def _add_target(cluster: Cluster, resource: Resource, target: Node, *, failed: bool) -> None:
    """Mark a resource as active on the target node of its live migration.

    Also make sure that its history on that node is checked for configuration changes. The history may have been skipped
    earlier because it showed the resource as stopped.
    """
    history = cluster.history(resource.id, target.name_lower)
    if (
        history is not None
        and target.history_unpacked
        and all(known is not history for _, known, _ in cluster.histories)
    ):
        cluster.histories.append((target, history, sort_entries(history.entries)))
    add_running(cluster, resource, target, failed=failed)


def _concerns(name: str | None, node: Node) -> bool:
    return name is not None and name.lower() == node.name_lower


def _dangle(resource: Resource, node: Node) -> None:
    """Record a completed migration whose source still needs a stop (a dangling migration)."""
    resource.found.orig_role = STOPPED
    resource.found.dangling_sources.append(node)
    resource.found.migration_source = node


def _fail_stuck(resource: Resource) -> None:
    resource.found.failed = True
    resource.found.stop_if_failed = True
    resource.settings.allow_migrate = False


def _entries(cluster: Cluster, resource: Resource, node: str) -> Entries:
    """Return a resource's history entries on the named node, even if that node is no longer configured.

    The result is empty for an anonymous clone instance, whose history is stored under another name.
    """
    history = cluster.history(resource.id, node)
    return () if history is None else history.entries


def _latest_entry(entries: Entries) -> HistoryEntry:
    """Return the newest non-recurring entry, or the newest entry if all are recurring. `entries` must not be empty."""
    return sort_entries(tuple(each for each in entries if not each.interval_ms) or tuple(entries))[-1]


def _changes_after(entries: Entries, reference: HistoryEntry) -> list[HistoryEntry]:
    """Return the history entries that are newer than the entry `reference` and show whether the resource is running.

    All entries must come from the same node.
    """
    return [each for each in entries if _establishes_state(each) and compare_entries(each, reference) > 0]


def _establishes_state(entry: HistoryEntry) -> bool:
    """Return whether a history entry shows whether the resource is running.

    That is true of a start, a stop and a migration step. It is also true of a probe that found the resource stopped,
    whose entry may have overwritten a stop.
    """
    return entry.task in _CHANGES or _found_nothing(entry)


def _is_step(entry: HistoryEntry, task: str, source: str, target: str) -> bool:
    ends = ((entry.migrate_source or "").lower(), (entry.migrate_target or "").lower())
    return entry.task == task and ends == (source, target)


def _is_announcement_of(entry: HistoryEntry, departure: HistoryEntry) -> bool:
    return entry.task == "monitor" and bool(entry.migrate_target) and compare_transitions(entry, departure) == 0


def _is_early_stop(entry: HistoryEntry) -> bool:
    """Return whether a history entry is a stop that ran while an unfenced node could still migrate the resource here.

    Such a stop is recorded with `migrate_source` but without `migrate_target`. Stops recorded by Pacemaker cannot be
    confused with it, because they have either both attributes or neither.
    """
    return entry.task == "stop" and bool(entry.migrate_source) and not entry.migrate_target


def _is_early_probe(entry: HistoryEntry) -> bool:
    return _found_nothing(entry) and bool(entry.migrate_source) and not entry.migrate_target


def _is_early(entry: HistoryEntry, source: str) -> bool:
    """Return whether the stop or probe `entry` is inconclusive, because a live migration from `source` could finish
    later.
    """
    return _is_early_stop(entry) or (_is_early_probe(entry) and (entry.migrate_source or "").lower() == source)


def _is_done(entry: HistoryEntry) -> bool:
    return entry.rc == 0 and entry.status == 0


def _shows_stopped(entry: HistoryEntry) -> bool:
    return _found_nothing(entry) or (entry.task == "stop" and _is_done(entry))


def _is_being_stopped(entry: HistoryEntry) -> bool:
    return entry.task == "stop" and entry.status == _PENDING


def _found_nothing(entry: HistoryEntry) -> bool:
    return entry.task == "monitor" and not entry.interval_ms and entry.rc == _RC_NOT_RUNNING and entry.status == 0
