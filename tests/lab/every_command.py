"""Runs many command lines cheaply, by forking each from one process that has imported the whole product.

The program reads a `Batch` as JSON from standard input, and prints a list of `Outcome`.
"""

import ctypes
import gc
import multiprocessing
import os
import pwd
import select
import shlex
import signal
import stat
import subprocess
import sys
import tempfile
import traceback
from functools import partial
from importlib import import_module
from pathlib import Path

import msgspec

from crmsh.warm import alone
from ipc.system import syscalls
from lab.namespaces import mounts
from manage.configuration.language.parse import parse_line
from manage.installation.commands import COMMANDS, HOST_COMMANDS

ROOT = Path(__file__).parents[2]
LIMIT_S = 15
"""The time after which a command is killed. Servers and commands that wait for a cluster reach it."""
_LIBC = ctypes.CDLL(None, use_errno=True)
_NEW_PID = 0x20000000
_NEW_MOUNT_UTS_IPC_NET = 0x20000 | 0x4000000 | 0x8000000 | 0x40000000
_MS_BIND, _REMOUNT_READ_ONLY = 0x1000, 0x1021
_PR_CAPBSET_DROP, _CAP_SYS_MODULE = 24, 16
_DEVICES = {"null": 3, "zero": 5, "random": 8, "urandom": 9}


class Batch(msgspec.Struct):
    lines: list[str]
    user: str = "root"
    disk: str = ""
    """The directory of a lab node. If set, each command runs on a throwaway copy of that node, without a network."""
    closed_pipe: bool = False
    buffered: bool = True
    """Whether a closed pipe is noticed at the final flush, as with short output, or already at the first write."""


class Outcome(msgspec.Struct):
    line: str
    code: int
    output: str


def _check(result):
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _enter_copy(disk, directory):
    """Enter a copy of a node. It has no disks or watchdog, because the examples of some commands name real devices."""
    _check(_LIBC.unshare(_NEW_MOUNT_UTS_IPC_NET))
    layers = [path for name in ("etc", "usr", "var", "root") if (path := Path(disk, name)).exists()]
    os.mkdir(directory)
    subprocess.run(["cp", "-a", *layers, directory], check=True)
    mounts.prepare(mounts.RootPlan("node1", directory))
    _check(_LIBC.mount(b"tmpfs", b"/dev", b"tmpfs", 0, b"mode=755"))
    for name, minor in _DEVICES.items():
        os.mknod(f"/dev/{name}", stat.S_IFCHR, os.makedev(1, minor))
        os.chmod(f"/dev/{name}", 0o666)
    for path in (b"/sys", b"/proc/sys"):
        for flags in (_MS_BIND, _REMOUNT_READ_ONLY):
            _check(_LIBC.mount(path, path, None, flags, None))
    _check(_LIBC.prctl(_PR_CAPBSET_DROP, _CAP_SYS_MODULE, 0, 0, 0))


def _become_command(batch, line, directory, output):
    """Run a command in this process, which then exits."""
    try:
        os.setsid()
        for standard, descriptor in enumerate((os.open(os.devnull, os.O_RDONLY), output, output)):
            os.dup2(descriptor, standard)
        if batch.disk:
            _enter_copy(batch.disk, directory)
        account = pwd.getpwnam(batch.user)
        os.setgroups([])
        os.setgid(account.pw_gid)
        os.setuid(account.pw_uid)
        os.environ.update(HOME=account.pw_dir, TMPDIR="/var/tmp")
        tempfile.tempdir = None
        if batch.closed_pipe:
            reader, writer = os.pipe()
            os.close(reader)
            os.dup2(writer, 1)
        sys.stdout.reconfigure(line_buffering=not batch.buffered)
        sys.argv = ["pacekeeper", *shlex.split(line)]
        alone.main()
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(1)


def _run(batch, line):
    with tempfile.TemporaryDirectory() as directory, tempfile.TemporaryFile() as output:
        own = os.open("/proc/self/ns/pid", os.O_RDONLY)
        if batch.disk:  # The command becomes process 1, so that the daemons that it starts end with it.
            _check(_LIBC.unshare(_NEW_PID))
        if not (pid := os.fork()):
            _become_command(batch, line, f"{directory}/node1", output.fileno())
        _check(_LIBC.setns(own, _NEW_PID))
        process = syscalls.pidfd_open(pid)
        if not select.select([process], [], [], LIMIT_S)[0]:
            os.kill(pid, signal.SIGKILL)
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        os.close(process)
        os.close(own)
        output.seek(0)
        return Outcome(line, code, output.read().decode(errors="replace"))


def main():
    batch = msgspec.json.decode(sys.stdin.read(), type=Batch)
    for entry in (COMMANDS | HOST_COMMANDS).values():
        import_module(entry.partition(":")[0])
    for package in ("crmsh", "manage", "host"):
        for path in (ROOT / package).rglob("[a-z]*.py"):
            import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
    parse_line("primitive vip Dummy")  # Builds the parser.
    gc.freeze()
    with multiprocessing.get_context("fork").Pool(4) as pool:
        sys.stdout.buffer.write(msgspec.json.encode(pool.map(partial(_run, batch), batch.lines, chunksize=1)))


if __name__ == "__main__":
    main()
