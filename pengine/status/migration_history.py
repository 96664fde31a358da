"""What the history of a live migration says about where a resource is now.

A migration is a departure (`migrate_to`) on one node and an arrival (`migrate_from`) on another. Either may be missing,
pending, failed, or left from an earlier journey. What came first is told by one node's call numbers and by one
controller's decisions, never by two machines' clocks:

- An arrival is over with the next stop or departure on its node.
- A departure is *answered* when the target has confirmed the arrival since, or that nothing is there.
- An announcement (`pengine.transition.announcements`) is answered by whatever is ordered next on its node, but for an
  *early stop*: one that could not wait for the fencing of the source.
- Both histories may be gone. So whatever lost node may have a guest may be sending it: a probe waits for its fencing,
  or is an *early probe*, which is made again.

Where nothing proves an answer, the resource may be on the target: see `settle_possible_arrivals`.
"""

from __future__ import annotations

from collections.abc import Sequence

from ipc.notice import state_topic
from pengine.document.state import HistoryEntry
from pengine.run.actions import can_fence, fence_node
from pengine.run.working import (
    Cluster,
    Node,
    Resource,
)
from pengine.status.history_order import compare_decisions, compare_entries, is_unordered, sort_entries
from pengine.status.resource_state import add_running, fence_if_offline
from pengine.vocabulary import (
    STARTED,
    STOPPED,
)

_CHANGES = frozenset({"start", "stop", "migrate_to", "migrate_from"})
_PENDING = -1
_RC_NOT_RUNNING, _RC_UNKNOWN = 7, 193

Entries = Sequence[HistoryEntry]


class _Journey:
    """A departure, and what the histories of both nodes say of it."""

    def __init__(self, cluster: Cluster, resource: Resource, source: Node, departure: HistoryEntry) -> None:
        name = (departure.migrate_target or "").lower()
        self.source = source
        self.target = cluster.node_by_name.get(name)
        self.departure = departure
        self.there = _entries(cluster, resource, name)
        self.since = _changes_after(_entries(cluster, resource, source.name_lower), departure)
        """What the source has done since."""
        arrivals = [each for each in self.there if _is_step(each, "migrate_from", source.name_lower, name)]
        last = arrivals[0] if len(arrivals) == 1 else None
        self.answered = self._answer(last, name)
        """True or False where that is proven, else None."""
        self.arrival = last if last is not None and self._is_its_arrival(last) else None

    def _answer(self, arrival: HistoryEntry | None, target: str) -> bool | None:
        departure = self.departure
        if any(_is_step(each, "migrate_from", target, self.source.name_lower) for each in self.since):
            return True  # it has come back from there
        words = [each for each in self.there if _tells_state(each)]
        # A decision that did more on the source after the departure was made when that had ended.
        later = [each for each in self.since if compare_decisions(each, departure) != 0]
        for word in (each for each in words if not _is_early(each, self.source.name_lower)):
            if word is not arrival and (compare_decisions(word, departure) or 0) > 0:
                return True
            if word is not arrival and any(compare_decisions(word, each) in (0, 1) for each in later):
                return True
        if arrival is not None and compare_decisions(arrival, departure) in (0, 1):
            ends = _changes_after(self.there, arrival)
            if any(compare_decisions(each, departure) != 0 for each in ends):
                return True
        last = sort_entries(tuple(words))[-1] if words else None
        if last is None or compare_decisions(last, departure) == -1 or _is_announcement_of(last, departure):
            return False
        return None

    def _is_its_arrival(self, arrival: HistoryEntry) -> bool:
        if compare_decisions(arrival, self.departure) == -1:
            return False
        return bool(self.answered) or not _changes_after(self.there, arrival)

    @property
    def is_half_done(self) -> bool:
        """Whether nothing speaks of more than the departure, so that the arrival may follow."""
        failed = any(
            each.task == "migrate_from" and each.status != _PENDING and not _is_done(each)
            for each in self.there
            if self.answered is None
        )
        return not (self.since or failed or _last_word(self.there).task == "migrate_to")

    @property
    def target_is_known(self) -> bool:
        """Whether anything is known of the resource on the target."""
        return any(each.rc != _RC_UNKNOWN for each in self.there)


def read_migrate_to(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> None:
    """Take in a migrate_to that succeeded on its source."""
    if not _concerns(entry.migrate_source, node) or not entry.migrate_target:
        return
    journey = _Journey(cluster, resource, node, entry)
    _wait_for_held_target(cluster, resource, journey)
    arrival, target = journey.arrival, journey.target
    if arrival is not None and _is_done(arrival) and all(_is_being_stopped(each) for each in journey.since):
        _dangle(resource, node)
        return
    if journey.since and (arrival is not None or journey.answered is not False):
        if arrival is None:
            _note_unproven(cluster, resource, journey)
        return
    resource.found.orig_role = STARTED
    if target is None or not _is_up(cluster, target) or journey.answered:
        if not journey.since and _is_made_anew(cluster, resource):
            _dangle(resource, node)
        elif not journey.since:
            _fail_stuck(resource)
            _note_lost_target(cluster, resource, journey)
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


def read_failed_migrate_to(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> None:
    """Take in a migrate_to that failed: the resource may be on either node."""
    if not _concerns(entry.migrate_source, node) or not entry.migrate_target:
        return
    resource.found.orig_role = STARTED
    journey = _Journey(cluster, resource, node, entry)
    _wait_for_held_target(cluster, resource, journey)
    if not journey.since:
        _note_lost_target(cluster, resource, journey)
    if journey.since and journey.answered is None:
        _note_unproven(cluster, resource, journey)
    elif journey.target_is_known and not journey.answered:
        if journey.target is not None and _is_up(cluster, journey.target):
            _add_target(cluster, resource, journey.target, failed=False)
            cluster.possible_arrivals.append((resource, node.name_lower, journey.target))
    elif not journey.since:
        resource.found.dangling_sources.append(node)


def read_failed_migrate_from(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> None:
    """Take in a migrate_from that failed: the resource may still be on the source, until something is done there."""
    if not _concerns(entry.migrate_target, node) or entry.migrate_source is None:
        return
    resource.found.orig_role = STARTED
    name = entry.migrate_source.lower()
    source = cluster.node_by_name.get(name)
    there = _entries(cluster, resource, name)
    if source is None or not _is_up(cluster, source) or all(each.rc == _RC_UNKNOWN for each in there):
        return
    # The source's own history tells: it has the resource from its last start or arrival to its next stop.
    last = _last_word(there)
    if _is_step(last, "migrate_to", name, node.name_lower) and last.status != _PENDING:
        add_running(cluster, resource, source, failed=False)


def read_announcement(cluster: Cluster, resource: Resource, node: Node, entries: Entries) -> None:
    """Take in that the last that a node was told of a resource is that it is about to arrive.

    What the node then did by itself has the same names, and is no answer: the resource may have come after that.
    """
    if not any(each.migrate_source for each in entries):
        return
    last = _last_word(entries)
    if _is_early_probe(last):
        if not may_be_sending(cluster, (last.migrate_source or "").lower()):
            cluster.outdated_probes.append((resource, node))
        return
    if _is_early_stop(last) and _is_done(last):
        source = (last.migrate_source or "").lower()
        # Another stop proves no more while the source may be sending. But without fencing no start waits for that.
        may_start = not cluster.options.fencing_enabled and cluster.quorate and resource.settings.target_role != STOPPED
        if may_start or not may_be_sending(cluster, source):
            cluster.possible_arrivals.append((resource, source, node))
        return
    stopped_itself = last.task == "stop" and _is_done(last) and is_unordered(last)
    # An arrival that failed counts as active, but for one whose failure has expired: that has stopped nothing.
    expired = cluster.state.as_run and last.task == "migrate_from" and resource.found.orig_role <= STOPPED
    is_open = _found_nothing(last) or stopped_itself or expired
    if is_open and _concerns(last.migrate_target, node) and last.migrate_source:
        cluster.possible_arrivals.append((resource, last.migrate_source.lower(), node))


def may_be_sending(cluster: Cluster, source: str) -> bool:
    """Say whether a node is lost and can't be fenced now, so that nothing can wait for the end of its migrations."""
    node = cluster.node_by_name.get(source)
    if node is not None and node.is_remote_kind and cluster.state.as_run:
        # `online` is no evidence here: placement sets it as soon as the connection is planned.
        return not (node.is_known_down or can_resolve_remote_nodes(cluster))
    if node is None or node.online:
        return False
    if cluster.options.fencing_enabled:
        return node.unclean and not can_fence(cluster, node)
    return node.may_go_on_unseen


def can_resolve_remote_nodes(cluster: Cluster) -> bool:
    """Return whether the cluster may reconnect or fence an unreachable remote node, so that actions can wait for it."""
    return cluster.quorate or cluster.quorum_policy == "ignore"


def is_lost(cluster: Cluster, node: Node) -> bool:
    """Return whether a node is unclean, except for a remote node that a new connection would make clean again."""
    return node.unclean and not (cluster.state.as_run and node.kind == "remote" and not node.seen)


def _is_up(cluster: Cluster, node: Node) -> bool:
    """Return whether a node can hold one end of a migration.

    A remote or guest node is not `online` until its own history has been read, nor while its connection is being
    restored. Its recorded membership depends on neither.
    """
    return node.online or (cluster.state.as_run and node.is_remote_kind and node.may_run_something)


def may_have_guest(node: Node, resource: Resource) -> bool:
    """Say whether a resource that migrates live is on a lost node, or may be since nobody is known to have it."""
    found = resource.found
    if resource.is_connection or not (resource.settings.allow_migrate or found.pending_task == "migrate_to"):
        return False
    return node in found.running_on or not (found.running_on or node.index in found.known_on)


def settle_possible_arrivals(cluster: Cluster) -> None:
    """Deal with the nodes whose history says that a resource is stopped, though it may have migrated to them since.

    Where it runs elsewhere it most likely has not: it is probed for, which disturbs nothing. Else it is stopped there
    before it is started anywhere.
    """
    for resource, node in cluster.outdated_probes:
        _forget(resource, node)
    for resource, name, target in cluster.possible_arrivals:
        found, source = resource.found, cluster.node_by_name.get(name)
        if target in found.running_on and found.orig_role <= STOPPED:
            # Each node by itself says "stopped", which would let it be started without a stop.
            found.orig_role = STARTED
            if not _is_made_anew(cluster, resource):
                _fail_stuck(resource)
        if target in found.running_on or target in found.dangling_sources:
            continue
        if not _is_up(cluster, target) or (not target.online and is_lost(cluster, target)):
            _fence_if_sent(cluster, resource, name, target)
            continue
        if found.running_on and _waits_for_source(cluster, resource, name, target):
            continue
        source_unknown = source is not None and _is_up(cluster, source) and source.index not in found.known_on
        only_lost = bool(found.running_on) and all(is_lost(cluster, node) for node in found.running_on)
        is_elsewhere = bool(found.running_on or source_unknown) and not (only_lost or target.shutdown)
        if not resource.managed or is_elsewhere or (not found.running_on and _is_made_anew(cluster, resource)):
            _forget(resource, target)
        elif found.running_on:
            found.dangling_sources.append(target)
        else:
            found.orig_role = STARTED
            _add_target(cluster, resource, target, failed=True)
            _fail_stuck(resource)
    for resource, _, target in cluster.possible_arrivals:
        if target.is_remote_kind and target in resource.found.running_on and not target.unclean:
            fence_if_offline(cluster, resource, target)


def _is_made_anew(cluster: Cluster, resource: Resource) -> bool:
    """A machine's connection does not fail by a move that broke off: that would say that no member reaches it."""
    return cluster.state.as_run and resource.is_connection and resource.launcher is None


def _waits_for_source(cluster: Cluster, resource: Resource, source: str, target: Node) -> bool:
    """A probe would take the place of the early stop, which is all that has the target looked at again."""
    there = _entries(cluster, resource, target.name_lower)
    return bool(there) and _is_early(_last_word(there), source) and may_be_sending(cluster, source)


def _note_unproven(cluster: Cluster, resource: Resource, journey: _Journey) -> None:
    """The source is done with a departure: keep its target in mind, unless that has answered or needs no reminder."""
    target = journey.target
    if journey.answered or target is None or not _is_up(cluster, target) or not journey.target_is_known:
        return
    if _says_stopped(_last_word(journey.there)) and any(each.status != _PENDING for each in journey.since):
        cluster.possible_arrivals.append((resource, journey.source.name_lower, target))


def _wait_for_held_target(cluster: Cluster, resource: Resource, journey: _Journey) -> None:
    """A member that is held back until its reset is over is neither probed nor lost, and may have the resource."""
    target = journey.target
    if cluster.state.as_run and target is not None and target.pending and not journey.answered and resource.managed:
        resource.managed = False
        cluster.note(
            f"{resource.id} is left alone until {target.name} takes part: it may have migrated there",
            topic=state_topic(resource.id),
        )


def _note_lost_target(cluster: Cluster, resource: Resource, journey: _Journey) -> None:
    if journey.target is not None and journey.target.unclean and not journey.answered:
        cluster.possible_arrivals.append((resource, journey.source.name_lower, journey.target))


def _fence_if_sent(cluster: Cluster, resource: Resource, source: str, target: Node) -> None:
    """A target is gone. Where the resource was sent there only its fencing stops it, and even a restart on the source
    has to wait for that. For one that is fenced anyway the doubt is enough, and so is an early stop: the source's
    history may be gone."""
    here, there = _entries(cluster, resource, source), _entries(cluster, resource, target.name_lower)
    sent = any(
        _is_step(each, "migrate_to", source, target.name_lower)
        and (not _changes_after(here, each) or (bool(there) and _is_announcement_of(_last_word(there), each)))
        for each in here
    )
    stopped_early = bool(there) and _is_early_stop(_last_word(there))
    if (
        (sent or stopped_early or (target.unclean and cluster.state.as_run))
        and resource.managed
        and cluster.options.fencing_enabled
        and not target.maintenance
    ):
        fence_node(cluster, target, f"{resource.id} may have migrated there")
        resource.found.dangling_sources.append(target)


def _forget(resource: Resource, node: Node) -> None:
    """Take back that it is known whether a resource is active on a node."""
    current: Resource | None = resource
    while current is not None:
        current.found.known_on.pop(node.index, None)
        current = None if current.settings.unique else current.parent


def _add_target(cluster: Cluster, resource: Resource, target: Node, *, failed: bool) -> None:
    """Note that the resource may have arrived.

    What the target itself knows may be no more than that nothing ran there, and was passed over then: now it counts
    for whether the configuration has changed.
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
    """The migration is complete, but the source has not been stopped yet."""
    resource.found.orig_role = STOPPED
    resource.found.dangling_sources.append(node)
    resource.found.migration_source = node


def _fail_stuck(resource: Resource) -> None:
    resource.found.failed = True
    resource.found.stop_if_failed = True
    resource.settings.allow_migrate = False


def _entries(cluster: Cluster, resource: Resource, node: str) -> Entries:
    """Return what happened on a node of that name, known or not any more, under the resource's own id.

    Anonymous instances, whose history goes by another name, have no departures to be judged.
    """
    history = cluster.history(resource.id, node)
    return () if history is None else history.entries


def _last_word(entries: Entries) -> HistoryEntry:
    """Return the newest of a node's entries, of which there is one; that of a recurring operation if all are."""
    return sort_entries(tuple(each for each in entries if not each.interval_ms) or tuple(entries))[-1]


def _changes_after(entries: Entries, reference: HistoryEntry) -> list[HistoryEntry]:
    """Return what is newer on a node than one of its entries, and tells another state."""
    return [each for each in entries if _tells_state(each) and compare_entries(each, reference) > 0]


def _tells_state(entry: HistoryEntry) -> bool:
    """A probe is written in the place of a stop, and then stands for it."""
    return entry.task in _CHANGES or _found_nothing(entry)


def _is_step(entry: HistoryEntry, task: str, source: str, target: str) -> bool:
    ends = ((entry.migrate_source or "").lower(), (entry.migrate_target or "").lower())
    return entry.task == task and ends == (source, target)


def _is_announcement_of(entry: HistoryEntry, departure: HistoryEntry) -> bool:
    return entry.task == "monitor" and bool(entry.migrate_target) and compare_decisions(entry, departure) == 0


def _is_early_stop(entry: HistoryEntry) -> bool:
    """Pacemaker's stops may keep the names of an earlier journey, but always both."""
    return entry.task == "stop" and bool(entry.migrate_source) and not entry.migrate_target


def _is_early_probe(entry: HistoryEntry) -> bool:
    return _found_nothing(entry) and bool(entry.migrate_source) and not entry.migrate_target


def _is_early(entry: HistoryEntry, source: str) -> bool:
    """Whether the resource may have come from that node after this."""
    return _is_early_stop(entry) or (_is_early_probe(entry) and (entry.migrate_source or "").lower() == source)


def _is_done(entry: HistoryEntry) -> bool:
    return entry.rc == 0 and entry.status == 0


def _says_stopped(entry: HistoryEntry) -> bool:
    return _found_nothing(entry) or (entry.task == "stop" and _is_done(entry))


def _is_being_stopped(entry: HistoryEntry) -> bool:
    return entry.task == "stop" and entry.status == _PENDING


def _found_nothing(entry: HistoryEntry) -> bool:
    return entry.task == "monitor" and not entry.interval_ms and entry.rc == _RC_NOT_RUNNING and entry.status == 0
