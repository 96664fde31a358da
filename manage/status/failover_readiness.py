"""The failover readiness of a service, as the health check computes it and every interface shows it."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from manage.common.suggested_fix import Remedy

FailoverState = Literal["ready", "not-checked", "blocked", "pinned"]
FAILOVER_STATES: tuple[FailoverState, ...] = ("ready", "not-checked", "blocked", "pinned")
Effect = Literal["blocks", "warns", "not-checked"]


class FailoverReason(Struct, frozen=True):
    """A problem that affects a takeover by some nodes, or a requirement that could not be checked there."""

    effect: Effect
    """With `warns`, the nodes could take over now, but they or their instances could not start again."""
    kind: str
    """A stable identifier of the requirement, such as `program`, `certificate` or `fencing`."""
    text: str
    resource: str = ""
    """The primitive that has the requirement. Empty if the reason applies to the whole service."""
    remedy: Remedy | None = None
    nodes: tuple[str, ...] = ()


class ServiceFailover(Struct, frozen=True):
    """The nodes that could take over a running service, and why the others could not.

    Nodes that the configuration excludes deliberately are not listed. A bundle's nodes are the hosts of its containers.
    """

    service: str
    state: FailoverState
    """The best result of any other node, or `pinned` if the configuration allows no other node."""
    active: tuple[str, ...]
    """The nodes that provide the service now."""
    ready: tuple[str, ...] = ()
    """The nodes that passed every check, or that already provide the service as well."""
    not_checked: tuple[str, ...] = ()
    """The nodes without a known obstacle on which some requirement could not be checked."""
    blocked: tuple[str, ...] = ()
    """The nodes that could not take over."""
    reasons: tuple[FailoverReason, ...] = ()
