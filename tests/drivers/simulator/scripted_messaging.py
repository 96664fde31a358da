"""A scripted messaging layer, which installs the views that a test dictates without any agreement protocol.

It lets a test control the order and exact timing of the events that crmd and lrmd receive.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from heartbeat.events import ControllerSaid
from heartbeat.file_changes import ReloadResult, TakeFiles
from heartbeat.messages import (
    NO_QUORUM,
    ClusterSettings,
    Delivered,
    KnownDown,
    Member,
    NodeList,
    PeerProcess,
    PeerState,
    Quorum,
    Reset,
    StopReady,
    StopRequested,
    Transmit,
    View,
    ViewInstalled,
    ViewLost,
    Welcome,
)
from heartbeat.supervision.events import ChildAttached, ProcessExited
from heartbeat.views.departed_nodes import Departed
from ipc.supervision import ViewState
from ipc.time_units import Milliseconds
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.supervisor import SimulatedSupervisor

MESSAGE_MS = 1


class Script(Protocol):
    """The cluster-wide decisions that a test makes in place of the membership protocol. `Stage` implements them."""

    voters: tuple[str, ...]
    settings: ClusterSettings
    quorum_of: Callable[[tuple[str, ...]], Quorum]
    take_files: Callable[[str, TakeFiles], ReloadResult] | None

    def next_generation(self, name: str) -> int: ...
    def transmit(self, sender: str, to: tuple[str, ...], message: Transmit) -> None: ...
    def tell_peers(self, name: str, state: PeerState) -> None: ...
    def peer_state(self, name: str) -> PeerState: ...
    def votes(self, name: str, nodes: tuple[str, ...]) -> None: ...
    def leaves(self, name: str, leave: tuple[str, ...]) -> None: ...
    def log(self, text: str) -> None: ...


class ScriptedMessaging(SimulatedSupervisor):
    """A scripted replacement for the heartbeat daemon."""

    machine: SimulatedMachine

    def __init__(self, machine: SimulatedMachine, stage: Script) -> None:
        super().__init__(machine)
        self._stage = stage
        self.view: View | None = None
        self.generation = stage.next_generation(machine.name)
        self.restart_ms: int | None = 200
        """The delay before a dead controller is restarted, or None to leave it dead."""
        self._departed = Departed()
        self._held: list[tuple[str, Transmit]] = []
        """Messages from a view that this node has not installed yet."""

    def boot(self) -> None:
        """Start the executor and the controller immediately."""
        self.start_child("lrmd")
        self.start_child("crmd")

    # Events from the test

    def install(self, view: View, quorum: Quorum, left: tuple[str, ...], lost: tuple[str, ...]) -> None:
        """Install a view, unless the node is not a member of it or has a newer one."""
        if Member(self.machine.name, self.generation) not in view.members:
            return
        if self.view is not None and self.view.number >= view.number:
            return
        self.view = view
        self.machine.cluster.invariants.membership.installed(self.machine.name, view)
        self._departed.installed(view, left, lost, Milliseconds(self.world.now))
        self._send_view_to_executor()
        self.tell("crmd", ViewInstalled(view, quorum, left, lost, Milliseconds(self.world.now)))
        held, self._held = self._held, []
        for sender, message in held:
            self.deliver(sender, message)

    def view_number(self) -> int:
        """Return the number of the current view, or 0."""
        return 0 if self.view is None else self.view.number

    def lose_view(self) -> None:
        """Drop the current view and begin a new incarnation."""
        self.view = None
        self._departed.forget()
        self.generation = self._stage.next_generation(self.machine.name)
        self._send_view_to_executor()
        self.tell("crmd", ViewLost("test"))

    def ask_to_stop(self) -> None:
        """Ask the controller to shut down, as `heartbeat stop` does."""
        self.tell("crmd", StopRequested("test"))

    def deliver(self, sender: str, message: Transmit) -> None:
        """Deliver a message from another node's controller."""
        current = self.view.number if self.view is not None else 0
        if current < message.view:
            self._held.append((sender, message))
        elif current == message.view and self.view is not None:
            member = next((each for each in self.view.members if each.name == sender), None)
            if member is not None:
                self.tell("crmd", Delivered(member, message.view, message.payload))

    def peer_changed(self, name: str, state: PeerState) -> None:
        """Report that another node's controller has died or restarted."""
        if self.view is not None and name in self.view.names:
            self.tell("crmd", PeerProcess(name, state))

    # Events from the child processes

    def dispatch(self, event: object) -> None:
        """Handle an event from a child process in place of the real core."""
        match event:
            case ChildAttached("lrmd"):
                self._send_view_to_executor()
            case ChildAttached("crmd"):
                self._welcome()
            case ProcessExited("crmd"):
                self._stage.tell_peers(self.machine.name, "restarting")
                if self.restart_ms is not None:
                    self.later(self.restart_ms, self.restart_controller)
            case ControllerSaid(message):
                self._handle_controller_message(message)

    def restart_controller(self) -> None:
        """Start crmd if it is not running."""
        if self.machine.controller is None:
            self.start_child("crmd")
            self._stage.tell_peers(self.machine.name, "up")

    def _handle_controller_message(self, message: object) -> None:
        match message:
            case Transmit():
                if self.view is not None and message.view == self.view.number:
                    others = tuple(name for name in self.view.names if name != self.machine.name)
                    self._stage.transmit(self.machine.name, message.to or others, message)
            case StopReady(leave):
                self._stage.leaves(self.machine.name, leave)
            case NodeList(nodes):
                self._stage.votes(self.machine.name, nodes)
            case KnownDown(node, generation):
                self._departed.fenced(node, generation, self.view)
            case TakeFiles():
                if self._stage.take_files is not None:
                    self.tell("crmd", self._stage.take_files(self.machine.name, message))
            case Reset(reason):
                self._stage.log(f"{self.machine.name} reset: {reason}")

    def _send_view_to_executor(self) -> None:
        self.tell("lrmd", ViewState(self.view.number if self.view is not None else 0, self.generation))

    def _welcome(self) -> None:
        names = self.view.names if self.view is not None else ()
        quorum = self._stage.quorum_of(names) if self.view is not None else NO_QUORUM
        peers = tuple((name, self._stage.peer_state(name)) for name in names)
        voters, settings, down = self._stage.voters, self._stage.settings, self._departed.known_down(self.view)
        lost, lost_at = self._departed.lost(self.view)
        welcome = Welcome(
            self.machine.name,
            self.generation,
            voters,
            settings,
            self.view,
            quorum,
            peers,
            down,
            takes_files=True,
            lost=lost,
            lost_at=lost_at,
        )
        self.tell("crmd", welcome)
