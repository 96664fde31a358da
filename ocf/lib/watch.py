"""Lets a recurring monitor name the objects whose disappearance makes the executor run it again immediately.

The functions do nothing in other actions, or outside Pacekeeper's executor.
"""

import math
import os
import sys

from ipc.immediate_monitor import ADDRESS, ELAPSED_VARIABLE, INTERFACE, LINE_PREFIX, NOTHING, POSTPONE, PROCESS
from ocf.agent import Exit, fail
from ocf.processes import Process, process

RESTART_S = 1.5
"""How long a cleanly stopped daemon may take to reappear. Init scripts commonly pause for a second in a restart."""


def processes(*found: Process | None) -> None:
    """Watch processes for their exit."""
    _write(*[f"{PROCESS} {each.pid} {each.started}" for each in found if each is not None] or [NOTHING])


def pids(*numbers: int) -> None:
    """Watch processes by pid, ignoring 0. A process that has already exited triggers another run."""
    processes(*(process(pid) or Process(pid, 0, "") for pid in numbers if pid))


def address(ip: str) -> None:
    """Watch an IP address for its removal."""
    _write(f"{ADDRESS} {ip}")


def interface(index: int) -> None:
    """Watch a network interface for its deletion."""
    _write(f"{INTERFACE} {index}")


def is_recurring_run() -> bool:
    """Return whether the executor runs this call as a recurring monitor that expects an active resource."""
    return ELAPSED_VARIABLE in os.environ


def is_immediate_run() -> bool:
    """Return whether an event, rather than the interval, caused this run of the monitor."""
    return bool(os.environ.get(ELAPSED_VARIABLE))


def postpone(reason: str, limit_s: float = math.inf) -> None:
    """End an immediate run without a result by raising AgentError. The executor repeats the run later.

    Return instead in a scheduled run, or if the event is older than `limit_s`.
    """
    if is_immediate_run() and int(os.environ[ELAPSED_VARIABLE]) < limit_s * 1000:
        _write(POSTPONE)
        fail(Exit.GENERIC, reason)


def _write(*lines: str) -> None:
    if is_recurring_run():
        sys.stderr.write("".join(f"{LINE_PREFIX}{line}\n" for line in lines))
