"""Executes an agent inside a container without exposing the host to the container.

Until its exec, the child is the host's Python and is visible in the container. This allows two attacks: an agent with
`#!/proc/self/exe` could open the interpreter for writing, and a tracer could take control of the child. If neither is
possible, the child is started with vfork, which is ten times faster than fork.

Source: ptrace(2) on access modes, vfork(2), execveat(2).
"""

import errno
import os
import signal
from typing import NoReturn

from lrmd.containers.init_process import ContainerInit
from lrmd.messages import OcfExit

_SHELL = "/bin/sh"
_CAP_SYS_PTRACE = 19


class NotExecuted(Exception):
    """The agent could not be executed."""

    def __init__(self, exit_code: OcfExit, reason: str) -> None:
        super().__init__(reason)
        self.exit_code = exit_code


def is_shielded(first: ContainerInit) -> bool:
    """Return whether this host process is safe from tampering by a container, so that it may start agents there with
    vfork.

    The container must have its own PID namespace, and the Python executable must be on a read-only mount. The container
    must also lack CAP_SYS_PTRACE, unless it has its own user namespace, where that capability gives no access to host
    processes. Call this before entering the container.
    """
    status = first.status()
    held = int(status["CapBnd"][0], 16) | int(status["CapPrm"][0], 16) | int(status["CapInh"][0], 16)
    may_trace = held >> _CAP_SYS_PTRACE & 1 and first.shares("user")
    return not may_trace and not first.shares("pid") and bool(os.statvfs("/proc/self/exe").f_flag & os.ST_RDONLY)


def spawn(words: list[str], environment: dict[str, str]) -> int:
    """Start the agent with vfork and return its pid. Raise `NotExecuted` on failure."""
    try:
        return os.posix_spawn(words[0], words, environment, setsigmask=())
    except OSError as error:
        if error.errno == errno.ENOEXEC and words[0] != _SHELL:  # a script without `#!`
            return spawn([_SHELL, *words], environment)
        raise _not_executed(words[0], error) from None


def exec_agent(words: list[str], environment: dict[str, str], interpreter: os.stat_result) -> NoReturn:
    """Replace this forked process with an agent, run through the container image's shell.

    For security, that shell must be an ELF binary, and must not be a link to the host's Python (`interpreter`). Raise
    `NotExecuted` on failure.
    """
    try:
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
        shell = os.open(_SHELL, os.O_RDONLY)
        if os.path.samestat(os.fstat(shell), interpreter) or os.read(shell, 4) != b"\x7fELF":
            raise OSError(
                errno.ENOENT, "the container image has no usable shell: sh must be a binary that belongs to the image"
            )
        os.execve(shell, ["sh", "-c", 'exec "$@"', "sh", *words], environment)
    except OSError as error:
        raise _not_executed(_SHELL, error) from None


def _not_executed(program: str, error: OSError) -> NotExecuted:
    code = {errno.ENOENT: OcfExit.NOT_INSTALLED, errno.EACCES: OcfExit.PERMISSION}.get(error.errno or 0)
    return NotExecuted(code or OcfExit.GENERIC, f"{program} cannot be executed in the container: {error.strerror}")
