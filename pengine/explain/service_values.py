"""What is said of a service, as values: `pengine.explain.services` makes them."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

State = Literal["runs", "troubled", "changing", "waits", "down", "unknown", "off"]
"""It runs; runs, with something wrong; is being started, moved, restarted or stopped; waits for a fencing, a ticket or
quorum; is down and needs somebody; nobody knows; is stopped on request."""
STATES: tuple[State, ...] = ("runs", "troubled", "changing", "waits", "down", "unknown", "off")

_TIMED_OUT, _NOT_RUNNING = 2, 7


class ServicePart(Struct, frozen=True, array_like=True):
    """A primitive that a service needs, with the nodes where it is as the service needs it."""

    name: str
    nodes: tuple[str, ...]
    promoted: bool
    """It is needed in that role."""
    single: bool
    """It must not run twice."""
    interval_ms: int
    """Between two looks at it; 0: it is not watched."""
    containers: tuple[str, ...] = ()
    """For a bundle without a primitive, whose id is `name`: its containers. Any one of them serves the part."""

    @property
    def primitives(self) -> tuple[str, ...]:
        """The names under which the operations of this part are recorded."""
        return self.containers or (self.name,)


class Service(Struct, frozen=True):
    """One service. It is served where each of its parts is somewhere. Times are seconds since the epoch."""

    name: str
    state: State
    is_served: bool
    """As far as the cluster knows; never where nobody knows."""
    text: str
    """What follows its name in a sentence: `is down, and is being started on n2`."""
    resources: tuple[str, ...]
    """The outermost ones that it is made of."""
    parts: tuple[ServicePart, ...] = ()
    cause: str = ""
    """Why it is not plainly running, as far as the status tells."""
    since: int = 0
    """Since when it is not served; 0: it is, or that is not known."""
    well_at: int = 0
    """When its monitors had all found it well, at the earliest; 0: not known."""
    targets: tuple[str, ...] = ()
    """Where it is being brought up."""
    awaited: tuple[str, ...] = ()
    """The nodes whose fencing it waits for."""
    is_found_down: bool = False
    """Agents have said that a part of it runs nowhere. Without that it may serve although it does not count as served:
    its stop is under way, its node is lost, or nobody has looked yet."""
    connecting: tuple[str, ...] = ()
    """The remote nodes whose connection it waits for."""

    @property
    def nodes(self) -> tuple[str, ...]:
        """Where it is served."""
        return tuple(dict.fromkeys(node for part in self.parts for node in part.nodes)) if self.is_served else ()


def failure_words(reason: str, rc: int, status: int) -> str:
    """Return why an operation failed: in the words of its agent, where it had any."""
    if reason:
        return reason
    if status == _TIMED_OUT:
        return "it did not end in time"
    return "it does not run" if rc == _NOT_RUNNING else f"exit code {rc}"
