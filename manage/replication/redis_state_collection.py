"""Collects the state of every Redis instance from its host."""

from __future__ import annotations

import posixpath
import time
from concurrent.futures import ThreadPoolExecutor

import msgspec
from msgspec.structs import replace

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from cib.document import Document
from crmd.client import ClientError
from crmd.request_origin import one_line
from ipc import exit_codes
from ipc.transport.safe_decoding import from_json
from manage.actions.node_inspection import inspect_node
from manage.replication.promotable_instances import REDIS, Instance, running_instances
from manage.replication.redis import RedisQuery, RedisState
from manage.replication.replica_sync_state import Reading, Replica, judge_replicas
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack

_AT_ONCE = 4
_ERROR_LENGTH_MAX = 200


def check_replication(document: Document, *, is_live: bool) -> list[Replica]:
    """Return the replication state of every running instance of a promotable clone.

    If `is_live` is false, only the CIB is used and the databases are not queried. Raises CibError.
    """
    instances = _instances(document)
    return judge_replicas(instances, _read_all(document, instances) if is_live else ())


def query_instances(document: Document) -> tuple[Reading, ...]:
    """Query every Redis instance of the running cluster. Raises CibError."""
    has_redis = document.root.find(f"configuration/resources//*[@type='{REDIS}']") is not None
    return _read_all(document, _instances(document)) if has_redis else ()


def _instances(document: Document) -> list[Instance]:
    if not document.root.xpath("configuration/resources/*[self::clone or self::master or self::bundle]"):
        return []
    state = unpack(document, process_zone(), as_run=is_of_pacekeeper(document.root))
    return list(running_instances(read_cluster(state, int(time.time()))))


def _read_all(document: Document, instances: list[Instance]) -> tuple[Reading, ...]:
    """Query the replication state of all Redis instances.

    Primaries are queried before replicas. If a replica has then reached the offset that its primary reported, it has
    every write made before the check.
    """
    offsets: dict[str, int] = {}

    def read(instance: Instance) -> Reading:
        state = _query(document, instance, offsets.get(instance.resource, 0))
        printable = replace(state, error=one_line(state.error, _ERROR_LENGTH_MAX))
        return Reading(instance.resource, instance.node, instance.host, printable)

    wanted = [each for each in instances if each.agent == REDIS]
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        primaries = list(pool.map(read, [each for each in wanted if each.is_promoted]))
        offsets.update((each.resource, each.state.offset) for each in primaries)
        return (*primaries, *pool.map(read, [each for each in wanted if not each.is_promoted]))


def _query(document: Document, instance: Instance, offset: int) -> RedisState:
    given = instance.parameters
    socket = posixpath.join(given.get("rundir") or "/var/run/redis", given.get("socket_name") or "redis.sock")
    client = given.get("client_bin") or "/usr/bin/redis-cli"
    query = RedisQuery(socket, given.get("config", ""), instance.container, client, offset)
    try:
        result = inspect_node(document, instance.host, "replication", msgspec.json.encode(query))
    except ClientError as error:
        is_denied = error.rc == exit_codes.INSUFFICIENT_PRIVILEGES
        return RedisState("", "only root on a cluster member can run the query" if is_denied else error.text)
    if result.code:
        lines = result.err.decode(errors="replace").strip().splitlines()
        return RedisState("", lines[-1] if lines else f"the query ended with exit code {result.code}")
    try:
        return from_json(result.out, RedisState)
    except msgspec.MsgspecError:
        return RedisState("", f"the version of Pacekeeper on {instance.host} does not support the query")
