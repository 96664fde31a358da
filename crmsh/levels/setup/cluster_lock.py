"""Runs a shell command under the cluster-wide lock."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext

from crmsh.levels.framework.command_framework import ShellSession
from manage.actions import cluster_lock


def locked(session: ShellSession, command: str, level: str = "cluster") -> AbstractContextManager[None]:
    """Hold the lock during a `with` block, unless the session cannot change the cluster. Raises Failure."""
    if not session.backend.live or session.dry_run:
        return nullcontext()
    return cluster_lock.locked(f"'crm {level} {command}'", session.info)
