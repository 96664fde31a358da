"""Signed tokens that record which preview a user saw, so that a confirmation covers only those effects."""

from __future__ import annotations

import base64
import binascii
import hmac
import secrets

import msgspec

from manage.frontend.actions.approval import Approval
from manage.frontend.actions.definitions import Order
from manage.frontend.actions.preview import Preview

VALID_S = 300
Version = tuple[int, int, int]


class Confirmation(msgspec.Struct, frozen=True):
    """The content of a confirmation token: the user, the action and what its preview has shown.

    `until` is the expiry time in seconds since the epoch. `number` is a nonce that prevents the action from running
    twice.
    """

    user: str
    order: Order
    approval: Approval | None
    """None if the user chose to skip the preview."""
    until: int
    number: str
    version: Version = (0, 0, 0)
    """The CIB version on which the preview was based, or zeros if unknown."""
    confirm: str = ""
    """The text that the user must type to confirm. Empty if none is required."""
    promised: tuple[str, ...] = ()
    is_partial: bool = False
    """Whether an ACL limited the preview to part of the cluster."""


class Signer:
    """Signs and verifies confirmation tokens with a key that lasts as long as the process."""

    def __init__(self) -> None:
        self._key = secrets.token_bytes(32)

    def sign(self, user: str, shown: Preview, approval: Approval | None, now: int, version: Version = (0, 0, 0)) -> str:
        """Return the token that the browser sends back to confirm a previewed action."""
        number = secrets.token_urlsafe(9)
        agreement = Confirmation(
            user, shown.order, approval, now + VALID_S, number, version, shown.confirm, shown.promised, shown.is_partial
        )
        content = msgspec.json.encode(agreement)
        return base64.urlsafe_b64encode(hmac.digest(self._key, content, "sha256") + content).decode()

    def read(self, text: str) -> Confirmation | None:
        """Decode a token. Return None if this signer did not issue it."""
        try:
            data = base64.b64decode(text, altchars=b"-_", validate=True)
        except binascii.Error, ValueError:
            return None
        digest, content = data[:32], data[32:]
        if not hmac.compare_digest(digest, hmac.digest(self._key, content, "sha256")):
            return None
        return msgspec.json.decode(content, type=Confirmation)
