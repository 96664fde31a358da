"""Runs one action of an OCF agent in a container; a program for the executor's warm processes.

The process stays outside the container's table of processes, as the leader that the executor knows, and waits for its
child in there. A container that does not run has nothing running in it: that is the result, whatever the agent said.
"""

import contextlib
import os
import signal
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NoReturn

from ipc.bundle_mounts import HOSTS_AGENTS, USUAL_AGENTS
from lrmd.agent_environment import EXIT_REASON_PREFIX, SYSTEM_PATH
from lrmd.containers import confinement, first_process
from lrmd.containers.directory import ASK, TOOLS_INSIDE
from lrmd.containers.first_process import CannotTell, FirstProcess
from lrmd.messages import OcfExit

_SHELL = "/bin/sh"
_END_S = 1.0
"""How long the end of a container is awaited once it has begun, so that the executor learns of that first."""
_WITHOUT_CONTAINER = {"stop": OcfExit.OK, "monitor": OcfExit.NOT_RUNNING, "notify": OcfExit.OK}
_STATE_DIRECTORIES = ("/run/resource-agents", "/dev/shm/resource-agents")
"""The second is for a user who may not write to the first."""


def main(argv: Sequence[str]) -> NoReturn:
    """The words: the container, its directory, the note of its first process, PROVIDER/TYPE, the action."""
    container, directory, note, agent, action = argv
    try:
        first = first_process.find(container, Path(note), os.environ["PATH"])
    except CannotTell as error:
        _end(OcfExit.GENERIC, str(error))
    if first is not None:
        try:
            status = _run(first, Path(directory), agent, action)
        except OSError as error:
            if first.lives():
                _end(OcfExit.GENERIC, f"the container {container} can't be entered: {error}")
        else:
            if first.lives():
                _end_as(status)
        first.ends_within(_END_S)
    code = _WITHOUT_CONTAINER.get(action, OcfExit.GENERIC)
    _end(code, f"the container {container} does not run" if code else "")


def _run(first: FirstProcess, directory: Path, agent: str, action: str) -> int:
    """The agent's wait status. Raises OSError."""
    environment = _environment(first)
    user = confinement.owner(first)
    for output in (1, 2):  # a script may open them by name
        os.fchown(output, *user)
    with contextlib.suppress(FileNotFoundError):  # somebody else has started this container
        os.chown(directory / ASK, *user)
    interpreter = os.stat("/proc/self/exe")
    for descriptor in {int(each) for each in os.listdir("/proc/self/fd")} - {0, 1, 2, first.ends, first.files}:
        with contextlib.suppress(OSError):
            os.close(descriptor)
    sys.meta_path.clear()  # from here on all files are the container's
    confinement.take_over(first)
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})  # the agent gets it too, and may take its time
    child = os.fork()
    if child == 0:
        try:
            first.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, ())
            _become(agent, action, environment, interpreter)
        except OSError as error:
            _end(OcfExit.NOT_INSTALLED, f"{_SHELL} of the container can't be executed: {error.strerror or error}")
    return os.waitpid(child, 0)[1]


def _environment(first: FirstProcess) -> dict[str, str]:
    """That of the image, with the operation's. Without a log file agents say everything on their standard error."""
    pairs = (each.partition("=") for each in first.read("environ").split("\0"))
    environment = {name: value for name, equals, value in pairs if name and equals}
    path = dict.fromkeys(f"{TOOLS_INSIDE}:{environment.get('PATH', '')}:{SYSTEM_PATH}".split(":"))
    environment.update((name, value) for name, value in os.environ.items() if name.startswith("OCF_"))
    return {**environment, "PATH": ":".join(filter(None, path)), "HA_SBIN_DIR": TOOLS_INSIDE}


def _become(agent: str, action: str, environment: dict[str, str], interpreter: os.stat_result) -> NoReturn:
    root = next((each for each in (USUAL_AGENTS, HOSTS_AGENTS) if os.path.isfile(f"{each}/resource.d/{agent}")), None)
    if root is None:
        _end(OcfExit.NOT_INSTALLED, f"neither the image nor the host has {USUAL_AGENTS}/resource.d/{agent}")
    if not os.path.isdir(TOOLS_INSIDE):
        del environment["HA_SBIN_DIR"]
    for place in () if "HA_RSCTMP" in environment else _STATE_DIRECTORIES:
        with contextlib.suppress(OSError):
            os.makedirs(place, 0o1755, exist_ok=True)
        if os.access(place, os.W_OK):
            environment["HA_RSCTMP"] = place
            break
    # A link to /proc/self/exe, or a script that names it, would hand the host's Python to the container.
    shell = os.open(_SHELL, os.O_RDONLY)
    if os.path.samestat(os.fstat(shell), interpreter) or os.read(shell, 4) != b"\x7fELF":
        raise OSError("it is no program of the image")
    words = ["sh", "-c", 'exec "$@"', "sh", f"{root}/resource.d/{agent}", action]
    os.execve(shell, words, {**environment, "OCF_ROOT": root})


def _end_as(status: int) -> NoReturn:
    if os.WIFSIGNALED(status):
        signal.pthread_sigmask(signal.SIG_SETMASK, ())
        os.kill(os.getpid(), os.WTERMSIG(status))
    os._exit(os.WEXITSTATUS(status) if os.WIFEXITED(status) else OcfExit.GENERIC)


def _end(code: int, reason: str) -> NoReturn:
    """This process takes no other call: it may be half in the container."""
    with contextlib.suppress(OSError):
        os.write(2, os.fsencode(f"{EXIT_REASON_PREFIX}{reason}\n") if reason else b"")
    os._exit(code)
