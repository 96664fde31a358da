"""Operations of `ocf:pacemaker:remote`, which a controller carries out itself, and what their results tell the DC.

The news stands where an agent's output would. So it is kept and sent until it is recorded, like every result.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from lrmd.messages import AgentName, Finished, Operation
from pengine.graph import BUNDLE_HOST

CONNECTION = AgentName("ocf", "pacemaker", "remote")
CONNECTS = ("start", "migrate_from")


class News(Enum):
    """How it came that a member does not hold a connection any more, or never got it."""

    RELEASED = "released"
    """It was stopped, and the machine was told."""
    GIVEN_UP = "given-up"
    """It was stopped or has moved; nothing follows for the machine."""
    UNREACHED = "unreached"
    """No member reaches the machine."""
    ELSEWHERE = "elsewhere"
    """Other members reach it."""
    OWNED = "owned"
    """It answers, and has another owner."""
    STRANGER = "stranger"
    """It was never up, and what answers is no machine of this cluster."""


class Told(NamedTuple):
    """The news of a result."""

    news: News
    reached_by: tuple[str, ...] = ()

    def __str__(self) -> str:
        return " ".join((self.news.value, *self.reached_by))


_BY_WORD = {each.value: each for each in News}


def told_by(result: Finished) -> Told | None:
    """The news of a connection's result; None where it has none."""
    word, *members = result.output.split(" ")
    return Told(_BY_WORD[word], tuple(members)) if word in _BY_WORD else None


def is_of_guest(operation: Operation) -> bool:
    """Whether the machine runs in a resource, and so is reached from where that is."""
    return "CRM_meta_container" in operation.meta


def is_of_bundle(operation: Operation) -> bool:
    """Whether it is a bundle's connection, which needs no link: the host's executor runs the agents."""
    return BUNDLE_HOST in operation.meta
