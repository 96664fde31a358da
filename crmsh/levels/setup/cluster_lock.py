"""Runs a command under the cluster-wide lock of `host.joining.membership_lock`."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from crmd.client import Client, ClientError
from crmd.remote_access.remote_node_certificates import is_remote_machine
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from host.joining.membership_lock import MembershipLock, pause
from ipc.files.node_directories import NodeDirectories


@contextmanager
def locked(session: ShellSession, command: str, level: str = "cluster") -> Iterator[None]:
    """Hold the lock that serialises `crm cluster join` and similar commands, for the duration of a `with` block.

    Wait if another command holds it. Raises CommandError.
    """
    directories = NodeDirectories.from_environment()
    lock = MembershipLock(f"'crm {level} {command}'", lambda: Client.connect(directories))
    try:
        if session.backend.live and not session.dry_run and _is_running_member(directories):
            _acquire(session, lock)
        yield
    finally:
        lock.release()


def _is_running_member(directories: NodeDirectories) -> bool:
    try:
        with Client.connect(directories) as client:
            return bool(client.state().members) and not is_remote_machine(directories.config)
    except ClientError:
        return False


def _acquire(session: ShellSession, lock: MembershipLock) -> None:
    announced = ""
    try:
        while holder := lock.try_acquire():
            if holder != announced:
                session.info(f"waiting for {holder}")
            announced = holder
            pause()
    except ClientError as error:
        raise CommandError(error.text, error.details, error.rc) from None
