"""Encodes why a remote node connection (`ocf:pacemaker:remote`) ended in the result of its operation.

The reason takes the place of an agent's output, so it reaches the DC as reliably as any other result.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from lrmd.messages import AgentName, Finished, Operation
from pengine.graph import BUNDLE_HOST

CONNECTION = AgentName("ocf", "pacemaker", "remote")
CONNECTS = ("start", "migrate_from")


class ConnectionEnd(Enum):
    """The reason why a member's connection to a remote node ended or could not be established."""

    RELEASED = "released"
    """The connection was stopped and the remote node was notified."""
    GIVEN_UP = "given-up"
    """The connection was stopped or migrated, with no consequence for the remote node."""
    UNREACHED = "unreached"
    """No member can reach the remote node."""
    ELSEWHERE = "elsewhere"
    """Only other members can reach the remote node."""
    OWNED = "owned"
    """The remote node is reachable but has another owner."""
    STRANGER = "stranger"
    """The node was not up, and the machine at its address does not belong to this cluster."""


class ConnectionOutcome(NamedTuple):
    """The reason why a connection ended, and the members that can still reach the remote node."""

    news: ConnectionEnd
    reached_by: tuple[str, ...] = ()

    def __str__(self) -> str:
        return " ".join((self.news.value, *self.reached_by))


_BY_WORD = {each.value: each for each in ConnectionEnd}


def connection_outcome(result: Finished) -> ConnectionOutcome | None:
    """Parse the reason why a connection ended from an operation result, or return None."""
    word, *members = result.output.split(" ")
    return ConnectionOutcome(_BY_WORD[word], tuple(members)) if word in _BY_WORD else None


def is_of_guest(operation: Operation) -> bool:
    """Return whether the connection leads to a guest node, which is reached from the host that runs it."""
    return "CRM_meta_container" in operation.meta


def is_of_bundle(operation: Operation) -> bool:
    """Return whether an operation is on a bundle's connection resource.

    Such a resource needs no network connection, because the host's executor runs the agents in the container.
    """
    return BUNDLE_HOST in operation.meta
