"""Who may come in with a token: one node, once, within its time. Pure."""

from __future__ import annotations

import hmac
import math
from typing import Literal

Kind = Literal["member", "remote", "guest"]
"""What a machine is invited to become."""
TRIES = 5
"""So many wrong secrets end an invitation. None is guessed in a million years; whoever tries is to be seen."""


class Invitation:
    """One token, from its making to its end.

    The secret counts as used when the node is a member, not when it is shown: a join that was interrupted can be begun
    again. But from the first moment at which the members learned of a node, no other name may come with it.
    """

    def __init__(self, secret: bytes, until: float, name: str = "", kind: Kind = "member") -> None:
        """`name`: the only node that may come; empty: any. `until`: the last moment, in seconds of any clock.

        A machine that only runs services is given the name, whatever it calls itself.
        """
        self.kind = kind
        self._secret = secret
        self._until = until
        self._name = name if kind == "member" else ""
        self.remote_name = "" if kind == "member" else name
        self._tries = TRIES
        self._inside = ""
        """Who is being let in at the moment."""
        self.joined = ""
        """The node that has become a member."""

    def knock(self, secret: bytes, name: str, now: float) -> str:
        """Somebody shows a secret: empty where he may come in, else the reason that he is told."""
        if not hmac.compare_digest(secret, self._secret):
            self._tries = max(0, self._tries - 1)
            return "the token is wrong, or was for another invitation: 'crm cluster add' makes a new one"
        if self.joined:
            return f"the token was used by {self.joined}: 'crm cluster add' makes a new one"
        if self.ended(now):
            return "the token is no more valid: 'crm cluster add' makes a new one"
        if self._inside:
            return f"{self._inside} is joining with this token at the moment: try again when that is over"
        if self._name and name != self._name:
            return f"the token is for the node {self._name}, and this machine is called {name}"
        self._inside = name
        return ""

    def admit(self) -> None:
        """The members are about to learn of the node that is inside."""
        assert self._inside, "somebody is inside"
        self._name = self._inside

    def left(self, is_member: bool) -> None:
        """The node that was inside is gone, or is done."""
        assert self._inside, "somebody was inside"
        if is_member:
            self.joined = self._inside
        self._inside = ""

    def withdraw(self) -> None:
        """Nobody is to come any more; who is inside may go on."""
        self._until = -math.inf

    def ended(self, now: float) -> str:
        """Why nobody can come in any more; empty while somebody can, or is inside."""
        if self._inside:
            return ""
        if self.joined:
            return f"{self.joined} has joined"
        if not self._tries:
            return f"{TRIES} wrong tokens were shown"
        return "its time is over" if now >= self._until else ""
