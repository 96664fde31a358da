"""`crm cluster rotate-key`: replace the cluster key, or the certificate authority for remote nodes."""

from __future__ import annotations

import shlex

from crmd.client_errors import ClientError
from crmd.remote_access.remote_node_certificates import DIRECTORY
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from heartbeat.config.ha_cf import read_ha_cf
from host.corosync import local_corosync
from host.corosync.config_rollout import Rollout
from host.joining.ca_rotation import rotate_authority
from host.joining.machine_setup import reject_on_remote_node
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.actions.key_rotation import rotate_key


def rotate(session: ShellSession, arguments: list[str]) -> None:
    """Generate a new cluster authentication key and install it on all members in place of the old keys."""
    if arguments:
        _rotate_remote_authority(session, arguments[0])
        return
    if session.dry_run:
        session.info("a new key would replace the old keys on all members")
        return
    if session.backend.live and local_corosync.is_engine():
        # Rotate Corosync's key first, because our new key is distributed through Corosync.
        Rollout(session.backend.client()).rotate_key()
        session.info("Corosync has a new key")
    try:
        off = rotate_key(session.backend.client(), session.info)
    except ClientError as error:
        raise CommandError(f"rotate-key: {error.text}", error.details, rc=error.rc) from None
    for name in off:
        text = f"{name} is offline and cannot rejoin with the old key: run 'crm cluster add {name}' on this node"
        session.warning(f"{text}, then run the printed command on {name}")
    path = NodeDirectories.from_environment().config
    config = read_ha_cf(path / "ha.cf", local_node_name()).config
    if config is not None and config.arbiter is not None:
        text = f"the arbiter {config.arbiter.name} cannot vote until you copy the new key to it"
        session.warning(f"{text}: scp {shlex.quote(str(path / 'authkeys'))} {config.arbiter.name}:/etc/ha.d/")


def _rotate_remote_authority(session: ShellSession, option: str) -> None:
    if option != "--remote":
        raise CommandError(f"rotate-key: unknown option '{option}': the only option is --remote")
    reject_on_remote_node("rotate-key")
    if session.dry_run:
        session.info("a new certificate authority would replace the old one on all members and remote nodes")
        return
    config = NodeDirectories.from_environment().config
    try:
        left_out = rotate_authority(config, session.backend, session.info, force=session.force)
    except ClientError as error:
        raise CommandError(f"rotate-key: {error.text}", error.details, rc=error.rc) from None
    for name in left_out.members:
        text = f"{name} is offline and can no longer connect to remote nodes: remove {config / DIRECTORY} on it"
        session.warning(f"{text} before you start that node, so that it fetches the new CA certificate")
    for name in left_out.machines:
        text = f"{name} trusts only the old certificate authority, so the cluster cannot reconnect to it"
        session.warning(
            f"{text}: run 'crm cluster add --remote {name}' on this node, then run the printed command on {name}"
        )
