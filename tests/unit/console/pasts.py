"""Test nodes with history files, whose consoles query each other without a network."""

from __future__ import annotations

import asyncio
import os
import re
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Thread

from starlette.requests import Request
from starlette.responses import Response
from starlette.testclient import TestClient
from uvicorn import Server

from cib.document import Document
from console.privileged.root_only_file_access import NoSuchFile, RootFiles
from console.web.application import application
from console.web.peer_console_client import UnreachableConsole
from console.web.request_context import RequestContext
from console.web.security_middleware import RequestGuard
from console.web.server import configuration
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.cib_backend import Backend, FileBackend
from manage.frontend.cib_source import ConnectionStatus, FileOrigin
from manage.frontend.cluster_snapshot import SnapshotCache
from manage.frontend.page_render_thread import PageThread
from manage.health import assessment
from tests.unit.console.browsing import HOST
from tests.unit.console.clusters import SECRET
from tests.unit.crmsh.past import BEGAN, PastNode
from tests.unit.crmsh.samples import TWO_NODES

FRAME = f"since={int(BEGAN)}&until={int(BEGAN) + 3600}"
"""The hour in which everything happens."""


POWER = (
    '<primitive id="power" class="stonith" type="fence_apc_snmp"><instance_attributes id="power-p">'
    '<nvpair id="power-p-ip" name="ip" value="192.0.2.1"/><nvpair id="power-p-pw" name="password" value="PASSWORD"/>'
    "</instance_attributes></primitive>"
)


def with_power(document: str, password: str = SECRET, address: str = "192.0.2.1") -> str:
    """With a fencing device that has a password."""
    device = POWER.replace("PASSWORD", password).replace("192.0.2.1", address)
    without = re.sub(r'<primitive id="power".*?</primitive>', "", document, flags=re.DOTALL)
    return without.replace("</resources>", f"{device}</resources>")


class Node(TestClient):
    """The console of a node, for root. `past`: its log and inputs. `asked`: what others have asked it."""

    def __init__(self, directory: Path, name: str, document: str = TWO_NODES) -> None:
        self.directory = directory / name
        (self.directory / "cib").mkdir(parents=True)
        self.name = name
        self.past = PastNode(self.directory / "ha-log", self.directory / "pengine", name)
        self.cib = self.directory / "now.xml"
        self.cib.write_text(document)
        self.others: dict[str, Node] = {}
        self.asked: list[str] = []
        self.refuses = ""
        """Why this visitor may not read files."""
        self._versions = 0
        self._library = RootFiles(NodeDirectories(*[self.directory] * 4))
        origin = FileOrigin(self.cib, name)
        origin.contact = ConnectionStatus(name, int(time.time()), False)  # type: ignore[misc, assignment]
        self._visitor = RequestContext(
            SnapshotCache(origin, assessment), "root", connect=self._connect, read=self._read, ask=self._ask
        )
        self.guarded = RequestGuard(application(PageThread()), (), self)
        super().__init__(self.guarded, f"http://{HOST}")

    async def authenticate(self, request: Request) -> RequestContext | Response:
        """See `Authenticator`."""
        return self._visitor

    async def _connect(self) -> Backend:
        return FileBackend(str(self.cib), self.name)

    async def _read(self, kind: str, name: str) -> int:
        if self.refuses:
            raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, self.refuses)
        try:
            return self._library.open(kind, name)
        except NoSuchFile as error:
            raise Failure(exit_codes.NO_SUCH, str(error)) from None

    async def _ask(self, name: str, path: str) -> bytes:
        if name not in self.others:
            raise UnreachableConsole(name, "it does not answer within 3 s")
        self.others[name].asked.append(path)
        answer = await asyncio.to_thread(self.others[name].get, path)
        if answer.status_code != 200:
            raise Failure(exit_codes.NO_SUCH, answer.json()["title"])
        return answer.content

    def committed(self, second: float, document: str, user: str = "alice", client: str = "crm") -> str:
        """Keep another version of the configuration, and have it in force; returns what that is."""
        self._versions += 1
        made = Document.from_bytes(document.encode())
        written = time.strftime("%a %b %d %H:%M:%S %Y", time.localtime(BEGAN + second))
        head = {
            "admin_epoch": "0", "epoch": str(self._versions), "num_updates": "0", "cib-last-written": written,
            "update-user": user, "update-client": client, "update-origin": self.name,
        }  # fmt: skip
        for name, value in head.items():
            made.root.set(name, value)
        text = made.to_bytes_without_status().decode()
        path = self.directory / "cib" / f"cib-{self._versions}.raw"
        path.write_text(text)
        os.utime(path, (BEGAN + second, BEGAN + second))
        self.cib.write_text(made.to_bytes().decode())
        return made.to_bytes().decode()


@contextmanager
def serving(node: Node) -> Iterator[str]:
    """The address at which a browser of this machine finds a node's console."""
    listener = socket.create_server(("127.0.0.1", 0))
    server = Server(configuration(node.guarded))
    thread = Thread(target=server.run, args=([listener],))
    thread.start()
    try:
        yield f"http://localhost:{listener.getsockname()[1]}"
    finally:
        server.should_exit = True
        thread.join()
