"""The messages with which secrets are replicated.

They travel inside `InspectNode` and its reply.
"""

from __future__ import annotations

from collections.abc import Callable

import msgspec

from crmd.secret_sync.records import SecretKey
from ipc.transport.safe_decoding import msgpack_decoder

TOPIC = "secrets"


class TransferError(Exception):
    """Secrets could not be exchanged with a node. The message gives the reason."""


class Envelope(msgspec.Struct, frozen=True):
    """The sender's public key and any encrypted records, authenticated with the cluster key."""

    public_key: bytes
    box: bytes
    signature: bytes


class ExchangeSecrets(msgspec.Struct, frozen=True, tag=True):
    """Member to member: store the enclosed records if they are newer. Answered with MemberSecrets."""

    envelope: Envelope


class MemberSecrets(msgspec.Struct, frozen=True, tag=True):
    """All records that a member has on disk."""

    envelope: Envelope


class SyncSecrets(msgspec.Struct, frozen=True, tag=True):
    """Tool to local controller: update all members. Answered with SecretsOutcome."""


class CompareSecret(msgspec.Struct, frozen=True, tag=True):
    """Tool to local controller: compare a secret on all members, and change nothing. Answered with SecretsOutcome."""

    key: SecretKey


class SecretsOutcome(msgspec.Struct, frozen=True, tag=True):
    """The result for each of the other members. A node that is not listed is offline."""

    reached: dict[str, str]
    """By node, the difference that a comparison found, or an empty string."""
    failed: dict[str, str]
    """By node, the reason for the failure."""


class SecretsFailure(msgspec.Struct, frozen=True, tag=True):
    """The reply to any request that failed."""

    reason: str


SecretsMessage = ExchangeSecrets | MemberSecrets | SyncSecrets | CompareSecret | SecretsOutcome | SecretsFailure
_decode: Callable[[bytes], SecretsMessage] = msgpack_decoder(SecretsMessage)


def encode(message: SecretsMessage) -> bytes:
    return msgspec.msgpack.encode(message)


def decode(payload: bytes) -> SecretsMessage | None:
    """Return the message, or None for other data."""
    try:
        return _decode(payload)
    except msgspec.MsgspecError:
        return None
