"""The first process of a container. The runtime is asked for it once: that takes longer than most monitors."""

import contextlib
import os
import select
import subprocess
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
        try:
            self.files = os.open(f"/proc/{pid}", os.O_RDONLY | os.O_DIRECTORY)
        except OSError:
            os.close(self.ends)
            raise

    def close(self) -> None:
        """Let go of it."""
        os.close(self.ends)
        os.close(self.files)

    def read(self, name: str) -> str:
        """A file of /proc/PID. Raises OSError."""
        with open(os.open(name, os.O_RDONLY, dir_fd=self.files), "rb") as file:
            return os.fsdecode(file.read())

    def lives(self) -> bool:
        """False from the beginning of its end, which lasts until all others in the container are gone."""
        try:
            os.stat("ns/mnt", dir_fd=self.files)
        except (FileNotFoundError, ProcessLookupError):
            return False
        except PermissionError:
            return not self.ends_within(0)
        return True

    def ends_within(self, seconds: float) -> bool:
        """Wait for its end."""
        poller = select.poll()
        poller.register(self.ends, select.POLLIN)
        return bool(poller.poll(seconds * 1000))


def remembered(note: Path) -> FirstProcess | None:
    """The one that was found before, if it still runs."""
    try:
        boot, pid, start_time = note.read_text().split()
        first = FirstProcess(int(pid))
    except (OSError, ValueError):
        return None
    if boot == _boot() and str(process_start_time(first.pid)) == start_time and first.lives():
        return first
    first.close()
    return None


def find(container: str, note: Path, path: str) -> FirstProcess | None:
    """None where the container does not run; `path` is searched for the runtime. Raises CannotTell."""
    if (first := remembered(note)) is not None:
        return first
    pid = _ask(container, path)
    try:
        first = FirstProcess(pid) if pid else None
    except (FileNotFoundError, ProcessLookupError):
        return None
    if first is None or not first.lives():
        return None
    with contextlib.suppress(OSError):  # then the runtime is asked again
        note.parent.mkdir(mode=0o700, exist_ok=True)
        note.write_text(f"{_boot()} {pid} {process_start_time(pid)}\n")
    return first


def _ask(container: str, path: str) -> int:
    """The containers of bundles are called BUNDLE-RUNTIME-NUMBER."""
    runtime = container.rpartition("-")[0].rpartition("-")[2]
    if runtime not in RUNTIMES:
        raise CannotTell(f"{container} is no container of {' or '.join(RUNTIMES)}")
    command = [runtime, "inspect", "--type", "container", "--format", "{{.State.Pid}}", container]
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False, env={**os.environ, "PATH": path})
    except OSError as error:
        raise CannotTell(f"{runtime}: {error.strerror}") from None
    if done.returncode == 0 and done.stdout.strip().isdigit():
        return int(done.stdout)
    if any(words in done.stderr.lower() for words in ("no such container", "no such object")):
        return 0
    raise CannotTell(f"{runtime} does not say whether {container} runs: {' '.join(done.stderr.split())[-200:]}")


def _boot() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
