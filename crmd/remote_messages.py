"""What a member and a remote machine tell each other over a link, which the member makes.

A link delivers in order, or ends. Its first message is `Knock`, `Claim`, `Trust` or `Inspect`. Orders and results are
those of members (`crmd.peer_messages`): the member that holds the connection only passes them on.
"""

from __future__ import annotations

from enum import IntEnum

import msgspec

from crmd.peer_messages import FromMachine, ToMachine

SILENCE_MIN_MS = 2000
"""Controllers have no real-time priority, and so get more time than a short deadtime."""
_TAKEOVER_MS = 6000
_OWN_STOP_MS = 20_000
"""What a machine has for its own stops where nothing fences, unless `stop-grace` is longer."""
REPLACED_MS = 10_000
"""After this time the messaging layer kills a controller that hangs."""
INSPECTION_S = 30
INSPECTION_BYTES_MAX = 256 * 1024


def silence_ms(deadtime_ms: int) -> int:
    """After how long either end counts the other as not heard. So long a machine is sought, too."""
    return max(deadtime_ms, SILENCE_MIN_MS)


def takeover_ms(deadtime_ms: int) -> int:
    """How long after a split the half with quorum may need to take a machine from the other."""
    return silence_ms(deadtime_ms) + _TAKEOVER_MS


def lease_ms(deadtime_ms: int) -> int:
    """Where nothing fences: how long a machine goes on without an owner.

    Enough for another member to come, or another controller in the place of one that stands still.
    """
    return max(silence_ms(deadtime_ms), REPLACED_MS) + takeover_ms(deadtime_ms)


def emptied_ms(deadtime_ms: int, stop_grace_ms: int) -> int:
    """Where nothing fences: how long after the loss of its owner a machine is counted on to run nothing."""
    return silence_ms(deadtime_ms) + lease_ms(deadtime_ms) + max(stop_grace_ms, _OWN_STOP_MS)


class Rank(IntEnum):
    """What a member's quorum is worth."""

    NONE = 0
    SHARED = 1
    """The other one of two nodes may have it as well."""
    MAJORITY = 2


class Standing(msgspec.Struct, frozen=True):
    """What speaks for a member."""

    member: str
    view: int
    """0: it is in none."""
    rank: Rank


class Knock(msgspec.Struct, frozen=True, tag=True):
    """Are you there? Answered with Here, except by a machine whose software is at its end. It changes nothing."""


class Claim(msgspec.Struct, frozen=True, tag=True):
    """Let me be your owner. Answered with RemoteState or Owned."""

    node: str
    """What the cluster calls the machine."""
    standing: Standing
    members: tuple[str, ...]
    """Those of its view."""
    silence_ms: int
    resumes: bool = False
    """No DC has ordered this: the member was the owner, and its link ended."""


class Beat(msgspec.Struct, frozen=True, tag=True):
    """The owner's sign of life, from the first RemoteState on. Answered with Here."""

    standing: Standing
    silence_ms: int
    lease_ms: int
    """Stop everything when no beat has renewed it for so long; 0: go on for ever."""
    renews: bool
    """The owner's part of the cluster may run resources."""
    in_maintenance: bool


class TellState(msgspec.Struct, frozen=True, tag=True):
    """There is another DC, or it has to know anew. Answered with RemoteState."""


class Ordered(msgspec.Struct, frozen=True, tag=True):
    """From the DC, which knows the RemoteState with this life and number. Dropped where there is a later one."""

    join: tuple[int, int]
    message: ToMachine


class Release(msgspec.Struct, frozen=True, tag=True):
    """The connection is stopped in good order: what still runs is meant to."""


class Here(msgspec.Struct, frozen=True, tag=True):
    """Answer to Knock and Beat."""


class Owned(msgspec.Struct, frozen=True, tag=True):
    """You are not the owner, or not any more. The link ends after it."""

    reason: str
    """Names the one that is."""


class ToolBytes(msgspec.Struct, frozen=True, tag=True):
    """A request of a tool on the machine, or an answer; no payload: its connection has ended. For the shells alone."""

    channel: int
    payload: bytes


class Secrets(msgspec.Struct, frozen=True, tag=True):
    """Values that are kept in files of the members, before an order that needs them. For the shells alone."""

    resource: str
    values: dict[str, str]


class Trust(msgspec.Struct, frozen=True, tag=True):
    """Take certificates of this authority for those of members. Answered with Trusted. For the shells alone."""

    authority: str
    """Its certificate, as PEM."""
    alone: bool
    """And of no other any more."""


class Trusted(msgspec.Struct, frozen=True, tag=True):
    """Answer to Trust. The link ends after it."""

    trouble: str = ""
    """Why it was not done."""


class Inspect(msgspec.Struct, frozen=True, tag=True):
    """Run a read-only program of `crmd.daemon.inspector`. Answered with Inspected.

    It is sent on a separate link, because an earlier version closes a link on which it receives this message.
    """

    topic: str
    question: bytes = b""


class Inspected(msgspec.Struct, frozen=True, tag=True):
    """The exit code and output of an inspection. The link ends after it."""

    code: int
    out: bytes = b""
    err: bytes = b""


MemberToMachine = Knock | Claim | Beat | TellState | Ordered | Release
MachineToMember = Here | Owned | FromMachine
