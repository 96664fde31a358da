"""Minimal tools for testing the tool server in `crmsh.warm`."""

import os
import resource
import sys
import time
from pathlib import Path

from crmsh.invocation.tool_runner import need_own_process

_calls = 0


def show() -> int:
    """Print the arguments, environment and input inherited from the caller."""
    mask = os.umask(0)
    os.umask(mask)
    sys.stdout.write(
        f"arguments {sys.argv}\n"
        f"in {os.getcwd()}, umask {mask:03o}, WORD={os.environ['WORD']}\n"
        f"read {sys.stdin.read()!r}\n"
        f"known as {Path('/proc/self/comm').read_text()}"
        f"noon is {time.strftime('%H', time.localtime(12 * 3600))} o'clock\n"
    )
    sys.stderr.write("an error line\n")
    return 3


def end() -> int:
    """Exit through `sys.exit` with the given status."""
    sys.exit(int(sys.argv[1]) if sys.argv[1] else None)


def fail() -> int:
    """Raise an unhandled exception."""
    raise LookupError("a defect")


def sleep() -> int:
    """Sleep for the given number of seconds, after writing the process ID to an optional file."""
    if len(sys.argv) > 2:
        Path(sys.argv[2]).write_text(str(os.getpid()))
    time.sleep(float(sys.argv[1]))
    return 0


def meet() -> int:
    """Wait until the given number of processes have registered in a directory."""
    place = Path(sys.argv[1])
    (place / f"met-{os.getpid()}").touch()
    while len(list(place.glob("met-*"))) < int(sys.argv[2]):
        time.sleep(0.01)
    return 0


def screen() -> int:
    """Request a standalone process, as a tool that controls the terminal does."""
    need_own_process()
    return 9


def count() -> int:
    """Print the number of calls that this process has handled."""
    global _calls
    _calls += 1
    sys.stdout.write(f"{_calls}\n")
    return 0


def limits() -> int:
    """Print the inherited resource limits, scheduling settings and groups."""
    names = [name for name in dir(resource) if name.startswith("RLIMIT_")]
    soft = {name: resource.getrlimit(getattr(resource, name))[0] for name in names}
    groups = os.getgid(), sorted(os.getgroups())
    sys.stdout.write(f"{soft} {os.nice(0)} {os.sched_getscheduler(0)} {os.sched_getaffinity(0)} {groups}\n")
    return 0
