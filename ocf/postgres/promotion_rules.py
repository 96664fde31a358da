"""Decides which instance may be promoted, and how a promotion changes the record."""

from collections.abc import Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ocf.lib.cluster_state import ClusterState
from ocf.postgres.records import Record, Report, State

PRIMARY_SCORE, HOLDER_SCORE, NEVER = "1000", "100", "-INFINITY"
"""Promotion scores. No location constraint can outweigh `NEVER`."""
_FORMER_PRIMARY_SCORE, _COMPARED_SCORE = "50", "10"
_WITHOUT_DATA = (State.EMPTY, State.REFUSED)


class Verdict(NamedTuple):
    """An instance's promotion score, and the reason if the instance cannot replace a missing primary."""

    score: str
    reason: str = ""


def judge(
    node: str, record: Record | None, reports: Mapping[str, Report], initial_primary: str, *, is_cib_current: bool
) -> Verdict:
    """Decide whether the instance on `node` may be promoted. `reports` includes its own report."""
    if record is not None and record.vouches_for(node, reports[node].token):
        return Verdict(PRIMARY_SCORE if record.primary == node else HOLDER_SCORE)
    if reports[node].position is None or any(each.state is State.PRIMARY for each in reports.values()):
        return Verdict(NEVER)
    if not is_cib_current:
        reason = "the cluster's configuration may be outdated until more nodes have joined"
    elif record is None:
        reason = _first_promotion_obstacle(node, reports, initial_primary)
    else:
        reason = _comparison_obstacle(node, record, reports)
    if reason := reason or _recovering_instances(reports) or _newer_instances(node, reports):
        return Verdict(NEVER, reason)
    return Verdict(_FORMER_PRIMARY_SCORE if record is None or record.primary == node else _COMPARED_SCORE)


def _first_promotion_obstacle(node: str, reports: Mapping[str, Report], initial_primary: str) -> str:
    if any(each.lineage is not None for each in reports.values()):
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
    if node not in record.listed or (own.lineage or 0) < record.lineage:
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
    ranks = {
        name: (each.lineage or 0, each.position)
        for name, each in reports.items()
        if each.position and each.system_id == reports[node].system_id
    }
    ahead = sorted(name for name, rank in ranks.items() if rank > ranks[node])
    return f"there is newer data on {', '.join(ahead)}" if ahead else ""


def with_holders(record: Record, holders: dict[str, str]) -> Record:
    """Return the next record, in which all other listed nodes are revoked."""
    revoked = tuple(sorted(record.listed - holders.keys()))
    return replace(record, generation=record.generation + 1, holders=holders, revoked=revoked)


def after_promotion(record: Record | None, node: str, token: str, system_id: str) -> Record:
    """Return the record that must be final before an instance leaves recovery."""
    if record is None:
        return Record(generation=1, system_id=system_id, primary=node, holders={node: token})
    return replace(with_holders(record, {node: token}), primary=node)


def after_forced_promotion(record: Record | None, node: str, reports: Mapping[str, Report]) -> Record:
    """Return a record that declares one instance's data to be current. That instance must report a position."""
    own = reports[node]
    assert own.position is not None
    return Record(
        generation=record.generation + 1 if record else 1,
        system_id=own.system_id,
        primary=node,
        holders={node: own.token},
        floor=own.position,
        lineage=max(record.lineage if record else 0, *(each.lineage or 0 for each in reports.values())) + 1,
        forced_from=own.position.timeline,
    )


def is_final(before: ClusterState, after: ClusterState) -> bool:
    """Return whether a write that was acknowledged between two states binds every node that can still be promoted."""
    return before.view == after.view and before.is_only_partition
