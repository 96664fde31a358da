"""Connects to the local controller, or to the one in CIB_server, with the permissions of the calling user."""

from __future__ import annotations

import asyncio
import os
import pwd
import select
import socket
import threading
from contextlib import suppress

from cib.access.acls import Subject
from crmd.client import names_server
from crmd.remote_access.client import log_in
from ipc import exit_codes
from ipc.access.user_groups import groups_of
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from ipc.transport.blocking_client import DaemonUnreachable
from manage.cib_backend import Backend, LiveBackend
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.view_models.write_restrictions import RestrictedSnapshots

_CONNECT_S = 5.0
_RELAY_BYTES = 1 << 16
"""More than a TLS record, so that no decrypted data remains buffered where `select` cannot see it."""


class UserConnector:
    """Opens controller connections. `user` is the value of CIB_user."""

    def __init__(self, user: str) -> None:
        self.user = user

    def check_access(self) -> None:
        """Raise Failure if waiting for the cluster would not help.

        A remote login can prompt for a password, so it must succeed once before the screen opens.
        """
        try:
            _open().close()
        except Failure as error:
            if names_server() or isinstance(error.__cause__, PermissionError):
                raise

    async def connect(self) -> socket.socket:
        return await asyncio.to_thread(_open)

    async def has_left(self) -> bool:
        """Return False, because a terminal has no login session that could end."""
        return False

    async def backend(self) -> Backend:
        """Return a new connection for one action. Raises Failure."""
        backend = LiveBackend(user=self.user)
        await asyncio.to_thread(backend.client)
        return backend

    def restricted(self, snapshots: SnapshotCache) -> SnapshotCache:
        """Apply the user's write restrictions, so that menus omit forbidden actions.

        The groups of a remote user are unknown here. The controller enforces the ACLs in any case.
        """
        if not names_server():
            with suppress(KeyError):
                name = self.user or pwd.getpwuid(os.geteuid()).pw_name
                return RestrictedSnapshots(snapshots, Subject.local(name, groups_of(name)), looks_only=False)
        return snapshots


def _open() -> socket.socket:
    """Return a Unix socket that leads to the controller. Raises Failure."""
    if names_server():
        secured = log_in()
        near, far = socket.socketpair()
        threading.Thread(target=_relay, args=(secured, far), daemon=True).start()
        return near
    path, local = NodeDirectories.from_environment().crmd_socket, socket.socket(socket.AF_UNIX)
    local.settimeout(_CONNECT_S)
    try:
        local.connect(str(path))
    except OSError as error:
        local.close()
        raise Failure(exit_codes.DISCONNECT, str(DaemonUnreachable(path, error))) from error
    return local


def _relay(secured: socket.socket, plain: socket.socket) -> None:
    """Copy data both ways until either side closes. asyncio cannot adopt an established TLS connection."""
    peers = {secured: plain, plain: secured}
    with secured, plain, suppress(OSError):
        while True:
            for source in select.select(list(peers), [], [])[0]:
                if not (data := source.recv(_RELAY_BYTES)):
                    return
                peers[source].sendall(data)
