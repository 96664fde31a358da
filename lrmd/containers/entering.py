"""A helper process that enters a container once and then runs OCF agent actions inside it.

The helper stays outside the container's PID namespace, leads the operation's process group, and waits for its child
inside. If the container has stopped, the result reflects that regardless of the agent's exit code.

Like a warm process, the helper exits if a call leaves processes in its group, because a later timeout would kill them.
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
from ipc.files.descriptors import close_all_but, redirect_to_null
from lrmd import python_agent_process
from lrmd.agent_environment import EXIT_REASON_PREFIX, SYSTEM_PATH
from lrmd.containers import agent_exec, confinement, init_process, seccomp
from lrmd.containers.init_process import ContainerInit, ContainerStateUnknown
from lrmd.containers.shared_tool_directory import ASK, TOOLS_INSIDE
from lrmd.messages import OcfExit
from lrmd.worker_protocol import AgentCommand

_END_S = 1.0
"""How long to wait for a dying container to exit, so that the executor sees the exit before the result."""
_WITHOUT_CONTAINER = {"stop": OcfExit.OK, "monitor": OcfExit.NOT_RUNNING, "notify": OcfExit.OK}
_STATE_DIRECTORIES = ("/run/resource-agents", "/dev/shm/resource-agents")
"""Directories for agents' state files. The second is the fallback for unprivileged users."""


def serve(worker: socket.socket) -> NoReturn:
    """Serve the worker process's requests to run agents inside a container, until this forked process exits.

    Each request gives the container's name, the host directory mounted in it, the file that caches details of its init
    process, that process's identity if known, the agent as PROVIDER/TYPE, and the action.
    """
    try:
        process = _ContainerRunner(worker)
        gc.enable()
        while True:
            process.serve_call()
    except Exception as error:
        _end(OcfExit.GENERIC, f"the agent could not be run in its container: {error!r}")
    finally:
        os._exit(OcfExit.GENERIC)


class _ContainerRunner:
    """Runs agents in one container.

    Between calls, the only host file descriptors that it keeps open are the socket to the worker process and those that
    monitor the container's init process.
    """

    def __init__(self, worker: socket.socket) -> None:
        self._worker = worker
        self._workers_group = os.getsid(0)
        os.setpgid(0, 0)
        close_all_but(worker.fileno())
        python_agent_process.restore_signals()
        self._first: ContainerInit | None = None
        self._environment: dict[str, str] = {}
        self._is_shielded = False
        self._interpreter = os.stat("/proc/self/exe")
        self._calls_left = python_agent_process.CALLS
        self._poller = select.poll()
        self._poller.register(worker, select.POLLIN)

    def serve_call(self) -> None:
        """Wait for one agent call from the worker process, run it in the container, and send back the exit code.

        If this process cannot be reused, it exits with the agent's status instead.
        """
        if any(descriptor != self._worker.fileno() for descriptor, _ in self._poller.poll()):
            self._worker.shutdown(socket.SHUT_RD)  # The container has exited. Still answer a call in transit.
        _, descriptors = python_agent_process.receive(self._worker, 1)
        if not descriptors:
            os._exit(OcfExit.GENERIC)
        wanted = python_agent_process.pass_gate(descriptors)
        status = self._perform(wanted)
        self._calls_left -= 1
        if signal.SIGTERM in signal.sigpending():
            _end_as(status)  # Unblocking SIGTERM would kill this process, possibly before the result is reported.
        if not (self._is_shielded and self._calls_left and os.WIFEXITED(status) and self._is_alone()):
            _end_as(status)
        self._worker.send(bytes((os.WEXITSTATUS(status),)))
        for output in (1, 2):
            os.dup2(0, output)
        signal.pthread_sigmask(signal.SIG_SETMASK, ())

    def _perform(self, wanted: AgentCommand) -> int:
        """Run an agent in the container and return its wait status. Exit with an OCF code if that is impossible."""
        container, directory, note, identity, agent, action = wanted.argv
        is_inside = self._first is not None
        try:
            first = self._first = self._first or init_process.find(container, Path(note), wanted.environment)
        except ContainerStateUnknown as error:
            _end(OcfExit.GENERIC, str(error))
        if first is not None:
            try:
                if not is_inside:
                    self._enter(first, Path(directory), Path(note), identity)
                status = self._run(agent, action, wanted.environment)
            except agent_exec.NotExecuted as error:
                if first.is_alive():
                    _end(error.exit_code, str(error))
            except OSError as error:
                if first.is_alive():
                    _end(OcfExit.GENERIC, f"cannot enter the container {container}: {error}")
            else:
                if first.is_alive():
                    return status
            first.ends_within(_END_S)
        code = _WITHOUT_CONTAINER.get(action, OcfExit.GENERIC)
        return _end(code, f"the container {container} is not running" if code else "")

    def _enter(self, first: ContainerInit, directory: Path, note: Path, identity: str) -> None:
        """Adopt the container's environment and confinement. Raise `OSError` on failure."""
        self._environment = _environment(first)
        with contextlib.suppress(FileNotFoundError):  # The container was started outside the cluster.
            os.chown(directory / ASK, *confinement.owner(first))
        filters = seccomp.read_filters(first, note.with_name(f"{note.name}@filters"))
        if not filters and seccomp.has_filters(first):
            # This process has no log, so the executor logs the warning. A full disk must not fail the operation.
            with contextlib.suppress(OSError):
                seccomp.unfiltered_marker(note).write_text(first.identity)
        self._is_shielded = agent_exec.is_shielded(first)
        if not self._is_shielded:
            self._worker.close()
        if first.identity != identity:
            self._calls_left = 1  # Otherwise the worker could reuse this process for another container.
        sys.meta_path.clear()  # Disable imports, because all files now come from the container.
        confinement.confine_like(first, filters)
        first.close_files()
        self._poller.register(first.ends, select.POLLIN)

    def _run(self, agent: str, action: str, given: dict[str, str]) -> int:
        """Start an agent and return its wait status. Raise `OSError` or `NotExecuted` if it cannot start."""
        roots = (each for each in (USUAL_AGENTS, HOSTS_AGENTS) if os.path.isfile(f"{each}/resource.d/{agent}"))
        if (root := next(roots, None)) is None:
            reason = f"neither the image nor the host has {USUAL_AGENTS}/resource.d/{agent}"
            raise agent_exec.NotExecuted(OcfExit.NOT_INSTALLED, reason)
        environment = self._environment | {name: value for name, value in given.items() if name.startswith("OCF_")}
        environment["OCF_ROOT"] = root
        if os.path.isdir(TOOLS_INSIDE):
            environment["HA_SBIN_DIR"] = TOOLS_INSIDE
        if "HA_RSCTMP" not in environment and (place := _state_directory()):
            environment["HA_RSCTMP"] = place
        redirect_to_null(0)  # Root in the container could change the mode of the host's /dev/null.
        words = [f"{root}/resource.d/{agent}", action]
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})  # The agent gets it too and may need time to exit.
        if self._is_shielded:
            return os.waitpid(agent_exec.spawn(words, environment), 0)[1]
        if (child := os.fork()) == 0:
            try:
                agent_exec.exec_agent(words, environment, self._interpreter)
            except agent_exec.NotExecuted as error:
                _end(error.exit_code, str(error))
        return os.waitpid(child, 0)[1]

    def _is_alone(self) -> bool:
        """Return whether this process is alone in its process group. It leaves the group briefly to check."""
        with contextlib.suppress(OSError):  # the worker is gone
            os.setpgid(0, self._workers_group)
            try:
                os.killpg(os.getpid(), 0)
            except ProcessLookupError:
                return True
            finally:
                os.setpgid(0, 0)
        return False


def _environment(first: ContainerInit) -> dict[str, str]:
    """Return the environment for agents in a container: the container's own, with the cluster's command-line tools
    added to PATH.

    No log file is set, so agents log to stderr.
    """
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
    """Report an exit reason and terminate this process with an OCF exit code.

    The process cannot be reused for another agent call, because it may have entered the container only partly.
    """
    with contextlib.suppress(OSError):
        os.write(2, os.fsencode(f"{EXIT_REASON_PREFIX}{reason}\n") if reason else b"")
    os._exit(code)
