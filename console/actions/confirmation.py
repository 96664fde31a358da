"""The signed proof of what somebody was shown: nobody agrees to what he did not see."""

from __future__ import annotations

import base64
import binascii
import hmac
import secrets

import msgspec

from console.actions.kinds import Order
from console.actions.preview import Preview

VALID_S = 300
Version = tuple[int, int, int]


class Confirmation(msgspec.Struct, frozen=True):
    """Who was shown what an order interrupts. `until` in seconds since the epoch; `number` lets it count once."""

    user: str
    order: Order
    interrupts: tuple[str, ...]
    until: int
    number: str
    version: Version = (0, 0, 0)
    """Of the document that it was found out with; zeros: not known."""
    confirm: str = ""
    """What its user types when he agrees; empty: nothing."""
    is_unseen: bool = False
    """He did not want to wait for what follows."""
    promised: tuple[str, ...] = ()
    is_partial: bool = False
    """See `Preview`."""


class Signer:
    """Makes agreements that only it can make. They end with its process."""

    def __init__(self) -> None:
        self._key = secrets.token_bytes(32)

    def sign(self, user: str, shown: Preview, now: int, version: Version = (0, 0, 0)) -> str:
        """What the browser sends back when its user agrees."""
        number = secrets.token_urlsafe(9)
        agreement = Confirmation(
            user, shown.order, shown.interrupts, now + VALID_S, number, version, shown.confirm, shown.is_unseen,
            shown.promised, shown.is_partial,
        )  # fmt: skip
        content = msgspec.json.encode(agreement)
        return base64.urlsafe_b64encode(hmac.digest(self._key, content, "sha256") + content).decode()

    def read(self, text: str) -> Confirmation | None:
        """The agreement; None where it was not made here."""
        try:
            data = base64.b64decode(text, altchars=b"-_", validate=True)
        except (binascii.Error, ValueError):
            return None
        digest, content = data[:32], data[32:]
        if not hmac.compare_digest(digest, hmac.digest(self._key, content, "sha256")):
            return None
        return msgspec.json.decode(content, type=Confirmation)
