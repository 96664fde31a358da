"""The base class of simulated machines, with the state and services that their processes use."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Protocol

from crmd.messages import ClusterState
from ipc.log.record import Note, render
from ipc.node_options import StartState
from lab.simulator.checks.suite import Invariants
from lab.simulator.delays import Tempo
from lab.simulator.disk import Disk
from lab.simulator.inspection import ProcessView
from lab.simulator.network import Network
from lab.simulator.observer import Observer
from lab.simulator.scenario import Scenario
from lab.simulator.world import BOOT_OFFSET_MS, World

COUNTED_NOTES: dict[str, str] = {
    "dc.elected": "elections",
    "transition.aborted": "aborted transitions",
    "order.stale": "refused stale orders",
    "order.refused": "refused orders",
    "transition.begins": "transitions",
    "self-stop.begin": "executors that gave up",
    "node.gives_up": "nodes that gave up",
    "operation.unknown": "operations without a result",
    "action.lost": "lost actions",
    "fence.failed": "failed fencings",
    "join.fetch": "CIBs taken from another node",
    "join.gone": "members that did not join",
    "node.paused": "lives ended by a pause",
    "node.dropped": "lives ended by the word of others",
    "node.stalled": "lives ended by a silent Corosync",
    "peer.silent": "members found silent",
    "view.renewed": "views ended for a message",
    "quorum.left_behind": "nodes left behind by a one-way cut",
    "schedule.failed": "workers that died",
    "view.round_failed": "failed rounds of agreement",
    "remote.sought": "lost links",
    "remote.rival": "splits that a remote machine showed",
    "machine.empties": "remote machines that stopped everything",
    "guest.down": "guests that were recovered",
    "cib.refused": "refused writes of a DC",
}
"""The coverage counter that each log event increments."""


class Environment(Protocol):
    """The objects that all machines of a simulated cluster share."""

    world: World
    scenario: Scenario
    tempo: Tempo
    network: Network
    invariants: Invariants
    observers: list[Observer]


class Host(ABC):
    """A machine as seen by its processes, agents and watchdog. `SimulatedMachine` implements it."""

    is_member = True

    def __init__(self, name: str, cluster: Environment) -> None:
        self.name = name
        self.cluster = cluster
        self.world = cluster.world
        self.disk = Disk()
        self.powered = False
        self.paused = False
        self.busy_until_us = 0
        self.cut_off = False
        """Whether fabric fencing has cut the running node off from the shared disks."""
        self.boots = 0
        self.booted_at = 0
        self.clock_error_ms = 0
        self.worker_deaths = 0
        """The number of upcoming scheduler runs in which the scheduler process crashes."""
        self.start_state: StartState = ""
        """The start state that the next controller or remote daemon reports."""
        self.action_limit: int | None = None
        self._pids = 0

    def next_pid(self) -> int:
        """Return a process id that this machine has never used."""
        self._pids += 1
        return self._pids

    def wall_seconds(self, at: int) -> int:
        """Convert a virtual time to this machine's wall clock time in seconds."""
        return (at + BOOT_OFFSET_MS + self.clock_error_ms) // 1000

    def note(self, process: ProcessView, note: Note) -> None:
        """Trace and count a core's log record."""
        self.world.trace(str(process), render(note))
        for observer in self.cluster.observers:
            observer.on_log(process, note)
        name = COUNTED_NOTES.get(note.event)
        if name is not None:
            self.world.reached[name] += 1

    @abstractmethod
    def reboot(self, reason: str) -> None:
        """Reset the machine."""

    @abstractmethod
    def child_ready(self, process: ProcessView) -> None:
        """Connect a new controller or executor to its supervisor, and the two to each other."""

    @abstractmethod
    def process_died(self, process: ProcessView, reason: str) -> None:
        """Clean up after a process has ended."""

    @abstractmethod
    def resource_changed(self, resource: str) -> None:
        """Notify the cluster that a resource has become active or inactive."""

    @abstractmethod
    def container_died(self, resource: str) -> None:
        """Notify the executor that a container has crashed."""

    @abstractmethod
    def view_number(self) -> int:
        """Return the number of the messaging layer's view, or 0 if it has none or does not answer."""

    @abstractmethod
    def controller_state(self) -> ClusterState | None:
        """Return the cluster state that the controller last published, if any."""
