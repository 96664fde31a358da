"""Transfers secrets between this controller and one other member."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable
from functools import cached_property
from typing import TYPE_CHECKING

from crmd.messages import ClientReply, ClientRequest, Failed, InspectNode, Output, ReadOutput, RunCommand
from crmd.secret_sync import shell_transfer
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
from heartbeat.client import ask_status
from heartbeat.messages import why_no_commands
from ipc.access.secret_files import secrets_directory
from ipc.files.node_directories import NodeDirectories

if TYPE_CHECKING:
    from crmd.secret_sync.encryption import SecretCipher
    from heartbeat.config.authkeys import AuthKeys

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
        from heartbeat.config.authkeys import read_authkeys  # noqa: PLC0415 - see `_cipher`

        self._keys = read_authkeys(self._directories.config / "authkeys").keys or self._keys

    async def fetch(self, node: str) -> Records:
        """Return a member's records."""
        self._public_keys.pop(node, None)
        records = await self._exchange(node, [])
        if records is not None:
            return records
        output = await self._run(node, shell_transfer.read_command(secrets_directory(self._directories)), b"")
        return shell_transfer.parse_output(output.decode(errors="replace"))

    async def send(self, node: str, records: list[SecretRecord]) -> None:
        """Store records on a member, after `fetch` has succeeded for that member."""
        if not self.replicates(node) or await self._exchange(node, records) is None:
            for record in records:
                await self._run(node, *shell_transfer.write_command(secrets_directory(self._directories), record))

    async def serve(
        self, request: ExchangeSecrets, merge: Callable[[list[SecretRecord]], Awaitable[Records]]
    ) -> MemberSecrets:
        """Answer another member. `merge` stores the received records and returns all local records."""
        own = await merge(self._cipher.open(self._cluster_keys, request.envelope))
        return MemberSecrets(self._cipher.seal(self._cluster_keys, own.values(), request.envelope.public_key))

    @cached_property
    def _cipher(self) -> SecretCipher:
        # Imported on demand, because many clusters have no secrets.
        from crmd.secret_sync.encryption import SecretCipher  # noqa: PLC0415

        return SecretCipher()

    @property
    def _cluster_keys(self) -> AuthKeys:
        if self._keys is None:
            raise TransferError("authkeys is invalid or unreadable; run 'heartbeat check' on each node")
        return self._keys

    async def _exchange(self, node: str, records: list[SecretRecord]) -> Records | None:
        """Send records and return the member's records, or None if the member runs an earlier release."""
        envelope = self._cipher.seal(self._cluster_keys, records, self._public_keys.get(node, b""))
        reply = decode((await self._output(InspectNode(0, node, TOPIC, encode(ExchangeSecrets(envelope))))).out)
        if isinstance(reply, SecretsFailure):
            raise TransferError(reply.reason)
        if not isinstance(reply, MemberSecrets):
            return None
        received = self._cipher.open(self._cluster_keys, reply.envelope)
        self._public_keys[node] = reply.envelope.public_key
        return {record.key: record for record in received}

    async def _run(self, node: str, words: tuple[str, ...], given: bytes) -> bytes:
        if refusal := why_no_commands(await ask_status(self._directories)):
            raise TransferError(f"the node runs an earlier release, and {refusal}")
        key = int.from_bytes(os.urandom(7))
        piece = await self._output(RunCommand(0, node, key, words, given, REPLY_S * 1000))
        output = piece.out
        while piece.more:
            piece = await self._output(ReadOutput(0, node, key, len(output)))
            output += piece.out
        if piece.code:
            raise TransferError(" ".join(piece.err.decode(errors="replace").split()) or f"exit code {piece.code}")
        return output

    async def _output(self, request: ClientRequest) -> Output:
        try:
            async with asyncio.timeout(REPLY_S):
                reply = await self._ask(request)
        except TimeoutError:
            raise TransferError(f"no answer within {REPLY_S} s") from None
        if not isinstance(reply, Output):
            raise TransferError(reply.text if isinstance(reply, Failed) else "unexpected reply")
        return reply
