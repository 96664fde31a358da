"""A small machine for tests of agents: own mounts, network and processes, none of which outlives the test.

The agent ends processes: here it sees, and can reach, none but those of the test. Two of them have nothing to do with
any mount; a stop that ends one of these has failed, whatever it returns.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import pytest

from lab.namespaces.node import HANGS_S

ROOT = Path(__file__).parents[2]
DEBIANS = Path("/usr/lib/ocf/resource.d/heartbeat")
OURS = """
import importlib, os, sys
from ocf import agent
from ocf.lib import block_devices
block_devices.INITIAL_PID_NAMESPACE = os.readlink("/proc/self/ns/pid")
sys.exit(agent.main(importlib.import_module(sys.argv.pop(1)).AGENT, sys.argv))
"""
"""An agent of ours, told that this is a machine and no container: nobody else has its disks."""


IN_ITS_OWN = ("unshare", "--mount", "--propagation", "private")
"""Before a command: it has a mount namespace of its own."""
MAKERS = {"ext4": "e2fsprogs", "xfs": "xfsprogs", "btrfs": "btrfs-progs"}
"""The Debian packages that make each kind of filesystem."""
STAND = "echo ready; exec sleep 1000"
"""The end of a command that stays where it is."""


class Result(NamedTuple):
    """How an action ended."""

    code: int
    reason: str


@dataclass
class Room:
    """The namespaces, by the process that holds them, and a directory for what the test mounts."""

    path: Path
    holder: int
    users: "list[subprocess.Popen[str]]" = field(default_factory=list)

    @property
    def mnt(self) -> Path:
        """The usual mount point."""
        return self.path / "mnt"

    def run(self, command: str) -> str:
        """What a shell command prints here."""
        words = [*self.enter(), "sh", "-ec", command]
        done = subprocess.run(words, capture_output=True, text=True, timeout=HANGS_S, check=False, cwd="/")
        assert done.returncode == 0, done.stderr
        return done.stdout

    def kill(self, pid: int | str) -> None:
        """End a process, and wait until it has ended: it is there for a moment after the signal."""
        self.run(f"kill -KILL {pid}; while ps -o stat= -p {pid} | grep -q '^[^Z]'; do :; done")

    def user(self, command: str, *prefix: str) -> "subprocess.Popen[str]":
        """A process here that prints `ready` when it has begun; it is ended with the room at the latest."""
        words = [*self.enter(), *prefix, "sh", "-ec", command]
        process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, cwd="/")
        self.users.append(process)
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        return process

    def agent(
        self,
        action: str,
        parameters: dict[str, str],
        *,
        provider: str = "pacekeeper",
        within: tuple[str, ...] = (),
        **more: str,
    ) -> Result:
        """One action of an agent; `more` are variables, with its `type` and the `timeout` in ms among them."""
        kind = more.pop("type", "Filesystem")
        environ = {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(ROOT),
            "PYTHONDONTWRITEBYTECODE": "1",
            "OCF_ROOT": "/usr/lib/ocf",
            "OCF_RESOURCE_INSTANCE": "fs",
            "HA_RSCTMP": str(self.path / "state"),
            # what mount(8) remembers of other tests' disks, where no udev keeps links to them
            "BLKID_FILE": str(self.path / "blkid.tab"),
            "OCF_RESKEY_CRM_meta_timeout": more.pop("timeout", "20000"),
            **{f"OCF_RESKEY_{name}": value for name, value in parameters.items()},
            **more,
        }
        program = [sys.executable, "-c", OURS, f"ocf.{kind}"] if provider == "pacekeeper" else [f"{DEBIANS}/{kind}"]
        done = subprocess.run(
            [*self.enter(), *within, *program, action],
            env=environ,
            capture_output=True,
            text=True,
            timeout=HANGS_S,
            check=False,
        )
        reasons = [line for line in done.stderr.splitlines() if line.startswith("ocf-exit-reason:")]
        return Result(done.returncode, reasons[-1].partition(":")[2] if reasons else "")

    def mounts(self) -> list[str]:
        """Where something is mounted below the room's directory."""
        return self.run(f"awk '{{print $5}}' /proc/self/mountinfo | grep {self.path}/ || true").split()

    def image(self, name: str = "disk.img", kind: str = "ext4", size: str = "16M") -> str:
        """A file with an empty filesystem."""
        if shutil.which(f"mkfs.{kind}") is None:
            pytest.skip(f"mkfs.{kind} is missing (Debian: {MAKERS[kind]})")
        path = self.path / name
        self.run(f"truncate -s {size} {path}; mkfs.{kind} -q {path} >/dev/null 2>&1")
        return str(path)

    def enter(self) -> list[str]:
        """Before a command: it runs here."""
        return ["nsenter", "--target", str(self.holder), "--mount", "--pid", "--net", "--"]


def _free_loop_devices(path: Path) -> None:
    """Those of images below this directory, which a test that failed may have left."""
    words = ["losetup", "--list", "--noheadings", "--output", "NAME,BACK-FILE"]
    for line in subprocess.run(words, capture_output=True, text=True, check=True).stdout.splitlines():
        device, _, image = line.partition(" ")
        if image.strip().startswith(f"{path}/"):
            subprocess.run(["losetup", "--detach", device], check=False)


@contextmanager
def room(path: Path) -> Iterator[Room]:
    """Open one; at the end its processes are killed, and its mounts and loop devices go with the last of them."""
    (path / "mnt").mkdir()
    words = ["unshare", "--pid", "--fork", "--kill-child", "--net", "--mount", "--propagation", "private"]
    with subprocess.Popen([*words, "--mount-proc", "sh", "-c", STAND], stdout=subprocess.PIPE, text=True) as outside:
        made: Room | None = None
        try:
            assert outside.stdout is not None
            assert outside.stdout.readline() == "ready\n"
            children = Path(f"/proc/{outside.pid}/task/{outside.pid}/children").read_text(encoding="ascii")
            made = Room(path, int(children))
            bystanders = [made.user(STAND), made.user(STAND, *IN_ITS_OWN)]
            yield made
            assert [each.poll() for each in bystanders] == [None, None]
        finally:
            outside.kill()
            for each in made.users if made is not None else ():
                each.communicate()
            _free_loop_devices(path)
