"""Runs the actions of OCF agents in a container: a process that enters it once, and stays for the next.

It is outside the container's table of processes, as the leader that the executor knows, and waits for its child in
there. A container that does not run has nothing running in it: that is the result, whatever the agent said.

Like a warm process it ends after a call that has left something in its group, which a later time-out would kill.
"""

import contextlib
import gc
import os
import select
import signal
import socket
import sys
from pathlib import Path
from typing import NoReturn

from ipc.bundle_mounts import HOSTS_AGENTS, USUAL_AGENTS
from lrmd import warm_process
from lrmd.agent_environment import EXIT_REASON_PREFIX, SYSTEM_PATH
from lrmd.agent_requests import AgentCommand
from lrmd.containers import call_filters, confinement, first_process, first_step
from lrmd.containers.directory import ASK, TOOLS_INSIDE
from lrmd.containers.first_process import CannotTell, FirstProcess
from lrmd.messages import OcfExit

_END_S = 1.0
"""How long the end of a container is awaited once it has begun, so that the executor learns of that first."""
_WITHOUT_CONTAINER = {"stop": OcfExit.OK, "monitor": OcfExit.NOT_RUNNING, "notify": OcfExit.OK}
_STATE_DIRECTORIES = ("/run/resource-agents", "/dev/shm/resource-agents")
"""The second is for a user who may not write to the first."""


def serve(worker: socket.socket) -> NoReturn:
    """Take calls from the worker, whose fork this is.

    Their words: the container, its directory, the note of its first process, that one's identity if the executor
    knows it, PROVIDER/TYPE, the action.
    """
    try:
        process = _Entering(worker)
        gc.enable()
        while True:
            process.take_call()
    except Exception as error:
        _end(OcfExit.GENERIC, f"the agent could not be run in its container: {error!r}")
    finally:
        os._exit(OcfExit.GENERIC)


class _Entering:
    """Between calls it holds nothing of the host but its socket, and what tells of the container's end."""

    def __init__(self, worker: socket.socket) -> None:
        self._worker = worker
        self._workers_group = os.getsid(0)
        os.setpgid(0, 0)
        warm_process.close_all_but(worker.fileno())
        warm_process.restore_signals()
        self._first: FirstProcess | None = None
        self._environment: dict[str, str] = {}
        self._is_shielded = False
        self._interpreter = os.stat("/proc/self/exe")
        self._calls_left = warm_process.CALLS
        self._poller = select.poll()
        self._poller.register(worker, select.POLLIN)

    def take_call(self) -> None:
        """Wait for one and carry it out. The last one's result is the exit code of this process."""
        if any(descriptor != self._worker.fileno() for descriptor, _ in self._poller.poll()):
            self._worker.shutdown(socket.SHUT_RD)  # the container has ended; a call that is on its way is answered
        _, descriptors = warm_process.receive(self._worker, 1)
        if not descriptors:
            os._exit(OcfExit.GENERIC)
        wanted = warm_process.pass_gate(descriptors)
        status = self._perform(wanted)
        self._calls_left -= 1
        if signal.SIGTERM in signal.sigpending():
            _end_as(status)  # once let through it would end this process, and that could be told before the result
        if not (self._is_shielded and self._calls_left and os.WIFEXITED(status) and self._is_alone()):
            _end_as(status)
        self._worker.send(bytes((os.WEXITSTATUS(status),)))
        for output in (1, 2):
            os.dup2(0, output)
        signal.pthread_sigmask(signal.SIG_SETMASK, ())

    def _perform(self, wanted: AgentCommand) -> int:
        """The agent's wait status."""
        container, directory, note, identity, agent, action = wanted.argv
        is_inside = self._first is not None
        try:
            first = self._first = self._first or first_process.find(container, Path(note), wanted.environment)
        except CannotTell as error:
            _end(OcfExit.GENERIC, str(error))
        if first is not None:
            try:
                if not is_inside:
                    self._enter(first, Path(directory), Path(note), identity)
                status = self._run(agent, action, wanted.environment)
            except first_step.NotExecuted as error:
                if first.lives():
                    _end(error.exit_code, str(error))
            except OSError as error:
                if first.lives():
                    _end(OcfExit.GENERIC, f"the container {container} can't be entered: {error}")
            else:
                if first.lives():
                    return status
            first.ends_within(_END_S)
        code = _WITHOUT_CONTAINER.get(action, OcfExit.GENERIC)
        return _end(code, f"the container {container} does not run" if code else "")

    def _enter(self, first: FirstProcess, directory: Path, note: Path, identity: str) -> None:
        """Raises OSError."""
        self._environment = _environment(first)
        with contextlib.suppress(FileNotFoundError):  # somebody else has started this container
            os.chown(directory / ASK, *confinement.owner(first))
        filters = call_filters.of(first, note.with_name(f"{note.name}@filters"))
        self._is_shielded = first_step.is_shielded(first)
        if not self._is_shielded:
            self._worker.close()
        if first.identity != identity:
            self._calls_left = 1  # the worker would keep this process for another container
        sys.meta_path.clear()  # from here on all files are the container's
        confinement.take_over(first, filters)
        first.close_files()
        self._poller.register(first.ends, select.POLLIN)

    def _run(self, agent: str, action: str, given: dict[str, str]) -> int:
        """Raises OSError, NotExecuted."""
        roots = (each for each in (USUAL_AGENTS, HOSTS_AGENTS) if os.path.isfile(f"{each}/resource.d/{agent}"))
        if (root := next(roots, None)) is None:
            reason = f"neither the image nor the host has {USUAL_AGENTS}/resource.d/{agent}"
            raise first_step.NotExecuted(OcfExit.NOT_INSTALLED, reason)
        environment = self._environment | {name: value for name, value in given.items() if name.startswith("OCF_")}
        environment["OCF_ROOT"] = root
        if os.path.isdir(TOOLS_INSIDE):
            environment["HA_SBIN_DIR"] = TOOLS_INSIDE
        if "HA_RSCTMP" not in environment and (place := _state_directory()):
            environment["HA_RSCTMP"] = place
        null = os.open(os.devnull, os.O_RDWR)  # by the host's, root in there could change that one's mode
        os.dup2(null, 0)
        os.close(null)
        words = [f"{root}/resource.d/{agent}", action]
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})  # the agent gets it too, and may take its time
        if self._is_shielded:
            return os.waitpid(first_step.spawn(words, environment), 0)[1]
        if (child := os.fork()) == 0:
            try:
                first_step.become(words, environment, self._interpreter)
            except first_step.NotExecuted as error:
                _end(error.exit_code, str(error))
        return os.waitpid(child, 0)[1]

    def _is_alone(self) -> bool:
        """Whether nothing else is in this process's group; it steps out of it to see."""
        with contextlib.suppress(OSError):  # the worker is gone
            os.setpgid(0, self._workers_group)
            try:
                os.killpg(os.getpid(), 0)
            except ProcessLookupError:
                return True
            finally:
                os.setpgid(0, 0)
        return False


def _environment(first: FirstProcess) -> dict[str, str]:
    """That of the image. Without a log file agents say everything on their standard error."""
    pairs = (each.partition("=") for each in first.read("environ").split("\0"))
    environment = {name: value for name, equals, value in pairs if name and equals}
    path = dict.fromkeys(f"{TOOLS_INSIDE}:{environment.get('PATH', '')}:{SYSTEM_PATH}".split(":"))
    return {**environment, "PATH": ":".join(filter(None, path))}


def _state_directory() -> str:
    for place in _STATE_DIRECTORIES:
        if not os.access(place, os.F_OK):
            with contextlib.suppress(OSError):
                os.makedirs(place, 0o1755)
        if os.access(place, os.W_OK):
            return place
    return ""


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
