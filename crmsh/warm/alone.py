"""The `pacekeeper` command, which runs any other command in the current process."""

from __future__ import annotations

import gc
import sys
from importlib import import_module
from typing import NoReturn

from crmsh.caller.frame import leave
from host.commands import COMMANDS, ON_THIS_MACHINE, TOOLS
from ipc import exit_codes

GARBAGE = 50_000
"""The garbage collection threshold. Most commands exit before they reach it."""


def main() -> NoReturn:
    """Run the command named by the first argument, and exit with its status."""
    sys.argv = sys.argv[1:]
    known = COMMANDS | ON_THIS_MACHINE
    if not sys.argv or sys.argv[0] not in known:
        wrong = f"unknown command '{sys.argv[0]}'" if sys.argv else "a command is missing"
        sys.stderr.write(f"pacekeeper: {wrong}: expected one of {', '.join(sorted(known))}\n")
        leave(exit_codes.USAGE)
    be_known_as(sys.argv[0])
    if sys.argv[0] in TOOLS or sys.argv[0] == "crm":
        gc.set_threshold(GARBAGE)
    module, _, function = known[sys.argv[0]].partition(":")
    leave(getattr(import_module(module), function)())


def be_known_as(name: str) -> None:
    """Set the process name, which appears in `ps` and in the controller's record of who changed the CIB."""
    try:
        with open("/proc/self/comm", "wb", buffering=0) as known_as:
            known_as.write(name.encode())
    except OSError:  # without /proc, keep the interpreter's name
        pass
