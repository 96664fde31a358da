"""Stop a Filesystem resource. The stop succeeds only when its mounts are gone from every mount namespace.

For a filesystem on a block device, the resource owns every mount of the subtree that it mounts, but not, for example,
another subvolume. For NFS, tmpfs, bind mounts and the system's own disks, it owns only the mount on its directory and
the copies of that mount in other namespaces.

The mount on the resource's directory is removed last, so that a repeated stop can still identify the remaining mounts.
"""

import errno
import os
import signal
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from ipc.files.optional_files import text_or_empty
from ipc.system.waiting import wait_for
from ocf import processes
from ocf.agent import Exit, fail
from ocf.lib import block_devices, call_timeouts
from ocf.lib.mount_matching import WantedMount, is_surely_other
from ocf.lib.mount_namespaces import MountTable, all_mount_tables, describe, unmount_in_namespace
from ocf.lib.mount_processes import BusyMounts, parent_of, spared_pids, users_of
from ocf.lib.mount_sources import is_network
from ocf.lib.mounts import Mount, is_within, mounted_at, mounted_below, read_mounts
from ocf.lib.system_mounts import is_mounted_at_boot, is_system_mount
from ocf.processes import Process

_ROUND_S = 1.0
"""An unmount must follow the exit of the last process before a supervisor restarts that process."""
_DELAY_S_MIN = 0.05
_SERVER_ANSWERS_S = 5.0
_NAMED_USERS = 5
_INVALID = os.strerror(errno.EINVAL)


@dataclass(frozen=True, slots=True)
class OwnedMounts:
    """The set of mounts that belong to a resource."""

    directory: str
    mount: Mount
    """The mount on the resource's directory, or another of its mounts if that one is already gone."""
    whole: bool
    """Whether the filesystem belongs exclusively to the resource."""

    @property
    def places(self) -> tuple[str, str]:
        """The directories on which the resource's main mount can be."""
        return self.directory, moved_directory(self.directory)

    def covers(self, view: MountTable, mount: Mount) -> bool:
        """Return whether a mount belongs to the resource and must be unmounted when the resource stops."""
        if mount.filesystem != self.mount.filesystem:
            return False
        if self.whole and is_within(mount.root, self.mount.root):
            return True
        same_place = mount.directory in self.places
        return same_place and (view.is_ours or (mount.root, mount.source) == (self.mount.root, self.mount.source))


@dataclass(frozen=True, slots=True)
class Deadlines:
    """The time limits for unmounting a filesystem during a stop action, on the monotonic clock."""

    kill: float
    """The time after which processes that ignored SIGTERM receive SIGKILL."""
    end: float


@dataclass(frozen=True, slots=True)
class Eviction:
    """The signals for processes that keep a filesystem busy, before and after `Deadlines.kill`."""

    term: tuple[signal.Signals, ...] = ()
    kill: tuple[signal.Signals, ...] = ()
    delay_s: float = _ROUND_S
    moves: bool = False
    """Whether the mount may be moved to `moved_directory`, where new processes do not find it."""


def moved_directory(directory: str) -> str:
    """Return the directory beside a mount point to which a stop moves a filesystem that keeps getting new users."""
    parent, name = os.path.split(directory)
    return os.path.join(parent, f".{name}.pacekeeper-stopping")


def find_owned_mounts(directory: str, wanted: WantedMount, part: str | None) -> OwnedMounts | None:
    """Return the mounts that a stop must remove, or None if there are none.

    `part` is the subtree of the filesystem that the resource mounts, or None if it is unknown.
    """
    views = all_mount_tables()
    ours = views[0].mounts
    places = (directory, moved_directory(directory))
    here = [each for each in ours if each.directory in places and not is_surely_other(each, wanted, ours)]
    top = mounted_at(ours, directory)
    if here:
        mount = top if top is not None and top in here else here[-1]
        return OwnedMounts(directory, mount, _is_ours_alone(mount, directory, wanted, ours))
    numbers = None if wanted.bind or part is None else block_devices.numbers_of(wanted.device, search=True)
    if not numbers:
        return None
    left = [
        each
        for view in views
        for each in view.mounts
        if numbers & (block_devices.numbers_of_mount(each) or frozenset())
    ]
    for mount in left:
        if is_within(mount.root, part or "/") and _is_ours_alone(mount, directory, wanted, ours):
            return OwnedMounts(directory, mount, whole=True)
    active = None if left else block_devices.active(numbers, wanted.fstype)
    return OwnedMounts(directory, _detached(active, directory, wanted.fstype), whole=True) if active else None


def _detached(device: str, directory: str, fstype: str) -> Mount:
    """Return a placeholder mount for a filesystem that is still active but appears in no mount table."""
    number = os.stat(device).st_rdev
    return Mount(-1, -1, directory, device, fstype, "/", os.major(number), os.minor(number), "", passes_on=False)


def _is_ours_alone(mount: Mount, directory: str, wanted: WantedMount, ours: Sequence[Mount]) -> bool:
    """Return whether a mounted filesystem belongs entirely to the resource.

    This is true if the resource mounts a block device that the operating system does not also mount elsewhere.
    """
    if wanted.bind or mount.fstype not in block_devices.disk_types():
        return False
    elsewhere = [each for each in ours if each.filesystem == mount.filesystem and each.directory != directory]
    return not any(is_system_mount(each) or is_mounted_at_boot(each) for each in elsewhere)


class Unmounting:
    """Unmounts a resource's filesystem during one stop action.

    It tracks which processes have been signalled and which file servers are unresponsive.
    """

    def __init__(self, claim: OwnedMounts, wanted: WantedMount, limits: Deadlines, eviction: Eviction) -> None:
        self._claim = claim
        self._wanted = wanted
        self._limits = limits
        self._eviction = eviction
        self._signalled: set[int] = set()
        self._spared = spared_pids()
        self._may_move = eviction.moves
        self._dead: dict[tuple[int, int], bool] = {}
        self._stuck: set[str] = set()
        """Mount namespaces whose copies cannot be unmounted, because they are locked or hidden by another mount."""

    def run(self) -> None:
        """Retry until all mounts are gone. At the deadline, raise AgentError and name whatever keeps them busy."""
        if self._wanted.bind and mounted_below(read_mounts(), self._claim.directory):
            # Unmounting a shared copy would also unmount the original below the source directory.
            call_timeouts.run(["mount", "-c", "--make-rslave", self._claim.directory], _SERVER_ANSWERS_S)
        while reason := self._attempt():
            busy = self._busy()
            users = users_of(busy)
            if time.monotonic() >= self._limits.end:
                fail(Exit.GENERIC, reason + self._in_use_by(busy, users))
            users = [each for each in users if each.pid not in self._spared]
            if self._may_move and self._has_new_users(users):
                self._move()
                continue
            self._signal_users(users)
            self._wait(users)
        if self._eviction.moves or self._claim.mount.directory == self._claim.places[1]:
            call_timeouts.run(["rmdir", self._claim.places[1]], _ROUND_S)

    def _has_new_users(self, users: list[Process]) -> bool:
        """Return whether the filesystem is busy although the signalled processes have exited or had their time.

        Until then, a move could make a process write its last files to the directory below the mount point.
        """
        have_exited = bool(self._signalled) and self._signalled.isdisjoint(each.pid for each in users)
        return have_exited or time.monotonic() >= self._limits.kill

    def _move(self) -> None:
        """Try once to move the mount. Unlike a lazy unmount, this keeps it visible to probes and later stops."""
        self._may_move = False
        directory, target = self._claim.places
        top = mounted_at(read_mounts(), directory)
        if top is None or not self._is_main_mount(top):
            return
        # mkdir fails for a link that points elsewhere.
        script = 'rmdir "$2" 2>/dev/null; mkdir -m 700 "$2" && mount -c --move "$1" "$2"'
        ended = call_timeouts.run(["sh", "-c", script, "sh", directory, target], _ROUND_S * 2)
        if ended.code == 0:
            sys.stderr.write(f"moved {directory} to {target}, because new processes keep using it\n")
        else:
            hint = "force_unmount=move requires a mount point on a private mount"
            sys.stderr.write(f"cannot move {directory} to {target}: {last_line(ended.output)} ({hint})\n")

    def _attempt(self) -> str:
        """Try once to remove all the resource's mounts. Return the first error, or "" on success."""
        if reason := self._unmount_others(all_mount_tables()):
            return reason
        ours = all_mount_tables()[0]
        while mount := next((each for each in ours.mounts if self._is_main_mount(each)), None):
            if reason := self._unmount(ours, mount):
                return reason
            ours = all_mount_tables()[0]
        # Verify that the unmount has propagated to the copies.
        return self._unmount_others(all_mount_tables()) or self._still_active()

    def _unmount_others(self, views: list[MountTable]) -> str:
        """Unmount any other mounts of the resource's filesystem, in all mount namespaces. Return the first error, or
        "".

        The mount on the configured directory is skipped. So are its propagated copies, which disappear when it is
        unmounted.
        """
        at_home = any(self._is_main_mount(mount) for mount in views[0].mounts)
        reasons = [
            self._unmount(view, mount)
            for view in views
            for mount in reversed(view.mounts)
            if self._claim.covers(view, mount)
            and not (self._is_main_mount(mount) if view.is_ours else at_home and view.receives_unmount(mount))
        ]
        return next(filter(None, reasons), "")

    def _is_main_mount(self, mount: Mount) -> bool:
        return mount.directory in self._claim.places and mount.filesystem == self._claim.mount.filesystem

    def _unmount(self, view: MountTable, mount: Mount) -> str:
        """Unmount a mount after its submounts. Return an error message, or "" on success."""
        for each in (*mounted_below(view.mounts, mount.directory), mount):
            top = mounted_at(view.mounts, each.directory)
            if each is mount and top is not None and top.filesystem != mount.filesystem:
                return f"{mount.source} is still mounted on {mount.directory}{view}, below {top.source}"
            reason = self._umount(each) if view.is_ours else unmount_in_namespace(view, each.directory)
            # The mount may have disappeared through propagation, or with the last process of its namespace.
            if reason and each.number in _numbers(all_mount_tables()):
                if reason == _INVALID and view.may_kill_processes:
                    self._stuck.add(view.namespace)
                return f"{each.directory}{view} could not be unmounted: {reason}"
        return ""

    def _umount(self, mount: Mount) -> str:
        """Run umount(8) and return an error message, or "" on success.

        Unlike the system call, the command runs helpers such as umount.nfs. The option -c stops it from resolving the
        path, which is already canonical.
        """
        force = ["-f"] if is_network(mount.fstype) and self._is_dead(mount) else []
        left = max(_ROUND_S, self._limits.end - time.monotonic())
        if is_network(mount.fstype):
            left = min(left, max(_ROUND_S, self._limits.kill - time.monotonic()))
        ended = call_timeouts.run(["umount", "-c", *force, mount.directory], left)
        if ended.code is None:
            self._dead[mount.filesystem] = True
            return "umount timed out"
        return "" if ended.code == 0 else last_line(ended.output)

    def _is_dead(self, mount: Mount) -> bool:
        """Return whether a mount's server is unresponsive.

        Only then is the unmount forced, because forcing discards unwritten data.
        """
        if mount.filesystem not in self._dead:
            limit = min(_SERVER_ANSWERS_S, max(_ROUND_S, (self._limits.kill - time.monotonic()) / 2))
            said = call_timeouts.call_in_child(lambda: str(os.statvfs(mount.directory).f_bsize), limit)
            self._dead[mount.filesystem] = said is None
        return self._dead[mount.filesystem]

    def _still_active(self) -> str:
        """Return an error message if the kernel still uses the filesystem although it is unmounted, as after `umount
        -l`.

        Otherwise return "".
        """
        if not self._claim.whole or self._shared():
            return ""
        # A released loop device may already have been reused for something else.
        numbers = block_devices.numbers_of(self._wanted.device)
        if numbers is None:
            numbers = frozenset() if self._claim.mount.source.startswith("/dev/loop") else self._numbers()
        device = block_devices.active(numbers, self._claim.mount.fstype)
        return f"{device} is still in use although it is no longer mounted" if device else ""

    def _numbers(self) -> frozenset[block_devices.Number]:
        return block_devices.numbers_of_mount(self._claim.mount) or frozenset()

    def _shared(self) -> bool:
        """Return whether the filesystem has mounts that do not belong to the resource."""
        return any(
            mount.filesystem == self._claim.mount.filesystem and not self._claim.covers(view, mount)
            for view in all_mount_tables()
            for mount in view.mounts
        )

    def _busy(self) -> BusyMounts:
        views = all_mount_tables()
        alone = self._claim.whole and not self._shared()
        return BusyMounts(
            numbers=frozenset(
                each.number
                for view in views
                for mount in view.mounts
                if self._claim.covers(view, mount)
                for each in (mount, *mounted_below(view.mounts, mount.directory))
            ),
            filesystems=frozenset({self._claim.mount.filesystem}) if alone else frozenset(),
            known=_numbers(views),
            namespaces=frozenset(self._stuck),
            table=views[0].mounts,
        )

    def _signal_users(self, users: list[Process]) -> None:
        """Signal the processes that keep the filesystem busy.

        Each process is asked once to exit. After half of the stop timeout, it is killed. Children that a process starts
        after the request are part of its shutdown, so they are not asked.
        """
        if time.monotonic() >= self._limits.kill:
            numbers, chosen = self._eviction.kill, users
        else:
            numbers = self._eviction.term
            chosen = [each for each in users if self._signalled.isdisjoint((each.pid, parent_of(each.pid)))]
            self._signalled.update(each.pid for each in users)
        for number in numbers if chosen else ():
            names = ", ".join(describe(each.pid) for each in chosen)
            sys.stderr.write(f"sending {number.name} to processes that use {self._claim.directory}: {names}\n")
            for each in chosen:
                processes.send(each, number)

    def _wait(self, users: list[Process]) -> None:
        """Wait for the processes to exit, but never beyond the next deadline."""
        now = time.monotonic()
        delay_s = max(self._eviction.delay_s, _DELAY_S_MIN) if users else _ROUND_S
        deadline = min(now + delay_s, self._limits.kill if now < self._limits.kill else self._limits.end)
        wait_for(lambda: users and not any(map(processes.lives, users)), deadline - now, 0.005)

    def _in_use_by(self, busy: BusyMounts, users: list[Process]) -> str:
        names = [describe(each.pid) for each in users[:_NAMED_USERS]]
        names += [f"{len(users) - _NAMED_USERS} more"] if len(users) > _NAMED_USERS else []
        directories = [self._claim.directory]
        directories += [mount.directory for mount in busy.table if mount.number in busy.numbers]
        names += holders_of(directories, busy.table)
        return f"; in use by {', '.join(names)}" if names else ""


def _numbers(views: Sequence[MountTable]) -> frozenset[int]:
    return frozenset(mount.number for view in views for mount in view.mounts)


def last_line(text: str) -> str:
    """Return the last line of a command's error output, ignoring the hint to check dmesg."""
    lines = [line.strip() for line in text.splitlines() if line.strip() and not line.lstrip().startswith("dmesg")]
    return lines[-1] if lines else "no reason was given"


# Kernel objects that keep a filesystem busy. They are named in the exit reason, but never removed.


_LAYERS = ("lowerdir", "upperdir", "workdir")


def holders_of(directories: Sequence[str], mounts: Sequence[Mount]) -> Iterator[str]:
    """Yield descriptions of the loop devices, swap files, overlays and NFS exports that use the directories."""
    for entry in Path("/sys/block").glob("loop*/loop/backing_file"):
        if _is_within_any(_text(entry).strip().removesuffix(" (deleted)"), directories):
            yield f"/dev/{entry.parts[-3]}"
    for line in _text(Path("/proc/swaps")).splitlines()[1:]:
        if _is_within_any(line.split()[0], directories):
            yield f"swap file {line.split()[0]}"
    for mount in mounts:
        if mount.fstype == "overlay" and any(_is_within_any(layer, directories) for layer in _layers(mount.options)):
            yield f"the overlay on {mount.directory}"
    for line in _text(Path("/proc/fs/nfsd/exports")).splitlines():
        if line.startswith("/") and _is_within_any(line.split()[0], directories):
            yield f"the NFS export of {line.split()[0]}"


def _layers(options: str) -> Iterator[str]:
    for option in options.split(","):
        name, _, value = option.partition("=")
        if name.rstrip("+") in _LAYERS:
            yield from value.split(":")


def _is_within_any(path: str, directories: Sequence[str]) -> bool:
    return any(is_within(path, directory) for directory in directories)


def _text(path: Path) -> str:
    return text_or_empty(path, errors="surrogateescape")
