"""The protocol between the web process and the privileged process. Each request and reply is one datagram."""

from __future__ import annotations

from typing import Literal

import msgspec

BYTES_MAX = 16 * 1024
"""The maximum size of a message."""


class Enter(msgspec.Struct, frozen=True, tag=True):
    """A request to log in with a one-time code. The reply is LoggedIn or Refused."""

    id: int
    word: str
    address: str
    """The client address, used for logging and rate limiting."""
    looks_only: bool = False
    """Whether the session starts in read-only mode."""


class LogIn(msgspec.Struct, frozen=True, tag=True):
    """A request to log in with a password. The reply is LoggedIn or Refused."""

    id: int
    user: str
    password: str
    address: str
    looks_only: bool = False
    """Whether the session starts in read-only mode."""


class UseToken(msgspec.Struct, frozen=True, tag=True):
    """A request to log in with an API token. The reply is LoggedIn or Refused."""

    id: int
    secret: str
    address: str


class Switch(msgspec.Struct, frozen=True, tag=True):
    """A request to turn read-only mode on or off. The reply is LoggedIn or Refused."""

    id: int
    token: str
    looks_only: bool


class Check(msgspec.Struct, frozen=True, tag=True):
    """A request to validate a session. The reply is LoggedIn or Refused."""

    id: int
    token: str


class LogOut(msgspec.Struct, frozen=True, tag=True):
    """A request to log out.

    A successful logout is answered with `Refused`, the usual reply for a session that is no longer valid.
    """

    id: int
    token: str


class Connect(msgspec.Struct, frozen=True, tag=True):
    """A request for a controller connection as the session's user. The reply is Connected or Refused."""

    id: int
    token: str
    address: str


class Read(msgspec.Struct, frozen=True, tag=True):
    """A request to open a root-only file. The reply is Opened or Refused.

    `RootFiles.open` defines `kind` and `name`.
    """

    id: int
    token: str
    kind: str
    name: str


class ReadAuthority(msgspec.Struct, frozen=True, tag=True):
    """A request for the public CA certificate that authenticates other consoles. The reply is Opened or Refused."""

    id: int


class AskName(msgspec.Struct, frozen=True, tag=True):
    """A request for the cluster name to show on the login page. The reply is Named."""

    id: int


class AskRegister(msgspec.Struct, frozen=True, tag=True):
    """A request for the users and sessions. The reply is Opened, with an `AccessRegister` as JSON, or Refused."""

    id: int
    token: str


class End(msgspec.Struct, frozen=True, tag=True):
    """A request to revoke a session or API token. The reply is Ended or Refused."""

    id: int
    token: str
    kind: Literal["session", "token"]
    name: str


FENCING = "fencing"
"""The wizard whose values are the passwords of its new devices, with keys of the form `DEVICE/PARAMETER`."""


class PrepareWizard(msgspec.Struct, frozen=True, tag=True):
    """A request to run a wizard's checks and store its secrets. The reply is Opened, with JSON, or Refused."""

    id: int
    token: str
    wizard: str
    values: dict[str, str]


class LoggedIn(msgspec.Struct, frozen=True, tag=True):
    """The reply that describes a valid session."""

    id: int
    user: str
    token: str = ""
    """The new session cookie. Empty if the current one remains in use."""
    at: int = 1
    """The time of authentication in seconds since the epoch."""
    looks_only: bool = False
    """Whether the session is read-only."""
    is_program: bool = False
    """Whether the session began with an API token."""
    session: str = ""
    """The session ID, which stays the same across renewals and is not a credential."""
    is_limited: bool = False
    """Whether ACLs apply to the user's account even without `enable-acl`."""


class Connected(msgspec.Struct, frozen=True, tag=True):
    """The reply that carries a connected controller socket."""

    id: int


class Opened(msgspec.Struct, frozen=True, tag=True):
    """The reply that carries a read-only file descriptor."""

    id: int


class Ended(msgspec.Struct, frozen=True, tag=True):
    """The reply that confirms a revocation."""

    id: int


class Named(msgspec.Struct, frozen=True, tag=True):
    """The reply with the cluster name, which is empty if it is unknown or not set."""

    id: int
    cluster: str


class Refused(msgspec.Struct, frozen=True, tag=True):
    """The reply that rejects a request, with the reason."""

    id: int
    text: str
    reason: Literal["login", "ended", "wait", "cluster", "rights", "missing"] = "login"
    """One of login (not authenticated), ended (revoked), wait (rate limited), cluster (controller unavailable), rights
    (permission denied) and missing (not found).
    """
    wait_s: int = 0
    """The number of seconds to wait before retrying."""


Question = (
    Enter
    | LogIn
    | UseToken
    | Switch
    | Check
    | LogOut
    | Connect
    | Read
    | ReadAuthority
    | AskName
    | AskRegister
    | End
    | PrepareWizard
)
Answer = LoggedIn | Connected | Opened | Ended | Named | Refused
