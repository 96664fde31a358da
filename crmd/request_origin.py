"""Describes the origin of a client request for the log and the history. It is never used for authorisation."""

from __future__ import annotations

import re
from dataclasses import dataclass

LOCAL = "crmd.socket"
REMOTE = "remote port"
UNKNOWN_PROGRAM = "tool"
NAME_MAX = 64
_NO_PART_OF_A_NAME = re.compile(r"[^\w.+@:-]")


@dataclass(frozen=True, slots=True)
class Requester:
    """The program and user that sent a request."""

    user: str
    """The account that connected locally or logged in remotely."""
    uid: int
    """The client's user ID, or -1 for a remote client."""
    program: str = UNKNOWN_PROGRAM
    pid: int = 0
    """The client's process ID, or 0 if the client is remote or outside the controller's PID namespace."""
    address: str = ""
    """The network address of a remote client."""
    acts_for: str = ""
    """The user whose permissions apply, if the account asked to act as another user."""

    @property
    def is_local(self) -> bool:
        """Whether the client runs on this node."""
        return self.uid >= 0

    def describe(self, node: str) -> str:
        """Return a description of the client, such as `stonith_admin.1234 (root on node1)`."""
        program = f"{self.program}.{self.pid}" if self.pid else self.program
        user = f"{self.user} for {self.acts_for}" if self.acts_for else self.user
        where = "on" if self.is_local else f"from {self.address or 'another machine'} via"
        return f"{program} ({user} {where} {node or 'this node'})"

    @property
    def fields(self) -> dict[str, str | int | bool]:
        """The client's identity as structured log fields."""
        told: dict[str, str | int | bool] = {"user": self.user, "door": LOCAL if self.is_local else REMOTE}
        if self.is_local:
            told |= {"uid": self.uid, "pid": self.pid}
        else:
            told["address"] = self.address
        if self.acts_for:
            told["acts_for"] = self.acts_for
        return told | {"program": self.program}


def program_name(text: str) -> str:
    """Sanitise a client's program name into a single word that is safe for the log and the CIB."""
    return _NO_PART_OF_A_NAME.sub("_", text[:NAME_MAX]) or UNKNOWN_PROGRAM


def one_line(text: str, longest: int = 200) -> str:
    """Truncate untrusted text and escape its unprintable characters, for use in the log and in XML."""
    shown = "".join(
        letter if letter.isprintable() else letter.encode("unicode_escape", "backslashreplace").decode()
        for letter in text[:longest]
    )
    return shown if len(text) <= longest else f"{shown}…"
