"""Transfers secrets between this controller and one other member."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import cached_property

from crmd.messages import ClientReply, ClientRequest, Failed, InspectNode, Output
from crmd.secret_sync.messages import (
    TOPIC,
    ExchangeSecrets,
    MemberSecrets,
    SecretsFailure,
    TransferError,
    decode,
    encode,
)
from crmd.secret_sync.records import Records, SecretRecord
from ipc.files.node_directories import NodeDirectories
lazy from crmd.secret_sync.encryption import SecretCipher
lazy from heartbeat.config.authkeys import AuthKeys, read_authkeys

REPLY_S = 15


class SecretTransport:
    """Reads and writes the secrets of other members. All methods raise TransferError."""

    def __init__(self, directories: NodeDirectories, ask: Callable[[ClientRequest], Awaitable[ClientReply]]) -> None:
        self._directories = directories
        self._ask = ask
        self._public_keys: dict[str, bytes] = {}
        self._keys: AuthKeys | None = None

    def replicates(self, node: str) -> bool:
        """Return whether the node is known to have a controller that replicates secrets."""
        return node in self._public_keys

    def load_keys(self) -> None:
        """Read authkeys, which may have been rotated. This blocks."""
        self._keys = read_authkeys(self._directories.config / "authkeys").keys or self._keys

    async def fetch(self, node: str) -> Records:
        """Return a member's records."""
        self._public_keys.pop(node, None)
        return await self.send(node, [])

    async def send(self, node: str, records: list[SecretRecord]) -> Records:
        """Store records on a member, and return the member's records. Sending any requires a successful `fetch`."""
        envelope = self._cipher.seal(self._cluster_keys, records, self._public_keys.get(node, b""))
        try:
            async with asyncio.timeout(REPLY_S):
                output = await self._ask(InspectNode(0, node, TOPIC, encode(ExchangeSecrets(envelope))))
        except TimeoutError:
            raise TransferError(f"no answer within {REPLY_S} s") from None
        if isinstance(output, Failed):
            raise TransferError(output.text)
        reply = decode(output.out) if isinstance(output, Output) else None
        if not isinstance(reply, MemberSecrets):
            raise TransferError(reply.reason if isinstance(reply, SecretsFailure) else "unexpected reply")
        received = self._cipher.open(self._cluster_keys, reply.envelope)
        self._public_keys[node] = reply.envelope.public_key
        return {record.key: record for record in received}

    async def serve(
        self, request: ExchangeSecrets, merge: Callable[[list[SecretRecord]], Awaitable[Records]]
    ) -> MemberSecrets:
        """Answer another member. `merge` stores the received records and returns all local records."""
        own = await merge(self._cipher.open(self._cluster_keys, request.envelope))
        return MemberSecrets(self._cipher.seal(self._cluster_keys, own.values(), request.envelope.public_key))

    @cached_property
    def _cipher(self) -> SecretCipher:
        return SecretCipher()

    @property
    def _cluster_keys(self) -> AuthKeys:
        if self._keys is None:
            raise TransferError("authkeys is invalid or unreadable; run 'heartbeat check' on each node")
        return self._keys
