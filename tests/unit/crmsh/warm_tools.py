"""Tools for the tests of `crmsh.warm`."""

import os
import resource
import sys
import time
from pathlib import Path

from crmsh.invocation.tool_runner import need_own_process

_calls = 0


def show() -> int:
    """Tell what a process gets from its caller."""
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
    """End as `sys.exit` does."""
    sys.exit(int(sys.argv[1]) if sys.argv[1] else None)


def fail() -> int:
    """A defect."""
    raise LookupError("a defect")


def sleep() -> int:
    """Take a time in seconds; tell the process in a file."""
    if len(sys.argv) > 2:
        Path(sys.argv[2]).write_text(str(os.getpid()))
    time.sleep(float(sys.argv[1]))
    return 0


def meet() -> int:
    """End when so many processes have come to a directory."""
    place = Path(sys.argv[1])
    (place / f"met-{os.getpid()}").touch()
    while len(list(place.glob("met-*"))) < int(sys.argv[2]):
        time.sleep(0.01)
    return 0


def screen() -> int:
    """What only a terminal's own process can do."""
    need_own_process()
    return 9


def count() -> int:
    """Tell how many calls this process has carried out."""
    global _calls
    _calls += 1
    sys.stdout.write(f"{_calls}\n")
    return 0


def limits() -> int:
    """Tell what a process inherits besides what `show` tells."""
    names = [name for name in dir(resource) if name.startswith("RLIMIT_")]
    soft = {name: resource.getrlimit(getattr(resource, name))[0] for name in names}
    groups = os.getgid(), sorted(os.getgroups())
    sys.stdout.write(f"{soft} {os.nice(0)} {os.sched_getscheduler(0)} {os.sched_getaffinity(0)} {groups}\n")
    return 0
