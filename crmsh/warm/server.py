"""The tool server, started by the controller. It loads the tools and keeps a pool of workers.

Only the server's own user can connect, so a tool never runs with more privileges than its caller.
"""

from __future__ import annotations

import gc
import importlib
import os
import socket
from collections.abc import Callable

from crmsh.invocation import tool_runner
from crmsh.warm import worker_pool
from crmsh.warm.process_attributes import ProcessAttributes
from crmsh.warm.worker import Main, handle_call
from ipc.files.node_directories import NodeDirectories
from ipc.lazy_import import import_deferred_modules
from ipc.log.rotation import follow_rotation
from ipc.system.process_priority import reset_priority
from manage.installation.commands import WARM_TOOLS

MODULES = (
    "cib.patches.diff", "crmd.client", "manage.state.status.resource_location", "manage.state.status.text",
    "manage.state.status.xml_output",
)  # fmt: skip
"""Modules that the tools import lazily, preloaded here."""
READY = 2
"""The number of idle workers. Each uses over 1 MiB, and is replaced as soon as it accepts a call."""
UNUSED_S = 30.0
"""After this time without a call, the server exits to free its memory. A poll once a minute must not keep it alive."""
CALLERS_MAX = 128
"""The listen backlog."""
GC_THRESHOLD = 50_000
"""The garbage collection threshold."""


def _stamp() -> tuple[int, int]:
    """Return a value that changes whenever Pacekeeper is reinstalled.

    The tool server uses it to detect that it is running outdated code.
    """
    try:
        found = os.stat(__file__)
    except OSError:
        return 0, 0
    return found.st_ino, found.st_mtime_ns


INSTALLED = _stamp()


def main() -> None:
    """Execute command-line tools in pre-forked workers, until standard input is closed or the server is unused."""
    reset_priority()
    os.chdir("/")
    os.umask(0o077)
    follow_rotation()
    gc.disable()  # one collection after the imports is enough
    tools = load(WARM_TOOLS)
    for module in MODULES:
        importlib.import_module(module)
    import_deferred_modules()
    tool_runner.is_shared = True
    likeness = ProcessAttributes()
    gc.collect()
    gc.freeze()  # a collection in a fork would touch, and so copy, every page
    gc.set_threshold(GC_THRESHOLD)
    gc.enable()

    def serve_call(connection: socket.socket, taken: Callable[[], object]) -> None:
        handle_call(connection, tools if _stamp() == INSTALLED else {}, likeness, taken)

    path = NodeDirectories.from_environment().tools_socket
    path.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC)
    listener.bind(str(path))
    listener.listen(CALLERS_MAX)
    listener.setblocking(False)
    try:
        worker_pool.run_pool(listener, serve_call, READY, end=0, unused_s=UNUSED_S)
    finally:
        path.unlink(missing_ok=True)


def load(tools: dict[str, str]) -> dict[str, Main]:
    """Import the tools and return their main functions by name."""
    places = {name: place.split(":") for name, place in tools.items()}
    return {name: getattr(importlib.import_module(module), main) for name, (module, main) in places.items()}
