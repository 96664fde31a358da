"""Replaces the cluster's key and Corosync's key, or the certificate authority for remote nodes."""

from __future__ import annotations

from msgspec import Struct

from crmd.client_errors import ClientError
from heartbeat.config.ha_cf import read_ha_cf
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.nodes.joining.ca_rotation import LeftOut, rotate_authority
from manage.procedures.procedure import (
    ProcedureContext,
    ProcedureError,
    runs_exclusively,
)
from manage.stack.corosync import local_corosync
from manage.stack.corosync.config_rollout import Rollout
from manage.stack.native.key_rotation import rotate_key


class OutdatedKeys(Struct, frozen=True):
    """The machines that still have only the old key."""

    offline: tuple[str, ...]
    arbiter: str


@runs_exclusively("'crm cluster rotate-key'")
def rotate_keys(context: ProcedureContext) -> OutdatedKeys:
    """Install new keys on all members. Raises Failure."""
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


@runs_exclusively("'crm cluster rotate-key'")
def rotate_remote_authority(context: ProcedureContext) -> LeftOut:
    """Replace the certificate authority for remote nodes. Return the machines that missed it. Raises Failure."""
    config = NodeDirectories.from_environment().config
    try:
        return rotate_authority(config, context.backend, context.info, force=context.force)
    except ClientError as error:
        raise ProcedureError(f"rotate-key: {error.text}", error.details, rc=error.rc) from None
