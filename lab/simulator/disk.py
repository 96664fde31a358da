"""The stored state of a simulated node, and the effect of a power cut on it."""

from __future__ import annotations

from dataclasses import dataclass, field

from msgspec.structs import replace

from cib.document import Document
from cib.replica import Replica, ReplicaSettings
from cib.replication.version_history import CommitMark, HistoryPoint, start
from heartbeat.events import DurableState
from lrmd.events import NoteOperation, SavedHead, SavedResource, UnfinishedOperation
from stonith.power_off_times import PowerOffTimes


@dataclass
class SimulatedRunDirectory:
    """The executor's records in the run directory, which survive a process crash but not a power cut."""

    head: SavedHead | None = None
    resources: dict[str, SavedResource] = field(default_factory=dict)
    saved_at: dict[str, int] = field(default_factory=dict)
    """The time at which each resource's record was last written or deleted."""
    active_order: tuple[str, ...] = ()
    notes: dict[int, NoteOperation] = field(default_factory=dict)
    settled: list[UnfinishedOperation] = field(default_factory=list)


@dataclass
class Disk:
    """Durable state of one machine."""

    heartbeat: DurableState = field(default_factory=DurableState)
    run: SimulatedRunDirectory = field(default_factory=SimulatedRunDirectory)
    cib: tuple[bytes, HistoryPoint | None] = (b"", None)
    """cib.xml and its sidecar, as synced."""
    commit_mark: CommitMark | None = None
    power_off_times: dict[str, PowerOffTimes] = field(default_factory=dict)
    full: bool = False
    """Whether the controller's writes fail."""
    state_file_fails: bool = False
    """Whether the heartbeat daemon's writes fail. Together with `full`, this is a read-only disk."""
    slow: bool = False
    """Whether every fsync is slow."""
    hangs_until: int = 0
    """No fsync ends before this time."""

    def write_first_cib(self, content: bytes) -> None:
        """Install a cib.xml before the node's first start."""
        self.cib = (content, None)

    def make_replica(self, node: str, incarnation: int, *, large: bool) -> Replica:
        """Load the stored CIB into a replica for a new controller. See `Scenario.large` for `large`."""
        content, point = self.cib
        document = Document.from_bytes(content)
        if point is None:
            point = start(document.version, document.configuration_digest())
        settings = ReplicaSettings(node, incarnation)
        if large:
            # Half of the controllers run each request on a copy in the background. The others only validate the result
            # there.
            settings = replace(settings, apart_from=0, try_from=0 if incarnation % 2 else settings.try_from)
        return Replica(settings, document, point, kept=self.cib[1] is not None, commit_mark=self.commit_mark)

    def has_in_cib(self, name: str) -> bool:
        """Return whether the synced cib.xml contains an element with this id."""
        return f'id="{name}"'.encode() in self.cib[0]

    def power_cut(self) -> None:
        """Clear the run directory, as a power cut does. Synced data is kept."""
        self.run = SimulatedRunDirectory()
