"""Loads the tools and keeps processes that wait for launchers (`pool`); run by the node's controller.

The socket is for the user of this process alone: a tool runs with the rights of its caller, which are the same.
"""

from __future__ import annotations

import gc
import importlib
import os
import socket
from collections.abc import Callable

from crmsh.caller import frame
from crmsh.warm import pool
from crmsh.warm.call import Main, carry_out
from crmsh.warm.likeness import Likeness
from host.commands import CARRIED_OUT
from ipc.directories import NodeDirectories
from ipc.on_demand import load_what_was_put_off
from ipc.ordinary import become_ordinary
from ipc.output import follow_rotation

MODULES = (
    "cib.patches.diff", "crmd.client", "manage.status.locating", "manage.status.text",
    "manage.status.xml_output",
)  # fmt: skip
"""What the tools load when they need it."""
READY = 4
"""So many processes wait."""
CALLERS_MAX = 128
"""So many may wait for a process."""
GARBAGE = 50_000
"""So many objects more than before are made before cycles are looked for."""


def _stamp() -> tuple[int, int]:
    """Another one once the package has been installed anew: then what is in memory is out of date."""
    try:
        found = os.stat(__file__)
    except OSError:
        return 0, 0
    return found.st_ino, found.st_mtime_ns


INSTALLED = _stamp()


def main() -> None:
    """Have processes wait for calls of the tools until standard input ends."""
    become_ordinary()
    os.chdir("/")
    os.umask(0o077)
    follow_rotation()
    tools = load(CARRIED_OUT)
    for module in MODULES:
        importlib.import_module(module)
    load_what_was_put_off()
    frame.is_shared = True
    likeness = Likeness()
    gc.collect()
    gc.freeze()  # a collection in a fork would touch, and so copy, every page
    gc.set_threshold(GARBAGE)

    def take(connection: socket.socket, taken: Callable[[], object]) -> None:
        carry_out(connection, tools if _stamp() == INSTALLED else {}, likeness, taken)

    path = NodeDirectories.from_environment().tools_socket
    path.unlink(missing_ok=True)
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC)
    listener.bind(str(path))
    listener.listen(CALLERS_MAX)
    listener.setblocking(False)
    try:
        pool.keep(listener, take, READY, end=0)
    finally:
        path.unlink(missing_ok=True)


def load(tools: dict[str, str]) -> dict[str, Main]:
    """The main function of each tool."""
    places = {name: place.split(":") for name, place in tools.items()}
    return {name: getattr(importlib.import_module(module), main) for name, (module, main) in places.items()}
