"""Runs a command in a process of its own."""

from __future__ import annotations

import gc
import sys
from importlib import import_module
from typing import NoReturn

from crmsh.caller.frame import leave
from host.commands import COMMANDS, ON_THIS_MACHINE, TOOLS
from ipc import exit_codes

GARBAGE = 50_000
"""So many objects more than before are made before cycles are looked for: most commands end sooner than that."""


def main() -> NoReturn:
    """Run the command that the first argument names, with the other ones; the process ends with it."""
    sys.argv = sys.argv[1:]
    known = COMMANDS | ON_THIS_MACHINE
    if not sys.argv or sys.argv[0] not in known:
        wrong = f"{sys.argv[0]} is no command" if sys.argv else "a command is missing"
        sys.stderr.write(f"pacekeeper: {wrong}: expected one of {', '.join(sorted(known))}\n")
        leave(exit_codes.USAGE)
    be_known_as(sys.argv[0])
    if sys.argv[0] in TOOLS or sys.argv[0] == "crm":
        gc.set_threshold(GARBAGE)
    module, _, function = known[sys.argv[0]].partition(":")
    leave(getattr(import_module(module), function)())


def be_known_as(name: str) -> None:
    """Name this process after a command: so it is found by people, and by the controller, which notes who changed the
    CIB."""
    try:
        with open("/proc/self/comm", "wb", buffering=0) as known_as:
            known_as.write(name.encode())
    except OSError:  # without /proc it goes by the interpreter's name
        pass
