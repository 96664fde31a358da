"""`crm cluster start` and the other service commands on a remote node."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from host.joining import remoted_control
from ipc.files.node_directories import NodeDirectories


def control_service(session: ShellSession, action: str) -> None:
    """Start, stop, restart, enable or disable the remote node daemon on this machine."""
    directories = NodeDirectories.from_environment()
    if action in ("stop", "restart"):
        remoted_control.stop(directories)
        session.out("this remote node is stopped")
    if action in ("start", "restart"):
        remoted_control.start(directories)
        session.out("this remote node is running and waiting for the cluster to connect")
    if action in ("enable", "disable") and not remoted_control.enable(action == "enable"):
        raise CommandError(
            "cannot change whether this remote node starts at boot: systemd is not running or has no unit for it"
        )
