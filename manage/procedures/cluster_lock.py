"""The cluster-wide lock, which lets only one procedure change or restart nodes at a time.

For example, a joining node would miss a concurrent change of the keys, and removing a node during a rolling restart
could cost the quorum.

A process claims the lock by setting a private node attribute, and holds it if it then sees no other claim. The DC sends
each attribute change to all members before it answers, so of two claimants at least one sees the other. Private
attributes survive a change of the DC and disappear with their node. The holder keeps changing its claim, so that the
claim of a killed process can be recognized without comparing clocks.

Live drills and rolling restarts outlive their command. They write their CIB record while they hold a claim, and the
record then holds the lock in place of the claim.
"""

from __future__ import annotations

import os
import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from contextvars import ContextVar

from cib.document import Document
from cib.requests import Request
from crmd import running_drill_record
from crmd.client import Client, ClientError
from crmd.remote_access.remote_node_certificates import is_remote_machine
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.procedures import rolling_restart_record

PREFIX = "membership-lock-"
"""The start of a claim's attribute name, which 1.2 uses too. The value is `[ORIGIN@]TIME PURPOSE`."""
RENEW_S = 5.0
STALE_S = 60.0
"""A claim that stays unchanged for this long is abandoned. A renewal can wait 30 seconds for a new DC."""
ANSWER_S = 40.0
"""The timeout of a request. After an unanswered renewal, the next one must still precede `STALE_S`."""
WAIT_S_MAX = 1800.0
HANDOVER_WAIT_S = 10.0
"""How long a procedure that has already made its plan waits for the lock."""
_held: ContextVar[ClusterLock | None] = ContextVar("held", default=None)


@contextmanager
def locked(
    purpose: str, notify: Callable[[str], None], wait_s: float = WAIT_S_MAX, *, idempotent: bool = False
) -> Iterator[None]:
    """Hold the lock during a `with` block. Blocks may be nested. Raises Failure.

    `notify` receives a message while the lock is busy. A machine that is not a running member takes no lock.

    An `idempotent` block may find that it has nothing to do, so it also runs during a drill or a rolling restart. It
    must call `require_change_allowed` before it changes a node.
    """
    with ExitStack() as stack:
        if _held.get() is None and _is_running_member():
            lock = ClusterLock(purpose, wait_s=wait_s)
            stack.callback(lock.release)
            stack.callback(_held.reset, _held.set(lock))
            _wait(lock.try_claim, notify)
        if not idempotent:
            require_change_allowed()
        yield


def require_change_allowed() -> None:
    """Raise Failure if the enclosing `locked` block runs during a drill or a rolling restart."""
    if (lock := _held.get()) is not None:
        lock.reject_recorded_holder()


@contextmanager
def kept_during_restart(nodes: Sequence[str]) -> Iterator[None]:
    """Keep the lock of the enclosing `locked` block while `nodes` restart and rejoin. Raises Failure.

    A claim disappears with its node, so another member holds a copy meanwhile. The copy cannot be renewed while this
    node is down, and no copy survives a restart of all nodes. The lock is therefore taken again afterwards.
    """
    if (lock := _held.get()) is None or local_node_name() not in nodes:
        yield
        return
    with suppress(ClientError):  # A node that has failed to start must still be restarted.
        lock.prepare_restart(nodes)
    yield
    _wait(lock.try_claim, lambda _: None)


def wait_until_free(notify: Callable[[str], None]) -> None:
    """Wait until no command holds the lock, before planning a drill or a rolling restart. Raises Failure."""
    if _is_running_member():
        _wait(ClusterLock("").holder, notify)


def hand_over(backend: Backend, purpose: str, record: Sequence[Request]) -> None:
    """Take the lock, and pass it to the CIB record that the requests write. Raises Failure."""
    with locked(purpose, lambda _: None, HANDOVER_WAIT_S):
        backend.apply(record)


def reject_unfinished(document: Document) -> None:
    """Raise Failure if the CIB has the record of a drill or of a rolling restart, even a stopped one."""
    if text := _recorded_holder(document, with_stopped=True):
        raise Failure(exit_codes.EXISTS, text)


def _recorded_holder(document: Document, *, with_stopped: bool) -> str:
    if (rolling := rolling_restart_record.read(document)) is not None and (with_stopped or not rolling.is_stopped):
        return rolling.remedy.after(f"{rolling.text}, and must finish or be aborted first")
    if (drill := running_drill_record.read(document)) is not None:
        return f"{drill.text} is in progress, started from {drill.origin}. Try again when the drill has finished"
    return ""


def _connect_locally() -> Client:
    return Client.connect(NodeDirectories.from_environment(), ANSWER_S)


def _is_running_member() -> bool:
    try:
        with _connect_locally() as client:
            return bool(client.state().members) and not is_remote_machine(NodeDirectories.from_environment().config)
    except ClientError:
        return False


def _wait(attempt: Callable[[], str], notify: Callable[[str], None]) -> None:
    announced = ""
    while holder := attempt():
        if holder != announced:
            notify(f"waiting for {holder}")
        announced = holder
        sleep_before_retry()


def sleep_before_retry() -> None:
    """Sleep before the next attempt to take the lock, for a random time so that competing processes do not collide
    again.
    """
    time.sleep(random.uniform(0.3, 1.5))


class ClusterLock:
    """One process's handle on the cluster-wide lock.

    Methods raise ClientError unless stated otherwise.
    """

    def __init__(
        self,
        purpose: str,
        connect: Callable[[], Client] = _connect_locally,
        clock: Callable[[], float] | None = None,
        wait_s: float = WAIT_S_MAX,
    ) -> None:
        """Create a handle on the lock without acquiring it.

        `purpose`, such as "the join of n3", is shown to users who wait for the lock.
        """
        self._purpose, self._connect, self._clock = purpose, connect, clock or time.monotonic
        self._name = PREFIX + os.urandom(6).hex()
        self._deadline = self._clock() + wait_s
        self._first_seen: dict[tuple[str, str], float] = {}
        self._is_claimed = self._may_change = False
        self._copy_on = ""
        self._released = threading.Event()
        self._renewer = threading.Thread(target=self._keep_renewing, daemon=True)

    def try_acquire(self) -> str:
        """Try to take the lock. Return an empty string on success, or else the `holder`."""
        # Read the record only while holding the claim. Until then, a run could still write one and take the lock.
        if not (holder := self.try_claim()):
            self.reject_recorded_holder()
        return holder

    def try_claim(self) -> str:
        """Like `try_acquire`, but ignore a running drill or rolling restart. No new one can begin during the claim."""
        if holder := self.holder():
            return holder
        # Set before the write, so that `release` also deletes a claim whose confirmation was lost.
        self._is_claimed = True
        self._write(f"0 {self._purpose}")
        # Two processes can both have found the lock free. Both may withdraw here, and then retry at random times.
        if competitor := self._other_claim():
            self._write(None)
            return competitor
        if not self._renewer.is_alive():
            self._renewer.start()
        return ""

    def prepare_restart(self, nodes: Sequence[str]) -> None:
        """Copy the claim to a member that is not among `nodes`, and allow a new wait for the lock."""
        self._deadline = self._clock() + WAIT_S_MAX
        with self._connect() as client:
            self._copy_on = next((name for name in client.state().members if name not in nodes), "")
        self.renew()

    def holder(self) -> str:
        """Describe the other command that holds the lock, or return "". Raises ClientError after too long a wait."""
        holder = self._other_claim()
        if holder and self._clock() > self._deadline:
            raise ClientError(exit_codes.TRY_AGAIN, f"{holder} is still in progress: try again when it has finished")
        return holder

    def reject_recorded_holder(self) -> None:
        """Raise ClientError during a drill or a rolling restart, which may take too long to wait for.

        Repairs must remain possible. A record therefore does not count if its run has stopped, or if the cluster has no
        quorum, without which the run can neither continue nor be aborted.
        """
        if self._may_change:  # A procedure that has begun its changes must be able to finish or undo them.
            return
        with self._connect() as client:
            document = Document.from_bytes(client.query(), "the CIB") if client.state().quorate else None
        if document is not None and (text := _recorded_holder(document, with_stopped=False)):
            raise ClientError(exit_codes.EXISTS, text)
        self._may_change = True

    def renew(self) -> None:
        """Change the claim, so that other processes do not treat it as abandoned.

        Raise ClientError if this process no longer holds the lock.
        """
        # Without this check, the write would restore a claim that another process has broken and taken over.
        self.verify()
        self._write(f"{self._clock():.0f} {self._purpose}")

    def verify(self) -> None:
        """Raise ClientError if this process no longer holds the lock.

        Another process may break the lock when this process or its node appears to be dead.
        """
        with self._connect() as client:
            is_missing = not client.attributes_in_memory(name=self._name).values
            # During a DC election or a join, a missing claim is not taken as proof that the lock was broken.
            if is_missing and client.state().all_joined:
                text = f"{self._purpose} was interrupted, and the cluster may have changed since: try again"
                raise ClientError(exit_codes.TRY_AGAIN, text)

    def release(self) -> None:
        """Release the lock. Errors are ignored, because a lock that is not released expires."""
        self._released.set()
        # A renewal in progress could otherwise write the claim again after its deletion.
        if self._renewer.is_alive():
            self._renewer.join()
        if self._is_claimed:
            with suppress(ClientError):
                self._write(None)

    def _keep_renewing(self) -> None:
        while not self._released.wait(RENEW_S):
            with suppress(ClientError):
                self.renew()

    def _write(self, value: str | None) -> None:
        with self._connect() as client:
            client.update_attribute(self._name, value, lifetime="reboot", private=True)
            if self._copy_on and self._copy_on in client.state().members:
                copy = value and f"{local_node_name()}@{value}"
                client.update_attribute(self._name, copy, node=self._copy_on, lifetime="reboot", private=True)

    def _other_claim(self) -> str:
        """Return what another process is doing, such as "the join of n3", if it holds or is acquiring the lock.

        Return "" if there is no such process. Abandoned lock entries are removed along the way.
        """
        holder, now = "", self._clock()
        with self._connect() as client:
            for node, name, value in client.attributes_in_memory().values:
                if not name.startswith(PREFIX) or name == self._name:
                    continue
                if now - self._first_seen.setdefault((name, value), now) < STALE_S:
                    stamp, _, purpose = value.partition(" ")
                    holder = f"{purpose} (started on {stamp.rpartition('@')[0] or node})"
                else:
                    client.update_attribute(name, None, node=node, lifetime="reboot", private=True)
        return holder
