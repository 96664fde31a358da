"""From a process of the host to an agent in the container, without handing the container anything of the host.

Until the child is the agent, it is seen in there, and is the host's Python. Two things could come of that: an agent
that begins with `#!/proc/self/exe` opens that program for writing, and a debugger takes the child over. Where neither
can happen the child borrows its parent's memory (vfork), which takes a tenth of the time of a copy.

Source: ptrace(2) on access modes, vfork(2), execveat(2).
"""

import errno
import os
import signal
from typing import NoReturn

from lrmd.containers.first_process import FirstProcess
from lrmd.messages import OcfExit

_SHELL = "/bin/sh"
_CAP_SYS_PTRACE = 19


class NotExecuted(Exception):
    """The agent has not run."""

    def __init__(self, exit_code: OcfExit, reason: str) -> None:
        super().__init__(reason)
        self.exit_code = exit_code


def is_shielded(first: FirstProcess) -> bool:
    """Whether `spawn` may be used; asked before the container is entered. Raises OSError.

    Capabilities in a namespace of users give no right to a process whose memory is the host's.
    """
    status = first.status()
    held = int(status["CapBnd"][0], 16) | int(status["CapPrm"][0], 16) | int(status["CapInh"][0], 16)
    may_trace = held >> _CAP_SYS_PTRACE & 1 and first.shares("user")
    return not may_trace and not first.shares("pid") and bool(os.statvfs("/proc/self/exe").f_flag & os.ST_RDONLY)


def spawn(words: list[str], environment: dict[str, str]) -> int:
    """The agent's pid. Raises NotExecuted."""
    try:
        return os.posix_spawn(words[0], words, environment, setsigmask=())
    except OSError as error:
        if error.errno == errno.ENOEXEC and words[0] != _SHELL:  # a script without `#!`
            return spawn([_SHELL, *words], environment)
        raise _not_executed(words[0], error) from None


def become(words: list[str], environment: dict[str, str], interpreter: os.stat_result) -> NoReturn:
    """For a forked child. The image's shell comes between; `interpreter` is the host's Python. Raises NotExecuted."""
    try:
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
        shell = os.open(_SHELL, os.O_RDONLY)
        if os.path.samestat(os.fstat(shell), interpreter) or os.read(shell, 4) != b"\x7fELF":
            raise OSError(errno.ENOENT, "it is no program of the image")
        os.execve(shell, ["sh", "-c", 'exec "$@"', "sh", *words], environment)
    except OSError as error:
        raise _not_executed(_SHELL, error) from None


def _not_executed(program: str, error: OSError) -> NotExecuted:
    code = {errno.ENOENT: OcfExit.NOT_INSTALLED, errno.EACCES: OcfExit.PERMISSION}.get(error.errno or 0)
    return NotExecuted(code or OcfExit.GENERIC, f"{program} can't be executed in the container: {error.strerror}")
