"""The read-only interfaces through which invariant checkers and observers inspect simulated nodes."""

from __future__ import annotations

from typing import Protocol

from crmd.controller import Controller
from crmd.messages import ClusterState
from crmd.peer_messages import Term
from lab.simulator.disk import Disk


class ProcessView(Protocol):
    """A simulated daemon process."""

    name: str
    node: str
    alive: bool

    @property
    def stalled(self) -> bool: ...


class ControllerView(ProcessView, Protocol):
    """A simulated controller. `ControllerProcess` documents the members."""

    core: Controller
    store_until: int
    works_apart: int

    def term(self) -> Term: ...
    def generations(self) -> dict[str, int]: ...
    def last_seen(self, node: str) -> int: ...
    def private(self, node: str) -> dict[str, str]: ...


class NodeView(Protocol):
    """The power, disk and cluster state of a simulated node."""

    name: str
    powered: bool
    boots: int
    disk: Disk

    def controller_state(self) -> ClusterState | None: ...


class MachineView(NodeView, Protocol):
    """A simulated node together with its running daemons."""

    @property
    def messaging(self) -> ProcessView | None: ...
    @property
    def controller(self) -> ControllerView | None: ...
    @property
    def executor(self) -> ProcessView | None: ...
