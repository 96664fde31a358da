"""Decides which instance may be promoted, and how a promotion changes the record."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ocf.lib.cluster_state import ClusterState
from ocf.postgres.records import Position, Record, Report, State

PRIMARY_SCORE, HOLDER_SCORE, NEVER = "1000", "100", "-INFINITY"
"""Promotion scores. No location constraint can outweigh `NEVER`."""
_FORMER_PRIMARY_SCORE, _COMPARED_SCORE = "50", "10"
_WITHOUT_DATA = (State.EMPTY, State.REFUSED)


class Verdict(NamedTuple):
    """An instance's promotion score, and the reason if the instance cannot replace a missing primary."""

    score: str
    reason: str = ""
    conflicts: tuple[str, ...] = ()
    """The nodes whose data has diverged from this instance's, or its own node if it has diverged from the record."""


class OwnWal(NamedTuple):
    """The result of comparing an instance's WAL files with the other instances' reports."""

    history: tuple[Position, ...] = ()
    includes: Collection[str] = ()
    """The nodes whose WAL is a prefix of this instance's."""


_NOT_COMPARED = OwnWal()


def judge(
    node: str,
    record: Record | None,
    reports: Mapping[str, Report],
    initial_primary: str,
    *,
    is_cib_current: bool,
    was_stopped: bool = False,
    wal: OwnWal = _NOT_COMPARED,
) -> Verdict:
    """Decide whether the instance on `node` may be promoted. `reports` includes its own report.

    `was_stopped` means that the instance has seen no primary since its start. `wal` is needed only if an instance is
    unsupervised.
    """
    own = reports[node]
    if own.is_misconfigured:
        return Verdict(NEVER, "PostgreSQL rejects its configuration files")
    if record is not None and record.vouches_for(node, own.token) and not _is_outdated(node, record, reports):
        if record.primary == node:  # No other copy can be ahead on the primary's own timeline.
            return Verdict(PRIMARY_SCORE)
        return _holder_after_stop(node, reports) if was_stopped else Verdict(HOLDER_SCORE)
    if own.position is None or any(each.state is State.PRIMARY for each in reports.values()):
        return Verdict(NEVER)
    if not is_cib_current:
        reason = "the cluster's configuration may be outdated until more nodes have joined"
    elif record is None:
        reason = _first_promotion_obstacle(node, reports, initial_primary)
    elif conflicts := _conflicts(node, record, reports, wal.includes):
        return Verdict(NEVER, f"its data has diverged from the data on {', '.join(conflicts)}", conflicts)
    elif not (reason := _comparison_obstacle(node, record, reports)) and _was_rolled_back(own, record, wal.history):
        return Verdict(NEVER, f"its data was restored to a point before {record.floor}", (node,))
    if reason := reason or _recovering_instances(reports) or _newer_instances(node, reports):
        return Verdict(NEVER, reason)
    return Verdict(_FORMER_PRIMARY_SCORE if record is None or record.primary == node else _COMPARED_SCORE)


def _is_outdated(node: str, record: Record, reports: Mapping[str, Report]) -> bool:
    """Return whether another instance's data stems from a promotion that the record does not know."""
    return bool(record.floor.timeline) and any(
        name != node
        and not reports[name].is_unsupervised
        and (lineage, position.timeline) > (record.lineage, record.floor.timeline)
        for name, (lineage, position) in _ranks(record.system_id, reports).items()
    )


def _holder_after_stop(node: str, reports: Mapping[str, Report]) -> Verdict:
    """Compare a holder with all copies that are present. The primary may have continued during the holder's stop."""
    if reports[node].position is None:
        return Verdict(NEVER)
    reason = _recovering_instances(reports) or _newer_instances(node, reports)
    return Verdict(NEVER, reason) if reason else Verdict(HOLDER_SCORE)


def _conflicts(node: str, record: Record, reports: Mapping[str, Report], includes: Collection[str]) -> tuple[str, ...]:
    """Return the nodes with changes that promoting `node` would lose, although their positions do not show it.

    Only an unsupervised instance can cause this. An instance that is ahead and may be promoted makes its own check.
    """
    rivals = {
        name: each
        for name, each in reports.items()
        if (name in record.listed and (each.position or (each.state is State.REFUSED and each.is_unsupervised)))
        or (each.position and each.is_unsupervised)
    }
    if not _is_candidate(node, record, reports[node]) or not any(each.is_unsupervised for each in rivals.values()):
        return ()
    deciding = {name for name in _ahead_of(node, reports) if _is_candidate(name, record, reports[name])}
    return tuple(sorted(rivals.keys() - {node, *includes, *deciding}))


def _is_candidate(node: str, record: Record, report: Report) -> bool:
    return node in record.listed and (report.lineage or 0) >= record.lineage


def _was_rolled_back(own: Report, record: Record, history: tuple[Position, ...]) -> bool:
    """Detect a point-in-time recovery, whose new timeline makes old data look newer."""
    floor, path = record.floor, (each for each in (*history, own.position) if each)
    has_floor = not floor.timeline or any(each.timeline == floor.timeline and each >= floor for each in path)
    return own.is_unsupervised and not has_floor


def _first_promotion_obstacle(node: str, reports: Mapping[str, Report], initial_primary: str) -> str:
    if any(each.lineage is not None and each.system_id in ("", reports[node].system_id) for each in reports.values()):
        return "the database was replicated before, but the cluster has no record of its last primary"
    if node != initial_primary:
        return f"the initial primary is {initial_primary}" if initial_primary else "initial_primary is not set"
    return ""


def _recovering_instances(reports: Mapping[str, Report]) -> str:
    """Wait even for unlisted instances, because an outdated record may have been restored from a backup."""
    running = (name for name, each in reports.items() if each.state in (State.STARTING, State.STANDBY))
    return _waiting_for([name for name in running if reports[name].position is None])


def _comparison_obstacle(node: str, record: Record, reports: Mapping[str, Report]) -> str:
    own = reports[node]
    if not _is_candidate(node, record, own):
        return f"its data may be outdated, and the current data is on {', '.join(sorted(record.holders))}"
    compared = {name for name, each in reports.items() if each.position and each.generation == record.generation}
    empty = {name for name, each in reports.items() if each.state in _WITHOUT_DATA}
    if missing := record.listed - compared - empty:
        return _waiting_for(sorted(missing))
    if compared.isdisjoint(record.holders):
        return f"the current data was on {', '.join(sorted(record.holders))}, and is missing there"
    if own.position is None or own.position < record.floor:
        return f"its WAL ends at {own.position}, but the primary had reached {record.floor}"
    return ""


def _waiting_for(nodes: list[str]) -> str:
    return f"waiting for the instance on {', '.join(nodes)}, which may have newer data" if nodes else ""


def _newer_instances(node: str, reports: Mapping[str, Report]) -> str:
    ahead = _ahead_of(node, reports)
    return f"there is newer data on {', '.join(ahead)}" if ahead else ""


def _ahead_of(node: str, reports: Mapping[str, Report]) -> list[str]:
    ranks = _ranks(reports[node].system_id, reports)
    return sorted(name for name, rank in ranks.items() if rank > ranks[node])


def _ranks(system_id: str, reports: Mapping[str, Report]) -> dict[str, tuple[int, Position]]:
    """Return the lineage of each copy of a database, and the position that the copy is known to have reached."""
    return {
        name: (each.lineage or 0, position)
        for name, each in reports.items()
        if (position := each.position or each.checkpoint) and each.system_id == system_id
    }


def with_holders(record: Record, holders: dict[str, str]) -> Record:
    """Return the next record, in which all other listed nodes are revoked."""
    revoked = tuple(sorted(record.listed - holders.keys()))
    return replace(record, generation=record.generation + 1, holders=holders, revoked=revoked, suspended={})


def after_maintenance(record: Record, node: str, waited: Collection[str]) -> Record:
    """Return the record in which the suspended standbys that the primary on `node` never released are holders again."""
    if record.primary != node or not record.suspended:
        return record
    return with_holders(
        record, record.holders | {name: each for name, each in record.suspended.items() if name in waited}
    )


def after_unsupervised_run(record: Record, node: str, reports: Mapping[str, Report], archived_timeline: int) -> Record:
    """Return the record after the agent has found that the instance on `node` may have accepted writes without it.

    All tokens end, so that the next promotion compares the data. A primary on another node keeps its holders.
    """
    primary = reports.get(record.primary)
    keeps_tokens = record.primary != node and primary is not None and primary.state is State.PRIMARY
    changed = replace(
        record,
        holders=record.holders if keeps_tokens else dict.fromkeys(record.holders, ""),
        suspended=record.suspended if keeps_tokens else dict.fromkeys(record.suspended, ""),
        used_timeline=archived_timeline
        if archived_timeline > max(record.floor.timeline, record.used_timeline)
        else record.used_timeline,
    )
    return record if changed == record else replace(changed, generation=record.generation + 1)


def may_restart_unrecorded(state: ClusterState) -> bool:
    """Return whether the primary may continue its timeline without a write, because its only peer is not fenced yet.

    No write could be final. It is not needed either: the peer must fence this node before it is promoted, and that
    deletes the reports that the write would have outdated.
    """
    present = [node for node in state.nodes.values() if node.is_present and not node.is_remote]
    return state.is_quorate and state.accepts_changes and not state.is_only_partition and len(present) == 1


def after_restart(record: Record) -> Record:
    """Return the record that must be final before the primary continues its timeline. It keeps all holders."""
    return replace(record, generation=record.generation + 1)


def after_promotion(record: Record | None, node: str, token: str, system_id: str) -> Record:
    """Return the record that must be final before an instance leaves recovery."""
    if record is None:
        return Record(generation=1, system_id=system_id, primary=node, holders={node: token})
    return replace(with_holders(record, {node: token}), primary=node)


def after_forced_promotion(record: Record | None, node: str, reports: Mapping[str, Report]) -> Record:
    """Return a record that declares one instance's data to be current.

    That instance must report a position, or another database, with which the record begins anew.
    """
    own = reports[node]
    position = own.position or Position(0, 0)
    return Record(
        generation=record.generation + 1 if record else 1,
        system_id=own.system_id,
        primary=node,
        holders={node: own.token},
        floor=position,
        lineage=max(record.lineage if record else 0, *(each.lineage or 0 for each in reports.values())) + 1,
        forced_from=position.timeline,
        used_timeline=max(record.used_timeline, record.floor.timeline) if record and own.position else 0,
    )


def is_final(before: ClusterState, after: ClusterState) -> bool:
    """Return whether a write that was acknowledged between two states binds every node that can still be promoted."""
    return before.view == after.view and before.is_only_partition
