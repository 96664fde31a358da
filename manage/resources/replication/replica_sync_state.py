"""Decides whether each instance of a promotable resource is in sync (pure).

Evidence counts only for the running instance that it came from. A positive promotion score is not evidence, except
for a DRBD instance that was not queried, because its agent derives the score from the disk state.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct

from cib.values.scalars import format_score
from manage.resources.replication.drbd import DrbdState, judge_drbd
from manage.resources.replication.postgresql import PostgresDetails, PostgresState
from manage.resources.replication.postgresql_verdict import (
    Fault,
    Verdict,
    is_recorded_as_asynchronous,
    judge_primary,
    judge_standby,
    wal_status,
)
from manage.resources.replication.promotable_instances import DRBD, PAF, POSTGRESQL, REDIS, Instance
from manage.resources.replication.redis import RedisState
from manage.resources.replication.sync_states import Sync
from manage.state.status.replication_status import WalStatus

__all__ = ["Reading", "Replica", "Sync", "judge_replicas"]

_DRBD_UP_TO_DATE = 10_000
"""The promotion score that DRBD's agent sets by default for a disk that is UpToDate."""
_NOT_QUERIED = RedisState("", "no live data is available")


class Reading(Struct, frozen=True):
    """The result of querying one database instance for its replication state."""

    resource: str
    node: str
    host: str
    state: RedisState | PostgresState | DrbdState


class Replica(Struct, frozen=True):
    """An instance with its replication state."""

    instance: Instance
    sync: Sync
    detail: str
    """The evidence, or the reason why there is none. For display only."""
    histories: tuple[str, ...] = ()
    """For a primary, the IDs of its current and previous replication history, if the service has such IDs."""
    fault: Fault | None = None
    wal: WalStatus | None = None
    details: PostgresDetails | None = None

    @property
    def sync_at_promotion(self) -> Sync:
        """The state to expect if the instance is promoted.

        With PAF and Pacekeeper's agent, an asynchronous standby receives all WAL during a clean switchover. Whether
        it lacks data therefore depends on how the primary stops.
        """
        if self.sync is Sync.UNKNOWN and is_recorded_as_asynchronous(self.instance):
            return Sync.ASYNCHRONOUS  # A user can accept an unknown state, so a failed query must not hide this one.
        may_catch_up = self.sync is Sync.ASYNCHRONOUS and self.instance.agent in (POSTGRESQL, PAF)
        return Sync.UNKNOWN if may_catch_up else self.sync


def judge_replicas(instances: Sequence[Instance], readings: Iterable[Reading]) -> list[Replica]:
    """Return the replication state of each instance."""
    states = {(each.resource, each.node, each.host): each.state for each in readings}
    redis = {key: state for key, state in states.items() if isinstance(state, RedisState)}
    postgresql = {key: state for key, state in states.items() if isinstance(state, PostgresState)}
    drbd = {key: state for key, state in states.items() if isinstance(state, DrbdState)}
    primaries = {each.resource: (each.resource, each.node, each.host) for each in instances if each.is_promoted}
    replicas = []
    for each in instances:
        own, primary = (each.resource, each.node, each.host), primaries.get(each.resource)
        if own in drbd:
            verdict = judge_drbd(drbd[own], drbd.get(primary) if primary else None, is_promoted=each.is_promoted)
            replicas.append(Replica(each, *verdict))
        elif each.agent != REDIS:
            replicas.append(_judge(each, postgresql.get(own), postgresql.get(primary) if primary else None))
        elif each.is_promoted:
            replicas.append(_redis_primary(each, redis.get(own, _NOT_QUERIED)))
        else:
            source = redis.get(primary, _NOT_QUERIED) if primary else None
            replicas.append(Replica(each, *_redis_replica(redis.get(own, _NOT_QUERIED), source)))
    return replicas


def _judge(instance: Instance, state: PostgresState | None, primary: PostgresState | None) -> Replica:
    """Judge an instance by PostgreSQL's answers and attributes if it has any, and otherwise by its promotion score."""
    verdict = judge_primary(state) if instance.is_promoted else judge_standby(instance, state, primary)
    sync, detail, fault = verdict or Verdict(*_by_promotion_score(instance))
    return Replica(
        instance, sync, detail, fault=fault, wal=wal_status(state, primary), details=state.details if state else None
    )


def _redis_primary(instance: Instance, state: RedisState) -> Replica:
    if state.role not in ("", "master"):
        return Replica(instance, Sync.BROKEN, "the cluster promoted this instance, but Redis runs as a replica")
    histories = (state.history, state.previous_history) if state.history else ()
    return Replica(instance, Sync.PRIMARY, "the current primary", histories)


def _redis_replica(state: RedisState, primary: RedisState | None) -> tuple[Sync, str]:
    if not state.role:
        return Sync.UNKNOWN, f"cannot query Redis: {state.error}"
    if state.role != "slave":
        return Sync.BROKEN, "Redis runs as a primary, but the cluster did not promote it"
    if state.is_copying:
        return Sync.BEHIND, "the initial copy from the primary is in progress"
    if not state.is_linked:
        return Sync.BROKEN, "the link to the primary is down"
    return _compare(state, primary) if primary is not None else (Sync.UNKNOWN, "no instance is promoted")


def _compare(replica: RedisState, primary: RedisState) -> tuple[Sync, str]:
    """Return a Redis replica's sync state and a description, by comparing its replication offset with the primary's.

    The link status is not enough, because Redis reports a broken link as up until `repl-timeout` expires.
    """
    if not primary.history:
        return Sync.UNKNOWN, f"cannot query the primary: {primary.error or 'it reports no replication ID'}"
    if replica.history != primary.history:
        return Sync.BROKEN, "this instance replicates from a server other than the primary"
    if replica.offset < primary.offset:
        return Sync.BEHIND, f"{primary.offset - replica.offset} bytes behind the primary"
    return Sync.IN_SYNC, "this replica has reached the primary's replication offset"


def _by_promotion_score(instance: Instance) -> tuple[Sync, str]:
    score = instance.promotion_score
    if score is None:
        return Sync.UNKNOWN, "no promotion score"
    detail = f"promotion score {format_score(score)}"
    scale = instance.parameters.get("adjust_master_score", "").split()
    if instance.agent == DRBD and (not scale or (scale[3:] == [str(_DRBD_UP_TO_DATE)] and scale[3] not in scale[:3])):
        return Sync.IN_SYNC if score >= _DRBD_UP_TO_DATE else Sync.BEHIND, detail
    return Sync.BEHIND if score < 0 else Sync.UNKNOWN, detail
