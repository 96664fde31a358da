"""The socket on which the process that owns a demo cluster executes the requests of `pacekeeper lab`.

The owner stays alive because it is the cluster's power switch. A connection carries one JSON line in each direction.
"""

import socket
import socketserver
import threading
from contextlib import suppress
from pathlib import Path
from typing import Literal

import msgspec

from ipc.system.programs import ProgramError
from lab import console
from lab.demo.cluster import DemoCluster
from lab.demo.invocation import CLUSTER_VARIABLE, short
from lab.namespaces.node import LabError

SOCKET = "control"
SHELL = ("bash", "--norc")


class Request(msgspec.Struct, frozen=True):
    """A subcommand of `pacekeeper lab`. `command` is what `enter` runs instead of a shell."""

    action: Literal["enter", "kill", "cut", "start", "console", "stop"]
    node: str = ""
    command: tuple[str, ...] = ()


class Reply(msgspec.Struct, frozen=True):
    """The outcome of a request: an error, a text to print, or a command to execute."""

    error: str = ""
    text: str = ""
    call: console.Call | None = None


class NotRunning(LabError):
    """Raised if the cluster's owner has exited."""


def send(directory: Path, request: Request) -> Reply:
    """Send a request to the owner of a cluster. Raises NotRunning, also when a `stop` is complete."""
    with socket.socket(socket.AF_UNIX) as connection, suppress(OSError):
        connection.connect(str(directory / SOCKET))
        connection.sendall(msgspec.json.encode(request) + b"\n")
        if line := connection.makefile("rb").readline():
            return msgspec.json.decode(line, type=Reply)
    raise NotRunning(f"the cluster in {directory} is no longer running")


def session(cluster: DemoCluster, node: str, command: tuple[str, ...] = ()) -> console.Call:
    """Return the command line and environment for a user's shell or command on a node. Raises LabError."""
    argv, environment = cluster.call(node, command or SHELL)
    return argv, environment | {"PS1": f"[{short(node)}] \\$ ", CLUSTER_VARIABLE: str(cluster.directory)}


class ControlServer:
    """Serves requests in threads until it is closed."""

    def __init__(self, cluster: DemoCluster) -> None:
        self.stop_requested = threading.Event()
        self._cluster = cluster
        self._busy = threading.Lock()
        self._server = socketserver.ThreadingUnixStreamServer(
            str(cluster.directory / SOCKET),
            lambda connection, _address, _server: self._answer(connection),  # type: ignore[arg-type,return-value]
        )
        self._server.daemon_threads = True
        threading.Thread(target=self._server.serve_forever, args=(0.05,), name="control", daemon=True).start()

    def close(self) -> None:
        """Wait for the request in progress, and execute no further requests."""
        self._server.shutdown()
        self._server.server_close()
        self._busy.acquire()

    def _answer(self, connection: socket.socket) -> None:
        with suppress(OSError, msgspec.MsgspecError):  # The sender may have been on a node that lost power.
            request = msgspec.json.decode(connection.makefile("rb").readline(), type=Request)
            if request.action == "stop":
                self.stop_requested.set()
                connection.recv(1)  # The sender waits until this process has exited.
                return
            try:
                with self._busy:
                    reply = self._execute(request)
            except (LabError, OSError, ProgramError) as error:
                reply = Reply(error=str(error))
            connection.sendall(msgspec.json.encode(reply) + b"\n")

    def _execute(self, request: Request) -> Reply:
        cluster, name = self._cluster, request.node
        known = cluster.machines if request.action == "enter" else cluster.nodes
        node = next((each for each in known if name in (each, short(each))), None)
        if node is None:
            raise LabError(f"unknown node '{name}': expected one of {', '.join(map(short, known))}")
        match request.action:
            case "enter":
                return Reply(call=session(cluster, node, request.command))
            case "console":
                if not console.is_installed():
                    raise LabError(console.NOT_INSTALLED)
                return Reply(text=cluster.console(node))
            case "kill":
                cluster.kill(node)
                return Reply(text=f"{name} is off")
            case "cut":
                cluster.disconnect(node)
                return Reply(text=f"{name} is disconnected from the other nodes")
            case _:
                cluster.start([node])
                if console.is_installed():
                    cluster.console(node)
                return Reply(text=f"{name} is on and connected, and its cluster services are started")
