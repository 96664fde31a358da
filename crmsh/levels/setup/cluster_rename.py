"""`crm cluster rename`: change the cluster's name in the CIB and in corosync.conf."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import ShellSession
from manage.nodes.setup.rename import rename_cluster


def rename(session: ShellSession, arguments: list[str]) -> None:
    """Rename the cluster."""
    rename_cluster(session, arguments[0])
