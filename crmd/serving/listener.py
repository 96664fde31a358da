"""Lets tools in: who is at the other end of a connection, and whether there is room for one more of that user's."""

from __future__ import annotations

import asyncio
import os
import pwd
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import msgspec

from cib.access.lists import EXEMPT, Subject
from crmd.asker import NAME_MAX, UNKNOWN_PROGRAM, Asker, one_line, program_name
from crmd.messages import ActFor, CibApplied, ClientReply, ClusterState, Failed
from crmd.serving.machine_channels import MachineChannel
from crmd.serving.masked_cib import MaskedCib
from crmd.serving.quotas import CONNECTIONS_MAX, SILENT_S, NoRoom, Seat, UserQuotas
from crmd.serving.subscription import Subscription
from crmd.wire import encode, number_of
from ipc import exit_codes, unix
from ipc.accounts import groups_of
from ipc.counted_notes import CountedNotes
from ipc.frames import FrameTooLarge
from ipc.limits import DOCUMENT_VARIABLE
from ipc.note import Note

LARGE_BYTES = 256 * 1024
"""An answer of this length takes about 2 ms."""
MACHINE_CONNECTIONS_MAX = 8192
"""Those of tools on remote machines, which need no files and take nothing from users here."""
PATIENCE_MAX = 8
"""Refused connections of one user whose request is waited for, so that the refusal is its answer."""


# A tool's connection as the controller reads it: the length of a request is known before room is made for it.


REFUSAL_S = 2.0
"""How long the request is waited for to which a refusal is the answer."""
REFUSED_REQUEST_MAX = 64 * 1024
"""A longer one is not read; then the refusal answers none."""
_LENGTH_BYTES = 4


class ToolConnection(unix.Connection):
    """Reads one request at a time, in two steps."""

    def __init__(self, accepted: unix.Connection) -> None:
        """Take over a connection that was accepted and on which nothing was read or sent."""
        super().__init__(accepted._reader, accepted._writer)  # noqa: SLF001 - both are one connection
        self.who = accepted.who

    async def announced(self) -> int | None:
        """Wait for a request, and return how long it says that it is; None when the tool is gone."""
        head = await self.body(_LENGTH_BYTES)
        return None if head is None else int.from_bytes(head, "big")

    async def body(self, length: int) -> bytes | None:
        """Read the request that was announced; None when the tool is gone."""
        try:
            return await self._reader.readexactly(length)
        except (ConnectionError, asyncio.IncompleteReadError):
            return None

    def abort(self) -> None:
        """End the connection at once; what waits to be read is dropped."""
        self._writer.transport.abort()

    async def refuse(self, rc: int, text: str, *, patient: bool) -> None:
        """Say why nothing is done here, as the answer to the first request; the caller closes the connection.

        A tool has mostly sent its request by now, and waits for the answer of that number. Closed before that is read,
        the connection would be reset, and the tool learn nothing. Without patience the answer has the number 0.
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


# ---


@dataclass(slots=True, eq=False)
class ToolClient:
    """One connection, and what was asked over it."""

    number: int
    connection: ToolConnection | MachineChannel
    seat: Seat
    asker: Asker
    shares: UserQuotas
    user: str = ""
    """Whose access lists hold, as `cib.access.lists.Subject` writes it; empty for those who may act for others."""
    subscriptions: list[Subscription] = field(default_factory=list)
    outstanding: set[int] = field(default_factory=set)
    answered: asyncio.Event = field(default_factory=asyncio.Event)
    """Set with every answer of the controller."""
    remote: bool = False
    """Whether it is on another machine, which is no node of the cluster."""
    machine: str = ""
    """The remote node on which it is, or the host of its container."""
    bundle: str = ""
    """The node that its container is."""
    masked: MaskedCib | None = None
    """What it reads there."""

    @property
    def recorded_user(self) -> str:
        """As `user`, with the name of those for whom no list holds: the CIB keeps who changed it."""
        return self.user or (self.asker.user if self.asker.user in EXEMPT else "")

    @property
    def is_crowded(self) -> bool:
        """Whether this user has not read enough of what was sent before."""
        return self.shares.crowded(self.seat)

    def send(self, reply: ClientReply) -> None:
        """Queue an answer. One that is long is not, where too much waits already."""
        if self.machine and isinstance(reply, ClusterState):
            reply = msgspec.structs.replace(reply, node=self.machine)
        try:
            payload = encode(reply)
            if len(payload) < LARGE_BYTES or not self.is_crowded:
                self.connection.send(payload)
            elif isinstance(reply, CibApplied):
                self.connection.abort()  # it was done, so that no refusal would be true
            else:
                self.connection.send(encode(Failed(reply.id, exit_codes.TRY_AGAIN, unread_text(self.asker.user))))
        except FrameTooLarge as error:
            text = f"the answer is too long: {error} ({DOCUMENT_VARIABLE} in the daemons' environment changes that)"
            self.connection.send(encode(Failed(reply.id, exit_codes.TRY_AGAIN, text)))


def unread_text(user: str) -> str:
    """Why a long answer is not given."""
    return f"other tools of {user} do not read what they were sent; end them and try again"


class Reception:
    """Owns the shares of users, and knows their names."""

    def __init__(self, note: Callable[[Note], None], connections_max: int = CONNECTIONS_MAX) -> None:
        self.shares = UserQuotas(connections_max)
        self._of_machines = UserQuotas(MACHINE_CONNECTIONS_MAX)
        self._notes = CountedNotes(note)
        self._trusted = trusted_accounts()
        self._last = 0
        self._refusing: Counter[int] = Counter()
        self._known: dict[int, tuple[str, str]] = {}
        self._looking_up: dict[int, asyncio.Task[tuple[str, str]]] = {}

    async def admit(self, accepted: unix.Connection) -> ToolClient | None:
        """Return who has connected; None when there was no room, which was said and written down."""
        connection, peer, now = ToolConnection(accepted), accepted.peer, asyncio.get_running_loop().time()
        seat = Seat(
            f"uid {peer.uid}",
            peer.uid in self._trusted,
            now,
            unread=lambda: connection.queued_bytes,
            end=lambda: _make_room(connection),
        )
        asker = Asker(f"uid{peer.uid}", peer.uid, pid=peer.pid)
        try:
            # Before anything is waited for: whoever waits has a connection, too.
            _end(self.shares.enter(seat, now))
        except NoRoom as error:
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
        """As `admit`, for a tool on a remote machine. It is the node's, whoever runs it there."""
        node, shares, now = channel.machine, self._of_machines, asyncio.get_running_loop().time()
        seat = Seat(f"machine {node}", False, now, unread=lambda: channel.queued_bytes, end=channel.abort)
        try:
            _end(shares.enter(seat, now))
        except NoRoom as error:
            await channel.refuse(exit_codes.TRY_AGAIN, str(error), patient=True)
            return None
        self._last += 1
        asker = Asker("root", -1, address=node)
        return ToolClient(self._last, channel, seat, asker, shares, remote=True, machine=node, masked=masked)

    async def hand_over(self, client: ToolClient, request: ActFor) -> None:
        """Make the connection that of a user who has logged in from another machine. Raises NoRoom."""
        user, before = one_line(request.user, NAME_MAX), client.asker
        client.user = await subject_of(request.user)
        if client.remote:  # hacluster, who acts for yet another user
            client.asker = replace(before, acts_for=user)
        else:
            client.asker = Asker(user, -1, program_name(request.program), address=one_line(request.address, NAME_MAX))
        client.remote = True
        now = asyncio.get_running_loop().time()
        try:
            _end(self.shares.hand_over(client.seat, f"remote {user}", trusted=not client.user, now=now))
        except NoRoom as error:
            self._tell_refusal(client.asker, client.seat.who, str(error))
            raise

    def tell(self, client: ToolClient, note: Note, most: int) -> None:
        """Write down what a client may cause as often as it likes; `most` of it within a minute."""
        self._notes.tell(f"{note.event} {client.seat.who}", note, most)

    async def _refuse(self, connection: ToolConnection, asker: Asker, text: str) -> None:
        asker = replace(asker, program=program_at(asker.pid))  # it may be gone in a moment
        patient = self._refusing[asker.uid] < PATIENCE_MAX
        self._refusing[asker.uid] += patient
        try:
            await connection.refuse(exit_codes.TRY_AGAIN, text, patient=patient)
        finally:
            self._refusing[asker.uid] -= patient
        name, _ = await self._look_up(asker.uid)
        self._tell_refusal(replace(asker, user=name), f"uid {asker.uid}", text)

    def _tell_refusal(self, asker: Asker, who: str, text: str) -> None:
        told = f"a connection of {asker.user} was refused: {text}"
        self._notes.tell(f"connections {who}", Note("warning", "tool.no_room", told, asker.fields))

    async def _look_up(self, uid: int) -> tuple[str, str]:
        """As `account_of`. For one user one thread asks a directory service, however many connections he has; and for
        those who are trusted, whose groups mean nothing, only once."""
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


def _end(seat: Seat | None) -> None:
    if seat is not None:
        seat.end()


def _make_room(connection: ToolConnection) -> None:
    text = f"nothing was asked for {SILENT_S:g} s, and others need the connection"
    connection.send(encode(Failed(0, exit_codes.TRY_AGAIN, text)))
    connection.close()


async def account_of(uid: int, *, trusted: bool) -> tuple[str, str]:
    """The name of an account, and whose access lists hold for it: nobody's (empty) for those who are trusted."""
    name = "root" if uid == 0 else await asyncio.to_thread(name_of, uid)
    return name, "" if trusted else await subject_of(name)


async def subject_of(user: str) -> str:
    """Whose access lists hold for a user by name, the groups included; nobody's (empty) for root and hacluster."""
    if user in EXEMPT:
        return ""
    # Names and groups may come from a directory service that is slow, or is away.
    return str(Subject(user, await asyncio.to_thread(groups_of, user)))


# Who is at the other end of a connection on this machine, as the system tells it.


CARRIERS = ("crmsh.warm", "pacekeeper")
"""Programs that carry out the calls of tools; the name of their process is the tool's."""


def program_at(pid: int) -> str:
    """The name of a program on this machine."""
    try:
        name = program_of(Path(f"/proc/{pid}/cmdline").read_text(errors="replace").split("\0"))
        if name in CARRIERS:
            name = Path(f"/proc/{pid}/comm").read_text(errors="replace").rstrip("\n")
    except OSError:
        return UNKNOWN_PROGRAM
    return program_name(name)


def program_of(words: list[str]) -> str:
    """The program that a command line names: the script, where it is that of an interpreter."""
    names = [Path(word).name for word in words if word and not word.startswith("-")]
    if len(names) > 1 and names[0].startswith("python"):
        return names[1]
    return names[0] if names else UNKNOWN_PROGRAM


def name_of(uid: int) -> str:
    """The name of an account. It may ask a directory service, and so take long."""
    if uid == 0:
        return "root"
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"uid{uid}"


def trusted_accounts() -> frozenset[int]:
    """Root, the cluster's own user by name, and the one as whom this process runs: access lists hold for none."""
    try:
        return frozenset((0, os.geteuid(), pwd.getpwnam("hacluster").pw_uid))
    except KeyError:
        return frozenset((0, os.geteuid()))
