"""Confines this process as the first process of a container is: control groups, limits, label, namespaces, rights.

Source: setns(2), capabilities(7), cgroups(7), proc_pid_attr(5).
"""

import contextlib
import ctypes
import os
import resource
from collections.abc import Iterator, Sequence
from pathlib import Path

from lrmd.containers import call_filters
from lrmd.containers.first_process import FirstProcess

_SPACES = ("cgroup", "ipc", "uts", "net", "pid", "time", "mnt", "user")
"""In this order: in the last one there is no right to enter the others."""
_LIMITS = range(16)
_SET_DUMPABLE, _SET_KEEPCAPS, _CAPBSET_DROP, _SET_NO_NEW_PRIVS, _CAP_AMBIENT = 4, 8, 24, 38, 47
_AMBIENT_RAISE = 2
_CAPABILITY_VERSION = 0x20080522
_WORD = 0xFFFFFFFF

_libc = ctypes.CDLL(None, use_errno=True)


def owner(first: FirstProcess) -> tuple[int, int]:
    """Its user and group, as this process numbers them. Raises OSError."""
    status = first.status()
    return int(status["Uid"][1]), int(status["Gid"][1])


def take_over(first: FirstProcess, filters: Sequence[bytes]) -> None:
    """Children that are forked afterwards are in the container, and never had more rights than it. Raises OSError."""
    others = (name for name in _SPACES if not first.shares(name))
    spaces = {name: os.open(f"ns/{name}", os.O_RDONLY, dir_fd=first.files) for name in others}
    if "mnt" not in spaces:
        raise OSError(f"process {first.pid} is in no container")
    root = os.open("root", os.O_RDONLY | os.O_DIRECTORY, dir_fd=first.files)
    last_capability = int(Path("/proc/sys/kernel/cap_last_cap").read_text())
    mounts = Path("/proc/self/mountinfo").read_text()
    for group in control_groups(first.read("cgroup"), Path("/proc/self/cgroup").read_text(), mounts):
        (group / "cgroup.procs").write_text("0")
    _limits(first)
    _label(first)
    for descriptor in spaces.values():
        _checked("setns", _libc.setns(descriptor, 0))
    os.fchdir(root)
    os.chroot(".")
    for descriptor in (root, *spaces.values()):
        os.close(descriptor)
    status = first.status()
    # As the runtimes do it: filters come last where that takes no capability, so they need not allow the rest.
    is_last = status["NoNewPrivs"] == ["1"]
    call_filters.install(() if is_last else filters)
    _rights(status, last_capability)
    _control(_SET_DUMPABLE, 0)  # nobody in there looks into a child before it is another program
    call_filters.install(filters if is_last else ())


def control_groups(theirs: str, ours: str, mounts: str) -> Iterator[Path]:
    """The directories of those that differ, by the texts of /proc/PID/cgroup and mountinfo. Raises OSError."""
    for line in theirs.splitlines():
        if line in ours.splitlines():
            continue
        _, controllers, group = line.split(":", 2)
        for mount in (each.split(" ") for each in reversed(mounts.splitlines())):
            kind, options = mount[-3], set(mount[-1].split(","))
            fits = kind == "cgroup" and set(controllers.split(",")) <= options if controllers else kind == "cgroup2"
            if fits and Path(group).is_relative_to(mount[3]):
                yield Path(mount[4], Path(group).relative_to(mount[3]))
                break
        else:
            raise OSError(f"its control group {controllers}:{group} is not mounted here")


def _limits(first: FirstProcess) -> None:
    """What the executor may not raise stays lower. Those of another user's process can only be read as text."""
    for kind, line in zip(_LIMITS, first.read("limits").splitlines()[1:], strict=False):
        soft, hard = (resource.RLIM_INFINITY if each == "unlimited" else int(each) for each in line[26:].split()[:2])
        with contextlib.suppress(ValueError, PermissionError):
            resource.setrlimit(kind, (soft, hard))
    with contextlib.suppress(PermissionError):
        Path("/proc/self/oom_score_adj").write_text(first.read("oom_score_adj"))


def _label(first: FirstProcess) -> None:
    """That of SELinux or AppArmor, for the next program."""
    try:
        ours = Path("/proc/self/attr/current").read_text()
    except OSError:
        return  # the kernel has no labels
    if (theirs := first.read("attr/current")) != ours:
        label = theirs.rstrip("\0\n")
        profile, is_apparmor, _mode = label.rpartition(" (")
        wanted = f"exec {profile or label}" if is_apparmor or label == "unconfined" else label
        Path("/proc/self/attr/exec").write_text(wanted)


def _rights(status: dict[str, list[str]], last_capability: int) -> None:
    bounding, effective, permitted, inheritable, ambient = (
        int(status[f"Cap{name}"][0], 16) for name in ("Bnd", "Eff", "Prm", "Inh", "Amb")
    )
    capabilities = range(last_capability + 1)
    for number in capabilities:
        if not bounding >> number & 1:
            _control(_CAPBSET_DROP, number)
    _control(_SET_KEEPCAPS, 1)
    if (groups := [int(each) for each in status["Groups"]]) != os.getgroups():
        os.setgroups(groups)
    os.setresgid(*[int(status["Gid"][1])] * 3)
    os.setresuid(*[int(status["Uid"][1])] * 3)
    sets = (each >> shift & _WORD for shift in (0, 32) for each in (effective, permitted, inheritable))
    _checked("capset", _libc.capset((ctypes.c_uint32 * 2)(_CAPABILITY_VERSION, 0), (ctypes.c_uint32 * 6)(*sets)))
    for number in capabilities:
        if ambient >> number & 1:
            _control(_CAP_AMBIENT, _AMBIENT_RAISE, number)
    if status["NoNewPrivs"] == ["1"]:
        _control(_SET_NO_NEW_PRIVS, 1)


def _control(option: int, first: int, second: int = 0) -> None:
    _checked("prctl", _libc.prctl(option, *map(ctypes.c_ulong, (first, second, 0, 0))))


def _checked(call: str, result: int) -> None:
    if result < 0:
        raise OSError(f"{call}: {os.strerror(ctypes.get_errno())}")
