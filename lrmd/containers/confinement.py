"""Applies the cgroups, limits, security label, namespaces and credentials of a container's init to this process.

Source: setns(2), capabilities(7), cgroups(7), proc_pid_attr(5).
"""

import contextlib
import ctypes
import os
import resource
from collections.abc import Iterator, Sequence
from pathlib import Path

from lrmd.containers import seccomp
from lrmd.containers.init_process import ContainerInit

_SPACES = ("cgroup", "ipc", "uts", "net", "pid", "time", "mnt", "user")
"""The namespaces in order of entry. The user namespace is last, because it removes the right to enter the others."""
_LIMITS = range(16)
_SET_DUMPABLE, _SET_KEEPCAPS, _CAPBSET_DROP, _SET_NO_NEW_PRIVS, _CAP_AMBIENT = 4, 8, 24, 38, 47
_AMBIENT_RAISE = 2
_CAPABILITY_VERSION = 0x20080522
_WORD = 0xFFFFFFFF

_libc = ctypes.CDLL(None, use_errno=True)


def owner(first: ContainerInit) -> tuple[int, int]:
    """Return the effective uid and gid of the container's init process, as seen from this process's namespace."""
    status = first.status()
    return int(status["Uid"][1]), int(status["Gid"][1])


def confine_like(first: ContainerInit, filters: Sequence[bytes]) -> None:
    """Apply the same namespaces and security restrictions to this process as the container's init process has.

    Children forked afterwards run inside the container, with no more privileges than that init process. Raise `OSError`
    on failure.
    """
    others = (name for name in _SPACES if not first.shares(name))
    spaces = {name: os.open(f"ns/{name}", os.O_RDONLY, dir_fd=first.files) for name in others}
    if "mnt" not in spaces:
        raise OSError(f"process {first.pid} is not in a container")
    root = os.open("root", os.O_RDONLY | os.O_DIRECTORY, dir_fd=first.files)
    last_capability = int(Path("/proc/sys/kernel/cap_last_cap").read_text())
    mounts = Path("/proc/self/mountinfo").read_text()
    for group in control_groups(first.read("cgroup"), Path("/proc/self/cgroup").read_text(), mounts):
        (group / "cgroup.procs").write_text("0")
    _copy_limits(first)
    _copy_label(first)
    for descriptor in spaces.values():
        _checked("setns", _libc.setns(descriptor, 0))
    os.fchdir(root)
    os.chroot(".")
    for descriptor in (root, *spaces.values()):
        os.close(descriptor)
    status = first.status()
    # Like the runtimes, install filters last if that needs no capability. They then need not allow the setup calls.
    is_last = status["NoNewPrivs"] == ["1"]
    seccomp.install(() if is_last else filters)
    _copy_credentials(status, last_capability)
    _control(_SET_DUMPABLE, 0)  # Prevent the container from tracing a child before its exec.
    seccomp.install(filters if is_last else ())


def control_groups(theirs: str, ours: str, mounts: str) -> Iterator[Path]:
    """Yield the directories of the container's cgroups that differ from this process's.

    The arguments are the contents of both /proc/PID/cgroup files and of mountinfo. Raise `OSError` if a cgroup is not
    mounted.
    """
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
            raise OSError(f"the container's control group {controllers}:{group} is not mounted on the host")


def _copy_limits(first: ContainerInit) -> None:
    """Apply the resource limits and OOM score of a container's init process to this process.

    Skip any value that this process is not permitted to set. The limits are parsed from /proc, which is the only way to
    read them for another user's process.
    """
    for kind, line in zip(_LIMITS, first.read("limits").splitlines()[1:], strict=False):
        soft, hard = (resource.RLIM_INFINITY if each == "unlimited" else int(each) for each in line[26:].split()[:2])
        with contextlib.suppress(ValueError, PermissionError):
            resource.setrlimit(kind, (soft, hard))
    with contextlib.suppress(PermissionError):
        Path("/proc/self/oom_score_adj").write_text(first.read("oom_score_adj"))


def _copy_label(first: ContainerInit) -> None:
    """Apply the init process's SELinux or AppArmor label to the next program that is executed."""
    try:
        ours = Path("/proc/self/attr/current").read_text()
    except OSError:
        return  # the kernel has no labels
    if (theirs := first.read("attr/current")) != ours:
        label = theirs.rstrip("\0\n")
        profile, is_apparmor, _mode = label.rpartition(" (")
        wanted = f"exec {profile or label}" if is_apparmor or label == "unconfined" else label
        Path("/proc/self/attr/exec").write_text(wanted)


def _copy_credentials(status: dict[str, list[str]], last_capability: int) -> None:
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
