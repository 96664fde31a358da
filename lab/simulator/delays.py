"""The ranges of simulated delays, in milliseconds."""

from __future__ import annotations

from dataclasses import dataclass, field

Range = tuple[int, int]


@dataclass
class Tempo:
    """The minimum and maximum duration of each simulated activity. The defaults vary as on real machines."""

    boot: Range = (10, 100)
    """The startup time of the heartbeat daemon."""
    executor_start: Range = (20, 150)
    controller_start: Range = (50, 300)
    socket: Range = (0, 2)
    """The latency between two processes on a node."""
    link: Range = (0, 3)
    """The latency between a member and a remote node."""
    fsync: Range = (1, 60)
    """The time to write the CIB to disk."""
    schedule: Range = (5, 80)
    apart: Range = (1, 1500)
    """The duration of a controller's background job."""
    agents: dict[str, Range] = field(
        default_factory=lambda: {"monitor": (5, 60), "start": (20, 800), "stop": (20, 800), "migrate_to": (300, 2500)}
    )
    """The duration of each agent action."""
    other_agents: Range = (5, 50)
    signal: Range = (0, 20)
    """The time that a killed agent takes to exit."""
    event_us: int = 0
    """The time that each event occupies a machine's single CPU, in microseconds."""
    controller_keepalive: int = 1000
    """The interval at which a controller reports to its supervisor."""


def steady() -> Tempo:
    """Return fixed, short delays for scripted tests."""
    none = (0, 0)
    return Tempo(none, none, none, none, (1, 1), (2, 2), (3, 3), (4, 4), {}, (10, 10), none)
