"""The state of a join invitation, which admits one node before it expires. It performs no I/O."""

from __future__ import annotations

import hmac
import math
from typing import Literal

Kind = Literal["member", "remote", "guest"]
"""The type of node that a machine is invited to become."""
TRIES = 5
"""The number of wrong secrets that cancels an invitation. Guessing is infeasible, but attempts should be noticed."""


class Invitation:
    """Tracks the validity and use of one join token.

    The token is consumed only when the node has become a member, so that an interrupted join can be repeated. Once a
    node has been announced to the members, the token is valid only for that node's name.
    """

    def __init__(self, secret: bytes, until: float, name: str = "", kind: Kind = "member") -> None:
        """Create an invitation to join the cluster.

        It expires at `until`, in seconds on the caller's clock. For a full cluster node, a non-empty `name` means that
        only the host of that name may use it. A remote or guest node is given `name` as its node name, whatever its
        host name.
        """
        self.kind = kind
        self._secret = secret
        self._until = until
        self._name = name if kind == "member" else ""
        self.remote_name = "" if kind == "member" else name
        self._tries = TRIES
        self._joining = ""
        """The name of the machine that is currently joining."""
        self.joined = ""
        """The node that has become a member."""

    def begin_attempt(self, secret: bytes, name: str, now: float) -> str:
        """Validate a join attempt. Return an empty string if it may proceed, or else the reason for rejecting it."""
        if not hmac.compare_digest(secret, self._secret):
            self._tries = max(0, self._tries - 1)
            return (
                "the token is wrong or belongs to another invitation. Run 'crm cluster add' on a member to "
                "get a new one"
            )
        if self.joined:
            return f"the token was already used by {self.joined}. Run 'crm cluster add' on a member to get a new one"
        if self.ended(now):
            return "the token is no longer valid. Run 'crm cluster add' on a member to get a new one"
        if self._joining:
            return f"{self._joining} is currently joining with this token. Try again when that attempt has ended"
        if self._name and name != self._name:
            return f"the token is for node {self._name}, but this machine is named {name}"
        self._joining = name
        return ""

    def admit(self) -> None:
        """Restrict the join token to the node that is now joining, so that no other machine can use it.

        Call this before the members are told about the node.
        """
        assert self._joining, "a node must be in the process of joining with this invitation"
        self._name = self._joining

    def end_attempt(self, is_member: bool) -> None:
        """Record the end of the current join attempt, and consume the token if it succeeded."""
        assert self._joining, "a node must be in the process of joining with this invitation"
        if is_member:
            self.joined = self._joining
        self._joining = ""

    def withdraw(self) -> None:
        """Withdraw the invitation, so that new join attempts are rejected. A join that is in progress may finish."""
        self._until = -math.inf

    def ended(self, now: float) -> str:
        """Return why the invitation has ended, or an empty string while it is valid or a join is in progress."""
        if self._joining:
            return ""
        if self.joined:
            return f"{self.joined} has joined"
        if not self._tries:
            return f"{TRIES} wrong tokens were received"
        return "it expired or was withdrawn" if now >= self._until else ""
