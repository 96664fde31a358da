"""Collects the state of every Redis, PostgreSQL and DRBD instance from its host."""

from __future__ import annotations

import posixpath
import time
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor

import msgspec
from msgspec.structs import replace

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from cib.values.attribute_names import base_name
from crmd.client import ClientError
from crmd.request_origin import one_line
from ipc import exit_codes
from ipc.transport.safe_decoding import from_json
from manage.nodes.remote_execution.node_inspection import inspect_node
from manage.resources.replication.drbd import DrbdQuery, DrbdState
from manage.resources.replication.postgresql import PostgresQuery, PostgresState
from manage.resources.replication.promotable_instances import (
    DRBD,
    POSTGRESQL_AGENTS,
    REDIS,
    Instance,
    running_instances,
)
from manage.resources.replication.redis import RedisQuery, RedisState
from manage.resources.replication.replica_sync_state import Reading, Replica, judge_replicas
from manage.resources.replication.switchover_risks import switchover_risks
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack

_AT_ONCE = 4
_PENDING = "-1"
_ERROR_LENGTH_MAX = 300
_QUERIED = (REDIS, DRBD, *POSTGRESQL_AGENTS)


def check_replication(document: Document, *, is_live: bool) -> list[Replica]:
    """Return the replication state of every running instance of a promotable clone.

    If `is_live` is false, only the CIB is used and the databases are not queried. Raises CibError.
    """
    instances = _instances(document)
    return judge_replicas(instances, _read_all(document, instances) if is_live else ())


def check_switchover(document: Document, resources: Collection[str], is_left: Callable[[str], bool]) -> list[str]:
    """Return the warnings about moving these primitives away from the nodes that `is_left` accepts."""
    instances = [each for each in _instances(document) if each.resource in resources]
    risks: list[str] = []
    for primary in (each for each in instances if each.is_promoted and is_left(each.host)):
        group = [each for each in instances if each.resource == primary.resource]
        risks += switchover_risks(judge_replicas(group, _read_all(document, group)))
    return risks


def query_instances(document: Document) -> tuple[Reading, ...]:
    """Query every replicated Redis, PostgreSQL and DRBD instance of the running cluster. Raises CibError."""
    agents = " or ".join(f"@type='{each}'" for each in _QUERIED)
    has_database = document.root.xpath(f"configuration/resources//*[{agents}]")
    return _read_all(document, _instances(document)) if has_database else ()


def discard_during_switchover(readings: Sequence[Reading], before: Document, after: Document) -> tuple[Reading, ...]:
    """Replace the answers of databases that were changing roles between two versions of the CIB with an error.

    Such answers contradict the roles in `before`, which would be reported as a fault.
    """

    def role_changes(document: Document) -> set[tuple[str, str, bool]]:
        return {
            (base_name(history.get("id", "")), each.get("transition-key", ""), each.get("op-status") == _PENDING)
            for history in document.root.iter("lrm_resource")
            for each in history
            if each.get("operation") in ("promote", "demote")
        }

    earlier, later = role_changes(before), role_changes(after)
    changing = {name for name, _, _ in earlier ^ later} | {name for name, _, is_pending in later if is_pending}
    error = "the primary was changing during the check"
    return tuple(
        replace(each, state=type(each.state)("", error)) if each.resource in changing else each for each in readings
    )


def _instances(document: Document) -> list[Instance]:
    if not document.root.xpath("configuration/resources/*[self::clone or self::master or self::bundle]"):
        return []
    state = unpack(document, process_zone(), as_run=is_of_pacekeeper(document.root))
    return list(running_instances(read_cluster(state, int(time.time()))))


def _read_all(document: Document, instances: list[Instance]) -> tuple[Reading, ...]:
    """Query the replication state of all database instances.

    Primaries are queried before replicas. If a replica has then reached the position that its primary reported, it has
    every write made before the check.
    """
    positions: dict[str, int] = {}

    def read(instance: Instance) -> Reading | None:
        if (state := _query(document, instance, positions.get(instance.resource, 0))) is None:
            return None
        printable = replace(state, error=one_line(state.error, _ERROR_LENGTH_MAX))
        return Reading(instance.resource, instance.node, instance.host, printable)

    wanted = [each for each in instances if each.agent in _QUERIED]
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        primaries = list(filter(None, pool.map(read, [each for each in wanted if each.is_promoted])))
        for each in primaries:
            match each.state:
                case RedisState(offset=position) | PostgresState(position=position):
                    positions[each.resource] = position
        return (*primaries, *filter(None, pool.map(read, [each for each in wanted if not each.is_promoted])))


def _query(document: Document, instance: Instance, position: int) -> RedisState | PostgresState | DrbdState | None:
    if instance.agent == DRBD:
        return _ask(document, instance.host, "drbd", DrbdQuery(instance.parameters.get("drbd_resource", "")), DrbdState)
    return (_query_redis if instance.agent == REDIS else _query_postgresql)(document, instance, position)


def _query_redis(document: Document, instance: Instance, position: int) -> RedisState:
    given = instance.parameters
    socket = posixpath.join(given.get("rundir") or "/var/run/redis", given.get("socket_name") or "redis.sock")
    client = given.get("client_bin") or "/usr/bin/redis-cli"
    query = RedisQuery(socket, given.get("config", ""), instance.container, client, position)
    unsupported = RedisState("", f"the version of Pacekeeper on {instance.host} does not support the query")
    return _ask(document, instance.host, "replication", query, RedisState) or unsupported


def _query_postgresql(document: Document, instance: Instance, position: int) -> PostgresState | None:
    given = instance.parameters
    pgdata = given.get("datadir") or given.get("pgdata") or "/var/lib/pgsql/data"
    user = given.get("user") or given.get("pgdba") or given.get("system_user") or "postgres"
    query = PostgresQuery(pgdata, user, instance.container, position)
    return _ask(document, instance.host, "postgresql", query, PostgresState)


def _ask[State: (RedisState, PostgresState, DrbdState)](
    document: Document, host: str, topic: str, query: msgspec.Struct, kind: type[State]
) -> State | None:
    """Run a query on a host. Return None if the host's release does not support the query."""
    try:
        result = inspect_node(document, host, topic, msgspec.json.encode(query))
    except ClientError as error:
        is_denied = error.rc == exit_codes.INSUFFICIENT_PRIVILEGES
        return kind("", "only root on a cluster member can run the query" if is_denied else error.text)
    if result.code not in (0, exit_codes.UNAVAILABLE):
        lines = result.err.decode(errors="replace").strip().splitlines()
        return kind("", lines[-1] if lines else f"the query ended with exit code {result.code}")
    try:
        return from_json(result.out, kind)
    except msgspec.MsgspecError:
        return None
