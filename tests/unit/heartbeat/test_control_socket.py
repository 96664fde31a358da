"""Permissions on the heartbeat daemon's control socket."""

import asyncio
from typing import cast

import msgspec
import pytest

from heartbeat.daemon.control_socket import ControlEvent, ControlSocket
from heartbeat.messages import Quorum, Status, StatusQuery, StopNode
from heartbeat.supervision.events import ChildAttached, ChildDetached, StopNodeAsked
from ipc.access.peer_credentials import Credentials
from ipc.access.permission_denied_reply import NotPermitted
from ipc.access.permission_table import ClientCategory
from ipc.log.record import Note
from ipc.supervision import Attach
from ipc.transport.unix_sockets import Connection

STATUS = Status("n1", 1, 1, "up", None, Quorum(True, "majority", 1, 1, True), (), ())


class Shell:
    """Keeps what it is told."""

    def __init__(self) -> None:
        self.events: list[ControlEvent] = []
        self.notes: list[Note] = []

    def queue_event(self, event: ControlEvent) -> None:
        self.events.append(event)

    def status(self) -> Status:
        return STATUS

    def note(self, note: Note) -> None:
        self.notes.append(note)


class Client:
    """Says one thing, then ends."""

    def __init__(self, message: msgspec.Struct, who: ClientCategory) -> None:
        self._payloads = [msgspec.msgpack.encode(message)]
        self.who, self.peer = who, Credentials(4711, 1001, 1001)
        self.heard: list[bytes] = []

    async def receive(self) -> bytes | None:
        return self._payloads.pop(0) if self._payloads else None

    def set_frame_limit(self, frame_bytes: int) -> None: ...

    def send(self, payload: bytes) -> None:
        self.heard.append(payload)


def ask(message: msgspec.Struct, who: ClientCategory) -> tuple[Shell, Client]:
    shell, client = Shell(), Client(message, who)
    asyncio.run(ControlSocket(shell).serve(cast(Connection, client)))
    return shell, client


@pytest.mark.parametrize("message", [StopNode("for fun"), Attach("crmd", 1), Attach("lrmd", 1)])
def test_commands_from_group_members_are_rejected_and_logged(message: msgspec.Struct) -> None:
    shell, client = ask(message, ClientCategory.MEMBER)
    assert shell.events == []
    (answer,) = client.heard
    assert msgspec.msgpack.decode(answer, type=NotPermitted).text.startswith("only root and the daemons' user may ")
    assert [note.fields for note in shell.notes] == [{"pid": 4711, "uid": 1001}]


@pytest.mark.parametrize("who", [ClientCategory.ROOT, ClientCategory.DAEMONS])
def test_root_and_the_daemon_user_may_send_commands(who: ClientCategory) -> None:
    assert ask(StopNode("maintenance"), who)[0].events == [StopNodeAsked("maintenance")]
    assert ask(Attach("lrmd", 1), who)[0].events == [ChildAttached("lrmd", 4711), ChildDetached("lrmd", 4711)]


def test_group_members_may_query() -> None:
    shell, client = ask(StatusQuery(), ClientCategory.MEMBER)
    assert [msgspec.msgpack.decode(each, type=Status) for each in client.heard] == [STATUS]
    assert shell.notes == []
