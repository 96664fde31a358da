"""The JSON messages between the shell and the simulator process of a random drill (`lab.drill`).

The simulator runs the cores of all daemons, which tools must not import, so it is a separate process. It receives all
its input in one `Request` and never contacts the cluster.
"""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from crmd.incidents.operation_timings import Timed

Kind = Literal["twice", "both fenced", "down", "unnoticed", "restless", "timeout", "order", "restart", "defect"]
KINDS: tuple[Kind, ...] = (
    "twice", "both fenced", "down", "unnoticed", "restless", "timeout", "order", "restart", "defect",
)  # fmt: skip
"""The kinds of finding, worst first."""


class Request(Struct, frozen=True):
    """A request to the simulator to run random failure simulations until `hours` hours have been simulated.

    The first run uses the random seed `seed`, and each further run uses the next number. There is always at least one
    run.
    """

    cib: bytes
    now: int
    """The current time, in seconds since the epoch."""
    seed: int
    hours: float = 0
    ha_cf: bytes = b""
    corosync_conf: str = ""
    operations: tuple[Timed, ...] = ()
    """Observed operation durations, in addition to those in the CIB status."""
    fencings_ms: dict[str, int] = {}
    """The duration of each node's last fencing, including delays."""


class Model(Struct, frozen=True, tag=True):
    """The simulator's first message, which describes the simulated cluster."""

    played: tuple[str, ...]
    """Descriptions of the settings that are simulated."""
    left_out: tuple[str, ...]
    """Descriptions of the features that are omitted or simplified."""


class Unplayable(Struct, frozen=True, tag=True):
    """The message by which the simulator reports that it cannot simulate the configuration.

    No other message is sent.
    """

    text: str


class Event(Struct, frozen=True):
    """One event in a simulated run."""

    at_ms: int
    """The time since the first fault."""
    text: str
    resource: str = ""
    is_fault: bool = False


class Finding(Struct, frozen=True):
    """A problem that occurred in the simulation. Findings with the same kind and cause are grouped."""

    kind: Kind
    cause: str
    subject: str
    """The affected service, resource or node."""
    text: str
    mends: tuple[str, ...] = ()
    chain: tuple[Event, ...] = ()
    """The events that led from a stable cluster to the problem, without those of unrelated resources."""


class Played(Struct, frozen=True, tag=True):
    """The result of one simulation run, which is determined by its random seed."""

    seed: int
    lasted_ms: int
    faults: tuple[str, ...]
    """The kind of each injected fault."""
    findings: tuple[Finding, ...]
    absent: dict[str, str]
    """For each service that failed to start before the first fault, the reason."""
    chains: tuple[tuple[Event, ...], ...] = ()
    """All events of the run. Included only if a single seed was requested."""


Answer = Model | Unplayable | Played
