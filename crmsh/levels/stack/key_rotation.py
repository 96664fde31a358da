"""`crm cluster rotate-key`: replace the cluster key, or the certificate authority for remote nodes."""

from __future__ import annotations

import shlex

from crmd.remote_access.remote_node_certificates import DIRECTORY
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.command_options import parse_options
from ipc.files.node_directories import NodeDirectories
from manage.nodes.joining.machine_setup import reject_on_remote_node
from manage.stack.procedures.key_rotation import rotate_keys, rotate_remote_authority


def rotate(session: ShellSession, arguments: list[str]) -> None:
    """Generate a new cluster authentication key and install it on all members in place of the old keys."""
    if parse_options("rotate-key [--remote]", arguments).has("--remote"):
        _rotate_remote_authority(session)
        return
    if session.dry_run:
        session.info("a new key would replace the old keys on all members")
        return
    outdated = rotate_keys(session)
    for name in outdated.offline:
        text = f"{name} is offline and cannot rejoin with the old key: run 'crm cluster add {name}' on this node"
        session.warning(f"{text}, then run the printed command on {name}")
    path = NodeDirectories.from_environment().config
    if name := outdated.arbiter:
        text = f"the arbiter {name} cannot vote until you copy the new key to it"
        session.warning(f"{text}: scp {shlex.quote(str(path / 'authkeys'))} {name}:/etc/ha.d/")


def _rotate_remote_authority(session: ShellSession) -> None:
    reject_on_remote_node("rotate-key")
    if session.dry_run:
        session.info("a new certificate authority would replace the old one on all members and remote nodes")
        return
    config = NodeDirectories.from_environment().config
    left_out = rotate_remote_authority(session)
    for name in left_out.members:
        text = f"{name} is offline and can no longer connect to remote nodes: remove {config / DIRECTORY} on it"
        session.warning(f"{text} before you start that node, so that it fetches the new CA certificate")
    for name in left_out.machines:
        text = f"{name} trusts only the old certificate authority, so the cluster cannot reconnect to it"
        session.warning(
            f"{text}: run 'crm cluster add --remote {name}' on this node, then run the printed command on {name}"
        )
