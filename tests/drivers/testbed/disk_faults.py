"""Makes a lab node's state directory, log directory or /run full, read-only or stalled.

    disk = NodeDisk(lab, lab["node1"], STATE)
    disk.mount()                  # after each boot, before the daemons start
    with disk.fault("stalled"):
        ...                       # the node may lose power here

Faults apply only to a file system that `NodeDisk` created. Read its files through `NodeDisk.path`, not `Node.file`.
"""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Literal, get_args

from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError, Node

STATE, LOG, RUN = "/var/lib/pacekeeper", "/var/log", "/run"
"""A systemd node cannot use RUN, because the disk would hide systemd's sockets."""

Condition = Literal["full", "read-only", "stalled"]
CONDITIONS: tuple[Condition, ...] = get_args(Condition)

_FILL = "mkdir filler; cat /dev/zero >filler/0; sync -f .; n=1; while echo x >filler/$n; do n=$((n+1)); done"
_CHATTR = r"find . -xdev \( -type d -o -type f \) -exec chattr {}i {{}} +"
# The kernel refuses to remount a file system with open log files. Immutable files reject the writes to those as well.
_READ_ONLY = f'mount -o remount,ro "$PWD" || {{ {_CHATTR.format("+")}; {_CHATTR.format("+")}; }}'
_REPAIR = f'mount -o remount,rw "$PWD"; {_CHATTR.format("-")}; rm -rf filler'


class NodeDisk:
    """An ext4 file system that holds one directory of a node. Except for /run, its content survives a power cut."""

    def __init__(self, lab: Lab, node: Node, directory: str, size_mb: int = 32) -> None:
        self._node = node
        self._directory = directory
        self._device = lab.shared_disk(size_mb)
        self._is_new = True

    @property
    def path(self) -> Path:
        """The host path of the directory. Raises LabError if the node is off."""
        return Path(f"/proc/{self._node.pid}/root{self._directory}")

    def mount(self) -> None:
        """Mount the disk without any fault. At the first call, copy the node's own files to it. Raises LabError."""
        self._node.run(["mkdir", "-p", self._directory])
        self._node.run(["mount", self._device, self._directory])
        self._run(_REPAIR)
        if self._directory == RUN:
            self._run("find . -xdev -mindepth 1 -delete; mkdir lock")
        elif self._is_new and (files := self._node.file(self._directory)).exists():
            self._node.run(["cp", "-a", f"{files}/.", self._directory])
        self._is_new = False

    def fault(self, condition: Condition) -> AbstractContextManager[None]:
        """Return a context in which the disk has the fault. A power cut ends the fault too. Raises LabError."""
        if condition == "stalled":
            return self._stalled()
        return self._unwritable(_FILL if condition == "full" else _READ_ONLY)

    @contextmanager
    def _unwritable(self, script: str) -> Iterator[None]:
        try:
            self._run(f"{script}; true")
            yield
        finally:
            with suppress(LabError):  # The node has lost power, and `mount` will repair the disk.
                self._run(_REPAIR)

    @contextmanager
    def _stalled(self) -> Iterator[None]:
        command = [sys.executable, "-m", "tests.drivers.testbed.disk_freezer", str(self._node.pid), self._directory]
        with subprocess.Popen(
            [*command, self._device], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
        ) as freezer:
            if freezer.stdout is None or not freezer.stdout.readline():
                raise LabError(f"cannot freeze {self._directory} on {self._node.name}")
            yield

    def _run(self, script: str) -> None:
        """Run a script in the directory, but only if the disk is mounted there."""
        is_mounted = f'[ "$(stat -c %d .)" = {os.stat(self._device).st_rdev} ]'
        self._node.run(["sh", "-c", f"cd {self._directory} && {is_mounted} && {{ {script}; }}"])
