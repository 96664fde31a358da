"""The `pacekeeper` command, which runs any other command in the current process."""

from __future__ import annotations

import gc
import sys
from importlib import import_module
from typing import NoReturn

from crmsh.invocation.tool_runner import exit_quickly, run_main
from ipc import exit_codes
from ipc.version import VERSION
from manage.installation.commands import COMMANDS, HOST_COMMANDS, LAB_COMMANDS, TOOLS

GC_THRESHOLD = 50_000
"""The garbage collection threshold. Most commands exit before they reach it."""
_OVERVIEW = """\
pacekeeper - run a command of the Pacekeeper cluster manager

Usage: pacekeeper COMMAND [ARGUMENT...]
       pacekeeper --help | --version

To create a cluster, run 'crm cluster init'. For the manual, run 'crm help manual'.
For the options of a command, run 'pacekeeper COMMAND --help'.

Commands for trying Pacekeeper with a temporary three-node cluster:
  demo          show fencing and a failover, in under a minute
  playground    open a shell on the cluster
  lab           control the nodes of the cluster

Commands for this machine:
  install       install the systemd units, accounts and command names
  uninstall     stop the node and undo 'install'
  place         make crm, cibadmin and the other names run Pacekeeper's tools
  take-back     undo 'place' and restore the other packages' commands
  node-name     print the name of this node
  reopen-logs   make the daemons reopen their log files
  upgrade-check check the installed version against this running node
  console       run the web console in the foreground

The following commands are also installed under their own names. The prefix
'pacekeeper' selects Pacekeeper's version if another package has the same name.
"""


def overview() -> str:
    """Return the text of `pacekeeper --help`."""
    names = [f"{name:<24}" for name in sorted(COMMANDS)]
    return _OVERVIEW + "".join(f"  {''.join(names[at : at + 3]).rstrip()}\n" for at in range(0, len(names), 3))


def main() -> NoReturn:
    """Run the command named by the first argument, and exit with its status."""
    exit_quickly(run_main(_run_command))


def _run_command() -> int:
    sys.argv = sys.argv[1:]
    if sys.argv[:1] in (["--help"], ["-h"], ["help"], ["--version"]):
        sys.stdout.write(f"Pacekeeper {VERSION}\n" if sys.argv[0] == "--version" else overview())
        return exit_codes.OK
    known = COMMANDS | HOST_COMMANDS | LAB_COMMANDS
    if not sys.argv or sys.argv[0] not in known:
        wrong = f"unknown command '{sys.argv[0]}'" if sys.argv else "a command is missing"
        sys.stderr.write(f"pacekeeper: {wrong}: run 'pacekeeper --help' to list the commands\n")
        return exit_codes.USAGE
    set_process_name(sys.argv[0])
    if sys.argv[0] in TOOLS or sys.argv[0] in ("crm", "heartbeat"):
        gc.set_threshold(GC_THRESHOLD)
    module, _, function = known[sys.argv[0]].partition(":")
    code: int = getattr(import_module(module), function)()
    return code


def set_process_name(name: str) -> None:
    """Set the process name, which appears in `ps` and in the controller's record of who changed the CIB."""
    try:
        with open("/proc/self/comm", "wb", buffering=0) as known_as:
            known_as.write(name.encode())
    except OSError:  # without /proc, keep the interpreter's name
        pass
