"""Finds a container's init process. The result is cached, because querying the runtime is slower than most monitors."""

import contextlib
import os
import select
from collections.abc import Mapping
from pathlib import Path

from ipc.system import syscalls
from ipc.system.programs import ProgramError, run_program
from lrmd.saved_state_files import process_start_time

RUNTIMES = ("podman", "docker")


class ContainerStateUnknown(Exception):
    """The container runtime could not report whether the container is running."""


class ContainerInit:
    """A handle on a container's init process that is safe against pid reuse."""

    def __init__(self, pid: int) -> None:
        """Open a handle on the container init process with this pid. Raise `OSError` if the process does not exist."""
        self.pid = pid
        self.ends = syscalls.pidfd_open(pid)
        """A pidfd that becomes readable when the process exits."""
        self.files = self._memory = -1
        try:
            self.files = os.open(f"/proc/{pid}", os.O_RDONLY | os.O_DIRECTORY)
            self._memory = os.open("statm", os.O_RDONLY, dir_fd=self.files)
        except OSError:
            self.close()
            raise
        self.identity = f"{_boot()} {pid} {process_start_time(pid)}"
        """The boot id, pid and start time, which together identify the process uniquely."""

    def close(self) -> None:
        for descriptor in (self.ends, self.files, self._memory):
            if descriptor >= 0:
                os.close(descriptor)

    def close_files(self) -> None:
        """Close the descriptor of the init process's /proc directory, so that a container cannot use it to reach the
        host's /proc.

        Afterwards this object can only check whether the process is alive.
        """
        os.close(self.files)
        self.files = -1

    def read(self, name: str) -> str:
        """Return the content of a file in /proc/PID. Raise `OSError` on failure."""
        with open(os.open(name, os.O_RDONLY, dir_fd=self.files), "rb") as file:
            return os.fsdecode(file.read())

    def status(self) -> dict[str, list[str]]:
        """Parse /proc/PID/status into a list of words for each field."""
        lines = (line.partition(":") for line in self.read("status").split("\n"))
        return {name: values.split() for name, _, values in lines}

    def shares(self, space: str) -> bool:
        """Return whether the container's init process is in the same namespace as this process, for the namespace type
        `space`, such as "pid".

        Also return True if the kernel does not support that type.
        """
        ours = f"/proc/self/ns/{space}"
        return not os.path.exists(ours) or os.readlink(f"ns/{space}", dir_fd=self.files) == os.readlink(ours)

    def is_alive(self) -> bool:
        """Return whether the container's init process is still running.

        It counts as dead as soon as it begins to exit, even though the exit completes only after all other processes in
        the container have ended.
        """
        try:
            return os.pread(self._memory, 2, 0) != b"0 "  # An exiting process releases its memory first.
        except ProcessLookupError:
            return False

    def ends_within(self, seconds: float) -> bool:
        """Wait up to `seconds` for the process to exit, and return whether it did."""
        poller = select.poll()
        poller.register(self.ends, select.POLLIN)
        return bool(poller.poll(seconds * 1000))


def load_cached(note: Path) -> ContainerInit | None:
    """Return the init process recorded in the cache file `note`, if it is still running."""
    try:
        identity = note.read_text().strip()
        first = ContainerInit(int(identity.split()[1]))
    except OSError, ValueError, IndexError:
        return None
    if first.identity == identity and first.is_alive():
        return first
    first.close()
    return None


def find(container: str, note: Path, environment: Mapping[str, str]) -> ContainerInit | None:
    """Return a container's init process, or None if the container is not running.

    `environment` is passed to the runtime's command. Raise `ContainerStateUnknown` if the runtime gives no answer.
    """
    if (first := load_cached(note)) is not None:
        return first
    pid = _query_runtime(container, environment)
    try:
        first = ContainerInit(pid) if pid else None
    except FileNotFoundError, ProcessLookupError:
        return None
    if first is None or not first.is_alive():
        return None
    with contextlib.suppress(OSError):  # Without the cache, the runtime is queried again.
        note.parent.mkdir(mode=0o700, exist_ok=True)
        note.write_text(f"{first.identity}\n")
    return first


def _query_runtime(container: str, environment: Mapping[str, str]) -> int:
    """Ask the container runtime for the pid of a container's init process.

    Return 0 if the container is not running. The runtime, such as podman, is taken from the container's name, which has
    the form BUNDLE-RUNTIME-NUMBER.
    """
    runtime = container.rpartition("-")[0].rpartition("-")[2]
    if runtime not in RUNTIMES:
        raise ContainerStateUnknown(f"{container} is not a {' or '.join(RUNTIMES)} container")
    command = [runtime, "inspect", "--type", "container", "--format", "{{.State.Pid}}", container]
    try:
        done = run_program(command, check=False, env=environment)
    except ProgramError as error:
        raise ContainerStateUnknown(error.text) from None
    if done.code == 0 and done.output.strip().isdigit():
        return int(done.output)
    if any(words in done.errors.lower() for words in ("no such container", "no such object")):
        return 0
    raise ContainerStateUnknown(
        f"{runtime} could not report whether {container} is running: {' '.join(done.errors.split())[-200:]}"
    )


def _boot() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
