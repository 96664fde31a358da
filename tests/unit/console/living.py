"""Runs both console processes and a mock controller in one event loop."""

from __future__ import annotations

import asyncio
import hashlib
import socket
import zlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import httpx2
import msgspec
from msgspec.structs import replace

from cib.access.acls import Subject, access_for, restrictions_for
from cib.document import Document
from cib.errors import CibError
from cib.operations import apply_requests
from console.privileged.client import PrivilegedClient
from console.privileged.controller_connections import Connections
from console.privileged.logins import SessionManager
from console.privileged.request_handler import RequestHandler
from console.web.application import application
from console.web.cluster_subscriptions import Subscriptions
from console.web.login import NodeAuthenticator
from console.web.peer_console_client import Peers
from console.web.security_middleware import LoginQuotas, RequestGuard
from crmd.health_report import EXPIRE_HEALTH, READ_HEALTH, HealthReport
from crmd.incidents.records import Incident
from crmd.incidents.storage import NodeIncidents
from crmd.messages import (
    ActFor,
    ApplyCib,
    AskClusterState,
    AskDisks,
    AskMessaging,
    AskOutline,
    CibApplied,
    CibContent,
    ClientRequest,
    ClusterState,
    Disks,
    Divergences,
    Done,
    Failed,
    FenceHistory,
    FenceRecord,
    FenceRecords,
    ListDivergences,
    Output,
    QueryCib,
    ReadIncidents,
    Subscribe,
    WaitIdle,
)
from crmd.serving.cluster_summary import outline
from crmd.wire import decode_request, encode
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note
from ipc.tool_error import Failure
from ipc.transport import unix_sockets
from manage.frontend.page_render_thread import PageThread
from manage.health.findings.background_health_results import encode_failover
from manage.health.findings.health_finding import WELL, Finding
from pengine.wire import Seen
from tests.unit.console import deeds

HOST = "https://n1:7630"
SALT = bytes(16)


def user_line(user: str, password: str) -> str:
    """Of the file of users, with a password that is checked at once."""
    digest = hashlib.scrypt(password.encode(), salt=SALT, n=2, r=1, p=1)
    return f"{user} scrypt 2 1 1 {SALT.hex()} {digest.hex()}\n"


class Controller:
    """Has one document, and tells who asked for it."""

    def __init__(self, document: str) -> None:
        self.document = document
        self.users: list[str] = []
        self.subscribed = 0
        self.acting: dict[unix_sockets.Connection, str] = {}
        self.writers: list[str] = []
        """Who has changed something, in order."""
        self.former: list[str] = []
        """The documents before that."""
        self.fencings: tuple[FenceRecord, ...] = ()
        self.incidents: list[Incident] = []
        self.incidents_since = 1
        self.failover = []
        self.checked_configuration: tuple[int, ...] = ()
        self.replication = []
        self.checked = [Finding.of(WELL, f"{check}.ok", f"{check} passed") for check in ("machines", "surroundings")]
        self.seen: Seen | None = None
        self.orders: list[ClientRequest] = []
        """What was asked besides, in order."""
        self._connections: list[unix_sockets.Connection] = []
        self.state = ClusterState(0, "n1", "n1", "S_IDLE", 1, ("n1", "n2"), True, "votes", True, (0, 5, 2))

    async def start(self, directory: Path) -> None:
        """Let tools in."""
        self._server = await unix_sockets.serve(directory / "crmd.socket", self._serve)

    def stop(self) -> None:
        """Let nobody in any more; who is in stays."""
        self._server.close()

    async def _serve(self, connection: unix_sockets.Connection) -> None:
        """One connection."""
        self._connections.append(connection)
        while (payload := await connection.receive()) is not None:
            match request := decode_request(payload):
                case ActFor():
                    self.users.append(request.user)
                    self.acting[connection] = request.user
                    connection.send(encode(Done(request.id)))
                case Subscribe():
                    self.subscribed += 1
                    connection.send(encode(self.state))
                    connection.send(encode(self._seen_by(connection, request.id)))
                case QueryCib():
                    connection.send(encode(self._seen_by(connection, request.id)))
                case ApplyCib():
                    connection.send(encode(self._apply(request, self.acting[connection])))
                case WaitIdle():
                    deeds.settle(self)
                    connection.send(encode(replace(self.state, id=request.id)))
                case AskClusterState():
                    connection.send(encode(replace(self.state, id=request.id)))
                case AskMessaging():
                    connection.send(encode(Failed(request.id, 69, "the messaging layer does not answer")))
                case AskDisks():
                    connection.send(encode(Disks(request.id)))
                case AskOutline():
                    document = Document.from_bytes(self.document.encode() or b"<cib/>")
                    connection.send(encode(outline(request, document, self.seen)))
                case ReadIncidents() if request.since_ms == READ_HEALTH:
                    report = HealthReport(
                        msgspec.json.encode(self.checked),
                        failover=encode_failover(self.failover),
                        replication=msgspec.json.encode(self.replication),
                        configuration=self.checked_configuration,
                    )
                    connection.send(encode(Output(request.id, 0, msgspec.json.encode(report))))
                case ListDivergences():
                    connection.send(encode(Divergences(request.id, ())))
                case ReadIncidents() if request.since_ms == EXPIRE_HEALTH:
                    connection.send(encode(Output(request.id, 0, b"")))
                case ReadIncidents():
                    told = zlib.compress(
                        msgspec.json.encode(
                            NodeIncidents(self.incidents_since, self.incidents if request.node == "n2" else [])
                        )
                    )
                    connection.send(encode(Output(request.id, 0, told)))
                case FenceHistory():
                    connection.send(encode(FenceRecords(request.id, self.fencings)))
                case _:
                    connection.send(encode(deeds.answer(self, request)))
        connection.close()

    def _apply(self, request: ApplyCib, user: str) -> CibApplied | Failed:
        """Change the document as far as the access lists let a user."""
        document = Document.from_bytes(self.document.encode())
        try:
            results = apply_requests(document, request.requests, subject=Subject(user)).results
        except CibError as error:
            return Failed(request.id, error.rc, error.text, error.details)
        self.writers.append(user)
        self.former.append(self.document)
        self.change(document.to_bytes().decode())
        return CibApplied(request.id, (0, 6, 0), 2, 2, results)

    def _seen_by(self, connection: unix_sockets.Connection, number: int) -> CibContent | Failed:
        """What the access lists let a user read of the document."""
        document = Document.from_bytes(self.document.encode()) if self.document else None
        access = access_for(document, Subject(self.acting.get(connection, ""))) if document is not None else None
        if document is None or access is None:
            return CibContent(number, self.document.encode())
        try:
            return CibContent(number, access.readable(document).to_bytes(), restrictions_for(document, access.subject))
        except CibError as error:
            return Failed(number, error.rc, error.text, error.details)

    def change(self, document: str) -> None:
        """Tell everybody of another document."""
        self.document = document
        for connection in self._connections:
            connection.send(encode(self._seen_by(connection, 1)))

    def hang_up(self) -> None:
        """End all connections."""
        for connection in self._connections:
            connection.close()


class Nobody(Peers):
    """No other node has a console."""

    async def ask(self, node: str, *_: object) -> bytes:
        """See `Peers`."""
        raise Failure(exit_codes.DISCONNECT, f"the console of {node} can't be asked: it is none")


class House:
    """What a test needs of it."""

    def __init__(
        self, controller: Controller, people: SessionManager, connections: Connections, subjects: Subscriptions
    ) -> None:
        self.controller, self.people, self.connections, self.subjects = controller, people, connections, subjects
        self.guard: RequestGuard
        self.privileged: PrivilegedClient
        self.notes: list[Note] = []

    def browser(self) -> httpx2.AsyncClient:
        """One that nobody has let in yet."""
        return httpx2.AsyncClient(transport=httpx2.ASGITransport(self.guard), base_url=HOST, follow_redirects=True)


@asynccontextmanager
async def house(
    directory: Path,
    document: str,
    users: str = "",
    door: Path | None = None,
    port: int = 0,
    requests_per_s: int = 1_000_000,
) -> AsyncIterator[House]:
    """Runs while it lasts, all in one directory. `users`: the file of those who have passwords. `door`: a real
    controller's socket. `port`: at which the consoles of other nodes answer; 0: they do not, and nothing is sent.
    """
    (directory / "users").write_text(users)
    (directory / "users").chmod(0o600)
    controller = Controller(document)
    await controller.start(directory)
    people, connections = SessionManager(directory), Connections(door or directory / "crmd.socket")
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    notes: list[Note] = []
    places = NodeDirectories(directory, directory / "state", directory, directory)
    answering = asyncio.create_task(RequestHandler(people, connections, places, notes.append).answer(ours))
    privileged, engine = PrivilegedClient(theirs), PageThread()
    subjects = Subscriptions("n1", privileged, engine, Peers(privileged, port) if port else Nobody(privileged, 0))
    found = House(controller, people, connections, subjects)
    found.guard, found.notes, found.privileged = (
        RequestGuard(application(engine), (), NodeAuthenticator(privileged, subjects), LoginQuotas(requests_per_s)),
        notes,
        privileged,
    )
    try:
        yield found
    finally:
        await subjects.end()
        answering.cancel()
        with suppress(asyncio.CancelledError):
            await answering
        asyncio.get_running_loop().remove_reader(theirs)
        ours.close()
        theirs.close()
        connections.end_all()
        controller.stop()
