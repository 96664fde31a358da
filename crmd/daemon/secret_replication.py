"""Keeps the resource secrets of all members current. See docs/design/secrets.md."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from itertools import count

from msgspec.structs import replace

from cib.configuration import cluster_options
from cib.document import Document
from cib.values.attribute_names import base_name
from crmd.daemon.secret_hold import Outgoing, SecretHold
from crmd.daemon.secret_transport import REPLY_S, SecretTransport
from crmd.daemon.worker_thread import WorkerThread
from crmd.events import ClientAsked, Event, ExecutorGone, FromHeartbeat, HeartbeatGone
from crmd.messages import CleanupResource, ClientReply, ClientRequest, ClusterState, Output
from crmd.recorded.missing_secrets import SecretFailure, failed_probes, secret_failures
from crmd.remote_access.replicated_accounts import ACCOUNTS, ReplicatedAccounts
from crmd.secret_sync import messages
from crmd.secret_sync.messages import SecretsOutcome, TransferError
from crmd.secret_sync.records import Records, SecretKey, SecretRecord, describe_difference, newest, updates_for
from crmd.secret_sync.store import LocalSecrets
from heartbeat.messages import Member, QuorumChanged, StopRequested, View, ViewInstalled, ViewLost, Welcome
from ipc.access.secret_files import NoSecret
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note

SECRETS_CLIENT = -4
"""The internal client number of the replication."""
CHECK_S = 2.0
"""The interval at which a node that uses secrets checks for operations that lacked a secret."""
RETRY_S_MAX = 60.0
_JOIN_WAIT_S, _JOIN_POLL_S = 5.0, 0.05


class SecretReplication:
    """Exchanges secrets with the other members, and clears the failures that a missing secret caused."""

    def __init__(
        self,
        directories: NodeDirectories,
        now: Callable[[], tuple[ClusterState, Document]],
        post: Callable[[ClientAsked], None],
        send: Callable[[Outgoing], None],
        note: Callable[[Note], None],
    ) -> None:
        self._now = now
        self._post = post
        self._note = note
        self._store = LocalSecrets(directories)
        self._accounts = ReplicatedAccounts(directories)
        self._thread = WorkerThread("secrets")
        self._transport = SecretTransport(directories, self._ask)
        self.hold = SecretHold(send, self._needed)
        self._numbers = count(1)
        self._replies: dict[int, asyncio.Future[ClientReply]] = {}
        self._wake = asyncio.Event()
        self._exchanging = asyncio.Lock()
        self._in_use = False
        """Whether this node has stored or needed a secret. Until then it sends no request."""
        self._members: set[Member] = set()
        self._joins = 0
        """The number of views in which a member was new."""
        self._due: float | None = None
        """The time of the next exchange."""
        self._retry_s = CHECK_S
        self._warnings: set[str] = set()
        self._failures: dict[SecretFailure, set[str]] = {}
        self._failures_version: tuple[int, ...] = ()
        self._cleared: dict[SecretFailure, Records] = {}
        """The secrets that the resource had when its failure was cleared. Another cleanup with them would be futile."""

    # Events

    def observe(self, event: Event) -> None:
        """Track the membership. Call this before the event's effects are performed."""
        match event:
            case FromHeartbeat(ViewInstalled(view=view, lost=lost) | Welcome(view=View() as view, lost=lost)):
                self.hold.flush()
                if any(member not in self._members or member.name in lost for member in view.members):
                    self._joins += 1
                    self.hold.close()
                    self._due = 0.0
                elif self._due is None:  # The departed node may have sent a change to only some members.
                    self._due = time.monotonic() + CHECK_S
                self._members, self._retry_s = set(view.members), CHECK_S
                self._cleared.clear()
                self._wake.set()
            case FromHeartbeat(ViewLost()) | HeartbeatGone():
                self._members = set()
                self.hold.open()
            case FromHeartbeat(StopRequested()):
                self.hold.open()
            case FromHeartbeat(QuorumChanged()):
                self._due = 0.0
                self._wake.set()
            case ExecutorGone():
                self.hold.executor_gone()

    def state_changed(self) -> None:
        """Start an exchange that has been waiting for the members to join."""
        if self._in_use and self._due == 0.0:
            self._wake.set()

    def on_reply(self, reply: ClientReply) -> None:
        waiting = self._replies.get(reply.id)
        if waiting is not None and not waiting.done():
            waiting.set_result(reply)

    def _needed(self) -> None:
        if self.hold.is_holding or not self._in_use:
            self._in_use = True
            self._wake.set()

    async def answer(self, sender: str, question: bytes) -> Output:
        """Answer a request of another member or of a local tool."""
        reply: messages.SecretsMessage
        try:
            match messages.decode(question):
                case messages.ExchangeSecrets() as request:
                    await self._on_disk(self._transport.load_keys)
                    reply = await self._transport.serve(request, lambda records: self._merge(records, sender))
                case messages.SyncSecrets():
                    await self._joined()
                    reply = await self._exchange()
                    self._cleared.clear()
                    self._needed()
                case messages.CompareSecret(key):
                    await self._joined()
                    reply = await self._compare(key)
                case _:
                    reply = messages.SecretsFailure("the node does not support this request")
        except TransferError as error:
            reply = messages.SecretsFailure(str(error))
        return Output(0, 0, messages.encode(reply))

    async def run(self) -> None:
        """Start each exchange and cleanup when it is due."""
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(CHECK_S if self._in_use else None):
                    await self._wake.wait()
            self._wake.clear()
            try:
                if not self._in_use:
                    stored = await self._on_disk(self._store.load)
                    self._in_use |= bool(stored)
                if self._in_use and (self.hold.is_holding or self._has_joined()):
                    self._find_failures()
                    if self.hold.is_holding or (self._due is not None and self._due <= time.monotonic()):
                        await self._exchange()
                    await self._clear_failures()
            except TransferError as error:
                self.hold.open()
                self._retry_later()
                self._warn("secrets.not_replicated", f"cannot replicate secrets: {error}", node=self._now()[0].node)

    # The exchange

    def _has_joined(self) -> bool:
        state = self._now()[0]
        return bool(state.dc) and (state.all_joined or state.idle)

    def _may_run_resources(self) -> bool:
        """Return False for a starting node that has not yet found the partition with the current secrets."""
        state, document = self._now()
        return state.quorate or cluster_options(document).configured_quorum_policy == "ignore"

    async def _joined(self) -> None:
        for _ in range(round(_JOIN_WAIT_S / _JOIN_POLL_S)):
            if self._has_joined():
                return
            await asyncio.sleep(_JOIN_POLL_S)

    async def _exchange(self) -> SecretsOutcome:
        """Fetch the secrets of all members, and give every member the newest copies."""
        async with self._exchanging:
            joins, was_holding, self._due = self._joins, self.hold.is_holding, None
            try:
                copies, failed = await self._fetch_all()
                own = await self._on_disk(self._store.load)
                current, conflicts = newest([own, *copies.values()])
                await self._merge(updates_for(own, current), "the other members")
            except TransferError:
                self._retry_later()
                raise
            if joins == self._joins and (was_holding or not failed) and self._may_run_resources():
                self.hold.open()

            async def update(node: str) -> None:
                try:
                    if records := updates_for(copies[node], current):
                        await self._transport.send(node, records)
                        self._forget_cleanups(records)
                except (TransferError, NoSecret) as error:
                    failed[node] = str(error)

            await asyncio.gather(*map(update, copies))
        outcome = self._outcome({node: "" for node in copies if node not in failed}, failed)
        self._conclude(outcome.failed, conflicts)
        return outcome

    async def _compare(self, key: SecretKey) -> SecretsOutcome:
        async with self._exchanging:
            copies, failed = await self._fetch_all()
        own = await self._on_disk(self._store.load)
        return self._outcome({node: describe_difference(own, other, key) for node, other in copies.items()}, failed)

    def _outcome(self, reached: dict[str, str], failed: dict[str, str]) -> SecretsOutcome:
        members = self._now()[0].members
        if not members:
            raise TransferError("this node is not a cluster member")
        return SecretsOutcome(reached, {node: reason for node, reason in failed.items() if node in members})

    async def _fetch_all(self) -> tuple[dict[str, Records], dict[str, str]]:
        copies: dict[str, Records] = {}
        failed: dict[str, str] = {}

        async def fetch(node: str) -> None:
            try:
                copies[node] = await self._transport.fetch(node)
            except TransferError as error:
                failed[node] = str(error)

        await self._on_disk(self._transport.load_keys)
        state = self._now()[0]
        await asyncio.gather(*(fetch(node) for node in state.members if node != state.node))
        return copies, failed

    async def _merge(self, records: list[SecretRecord], source: str) -> Records:
        if records:
            self._needed()
            if stored := await self._on_disk(lambda: self._store.merge(records)):
                self._forget_cleanups(stored)
                self._repeat_failed_probes(stored)
                names = ", ".join("/".join(record.key) for record in stored)
                text = f"received new or deleted secrets from {source}: {names}"
                self._note(Note("notice", "secrets.received", text, {"count": len(stored)}))
        own = await self._on_disk(self._store.load)
        if any(resource == ACCOUNTS for resource, _ in own):
            try:
                await self._on_disk(self._accounts.install)
            except TransferError as error:  # Resource secrets must still be exchanged.
                self._retry_later()
                self._warn(
                    "secrets.not_replicated", f"cannot update the remote users: {error}", node=self._now()[0].node
                )
        return own

    def _conclude(self, failed: dict[str, str], conflicts: list[SecretKey]) -> None:
        """Log the problems of an exchange, and schedule a retry. A first failure is normal while members join."""
        for node, reason in failed.items() if self._retry_s > CHECK_S else ():
            self._warn("secrets.not_replicated", f"cannot exchange secrets with {node}: {reason}", node=node)
        for resource, name in conflicts:
            text = (
                f"the secret {name} of {resource} differs between the members, and it is unknown which value is "
                "newer; run 'cibsecret sync' on a node that has the correct value"
            )
            self._warn("secrets.conflict", text, resource=resource)
        if failed:
            self._retry_later()
        elif not conflicts:
            self._retry_s = CHECK_S
            self._warnings.clear()

    def _retry_later(self) -> None:
        if self._due is None:
            self._due = time.monotonic() + self._retry_s
            self._retry_s = min(2 * self._retry_s, RETRY_S_MAX)

    def _warn(self, event: str, text: str, **fields: str) -> None:
        if text not in self._warnings:
            self._warnings.add(text)
            self._note(Note("warning", event, text, {**fields}))

    # Operations that lacked a secret

    def _find_failures(self) -> None:
        state, document = self._now()
        if (version := (state.view, *state.cib_version)) != self._failures_version:
            known, self._failures, self._failures_version = self._failures, secret_failures(document), version
            # An operation can be cleaned up and fail again between two checks.
            if any(attempts.difference(known.get(each, ())) for each, attempts in self._failures.items()):
                self._due = 0.0

    async def _clear_failures(self) -> None:
        """Clear the failures whose secrets may have arrived, on this node and on nodes that cannot do so themselves."""
        if all(self._transport.replicates(each.node) for each in self._failures):
            return
        usable = await self._on_disk(self._store.usable)
        self._find_failures()
        for failure in (each for each in self._failures if not self._transport.replicates(each.node)):
            resource = base_name(failure.resource)
            own = {key: each for key, each in usable.items() if key[0] == resource and each.value is not None}
            if own and self._cleared.get(failure) != own:
                self._cleared[failure] = own
                self._submit(CleanupResource(0, resource, failure.node, failure.operation))

    def _repeat_failed_probes(self, received: list[SecretRecord]) -> None:
        """Repeat the probes that ran with an outdated value, because this node was still isolated."""
        state, document = self._now()
        for resource in failed_probes(document, state.node) & {each.resource for each in received}:
            self._submit(CleanupResource(0, resource, state.node, "monitor", 0))

    def _forget_cleanups(self, transferred: list[SecretRecord]) -> None:
        resources = {record.resource for record in transferred}
        self._cleared = {key: own for key, own in self._cleared.items() if base_name(key.resource) not in resources}

    # I/O

    def _submit(self, request: ClientRequest) -> None:
        self._post(ClientAsked(SECRETS_CLIENT, request, asker=f"the secret replication on {self._now()[0].node}"))

    async def _ask(self, request: ClientRequest) -> ClientReply:
        number = next(self._numbers)
        self._replies[number] = asyncio.get_running_loop().create_future()
        self._submit(replace(request, id=number))
        try:
            return await self._replies[number]
        finally:
            del self._replies[number]

    async def _on_disk[T](self, work: Callable[[], T]) -> T:
        try:
            async with asyncio.timeout(REPLY_S):
                return await self._thread.do(work)
        except TimeoutError:
            raise TransferError(f"the disk did not respond within {REPLY_S} s") from None
        except OSError as error:
            raise TransferError(f"cannot access the secret files: {error.strerror}") from None
        except NoSecret as error:
            raise TransferError(str(error)) from None
