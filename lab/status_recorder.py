"""Records membership and resource locations over time through one node's client API."""

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import zip_longest

from cib.document import Document
from cib.errors import CibError
from cib.patchset import Patch, apply_patch
from crmd.client import Client, ClientError
from crmd.messages import CibContent, ClusterState
from ipc.files.node_directories import NodeDirectories
from lab.probe import boottime_ms
from pengine.scheduler import schedule
from pengine.unpack import unpack

CHECK_S = 0.05


@dataclass(frozen=True, slots=True)
class StatusSample:
    """The cluster status at one time. `at` is in milliseconds of CLOCK_BOOTTIME."""

    at: int
    members: tuple[str, ...]
    idle: bool
    placements: dict[str, str] = field(default_factory=dict)
    """For each resource, the comma-separated nodes on which it is active."""


class StatusRecorder:
    """A thread that records a `StatusSample` at every change until it is closed."""

    def __init__(self, directories: Callable[[], NodeDirectories], check: Callable[[], None] = lambda: None) -> None:
        """Start recording.

        `directories` is called for each connection attempt, because a node's paths change when it reboots. `check` is
        called repeatedly during `wait`, and may raise an exception to end the wait.
        """
        self._check = check
        self._directories = directories
        self._samples: list[StatusSample] = []
        self._changed = threading.Condition()
        self._closing = threading.Event()
        self._thread = threading.Thread(target=self._watch, name="observer", daemon=True)
        self._thread.start()

    def samples(self) -> list[StatusSample]:
        """Return all samples so far, oldest first."""
        with self._changed:
            return list(self._samples)

    def wait(self, what: str, condition: Callable[[StatusSample], bool], since: int, timeout_s: float) -> StatusSample:
        """Wait for the first sample that was current at or after `since` and meets the condition.

        Raises TimeoutError.
        """
        deadline = time.monotonic() + timeout_s
        found: StatusSample | None = None
        while found is None and (left := deadline - time.monotonic()) > 0:
            self._check()
            with self._changed:
                found = self._changed.wait_for(lambda: self._find(condition, since), min(left, CHECK_S))
        if found is None:
            last = self._samples[-1] if self._samples else "nothing"
            raise TimeoutError(
                f"timed out after {timeout_s:.0f} s waiting for this condition: {what}; last status: {last}"
            )
        return found

    def _find(self, condition: Callable[[StatusSample], bool], since: int) -> StatusSample | None:
        for sight, following in zip_longest(self._samples, self._samples[1:]):
            in_force = sight.at >= since or following is None or following.at > since
            if in_force and condition(sight):
                return sight
        return None

    def close(self) -> None:
        """Stop recording. The thread exits when the node does."""
        self._closing.set()

    def _watch(self) -> None:
        while not self._closing.wait(0.02):
            try:
                with Client.connect(self._directories()) as client:
                    self._follow(client)
            except CibError, ClientError, OSError, RuntimeError, ValueError:
                # Reconnect: the node is off, its controller is restarting, or a patch was lost.
                continue

    def _follow(self, client: Client) -> None:
        document: Document | None = None
        state: ClusterState | None = None
        for event in client.watch():
            at = boottime_ms()
            if isinstance(event, CibContent):
                document = Document.from_bytes(event.xml)
            elif isinstance(event, ClusterState):
                state = event
            elif event.patch and document is not None:
                # An empty patch announces that the whole document follows.
                apply_patch(document, Patch.from_xml(event.patch))
            if document is not None and state is not None:
                self._add(StatusSample(at, state.members, state.idle, placements(document)))

    def _add(self, sight: StatusSample) -> None:
        if self._closing.is_set():
            return
        with self._changed:
            self._samples.append(sight)
            self._changed.notify_all()


def placements(document: Document) -> dict[str, str]:
    """Return the nodes on which each primitive is active according to the CIB status."""
    outcome = schedule(unpack(document.copy()), int(time.time()))
    return {name: ",".join(sorted(place.current)) for name, place in outcome.placements.items() if place.current}
