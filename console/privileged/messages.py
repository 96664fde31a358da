"""What the process without rights asks the privileged process, and what it is told: one datagram each way."""

from __future__ import annotations

from typing import Literal

import msgspec

BYTES_MAX = 16 * 1024
"""Of one message."""


class Enter(msgspec.Struct, frozen=True, tag=True):
    """Somebody has the word of a one-time address. Answered with LoggedIn or Refused."""

    id: int
    word: str
    address: str
    """Of the browser; for the log, and to slow down who guesses."""
    looks_only: bool = False
    """How the session begins."""


class LogIn(msgspec.Struct, frozen=True, tag=True):
    """Somebody has a password. Answered with LoggedIn or Refused."""

    id: int
    user: str
    password: str
    address: str
    looks_only: bool = False
    """How the session begins."""


class UseToken(msgspec.Struct, frozen=True, tag=True):
    """A program has a token. Answered with LoggedIn or Refused."""

    id: int
    secret: str
    address: str


class Switch(msgspec.Struct, frozen=True, tag=True):
    """Somebody puts orders out of his reach, or takes that back. Answered with LoggedIn or Refused."""

    id: int
    token: str
    looks_only: bool


class Check(msgspec.Struct, frozen=True, tag=True):
    """Whether a session holds. Answered with LoggedIn or Refused."""

    id: int
    token: str


class LogOut(msgspec.Struct, frozen=True, tag=True):
    """A session is to hold no more. Answered with Refused."""

    id: int
    token: str


class Connect(msgspec.Struct, frozen=True, tag=True):
    """A connection to the controller that acts for whose session it is. Answered with Connected or Refused."""

    id: int
    token: str
    address: str


class Read(msgspec.Struct, frozen=True, tag=True):
    """What only root may read of this node, for whose session it is. Answered with Opened or Refused.

    `kind` and `name`: see `root_files`.
    """

    id: int
    token: str
    kind: str
    name: str


class ReadAuthority(msgspec.Struct, frozen=True, tag=True):
    """The certificate by which the consoles of other nodes are known. It is public. Answered with Opened or Refused."""

    id: int


class AskName(msgspec.Struct, frozen=True, tag=True):
    """What the cluster is called, for the page on which people log in. Answered with Named."""

    id: int


class AskRegister(msgspec.Struct, frozen=True, tag=True):
    """Who can get in, and who is in. Answered with Opened, of a `register.AccessRegister` as JSON, or Refused."""

    id: int
    token: str


class End(msgspec.Struct, frozen=True, tag=True):
    """A session or a token is to hold no more. Answered with Ended or Refused."""

    id: int
    token: str
    kind: Literal["session", "token"]
    name: str


class LoggedIn(msgspec.Struct, frozen=True, tag=True):
    """A session that holds."""

    id: int
    user: str
    token: str = ""
    """What the browser is to keep from now on; empty: what it has."""
    at: int = 1
    """When the password or the word was given, in seconds since the epoch."""
    looks_only: bool = False
    """It gives no orders."""
    is_program: bool = False
    """It came by a token."""
    session: str = ""
    """Its name, the same for as long as it lasts, and of no use to get in."""


class Connected(msgspec.Struct, frozen=True, tag=True):
    """The connected socket comes with it."""

    id: int


class Opened(msgspec.Struct, frozen=True, tag=True):
    """A descriptor for reading comes with it."""

    id: int


class Ended(msgspec.Struct, frozen=True, tag=True):
    """It does not hold any more."""

    id: int


class Named(msgspec.Struct, frozen=True, tag=True):
    """As cluster-name says it; empty: it has none, or has not told it."""

    id: int
    cluster: str


class Refused(msgspec.Struct, frozen=True, tag=True):
    """It is not so, and why."""

    id: int
    text: str
    reason: Literal["login", "ended", "wait", "cluster", "rights", "missing"] = "login"
    """One has to log in, was logged out, has to wait first, the cluster does not answer, the user may not, or it is not
    there."""
    wait_s: int = 0
    """After so long it can be tried again."""


Question = (
    Enter | LogIn | UseToken | Switch | Check | LogOut | Connect | Read | ReadAuthority | AskName | AskRegister | End
)
Answer = LoggedIn | Connected | Opened | Ended | Named | Refused
