"""The state of a rolling restart, in a file that only root on the coordinating node can access.

An update can replace Pacekeeper during a run, so later versions must be able to read the file.
"""

from __future__ import annotations

import fcntl
import os
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Literal

import msgspec

from crmd.messages import FenceRecord
from ipc import exit_codes
from ipc.change_intent import intending
from ipc.files.descriptors import closing_descriptor
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.procedures.rolling_restart_record import COMMAND, RollingRecord

DIRECTORY = "rolling-restart"
TIMEOUT_S = 1800

Phase = Literal["check", "drain", "update", "restart", "sync", "verify", "unmanage", "manage"]
State = Literal["running", "stopped", "finished", "aborted"]


class Event(msgspec.Struct, frozen=True):
    """A progress message of a rolling restart."""

    at: int
    """The time in seconds since the epoch."""
    text: str


class Run(msgspec.Struct, kw_only=True):
    """What root has ordered, and how far the run has come."""

    key: str
    coordinator: str
    pending: list[str]
    """The nodes that are not finished, beginning with the current one."""
    reboot: bool = False
    no_downtime: bool = False
    """Whether each node restarts in maintenance mode, with its resources running, instead of in standby."""
    update: str = ""
    timeout_s: int = TIMEOUT_S
    unverified: frozenset[str] = frozenset()
    """The primitives whose unknown replication state the user has accepted."""
    done: list[str] = []
    state: State = "running"
    problem: str = ""
    phase: Phase = "check"
    since: int = 0
    """When the phase began or was resumed, in seconds since the epoch."""
    attempt: int = 1
    """Part of the names of jobs. It rises when a job fails, so that a resumed run starts a new job."""
    boot_id: str = ""
    """The boot of the coordinating node during which the run last made progress."""
    standby_before: str | None = None
    """The value to restore in the current node's `standby` attribute. None if the node is to stay in standby."""
    instances: dict[str, int] = {}
    """The number of running instances of each promotable primitive before the current node was drained."""
    known_failures: frozenset[tuple[str, str, str]] = frozenset()
    known_fencings: frozenset[FenceRecord] = frozenset()
    events: list[Event] = []
    affected: dict[str, tuple[str, ...]] = {}
    """The `affected_names` of the last observation. The events abbreviate them to keep this file small."""

    @property
    def node(self) -> str:
        """The current node, or the last one if all are finished."""
        return self.pending[0] if self.pending else self.done[-1]

    @property
    def verb(self) -> str:
        """`reboot` or `restart`."""
        return "reboot" if self.reboot else "restart"

    @property
    def job(self) -> str:
        """The name of the current phase's job on the current node."""
        return f"{self.key}-{self.phase}-{self.attempt}"

    @property
    def is_rebooting_coordinator(self) -> bool:
        """Whether a reboot of the coordinating node is expected."""
        return self.reboot and self.phase == "restart" and self.node == self.coordinator

    @property
    def needs_maintenance(self) -> bool:
        """Whether the current phase relies on maintenance mode."""
        return self.no_downtime and self.phase in ("unmanage", "restart")

    @property
    def needs_standby(self) -> bool:
        """Whether the current phase relies on the node's standby."""
        return not self.no_downtime and self.phase in ("drain", "update", "restart")

    def intending(self) -> AbstractContextManager[None]:
        """Record the commits in a block as part of this run, which is one change in the history."""
        return intending(f"ran a rolling {self.verb}", change_id=self.key)

    def is_late(self, now: float) -> bool:
        """Return whether the current phase has timed out."""
        return now - self.since > self.timeout_s

    @property
    def record(self) -> RollingRecord:
        """The part of the state that is published in the CIB."""
        has_maintenance = self.needs_maintenance or self.phase == "manage"
        return RollingRecord(
            self.key, self.coordinator, self.node, self.phase, self.state == "stopped", has_maintenance
        )


def directory() -> Path:
    """Return the directory of the state file."""
    return NodeDirectories.from_environment().state / DIRECTORY


def boot_id() -> str:
    """Return the kernel's identifier of the current boot."""
    return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()


def load() -> Run | None:
    """Return the last run that this node coordinated, or None. Raises Failure and OSError."""
    path = directory() / "run.json"
    try:
        return msgspec.json.decode(path.read_bytes(), type=Run)
    except FileNotFoundError:
        return None
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        text = f"{path} is damaged ({error}). Delete the file, and run '{COMMAND} --abort'"
        raise Failure(exit_codes.CONFIG, text) from None


def save(run: Run) -> None:
    """Write the state durably. The caller holds the lock. Raises Failure."""
    write_atomically(directory() / "run.json", msgspec.json.encode(run), 0o600)


@contextmanager
def locked(*, wait: bool = True) -> Iterator[None]:
    """Hold the right to write the state. The lock survives `exec`. Without `wait`, raises BlockingIOError if taken."""
    make_directory(directory(), 0o700)
    with closing_descriptor(os.open(directory() / "lock", os.O_RDWR | os.O_CREAT, 0o600)) as descriptor:
        os.set_inheritable(descriptor, True)
        fcntl.lockf(descriptor, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
        yield


def is_locked() -> bool:
    """Return whether another process holds the lock. Calling this while holding the lock would release it."""
    try:
        with locked(wait=False):
            return False
    except BlockingIOError:
        return True
