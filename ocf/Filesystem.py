"""Filesystem: mounts a filesystem and unmounts it, with the processes that keep it busy where that is allowed.

Parameters and meta-data are those of the agent of the same name in resource-agents, so that configurations move
unchanged.
"""

import os
import subprocess
import sys
import time
from pathlib import Path

from ocf import agent, patience
from ocf.agent import Action, Agent, Call, Exit, fail
from ocf.devices import path_of
from ocf.Filesystem_checks import check_by_file, check_by_reading
from ocf.Filesystem_parameters import PARAMETERS
from ocf.mount_identity import WantedMount, is_surely_other
from ocf.mounts import mounted_at, mounted_below, read_mounts
from ocf.unmounting import Deadlines, Unmounting, claim_of, last_line

_NEEDS_FSCK = frozenset({"ext2", "msdos", "vfat", "minix"})
"""Without a journal; the others look after themselves at the mount."""
_SHARED = frozenset({"nfs", "nfs4", "cifs", "smbfs", "gfs2", "ocfs2", "glusterfs", "ceph", "lustre", "tmpfs"})
"""May be mounted on several nodes at once."""
_ROOT = ("/", "//")
_NO_DEVICE = frozenset({"tmpfs", "overlay", "proc", "sysfs", "none", ""})
_FSCK_FAILED = 4
"""fsck(8): below it all errors are corrected; from it on some are left, or it could not work."""

_STOP_S = 60.0
"""Where nobody says how long a stop may take."""
_FAST_STOP_S = 6.0
_RESERVE_S = 2.0
"""What is left of a stop's time, but not more than a third, for finding out and telling why it failed."""
_LOOK_S = 5.0


def _directory(call: Call) -> str:
    """The mount point as the kernel's table names it.

    It is looked at only when nothing is mounted there, and then not for ever: on a dead server that look would hang.
    """
    given = os.path.normpath(call.text("directory"))
    if mounted_at(read_mounts(), given) is not None:
        return given
    return patience.answer(lambda: os.path.realpath(given), _LOOK_S) or given


def _wanted(call: Call) -> WantedMount:
    device = call.text("device")
    if _is_bind(call):
        device = patience.answer(lambda: os.path.realpath(device), _LOOK_S) or device
    return WantedMount(device, call.text("fstype"), _is_bind(call))


def _options(call: Call) -> list[str]:
    return [option for option in call.text("options").split(",") if option]


def _is_bind(call: Call) -> bool:
    return any(option in ("bind", "rbind") for option in _options(call))


def _validate(call: Call) -> None:
    if not call.text("directory").startswith("/"):
        fail(Exit.NOT_CONFIGURED, f"parameter directory: {call.text('directory')!r} is no absolute path")
    if os.path.normpath(call.text("directory")) in _ROOT:
        fail(Exit.NOT_CONFIGURED, "parameter directory: '/' can't be a mount point of the cluster's")
    for name, known in (("run_fsck", ("auto", "force", "no")), ("force_unmount", ("true", "false", "safe"))):
        value = call.text(name)
        if value not in known and name == "run_fsck":
            fail(Exit.NOT_CONFIGURED, f"parameter {name}: {value!r} is none of {', '.join(known)}")
        if name == "force_unmount" and value != "safe":
            call.flag(name)
    cloned = call.meta("clone_max") not in ("", "1")
    shareable = call.text("fstype") in _SHARED or _is_bind(call) or "ro" in _options(call)
    if cloned and not shareable and not call.flag("force_clones"):
        text = f"{call.text('fstype')} on {call.text('device')} must not be mounted on several nodes at once"
        fail(Exit.NOT_CONFIGURED, f"{text}; force_clones says that it may")


def _is_impossible(call: Call) -> bool:
    """Whether no start can have mounted anything with these parameters. Raises AgentError where that can't be told."""
    directory = call.text("directory")
    if not directory.startswith("/") or os.path.normpath(directory) in _ROOT:
        return True
    if call.text("device"):
        return False
    if mounted_at(read_mounts(), _directory(call)) is not None:
        fail(Exit.NOT_CONFIGURED, f"parameter device is required: it says whose the mount on {directory} is")
    return True


def _monitor(call: Call) -> Exit:
    if _is_impossible(call):
        return Exit.NOT_RUNNING
    mounts = read_mounts()
    mount = mounted_at(mounts, _directory(call))
    if mount is None or is_surely_other(mount, _wanted(call), mounts):
        return Exit.NOT_RUNNING
    if call.check_level >= 20 and "ro" not in _options(call):
        check_by_file(call, mount)
    elif call.check_level >= 10:
        check_by_reading(mount)
    return Exit.OK


def _start(call: Call) -> Exit:
    directory, device = _directory(call), call.text("device")
    mounts = read_mounts()
    mount = mounted_at(mounts, directory)
    if mount is not None:
        if is_surely_other(mount, _wanted(call), mounts):
            fail(Exit.GENERIC, f"{mount.source} is mounted on {directory} already, not {device}")
        return Exit.OK
    if hidden := mounted_below(mounts, directory):
        fail(Exit.GENERIC, f"{hidden[0].source} is mounted on {hidden[0].directory}, which would be covered")
    _require_device(call)
    try:
        Path(directory).mkdir(parents=True, exist_ok=True)
    except OSError as error:
        fail(Exit.GENERIC, f"mount point {directory} can't be made: {error.strerror}")
    _fsck(call)
    _run(_mount_command(call, directory), f"{device} could not be mounted on {directory}")
    return Exit.OK


def _mount_command(call: Call, directory: str) -> list[str]:
    fstype = call.text("fstype")
    command = ["mount"]
    if fstype not in ("", "none"):
        command += ["-t", fstype]
    if _options(call):
        command += ["-o", ",".join(_options(call))]
    # `-U uuid` and `-L label` are words of the command line in this parameter
    device = call.text("device")
    return [*command, *(device.split() if device.startswith("-") else [device]), directory]


def _require_device(call: Call) -> None:
    """A local device must be there. Raises AgentError with the code that sends the resource to another node."""
    device = call.text("device")
    if device.startswith("/") and call.text("fstype") not in _NO_DEVICE and not os.path.exists(device):
        fail(Exit.NOT_INSTALLED, f"device {device} does not exist on this node")
    if _is_bind(call) and not os.path.exists(device):
        fail(Exit.NOT_INSTALLED, f"{device} does not exist on this node")


def _fsck(call: Call) -> None:
    wanted = call.text("run_fsck")
    fstype = call.text("fstype")
    if wanted == "no" or (wanted == "auto" and fstype not in _NEEDS_FSCK):
        return
    device = path_of(call.text("device"), search=True)
    if device is None or not os.path.exists(device):
        return
    command = ["fsck", *(["-t", fstype] if fstype else []), "-a", device]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    if done.returncode >= _FSCK_FAILED:
        fail(Exit.GENERIC, f"fsck of {device} needs a person (exit code {done.returncode})")


def _stop(call: Call) -> Exit:
    begun = time.monotonic()
    if _is_impossible(call):
        return Exit.OK
    directory, wanted = _directory(call), _wanted(call)
    claim = claim_of(directory, wanted, _part(call))
    if claim is None:
        return Exit.OK
    time_s = _time_s(call)
    time_s -= min(_RESERVE_S, time_s / 3)
    limits = Deadlines(kill=begun + time_s / 2, end=begun + time_s)
    may_kill = call.text("force_unmount") == "safe" or call.flag("force_unmount")
    Unmounting(claim, wanted, limits, may_kill=may_kill).run()
    return Exit.OK


def _time_s(call: Call) -> float:
    """How long a stop may take."""
    text = call.meta("timeout")
    time_s = int(text) / 1000 if text.isascii() and text.isdigit() and int(text) else _STOP_S
    return min(time_s, _FAST_STOP_S) if call.flag("fast_stop") else time_s


def _part(call: Call) -> str | None:
    """What of the filesystem the options ask for, as the kernel's table names it; None when only a mount can tell."""
    part: str | None = "/"
    for option in _options(call):
        name, _, value = option.partition("=")
        if name in ("subvol", "X-mount.subdir"):
            part = f"/{value.strip('/')}"
        elif name == "subvolid":
            part = None
    return part


def _run(command: list[str], failure: str) -> None:
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        fail(Exit.NOT_INSTALLED, f"{failure}: the command {command[0]} is not installed")
    if done.returncode != 0:
        fail(Exit.GENERIC, f"{failure}: {last_line(done.stderr)}")


AGENT = Agent(
    name="Filesystem",
    version="1.1",
    short="Manages filesystem mounts",
    long="Mounts a filesystem and unmounts it. The monitor of depth 0 looks whether it is mounted; OCF_CHECK_LEVEL 10\n"
    "reads the first blocks of the device, 20 writes a status file and reads it back.",
    parameters=PARAMETERS,
    actions=(
        Action("start", 60),
        Action("stop", 60),
        Action("monitor", 40, interval_s=20, depth=0),
        Action("validate-all", 5),
        Action("meta-data", 5),
    ),
    handlers={"start": _start, "stop": _stop, "monitor": _monitor},
    validate=_validate,
    tolerant=True,
)


if __name__ == "__main__":
    sys.exit(agent.main(AGENT, sys.argv))
