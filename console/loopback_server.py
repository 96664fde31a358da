"""A single-user console on the loopback address, for viewing a CIB file or report."""

from __future__ import annotations

import socket
from collections.abc import Callable
from pathlib import Path

from uvicorn import Server

from console.web.application import application
from console.web.local_login import ENTER, LocalAuthenticator
from console.web.security_middleware import RequestGuard
from console.web.server import configuration
from manage.frontend.cib_source import open_origin
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.health_findings import health
from manage.health import assessment

ADDRESS = "127.0.0.1"
_CONNECTIONS_MAX = 64


def serve(path: Path, name: str, tell: Callable[[str], None]) -> None:
    """Run the web console for a CIB file or `crm report` archive until KeyboardInterrupt.

    `name` is the name to display for the file. The callback `tell` receives each one-time login URL. Raise Failure at
    startup if the file is unreadable.
    """
    with open_origin(path, name) as origin, socket.create_server((ADDRESS, 0)) as listening:
        watcher = SnapshotCache(origin, assessment)
        health(watcher.snapshot())
        port = listening.getsockname()[1]
        # Cookies are shared between ports, so each console needs its own cookie name.
        entrance = LocalAuthenticator(
            watcher, f"pacekeeper-{port}", lambda word: tell(f"http://{ADDRESS}:{port}{ENTER}{word}")
        )
        hosts = (f"{ADDRESS}:{port}", f"localhost:{port}")
        Server(configuration(RequestGuard(application(PageThread()), hosts, entrance), _CONNECTIONS_MAX)).run(
            [listening]
        )
