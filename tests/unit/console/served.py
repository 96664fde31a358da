"""Serves a test console on a loopback port for a real browser."""

from __future__ import annotations

import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from anyio.from_thread import BlockingPortal, start_blocking_portal
from uvicorn import Server

from cib.document import Document
from cib.patchset import diff
from console.web.live_status_feed import UserFeed
from console.web.server import configuration
from crmd.messages import CibChanged
from crmd.wire import encode
from ipc.transport import unix_sockets
from lab.namespaces.waiting import wait_for
from tests.unit.console.chromium import Window
from tests.unit.console.living import House, house, user_line

PASSWORD = "open sesame"
ALICE = user_line("alice", PASSWORD)


class Served:
    """Whatever is done with the house is done in its own thread."""

    def __init__(self, portal: BlockingPortal, here: House, port: int, directory: Path) -> None:
        self._portal, self.here, self.directory = portal, here, directory
        self.port, self.address = port, f"http://localhost:{port}"

    def do[Result](self, work: Callable[..., Result], *arguments: object) -> Result:
        """Call something there."""
        return self._portal.call(work, *arguments)

    def change(self, document: str) -> None:
        """The cluster is another one from now on, and the console has heard of it."""
        found: dict[str, tuple[UserFeed, object]] = vars(self.here.subjects)["_sights"]
        followers = [(sight.follower, sight.follower.number) for sight, _ in found.values()]
        self.do(self.here.controller.change, document)
        wait_for("all followers have the change", lambda: all(each.number != number for each, number in followers))

    def changed_by(self, user: str, document: str) -> None:
        """Somebody changes it, which is told as a patch."""
        controller = self.here.controller
        before, after = (Document.from_bytes(each.encode()) for each in (controller.document, document))
        after.update_attributes(after.root, {"update-user": user, "update-client": "crm"})
        after.set_attribute(after.root, "num_updates", str(before.version.num_updates + 1))
        controller.document = after.to_bytes().decode()
        message = encode(CibChanged(1, diff(before, after).to_xml(), after.version))
        connections: list[unix_sockets.Connection] = vars(controller)["_connections"]
        for connection in connections:
            self.do(connection.send, message)

    def sight(self) -> UserFeed:
        """What root sees."""
        found: dict[str, tuple[UserFeed, object]] = vars(self.here.subjects)["_sights"]
        return found[""][0]

    def let_in(self, window: Window) -> None:
        """Show root the first page, which follows the cluster by then."""
        window.open(self.way_in())
        window.wait_until("!!document.querySelector('main .sentence')")
        wait_for("the page has opened its stream", lambda: self.sight().streams)

    def way_in(self) -> str:
        """An address that lets in root, once."""
        return f"{self.address}/enter/{self.do(self.here.people.new_login_code, int(time.time()))}"


def log_in(window: Window, password: str = PASSWORD, user: str = "alice") -> None:
    """The page may know the name."""
    window.wait_until("document.activeElement?.matches('input')")
    if window.tell("document.activeElement.name") == "user":
        window.type(user)
        window.press("Tab")
    window.type(password)
    with window.leaving():  # who goes elsewhere before there is an answer is not logged in
        window.press("Enter")


@contextmanager
def served(directory: Path, document: str, users: str = "") -> Iterator[Served]:
    """It answers until this ends; then all connections are cut, as when its node loses its power."""
    with (
        start_blocking_portal() as portal,
        portal.wrap_async_context_manager(house(directory, document, users)) as here,
    ):
        listener = socket.create_server(("127.0.0.1", 0))
        server = Server(configuration(here.guard))
        serving = portal.start_task_soon(server.serve, [listener])
        try:
            yield Served(portal, here, listener.getsockname()[1], directory)
        finally:
            server.should_exit = server.force_exit = True
            serving.result()
