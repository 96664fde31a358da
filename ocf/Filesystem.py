"""Filesystem resource agent: mounts and unmounts a filesystem, optionally killing the processes that keep it busy.

It accepts the parameters of the Filesystem agent in resource-agents, so existing configurations work unchanged.
"""

import errno
import mmap
import os
import re
import shutil
import stat
import sys
import time
from contextlib import AbstractContextManager
from pathlib import Path
from signal import Signals

from ipc.files.descriptors import closing_descriptor
from ipc.files.executor_state import active_resources, running_parameters
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.text.integer_parsing import is_number
from ocf import agent
from ocf.agent import Action, Agent, Call, Exit, Parameter, fail
from ocf.lib import block_devices, call_timeouts
from ocf.lib.mount_matching import WantedMount, is_surely_other
from ocf.lib.mount_sources import is_network
from ocf.lib.mounts import Mount, is_within, mounted_at, mounted_below, read_mounts
from ocf.lib.program_output import run_until_exit
from ocf.lib.run_program import SYSTEM_PATH
from ocf.lib.system_mounts import SYSTEM_DIRECTORIES, belongs_to_machine, is_mounted_at_boot, is_system_mount
from ocf.lib.unmounting import Deadlines, Eviction, Unmounting, find_owned_mounts, last_line, moved_directory

_NEEDS_FSCK = frozenset({"ext2", "msdos", "vfat", "minix"})
"""Filesystem types without a journal. Other types recover automatically when they are mounted."""
_SHARED = frozenset({"nfs", "nfs4", "cifs", "smbfs", "gfs2", "ocfs2", "glusterfs", "ceph", "lustre", "tmpfs",
                     "aznfs", "efs", "cvfs", "overlay", "overlayfs"})  # fmt: skip
"""Filesystem types that several nodes may mount at the same time."""
_JOURNALLED = frozenset({"ext3", "ext4", "ext4dev", "xfs", "jfs", "reiserfs", "reiser4"})
"""Filesystem types that replay their journal, and so write to the device, even for a read-only mount."""
_MODIFIERS = frozenset({"move", "nomove", "xargs", "noxargs", "ps", "nops"})
"""Words in force_unmount that select how the agent of resource-agents finds and signals processes."""
_NO_DEVICE = frozenset({"tmpfs", "overlay", "proc", "sysfs", "none", ""})
_FSCK_FAILED = 4
"""The lowest fsck(8) exit status that means uncorrected errors or a failure of fsck itself."""

_STOP_S = 60.0
"""The stop timeout to assume if the cluster does not supply one."""
_FAST_STOP_S = 6.0
_RESERVE_S = 2.0
"""Time reserved for diagnosing and reporting a failed stop. At most a third of the timeout is reserved."""
_RESOLVE_TIMEOUT_S = 5.0


PARAMETERS = (
    Parameter(
        "device",
        "block device",
        "The source to mount: a block device, an image file (with the loop option), an NFS export (server:/path),\n"
        "the source directory of a bind mount, -U UUID or -L LABEL.",
        required=True,
    ),
    Parameter("directory", "mount point", "The mount point. It is created if it is missing.", required=True),
    Parameter("fstype", "filesystem type", "The filesystem type. Use 'none' for bind mounts.", required=True),
    Parameter(
        "options", "options", "Options to pass to 'mount -o'. Use 'bind' or 'bind,ro' for a bind mount.", default=""
    ),
    Parameter(
        "statusfile_prefix",
        "status file prefix",
        "Path prefix, relative to the mount point, of the status file that a monitor of depth 20 writes.",
        default=".Filesystem_status/",
    ),
    Parameter(
        "run_fsck",
        "run_fsck",
        "Whether to run fsck before mounting: auto (only for filesystems without a journal), force (always) or no.",
        default="auto",
    ),
    Parameter(
        "fast_stop",
        "fast stop",
        "Make the stop operation fail if the filesystem cannot be unmounted within six seconds.\nBy "
        "default, unmounting is retried until shortly before the stop timeout.",
        kind="boolean",
        default="no",
    ),
    Parameter(
        "force_clones",
        "allow running as a clone, regardless of filesystem type",
        "Allow a non-cluster filesystem to be cloned. Mounting the same device on two nodes corrupts its data.",
        kind="boolean",
        default="false",
    ),
    Parameter(
        "force_unmount",
        "Kill processes before unmount",
        "Whether a stop kills the processes that use the filesystem: true, false or safe. In this "
        "agent,\n'true' and 'safe' are equivalent, because its search for processes never blocks on a "
        "hung filesystem.\nWith the modifier 'move', as in 'true,move', a stop moves the mount to a hidden\n"
        "directory if new processes keep using it. The modifiers [no]xargs and [no]ps are accepted and ignored.",
        default="true",
    ),
    Parameter(
        "term_signals",
        "Signals that ask processes to exit",
        "Space-separated names or numbers of the signals for the first half of the stop timeout.",
        default="TERM",
    ),
    Parameter(
        "kill_signals",
        "Signals that force processes to exit",
        "Space-separated names or numbers of the signals for the second half of the stop timeout.",
        default="KILL",
    ),
    Parameter(
        "signal_delay",
        "Delay after signals",
        "The maximum number of seconds to wait for signalled processes before the next attempt to unmount.",
        default="1",
    ),
)


# In-depth monitors, which bypass the page cache to check that the device can still be read and written.


_BLOCK = mmap.PAGESIZE
"""Direct I/O needs its buffer, offset and length aligned to the device's block size, which is at most a page."""


def check_by_reading(mount: Mount) -> None:
    """Test a mounted filesystem by reading the first block of its device. Raise AgentError on failure.

    A filesystem without a block device is not tested.
    """
    # Use the mounted device. The configured name may refer to another device by now.
    device = mount.source
    try:
        if not stat.S_ISBLK(os.stat(device).st_mode):
            return
        with _opened(device, os.O_RDONLY, direct=True) as descriptor, mmap.mmap(-1, _BLOCK) as block:
            if os.preadv(descriptor, [block], 0) != _BLOCK:
                fail(Exit.GENERIC, f"cannot read {device}: the device is smaller than {_BLOCK} bytes")
    except OSError as error:
        if device.startswith("/"):
            fail(Exit.GENERIC, f"cannot read {device}: {error.strerror}")


def check_by_file(call: Call, mount: Mount) -> None:
    """Write a status file to disk and read it back. Raise AgentError on failure."""
    path = status_path(call, mount.directory)
    content = f"{call.instance}\n".encode("utf-8", "surrogateescape")[:_BLOCK].ljust(_BLOCK, b"\0")
    # A file server may reject direct I/O without reporting the error to the writer.
    direct = mount.source.startswith("/")
    try:
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with mmap.mmap(-1, _BLOCK) as block:
            block[:] = content
            with _opened(path, os.O_WRONLY | os.O_CREAT | os.O_SYNC, direct=direct) as descriptor:
                if os.pwritev(descriptor, [block], 0) != _BLOCK:
                    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
                os.fsync(descriptor)
            block[:] = bytes(_BLOCK)
            with _opened(path, os.O_RDONLY, direct=direct) as descriptor:
                if os.preadv(descriptor, [block], 0) != _BLOCK or block[:] != content:
                    fail(Exit.GENERIC, f"the data read from status file {path} differs from the data written")
    except OSError as error:
        fail(Exit.GENERIC, f"cannot write and read back status file {path}: {error.strerror}")


def status_path(call: Call, directory: str) -> str:
    """Return the path of the status file for this resource instance on this node."""
    prefix = call.text("statusfile_prefix") or ".Filesystem_status/"
    return f"{directory}/{prefix}{call.instance}_{local_node_name()}"


def _opened(path: str, flags: int, *, direct: bool) -> AbstractContextManager[int]:
    """Open a file descriptor, falling back to buffered I/O if the filesystem rejects direct I/O with EINVAL."""
    try:
        descriptor = os.open(path, flags | (os.O_DIRECT if direct else 0), 0o644)
    except OSError as error:
        if not direct or error.errno != errno.EINVAL:
            raise
        descriptor = os.open(path, flags, 0o644)
    return closing_descriptor(descriptor)


# Agent actions


def _directory(call: Call) -> str:
    """Return the mount point as it appears in the kernel's mount table, with symbolic links resolved.

    Resolving links can hang on an unresponsive file server. It is therefore skipped if the configured path is already
    in the mount table, and otherwise limited by a timeout.
    """
    given = os.path.normpath(call.text("directory"))
    if mounted_at(read_mounts(), given) is not None:
        return given
    return call_timeouts.call_in_child(lambda: os.path.realpath(given), _RESOLVE_TIMEOUT_S) or given


def _wanted(call: Call) -> WantedMount:
    device = call.text("device")
    if _is_bind(call):
        device = call_timeouts.call_in_child(lambda: os.path.realpath(device), _RESOLVE_TIMEOUT_S) or device
    return WantedMount(device, call.text("fstype"), _is_bind(call))


def _options(call: Call) -> list[str]:
    return [option for option in call.text("options").split(",") if option]


def _is_bind(call: Call) -> bool:
    return any(option in ("bind", "rbind") for option in _options(call))


def _reject_system_directory(directory: str) -> None:
    if directory in SYSTEM_DIRECTORIES:
        fail(Exit.NOT_CONFIGURED, f"parameter directory: {directory!r} is a system directory. Choose another one")


def _validate(call: Call) -> None:
    if not call.text("directory").startswith("/"):
        fail(Exit.NOT_CONFIGURED, f"parameter directory: {call.text('directory')!r} is not an absolute path")
    _reject_system_directory(os.path.normpath(call.text("directory")))
    if call.text("run_fsck") not in ("auto", "force", "no"):
        fail(Exit.NOT_CONFIGURED, f"parameter run_fsck: {call.text('run_fsck')!r} is not one of auto, force, no")
    _eviction(call)
    shareable = call.text("fstype") in _SHARED or _is_bind(call) or "ro" in _options(call)
    if _shares_device(call) and not shareable:
        text = f"{call.text('fstype')} on {call.text('device')} must not be mounted on several nodes at once"
        fail(Exit.NOT_CONFIGURED, f"{text}. Set force_clones=true only if each node has its own device")


def _shares_device(call: Call) -> bool:
    return call.meta("clone_max") not in ("", "1") and not call.flag("force_clones")


def _reject_shared_journal(call: Call) -> None:
    """Fail if this mount could replay a journal that other nodes use. The exit code affects only this node."""
    replays = call.text("fstype") in _JOURNALLED and {"noload", "norecovery"}.isdisjoint(_options(call))
    if replays and _shares_device(call) and not _is_bind(call):
        fail(
            Exit.ARGS,
            f"a read-only clone of {call.text('fstype')} can still write to {call.text('device')}. "
            "Add the mount option norecovery, or set force_clones=true if each node has its own device",
        )


def _eviction(call: Call) -> Eviction:
    """Return how a stop treats the processes that use the filesystem.

    An invalid signal or delay is only reported, because 1.2 accepts one, and its resources must keep running.
    """
    term, kill = _signals(call, "term_signals", Signals.SIGTERM), _signals(call, "kill_signals", Signals.SIGKILL)
    delay = re.fullmatch(r"([0-9]*\.)?[0-9]+", call.text("signal_delay").removesuffix("s") or "1")
    if delay is None:
        call.warn(f"ignoring parameter signal_delay: {call.text('signal_delay')!r} is not a number of seconds")
    moves = [word for word in call.text("force_unmount").split(",") if word in ("move", "nomove")][-1:] == ["move"]
    return Eviction(term, kill, float(delay[0]) if delay else 1.0, moves) if _may_kill(call) else Eviction(moves=moves)


def _may_kill(call: Call) -> bool:
    words = [word for word in call.text("force_unmount").split(",") if word]
    modes = [
        call.boolean("force_unmount", word) if word != "safe" else True for word in words if word not in _MODIFIERS
    ]
    return modes[-1] if modes else bool(words)


def _signals(call: Call, name: str, default: Signals) -> tuple[Signals, ...]:
    found = []
    for word in call.text(name).split():
        try:
            found.append(Signals(int(word)) if is_number(word) else Signals[f"SIG{word.upper().removeprefix('SIG')}"])
        except KeyError, ValueError:
            call.warn(f"ignoring {word!r} in parameter {name}: expected a signal such as TERM or 15")
    return tuple(found or [default])


def _cannot_have_started(call: Call) -> bool:
    """Return whether the parameters are so wrong that this resource cannot have mounted anything.

    Raise AgentError if this cannot be determined.
    """
    if not call.text("directory").startswith("/"):
        return True
    directory = _directory(call)
    stacked = [mount for mount in read_mounts() if mount.directory == directory]
    is_taken = stacked and all(belongs_to_machine(mount, call.text("device")) for mount in stacked)
    if directory in SYSTEM_DIRECTORIES or is_taken:
        return True
    if call.text("device"):
        return False
    if stacked:
        fail(Exit.NOT_CONFIGURED, f"parameter device is required to identify the mount on {directory}")
    return True


def _reject_unfinished_stop(call: Call, directory: str, mounts: list[Mount]) -> None:
    """Fail if a stop has moved the filesystem but not unmounted it, so that the cluster stops it again."""
    moved = mounted_at(mounts, moved_directory(directory))
    if moved is not None and not is_surely_other(moved, _wanted(call), mounts):
        fail(Exit.GENERIC, f"an unfinished stop has left {moved.source} mounted on {moved.directory}")


def _other_mounts(call: Call, directory: str, mounts: list[Mount]) -> list[Mount] | None:
    """Return the mounts of the resource's disk on other directories, or None if several nodes may mount the device.

    A disk that holds a part of the operating system is not shared, so it also gives None.
    """
    if _is_bind(call) or call.text("fstype") in _SHARED or call.meta("clone_max") not in ("", "1"):
        return None
    if not (numbers := block_devices.numbers_of(call.text("device"), search=True)):
        return None
    found = [each for each in mounts if numbers & (block_devices.numbers_of_mount(each) or frozenset())]
    return None if any(map(is_system_mount, found)) else [each for each in found if each.directory != directory]


def _reject_boot_mount(call: Call, others: list[Mount]) -> None:
    """Fail on all nodes if /etc/fstab has mounted the disk elsewhere. No stop removes such a mount."""
    if mount := next(filter(is_mounted_at_boot, others), None):
        fail(
            Exit.NOT_CONFIGURED,
            f"/etc/fstab mounts {call.text('device')} on {mount.directory}, so no node can mount it safely. "
            "Unmount it and clean up the resource, or correct the parameter device",
        )


def _directories_of_resources() -> set[str]:
    """Return the mount points of the resources that the cluster runs on this node."""
    node = NodeDirectories.from_environment()
    running = (running_parameters(node, each) for each in active_resources(node))
    given = (each for each in running if "fstype" in each and "bind" not in each.get("options", ""))
    return {os.path.normpath(each.get("directory", "")) for each in given}


def _reject_other_mounts(call: Call, directory: str, mounts: list[Mount]) -> None:
    """Fail a probe if this node has the disk mounted anywhere, so that no other node mounts it too.

    The cluster then stops the resource on this node. If a stop would leave the mount, the error is fatal.
    """
    if (others := _other_mounts(call, directory, mounts)) is None:
        return
    _reject_boot_mount(call, others)
    if others and not _directories_of_resources().isdisjoint(each.directory for each in others):
        return  # The same name can refer to a local disk on each node, with a resource for each.
    device, part = call.text("device"), _mount_root(call)
    if owned := find_owned_mounts(directory, _wanted(call), part):
        place = f"on {owned.mount.directory}" if owned.mount.directory != directory else "outside the mount table"
        fail(Exit.GENERIC, f"{device} is mounted {place}, so it must be unmounted before a node mounts it")
    if whole := next((each for each in others if is_within(part or "/", each.root)), None):
        text = f"{device} is mounted on {whole.directory}, so no node can mount it safely"
        fail(Exit.NOT_CONFIGURED, f"{text}. Unmount it and clean up the resource")


def _monitor(call: Call) -> Exit:
    if _cannot_have_started(call):
        return Exit.NOT_RUNNING
    directory, mounts = _directory(call), read_mounts()
    _reject_unfinished_stop(call, directory, mounts)
    mount = mounted_at(mounts, directory)
    if mount is None or is_surely_other(mount, _wanted(call), mounts):
        if call.is_probe:
            _reject_other_mounts(call, directory, mounts)
        return Exit.NOT_RUNNING
    if call.check_level >= 20 and "ro" not in _options(call):
        check_by_file(call, mount)
    elif call.check_level >= 10:
        check_by_reading(mount)
    return Exit.OK


def check_start(call: Call) -> None:
    """Fail if a start would reject the resource, whatever is mounted by then. See `ocf.lib.trial_run`."""
    directory = _directory(call)
    _reject_system_directory(directory)
    _reject_shared_journal(call)
    _reject_boot_mount(call, _other_mounts(call, directory, read_mounts()) or [])


def _start(call: Call) -> Exit:
    directory, device = _directory(call), call.text("device")
    _reject_system_directory(directory)
    mounts = read_mounts()
    _reject_unfinished_stop(call, directory, mounts)
    mount = mounted_at(mounts, directory)
    if mount is not None:
        if is_surely_other(mount, _wanted(call), mounts):
            fail(Exit.GENERIC, f"cannot mount {device}: {mount.source} is already mounted on {directory}")
        if belongs_to_machine(mount, device):
            fail(
                Exit.GENERIC,
                f"{mount.source} on {directory} is one of the operating system's own mounts. Choose another directory",
            )
        return Exit.OK
    if hidden := mounted_below(mounts, directory):
        fail(Exit.GENERIC, f"mounting {directory} would hide {hidden[0].source} on {hidden[0].directory}")
    _reject_shared_journal(call)
    path = _local_device(call)
    if path is not None:
        _reject_boot_mount(call, _other_mounts(call, directory, mounts) or [])
    try:
        Path(directory).mkdir(parents=True, exist_ok=True)
    except OSError as error:
        fail(Exit.GENERIC, f"cannot create mount point {directory}: {error.strerror}")
    if path is not None:
        block_devices.drop_cache(path)
        _fsck(call, path)
    _mount(call, directory)
    return Exit.OK


def _mount_command(call: Call, directory: str) -> list[str]:
    fstype = call.text("fstype")
    command = ["mount"]
    if fstype not in ("", "none"):
        command += ["-t", fstype]
    if _options(call):
        command += ["-o", ",".join(_options(call))]
    device = call.text("device")
    if device.startswith("-"):  # `-U uuid` or `-L label`
        tag = block_devices.tag_of(device)
        return [*command, *(["=".join(tag)] if tag else device.split()), directory]
    return [*command, device, directory]


def _local_device(call: Call) -> str | None:
    """Return the path of the disk or image file to mount, or None if there is none.

    If a configured path does not exist, fail with the exit code that moves the resource to another node.
    """
    device, fstype = call.text("device"), call.text("fstype")
    if _is_bind(call) and not os.path.exists(device):
        fail(Exit.NOT_INSTALLED, f"{device} does not exist on this node")
    is_path = device.startswith("/")
    # The name of an SMB share looks like a path.
    if fstype in _NO_DEVICE or is_network(fstype) or not (is_path or block_devices.tag_of(device)):
        return None
    path = block_devices.await_path(device, call.limit_s / 2)
    if path is None and is_path:
        fail(Exit.NOT_INSTALLED, f"device {device} does not exist on this node")
    return path


def _fsck(call: Call, device: str) -> None:
    wanted = call.text("run_fsck")
    fstype = call.text("fstype")
    if wanted == "no" or (wanted == "auto" and fstype not in _NEEDS_FSCK):
        return
    command = ["fsck", *(["-t", fstype] if fstype else []), "-a", device]
    if (code := run_until_exit(command).code) >= _FSCK_FAILED:
        fail(Exit.GENERIC, f"fsck of {device} failed (exit code {code}). Repair it manually")


def _stop(call: Call) -> Exit:
    begun = time.monotonic()
    if _cannot_have_started(call):
        return Exit.OK
    directory, wanted = _directory(call), _wanted(call)
    claim = find_owned_mounts(directory, wanted, _mount_root(call))
    if claim is None:
        return Exit.OK
    time_s = _stop_timeout_s(call)
    time_s -= min(_RESERVE_S, time_s / 3)
    limits = Deadlines(kill=begun + time_s / 2, end=begun + time_s)
    Unmounting(claim, wanted, limits, _eviction(call)).run()
    return Exit.OK


def _stop_timeout_s(call: Call) -> float:
    """Return the number of seconds available for a stop."""
    text = call.meta("timeout")
    time_s = int(text) / 1000 if is_number(text) and int(text) else _STOP_S
    return min(time_s, _FAST_STOP_S) if call.flag("fast_stop") else time_s


def _mount_root(call: Call) -> str | None:
    """Return the btrfs subvolume or the subdirectory that the mount options select.

    Return None if the path is unknown because the options give only a subvolume ID.
    """
    part: str | None = "/"
    for option in _options(call):
        name, _, value = option.partition("=")
        if name in ("subvol", "X-mount.subdir"):
            part = f"/{value.strip('/')}"
        elif name == "subvolid":
            part = None
    return part


def _mount(call: Call, directory: str) -> None:
    failure = f"{call.text('device')} could not be mounted on {directory}"
    try:
        done = run_until_exit(_mount_command(call, directory))
    except FileNotFoundError:
        fail(Exit.NOT_INSTALLED, f"{failure}: the command mount is not installed")
    if done.code:
        fail(
            Exit.GENERIC if _is_supported(call.text("fstype")) else Exit.NOT_INSTALLED,
            f"{failure}: {last_line(done.output)}",
        )


def _is_supported(fstype: str) -> bool:
    """Return whether the kernel or a mount helper knows a filesystem type, after mount has loaded its module."""
    names = {each.partition(".")[0] for each in fstype.split(",")}
    known = {"auto", "none", *block_devices.kernel_types()}
    return any(name in known or shutil.which(f"mount.{name}", path=SYSTEM_PATH) for name in names)


AGENT = Agent(
    name="Filesystem",
    version="1.1",
    short="Manages filesystem mounts",
    long="Mounts and unmounts a filesystem. The default monitor checks that it is mounted. With OCF_CHECK_LEVEL 10\n"
    "the monitor also reads from the device. With level 20 it writes a status file and reads it back.",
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
