"""The first process of a container. The runtime is asked for it once: that takes longer than most monitors."""

import contextlib
import os
import select
import subprocess
from collections.abc import Mapping
from pathlib import Path

from lrmd.run_directory import process_start_time

RUNTIMES = ("podman", "docker")


class CannotTell(Exception):
    """The runtime does not say whether the container runs."""


class FirstProcess:
    """Holds on to one process, so that a later one with its pid is never taken for it."""

    def __init__(self, pid: int) -> None:
        """Raises OSError where it is gone."""
        self.pid = pid
        self.ends = os.pidfd_open(pid)
        """Readable when it has ended."""
        self.files = self._memory = -1
        try:
            self.files = os.open(f"/proc/{pid}", os.O_RDONLY | os.O_DIRECTORY)
            self._memory = os.open("statm", os.O_RDONLY, dir_fd=self.files)
        except OSError:
            self.close()
            raise
        self.identity = f"{_boot()} {pid} {process_start_time(pid)}"
        """No other process ever has it."""

    def close(self) -> None:
        """Let go of it."""
        for descriptor in (self.ends, self.files, self._memory):
            if descriptor >= 0:
                os.close(descriptor)

    def close_files(self) -> None:
        """From its directory a way leads to all of the host's /proc. Afterwards only its life and end can be seen."""
        os.close(self.files)
        self.files = -1

    def read(self, name: str) -> str:
        """A file of /proc/PID. Raises OSError."""
        with open(os.open(name, os.O_RDONLY, dir_fd=self.files), "rb") as file:
            return os.fsdecode(file.read())

    def status(self) -> dict[str, list[str]]:
        """The words of /proc/PID/status. Raises OSError."""
        lines = (line.partition(":") for line in self.read("status").split("\n"))
        return {name: values.split() for name, _, values in lines}

    def shares(self, space: str) -> bool:
        """Whether it is in this process's namespace of that kind, or the kernel has none. Raises OSError."""
        ours = f"/proc/self/ns/{space}"
        return not os.path.exists(ours) or os.readlink(f"ns/{space}", dir_fd=self.files) == os.readlink(ours)

    def lives(self) -> bool:
        """False from the beginning of its end, which lasts until all others in the container are gone."""
        try:
            return os.pread(self._memory, 2, 0) != b"0 "  # its memory is the first that it gives up
        except ProcessLookupError:
            return False

    def ends_within(self, seconds: float) -> bool:
        """Wait for its end."""
        poller = select.poll()
        poller.register(self.ends, select.POLLIN)
        return bool(poller.poll(seconds * 1000))


def remembered(note: Path) -> FirstProcess | None:
    """The one that was found before, if it still runs."""
    try:
        identity = note.read_text().strip()
        first = FirstProcess(int(identity.split()[1]))
    except (OSError, ValueError, IndexError):
        return None
    if first.identity == identity and first.lives():
        return first
    first.close()
    return None


def find(container: str, note: Path, environment: Mapping[str, str]) -> FirstProcess | None:
    """None where the container does not run; `environment` is for the runtime. Raises CannotTell."""
    if (first := remembered(note)) is not None:
        return first
    pid = _ask(container, environment)
    try:
        first = FirstProcess(pid) if pid else None
    except (FileNotFoundError, ProcessLookupError):
        return None
    if first is None or not first.lives():
        return None
    with contextlib.suppress(OSError):  # then the runtime is asked again
        note.parent.mkdir(mode=0o700, exist_ok=True)
        note.write_text(f"{first.identity}\n")
    return first


def _ask(container: str, environment: Mapping[str, str]) -> int:
    """The containers of bundles are called BUNDLE-RUNTIME-NUMBER."""
    runtime = container.rpartition("-")[0].rpartition("-")[2]
    if runtime not in RUNTIMES:
        raise CannotTell(f"{container} is no container of {' or '.join(RUNTIMES)}")
    command = [runtime, "inspect", "--type", "container", "--format", "{{.State.Pid}}", container]
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
    except OSError as error:
        raise CannotTell(f"{runtime}: {error.strerror}") from None
    if done.returncode == 0 and done.stdout.strip().isdigit():
        return int(done.stdout)
    if any(words in done.stderr.lower() for words in ("no such container", "no such object")):
        return 0
    raise CannotTell(f"{runtime} does not say whether {container} runs: {' '.join(done.stderr.split())[-200:]}")


def _boot() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
