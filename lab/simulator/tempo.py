"""How long things take in the simulator, each between two bounds in milliseconds."""

from __future__ import annotations

from dataclasses import dataclass, field

Range = tuple[int, int]


@dataclass
class Tempo:
    """What it is by default is as unsteady as real machines are; a test that plays a history makes it steady."""

    boot: Range = (10, 100)
    """Of the messaging layer."""
    executor_start: Range = (20, 150)
    controller_start: Range = (50, 300)
    socket: Range = (0, 2)
    """Between two processes of a node."""
    link: Range = (0, 3)
    """Between a member and a remote machine."""
    fsync: Range = (1, 60)
    """Of the controller's store."""
    schedule: Range = (5, 80)
    apart: Range = (1, 1500)
    """Work of the controller outside of its event loop."""
    agents: dict[str, Range] = field(
        default_factory=lambda: {"monitor": (5, 60), "start": (20, 800), "stop": (20, 800), "migrate_to": (300, 2500)}
    )
    """By action."""
    other_agents: Range = (5, 50)
    signal: Range = (0, 20)
    """Until an agent that is killed has ended."""
    event_us: int = 0
    """What each event costs the one processor of a machine, in microseconds."""


def steady() -> Tempo:
    """Everything takes the same short time whenever it is done."""
    none = (0, 0)
    return Tempo(none, none, none, none, (1, 1), (2, 2), (3, 3), (4, 4), {}, (10, 10), none)
