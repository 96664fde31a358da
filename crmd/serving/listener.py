"""Accepts client connections, identifies their users and enforces the connection quotas."""

from __future__ import annotations

import asyncio
import os
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import msgspec

from cib.access.acls import EXEMPT, Subject
from crmd.messages import ActFor, CibApplied, ClientReply, ClusterState, Failed
from crmd.request_origin import NAME_MAX, UNKNOWN_PROGRAM, Requester, one_line, program_name
from crmd.serving.cib_secret_masking import MaskedCib
from crmd.serving.client_quotas import CONNECTIONS_MAX, SILENT_S, ConnectionSlot, QuotaExceeded, UserQuotas
from crmd.serving.remote_node_channels import MachineChannel
from crmd.serving.subscription import Subscription
from crmd.wire import encode, number_of
from ipc import entry_points, exit_codes
from ipc.access.user_groups import find_user, groups_of, user_name
from ipc.log.rate_limit import RateLimitedLog
from ipc.log.record import Note
from ipc.size_limits import DOCUMENT_VARIABLE
from ipc.transport import unix_sockets
from ipc.transport.framing import FrameTooLarge

LARGE_BYTES = 256 * 1024
"""The size from which a message is treated as large. A reply of this size takes about 2 ms."""
MACHINE_CONNECTIONS_MAX = 8192
"""The separate connection limit for clients on remote nodes, which use no local file descriptors."""
PATIENCE_MAX = 8
"""The number of a user's rejected connections that may wait for a request, so that the error can answer it."""


# Client connections. A request's length is checked before memory is allocated for it.


REFUSAL_S = 2.0
"""How long a rejected connection waits for the client's first request."""
REFUSED_REQUEST_MAX = 64 * 1024
"""The largest request that is read from a rejected connection."""
_LENGTH_BYTES = 4


class ToolConnection(unix_sockets.Connection):
    """A local client's connection, which reads each request's length separately from its body."""

    def __init__(self, accepted: unix_sockets.Connection) -> None:
        """Wrap a newly accepted connection that has not been used yet."""
        super().__init__(accepted._reader, accepted._writer)  # noqa: SLF001 - both are one connection
        self.who = accepted.who

    async def announced(self) -> int | None:
        """Wait for the next request and return its length, or None if the client has disconnected."""
        head = await self.body(_LENGTH_BYTES)
        return None if head is None else int.from_bytes(head, "big")

    async def body(self, length: int) -> bytes | None:
        """Read `length` bytes, or return None if the client has disconnected."""
        try:
            return await self._reader.readexactly(length)
        except ConnectionError, asyncio.IncompleteReadError:
            return None

    def abort(self) -> None:
        """Close the connection immediately and discard unsent replies."""
        self._writer.transport.abort()

    async def refuse(self, rc: int, text: str, *, patient: bool) -> None:
        """Send an error to the client and close the connection.

        If `patient` is true, first read the client's request, and put its ID in the reply. This ensures that the client
        sees the error, because closing a socket with unread data resets the connection. If `patient` is false, reply
        immediately with request ID 0.
        """
        number = 0
        if patient:
            try:
                async with asyncio.timeout(REFUSAL_S):
                    length = await self.announced()
                    request = await self.body(length) if length and length <= REFUSED_REQUEST_MAX else None
                    number = number_of(request or b"")
            except TimeoutError:
                pass
        self.send(encode(Failed(number, rc, text)))
        self.close()


# Admitting clients


@dataclass(slots=True, eq=False)
class ToolClient:
    """A connected client with its identity, subscriptions and unanswered requests."""

    number: int
    connection: ToolConnection | MachineChannel
    seat: ConnectionSlot
    asker: Requester
    shares: UserQuotas
    user: str = ""
    """The user whose ACLs apply, formatted by `cib.access.acls.Subject`. Empty for privileged users."""
    subscriptions: list[Subscription] = field(default_factory=list)
    outstanding: set[int] = field(default_factory=set)
    answered: asyncio.Event = field(default_factory=asyncio.Event)
    """Set whenever the core answers one of the client's requests."""
    remote: bool = False
    """Whether the client runs on a machine that is not a cluster member."""
    machine: str = ""
    """The remote node on which the client runs, or the host of its container."""
    bundle: str = ""
    """The bundle node in which the client runs, if any."""
    masked: MaskedCib | None = None
    """The masked CIB, for a client on a remote node or in a container."""

    @property
    def recorded_user(self) -> str:
        """The user name to record as the author of this client's CIB changes.

        It is set even for root and hacluster, whose `user` attribute is empty because ACLs do not apply to them.
        """
        return self.user or (self.asker.user if self.asker.user in EXEMPT else "")

    @property
    def is_crowded(self) -> bool:
        """Whether the replies that this user's clients have not read yet exceed the user's quota."""
        return self.shares.crowded(self.seat)

    def send(self, reply: ClientReply) -> None:
        """Queue a reply. A large reply is replaced by an error if the user has too many unread replies."""
        if self.machine and isinstance(reply, ClusterState):
            reply = msgspec.structs.replace(reply, node=self.machine)
        try:
            payload = encode(reply)
            if len(payload) < LARGE_BYTES or not self.is_crowded:
                self.connection.send(payload)
            elif isinstance(reply, CibApplied):
                self.connection.abort()  # The change was applied, so an error reply would be false.
            else:
                self.connection.send(encode(Failed(reply.id, exit_codes.TRY_AGAIN, unread_text(self.asker.user))))
        except FrameTooLarge as error:
            text = (
                f"the reply is too large: {error} (set {DOCUMENT_VARIABLE} in the daemons' environment to "
                "raise the limit)"
            )
            self.connection.send(encode(Failed(reply.id, exit_codes.TRY_AGAIN, text)))


def unread_text(user: str) -> str:
    """Return the error message for a user who has too many unread replies."""
    return f"other programs run by {user} are not reading their replies from the cluster; stop them and try again"


class ClientAcceptor:
    """Admits client connections within their user's quota, and looks up user names and groups."""

    def __init__(self, note: Callable[[Note], None], connections_max: int = CONNECTIONS_MAX) -> None:
        self.shares = UserQuotas(connections_max)
        self._of_machines = UserQuotas(MACHINE_CONNECTIONS_MAX)
        self._notes = RateLimitedLog(note)
        self._trusted = trusted_accounts()
        self._last = 0
        self._refusing: Counter[int] = Counter()
        self._known: dict[int, tuple[str, str]] = {}
        self._looking_up: dict[int, asyncio.Task[tuple[str, str]]] = {}

    async def admit(self, accepted: unix_sockets.Connection) -> ToolClient | None:
        """Return the client for a new connection. If it exceeds a quota, reject and log it, and return None."""
        connection, peer, now = ToolConnection(accepted), accepted.peer, asyncio.get_running_loop().time()
        seat = ConnectionSlot(
            f"uid {peer.uid}",
            peer.uid in self._trusted,
            now,
            unread=lambda: connection.queued_bytes,
            end=lambda: _make_room(connection),
        )
        asker = Requester(f"uid{peer.uid}", peer.uid, pid=peer.pid)
        try:
            # Count the connection before the first await, because it already uses a file descriptor.
            _end(self.shares.enter(seat, now))
        except QuotaExceeded as error:
            await self._refuse(connection, asker, str(error))
            return None
        try:
            name, user = await self._look_up(peer.uid)
            asker = replace(asker, user=name, program=program_at(peer.pid))
        except BaseException:
            self.shares.leave(seat)
            raise
        self._last += 1
        return ToolClient(self._last, connection, seat, asker, self.shares, user)

    async def admit_machine(self, channel: MachineChannel, masked: MaskedCib) -> ToolClient | None:
        """Accept a connection from a tool on a remote node, or reject it and return None if it exceeds a quota.

        All users on a remote node act under the node's identity and share one quota.
        """
        node, shares, now = channel.machine, self._of_machines, asyncio.get_running_loop().time()
        seat = ConnectionSlot(f"machine {node}", False, now, unread=lambda: channel.queued_bytes, end=channel.abort)
        try:
            _end(shares.enter(seat, now))
        except QuotaExceeded as error:
            await channel.refuse(exit_codes.TRY_AGAIN, str(error), patient=True)
            return None
        self._last += 1
        asker = Requester("root", -1, address=node)
        return ToolClient(self._last, channel, seat, asker, shares, remote=True, machine=node, masked=masked)

    async def hand_over(self, client: ToolClient, request: ActFor) -> None:
        """Reassign a connection to an authenticated remote user. Raise `QuotaExceeded` if that exceeds the
        user's quota.
        """
        user, before = one_line(request.user, NAME_MAX), client.asker
        client.user = await subject_of(request.user, is_limited=request.is_limited)
        if client.remote:  # hacluster, who acts for yet another user
            client.asker = replace(before, acts_for=user)
        else:
            client.asker = Requester(
                user, -1, program_name(request.program), address=one_line(request.address, NAME_MAX)
            )
        client.remote = True
        now = asyncio.get_running_loop().time()
        try:
            _end(self.shares.hand_over(client.seat, f"remote {user}", trusted=not client.user, now=now))
        except QuotaExceeded as error:
            self._log_refusal(client.asker, client.seat.who, str(error))
            raise

    def log_limited(self, client: ToolClient, note: Note, most: int) -> None:
        """Write a log record, but no more than `most` times per minute.

        Use this for messages with which a client could otherwise flood the log.
        """
        self._notes.log(f"{note.event} {client.seat.who}", note, most)

    async def _refuse(self, connection: ToolConnection, asker: Requester, text: str) -> None:
        asker = replace(asker, program=program_at(asker.pid))  # The process may exit at any moment.
        patient = self._refusing[asker.uid] < PATIENCE_MAX
        self._refusing[asker.uid] += patient
        try:
            await connection.refuse(exit_codes.TRY_AGAIN, text, patient=patient)
        finally:
            self._refusing[asker.uid] -= patient
        name, _ = await self._look_up(asker.uid)
        self._log_refusal(replace(asker, user=name), f"uid {asker.uid}", text)

    def _log_refusal(self, asker: Requester, who: str, text: str) -> None:
        told = f"rejected a connection by {asker.user}: {text}"
        self._notes.log(f"connections {who}", Note("warning", "tool.no_room", told, asker.fields))

    async def _look_up(self, uid: int) -> tuple[str, str]:
        """Return the user name for a UID, and the `user:groups` string for its ACL checks. Concurrent connections from
        the same UID share one lookup.

        The result is cached only for users who are exempt from ACLs, because changes to their groups have no effect.
        """
        if uid in self._known:
            return self._known[uid]
        if uid in self._looking_up:
            return await asyncio.shield(self._looking_up[uid])
        task = self._looking_up[uid] = asyncio.create_task(account_of(uid, trusted=uid in self._trusted))
        task.add_done_callback(lambda _: self._looking_up.pop(uid))
        found = await asyncio.shield(task)
        if uid in self._trusted:
            self._known[uid] = found
        return found


def _end(seat: ConnectionSlot | None) -> None:
    if seat is not None:
        seat.end()


def _make_room(connection: ToolConnection) -> None:
    text = f"the connection was closed to make room for others, because it sent no request for {SILENT_S:g} s"
    connection.send(encode(Failed(0, exit_codes.TRY_AGAIN, text)))
    connection.close()


async def account_of(uid: int, *, trusted: bool) -> tuple[str, str]:
    """Return an account's name, and the `user:groups` string for ACL checks.

    That string is empty for an account that is exempt from ACLs.
    """
    name = "root" if uid == 0 else await asyncio.to_thread(name_of, uid)
    return name, "" if trusted else await subject_of(name, is_limited=True)


async def subject_of(user: str, *, is_limited: bool | None = None) -> str:
    """Return the `user:groups` string for a user's ACL checks. It is empty for root and hacluster, which are exempt.

    By default, the user is a Unix account, which is limited if it belongs to haclient.
    """
    if user in EXEMPT:
        return ""
    # The lookup may use a directory service that is slow or unavailable.
    groups = await asyncio.to_thread(groups_of, user)
    return str(Subject.local(user, groups) if is_limited is None else Subject(user, groups, is_limited))


# Identifying local clients


CARRIERS = (entry_points.CLI_SERVER, "pacekeeper")
"""Programs that run tools on behalf of a launcher. They set their process name to the tool's name."""


def program_at(pid: int) -> str:
    """Return the program name of a local process."""
    try:
        name = program_of(Path(f"/proc/{pid}/cmdline").read_text(errors="replace").split("\0"))
        if name in CARRIERS:
            name = Path(f"/proc/{pid}/comm").read_text(errors="replace").rstrip("\n")
    except OSError:
        return UNKNOWN_PROGRAM
    return program_name(name)


def program_of(words: list[str]) -> str:
    """Return the program name in a command line, or the script's name if the program is Python."""
    names = [Path(word).name for word in words if word and not word.startswith("-")]
    if len(names) > 1 and names[0].startswith("python"):
        return names[1]
    return names[0] if names else UNKNOWN_PROGRAM


def name_of(uid: int) -> str:
    """Return the user name for a UID. This may block on a directory service."""
    if uid == 0:
        return "root"
    return user_name(uid) or f"uid{uid}"


def trusted_accounts() -> frozenset[int]:
    """Return the UIDs that are exempt from ACLs: root, hacluster and this process's user."""
    account = find_user("hacluster")
    return frozenset((0, os.geteuid(), account.pw_uid if account else 0))
