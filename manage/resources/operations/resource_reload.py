"""Make running services reread their own configuration files."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Literal

from msgspec import Struct

from crmd.client import ClientError
from ipc import exit_codes
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import read_copy
from manage.procedures.wait_idle import wait_until_idle
from manage.resources.agents.manual_operations import operation_on
from manage.resources.operations.resource_parameters import find_resource
from pengine.constants import PRIMITIVE, PROMOTED
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.nodes import find_node

_IDLE_LIMIT_S = 60
"""How long each reload waits for the cluster to become idle."""
_REPLY_MARGIN_MS = 60_000
"""How long the DC waits for a result after the operation's timeout."""


class InstanceReload(Struct, frozen=True):
    """The outcome of reloading one primitive on one node."""

    resource: str
    node: str
    outcome: Literal["reloaded", "unsupported", "failed", "not-attempted"]
    """An instance is `not-attempted` if an earlier one has failed."""
    reason: str = ""


def reload(backend: Backend, name: str, node: str = "") -> Iterator[InstanceReload]:
    """Reload a resource's running primitives one at a time, promoted instances last, until one fails.

    Raises ActionError before the first reload if nothing is running, or if a running primitive is unmanaged.
    """
    find_resource(read_copy(backend), name)
    # An instance that is starting now may already have read the old files, so it must be included.
    wait_until_idle(backend, lambda _progress: None, _IDLE_LIMIT_S * 1000)
    cluster = read_cluster(unpack(backend.parsed(), process_zone(), as_run=True), int(time.time()))
    has_failed = False
    for resource, where in _targets(cluster, name, node):
        identifier = resource.id if resource.settings.unique else resource.base_id
        if has_failed:
            yield InstanceReload(identifier, where.name, "not-attempted", "an earlier reload failed")
        elif resource.is_fence_device or resource.is_connection:
            yield InstanceReload(identifier, where.name, "unsupported", "the resource runs no service")
        else:
            result = _reload_one(
                backend, identifier, where.name, operation_on(cluster, resource, "reload", where).timeout_ms
            )
            has_failed = result.outcome == "failed"
            yield result


def _targets(cluster: Cluster, name: str, node: str) -> list[tuple[Resource, Node]]:
    wanted = find_node(cluster, node, node) if node else None
    if node and wanted is None:
        raise ActionError(exit_codes.NO_SUCH, f"node '{node}' does not exist")
    replicas = (each for top in cluster.resources for each in top.replicas)
    hosted = {each.node.name for each in replicas if each.node and wanted in each.container.found.running_on}
    targets = [
        (resource, where)
        for top in cluster.resources
        for resource in _primitives(top, name)
        for where in resource.found.running_on
        if wanted is None or where is wanted or where.name in hosted
    ]
    if not targets:
        raise ActionError(exit_codes.ERROR, f"cannot reload '{name}': it is not running{f' on {node}' if node else ''}")
    for resource, where in targets:
        if not resource.managed:
            text = f"cannot reload '{resource.base_id}' on {where.name}: it is unmanaged or in maintenance"
            raise ActionError(exit_codes.ERROR, text)
    return sorted(targets, key=lambda target: target[0].found.orig_role == PROMOTED)


def _primitives(resource: Resource, name: str, *, is_inside: bool = False) -> Iterator[Resource]:
    """Yield the primitives that have the name or belong to a resource that has it."""
    is_inside = is_inside or name in (resource.id, resource.base_id)
    if is_inside and resource.kind == PRIMITIVE:
        yield resource
    for child in resource.children:
        yield from _primitives(child, name, is_inside=is_inside)


def _reload_one(backend: Backend, resource: str, node: str, timeout_ms: int) -> InstanceReload:
    client, deadline = backend.client(), time.monotonic() + _IDLE_LIMIT_S
    while True:
        try:
            client.wait_idle(_IDLE_LIMIT_S * 1000)
            client.reload(resource, node, timeout_ms, timeout_ms + _REPLY_MARGIN_MS)
        except ClientError as error:
            if error.rc == exit_codes.UNIMPLEMENTED:
                return InstanceReload(resource, node, "unsupported", "its agent or unit has no reload action")
            if error.rc != exit_codes.TRY_AGAIN or time.monotonic() > deadline:
                return InstanceReload(resource, node, "failed", error.text)
        else:
            return InstanceReload(resource, node, "reloaded")
