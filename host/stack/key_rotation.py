"""Replaces the cluster's key, and Corosync's key if Corosync is the stack."""

from __future__ import annotations

from msgspec import Struct

from crmd.client_errors import ClientError
from heartbeat.config.ha_cf import read_ha_cf
from host.corosync import local_corosync
from host.corosync.config_rollout import Rollout
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.actions.key_rotation import rotate_key
from manage.actions.procedure import (
    ProcedureContext,
    ProcedureError,
)


class OutdatedKeys(Struct, frozen=True):
    """The machines that still have only the old key."""

    offline: tuple[str, ...]
    arbiter: str


def rotate_keys(context: ProcedureContext) -> OutdatedKeys:
    """Install new keys on all members. The caller holds the cluster-wide lock. Raises Failure."""
    if context.backend.live and local_corosync.is_engine():
        # Rotate Corosync's key first, because our new key is distributed through Corosync.
        Rollout(context.backend.client()).rotate_key()
        context.info("Corosync has a new key")
    try:
        off = rotate_key(context.backend.client(), context.info)
    except ClientError as error:
        raise ProcedureError(f"rotate-key: {error.text}", error.details, rc=error.rc) from None
    config = read_ha_cf(NodeDirectories.from_environment().config / "ha.cf", local_node_name()).config
    return OutdatedKeys(off, config.arbiter.name if config is not None and config.arbiter is not None else "")
