"""A sandbox for agent tests, with mount, network and PID namespaces that are removed after the test.

Agents kill processes, and in the sandbox they can reach only the test's own. Two bystander processes use no test mount.
The test fails if an agent kills either of them.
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
UPSTREAM = Path(os.environ.get("PACEKEEPER_UPSTREAM_OCF_ROOT") or "/usr/lib/ocf")
"""The OCF root of the agents that ours are compared with. The variable selects another version than the installed."""
DEBIANS = UPSTREAM / "resource.d/heartbeat"
OURS = """
import importlib, os, sys
from ocf import agent
from ocf.lib import block_devices
block_devices.INITIAL_PID_NAMESPACE = os.readlink("/proc/self/ns/pid")
sys.exit(agent.main(importlib.import_module(sys.argv.pop(1)).AGENT, sys.argv))
"""
"""Runs a built-in agent as if the sandbox were a whole machine, so that no outside process can be using its disks."""


IN_ITS_OWN = ("unshare", "--mount", "--propagation", "private")
"""A prefix that runs a command in its own mount namespace."""
MAKERS = {"ext4": "e2fsprogs", "xfs": "xfsprogs", "btrfs": "btrfs-progs"}
"""The Debian package that provides mkfs for each filesystem type."""
STAND = "echo ready; exec sleep 1000"
"""Shell commands that print `ready` and then keep the process alive."""


class Result(NamedTuple):
    """The exit code and exit reason of an agent action."""

    code: int
    reason: str


@dataclass
class Room:
    """A sandbox: a directory for the test's mounts, and the PID of the process that holds the namespaces."""

    path: Path
    holder: int
    users: list[subprocess.Popen[str]] = field(default_factory=list)

    @property
    def mnt(self) -> Path:
        """The usual mount point."""
        return self.path / "mnt"

    def run(self, command: str) -> str:
        """Run a shell command in the sandbox and return its output."""
        words = [*self.enter(), "sh", "-ec", command]
        done = subprocess.run(words, capture_output=True, text=True, timeout=HANGS_S, check=False, cwd="/")
        assert done.returncode == 0, done.stderr
        return done.stdout

    def kill(self, pid: int | str) -> None:
        """Kill a process and wait until it has exited."""
        self.run(f"kill -KILL {pid}; while ps -o stat= -p {pid} | grep -q '^[^Z]'; do :; done")

    def user(self, command: str, *prefix: str) -> subprocess.Popen[str]:
        """Start a process in the sandbox and wait until it prints `ready`. Closing the sandbox kills it."""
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
        """Run an agent action. `more` holds the agent's `type`, the `timeout` in ms, and environment variables."""
        kind = more.pop("type", "Filesystem")
        environ = {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(ROOT),
            "PYTHONDONTWRITEBYTECODE": "1",
            "OCF_ROOT": str(UPSTREAM),
            "OCF_RESOURCE_INSTANCE": "fs",
            "HA_RSCTMP": str(self.path / "state"),
            # Without udev, mount(8) would find other tests' disks in the shared blkid cache.
            "BLKID_FILE": str(self.path / "blkid.tab"),
            "OCF_RESKEY_CRM_meta_timeout": more.pop("timeout", "20000"),
            **{f"OCF_RESKEY_{name}": value for name, value in parameters.items()},
            **more,
        }
        upstream = f"{UPSTREAM}/resource.d/{provider}/{kind}"
        program = [sys.executable, "-c", OURS, f"ocf.{kind}"] if provider == "pacekeeper" else [upstream]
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
        """Return the mount points below the sandbox's directory."""
        return self.run(f"awk '{{print $5}}' /proc/self/mountinfo | grep {self.path}/ || true").split()

    def image(self, name: str = "disk.img", kind: str = "ext4", size: str = "16M") -> str:
        """Create an image file with an empty filesystem and return its path."""
        if shutil.which(f"mkfs.{kind}") is None:
            pytest.skip(f"mkfs.{kind} is missing (Debian: {MAKERS[kind]})")
        path = self.path / name
        self.run(f"truncate -s {size} {path}; mkfs.{kind} -q {path} >/dev/null 2>&1")
        return str(path)

    def enter(self) -> list[str]:
        """Return a prefix that runs a command in the sandbox."""
        return ["nsenter", "--target", str(self.holder), "--mount", "--pid", "--net", "--"]


def _free_loop_devices(path: Path) -> None:
    """Detach the loop devices of images below `path`, which a failed test may have left attached."""
    words = ["losetup", "--list", "--noheadings", "--output", "NAME,BACK-FILE"]
    for line in subprocess.run(words, capture_output=True, text=True, check=True).stdout.splitlines():
        device, _, image = line.partition(" ")
        if image.strip().startswith(f"{path}/"):
            subprocess.run(["losetup", "--detach", device], check=False)


@contextmanager
def room(path: Path, *, reaps: bool = False) -> Iterator[Room]:
    """Create a sandbox. On exit, kill its processes and release its mounts and loop devices.

    With `reaps`, orphans do not remain as zombies, which upstream's agents would mistake for running daemons.
    """
    init = STAND.replace("exec", "exec env --ignore-signal=CHLD") if reaps else STAND
    (path / "mnt").mkdir()
    words = ["unshare", "--pid", "--fork", "--kill-child", "--net", "--mount", "--propagation", "private"]
    with subprocess.Popen([*words, "--mount-proc", "sh", "-c", init], stdout=subprocess.PIPE, text=True) as outside:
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
