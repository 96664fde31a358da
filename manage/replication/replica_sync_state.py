"""Decides whether each instance of a promotable resource is in sync (pure).

Evidence counts only for the running instance that it came from. A positive promotion score is not evidence, except
for DRBD, whose agent derives the score from the disk state.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import StrEnum

from msgspec import Struct

from cib.values.scalars import format_score
from manage.replication.promotable_instances import DRBD, REDIS, Instance
from manage.replication.redis import RedisState

_DRBD_UP_TO_DATE = 10_000
"""The promotion score that DRBD's agent sets by default for a disk that is UpToDate."""
_NOT_QUERIED = RedisState("", "no live data is available")


class Sync(StrEnum):
    """The replication state of an instance."""

    PRIMARY = "primary"
    IN_SYNC = "in-sync"
    ASYNCHRONOUS = "asynchronous"
    """It replicates as configured, but may lack the latest commits."""
    BEHIND = "behind"
    BROKEN = "broken"
    UNKNOWN = "unknown"

    @property
    def has_all_data(self) -> bool:
        """Whether the instance is known to have the current data."""
        return self in (Sync.PRIMARY, Sync.IN_SYNC)

    @property
    def is_healthy(self) -> bool:
        """Whether the instance is known to work as configured."""
        return self.has_all_data or self is Sync.ASYNCHRONOUS


_PGSQL_STATES = {
    "STREAMING|SYNC": Sync.IN_SYNC,
    "STREAMING|QUORUM": Sync.IN_SYNC,
    "STREAMING|ASYNC": Sync.ASYNCHRONOUS,
    "STREAMING|POTENTIAL": Sync.ASYNCHRONOUS,
    "DISCONNECT": Sync.BROKEN,
    "LATEST": Sync.UNKNOWN,  # left over from the time when this standby was the primary
}


class Reading(Struct, frozen=True):
    """The result of querying one database instance for its replication state."""

    resource: str
    node: str
    host: str
    state: RedisState


class Replica(Struct, frozen=True):
    """An instance with its replication state."""

    instance: Instance
    sync: Sync
    detail: str
    """The evidence, or the reason why there is none. For display only."""
    histories: tuple[str, ...] = ()
    """For a primary, the IDs of its current and previous replication history, if the service has such IDs."""


def judge_replicas(instances: Sequence[Instance], readings: Iterable[Reading]) -> list[Replica]:
    """Return the replication state of each instance."""
    states = {(each.resource, each.node, each.host): each.state for each in readings}

    def state_of(instance: Instance) -> RedisState:
        return states.get((instance.resource, instance.node, instance.host), _NOT_QUERIED)

    primaries = {each.resource: state_of(each) for each in instances if each.is_promoted}
    replicas = []
    for each in instances:
        if each.is_promoted:
            replicas.append(_primary(each, state_of(each)))
        elif each.agent == REDIS:
            replicas.append(Replica(each, *_redis_replica(state_of(each), primaries.get(each.resource))))
        else:
            replicas.append(Replica(each, *(_pgsql_standby(each) or _by_promotion_score(each))))
    return replicas


def _primary(instance: Instance, state: RedisState) -> Replica:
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


def _pgsql_standby(instance: Instance) -> tuple[Sync, str] | None:
    """Return a PostgreSQL standby's sync state from the pgsql agent's node attributes, or None if they do not show it.

    The `-data-status` attribute is permanent and can be stale after the standby disconnects, so `-status` is checked
    too. The agent on the primary updates both attributes only for the nodes in `node_list`.
    """
    listed = instance.parameters.get("node_list", "").lower().split()
    if listed and {instance.node.lower(), instance.host.lower()}.isdisjoint(listed):
        return (
            Sync.UNKNOWN,
            f"{instance.host} is not in node_list, so the agent neither tracks nor promotes this standby",
        )
    data = instance.attributes.get(f"{instance.resource}-data-status")
    if data != "DISCONNECT" and instance.attributes.get(f"{instance.resource}-status") == "HS:alone":
        return Sync.BROKEN, "HS:alone"
    return None if data is None else (_PGSQL_STATES.get(data, Sync.BEHIND), data)


def _by_promotion_score(instance: Instance) -> tuple[Sync, str]:
    score = instance.promotion_score
    if score is None:
        return Sync.UNKNOWN, "no promotion score"
    detail = f"promotion score {format_score(score)}"
    scale = instance.parameters.get("adjust_master_score", "").split()
    if instance.agent == DRBD and (not scale or (scale[3:] == [str(_DRBD_UP_TO_DATE)] and scale[3] not in scale[:3])):
        return Sync.IN_SYNC if score >= _DRBD_UP_TO_DATE else Sync.BEHIND, detail
    return Sync.BEHIND if score < 0 else Sync.UNKNOWN, detail
