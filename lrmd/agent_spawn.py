"""Starts external agents with vfork, blocked until the executor has recorded their pid.

vfork avoids copying page tables and pages, but must execute a program immediately. That program is a shell, which waits
on the gate pipe and then executes the agent.
"""

import os
import signal
from collections.abc import Sequence

from ipc.system import syscalls
from lrmd.worker_protocol import AgentCommand

SHELL = "/bin/sh"
SIGNALS = (signal.SIGPIPE, signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGCHLD)
"""The signals that are reset to their default action for agents."""

_GATE = 3
_WAIT = f'read -r pacekeeper_gate <&{_GATE} || exit 1; exec "$@" {_GATE}<&-'
_LINE_BYTES = 256


def can_spawn_via_shell(wanted: AgentCommand) -> bool:
    """Return whether an agent can be started through a shell with the same result as starting it directly.

    This is not always so: a shell drops environment variables with unusual names, and substitutes its own exit code if
    it cannot execute the program.
    """
    if wanted.module or wanted.rights is not None or not all(_is_variable(name) for name in wanted.environment):
        return False
    program = wanted.argv[0]
    try:
        with open(program, "rb", buffering=0) as file:
            line, *_ = file.read(_LINE_BYTES).split(b"\n")
    except OSError:
        return False
    interpreter = line.removeprefix(b"#!").split()[:1] if line.startswith(b"#!") else []
    return bool(interpreter) and all(os.access(each, os.X_OK) for each in (program, *interpreter))


def _is_variable(name: str) -> bool:
    return name.isascii() and name.isidentifier()


def begin(wanted: AgentCommand, standard: Sequence[int], gate: int) -> int:
    """Start an agent in a new session and return its pid.

    `standard` holds the file descriptors for its stdin, stdout and stderr.
    """
    argv = [SHELL, "-c", _WAIT, SHELL, *wanted.argv]
    return syscalls.spawn_in_new_session(argv, wanted.environment, (*standard, gate), SIGNALS)
