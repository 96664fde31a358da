"""A simulated cluster behind a controller's socket, to which the real clients connect."""

from __future__ import annotations

import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from msgspec.structs import replace

from cib.disk.conflicting_copies import ConflictingCopies
from cib.disk.file_operations import Files
from cib.document import Document
from cib.requests import Request
from cib.tree.xml import to_line
from cib.values.attribute_names import base_name
from crmd import messages
from crmd.serving.read_only_requests import only_reads
from crmd.wire import decode_request, encode
from ipc.files.node_directories import NodeDirectories
from ipc.transport.blocking_client import FramedSocket
from lrmd.messages import Operation
from tests.drivers.sweep.administrator import Administrator
from tests.drivers.sweep.agents import Instance, service_of
from tests.drivers.sweep.setups import IDLE, Setup
from tests.drivers.sweep.site import Site
from tests.property.changes.configurations import Configuration, read_xml, write_xml
from tests.property.changes.scenarios import BROKEN

Action = tuple[str, str, str]
"""`start` or `stop`, a primitive and a node."""
_STICKINESS = b"""<rsc_defaults><meta_attributes id="rsc-options">
<nvpair id="stickiness" name="resource-stickiness" value="100"/></meta_attributes></rsc_defaults>"""


class SimulatedCluster:
    """Three nodes with the real controller and scheduler. Their time passes only while a client waits for them."""

    def __init__(self, directories: NodeDirectories) -> None:
        self.directories = directories
        self.actions: list[Action] = []
        """The actions that agents have begun since the last call of `install` or `crash`."""
        self._site = Site(Setup("primitive", "", IDLE))
        self._admin = Administrator(self._site)
        self._site.services.on_begin = self._begin
        self._lock = threading.RLock()
        self._subscribers: dict[FramedSocket, int] = {}
        assert self._admin.cibadmin(Request("create", section="configuration", xml=_STICKINESS))

    def document(self) -> Document:
        with self._lock:
            return self._site.console().core.document.copy()

    def configuration(self) -> Configuration:
        return read_xml(self.document().root)

    def running(self) -> set[str]:
        return {base_name(each.service) for each in self._site.services.instances if each.state == "started"}

    def install(self, items: Configuration) -> None:
        """Commit a configuration as another user, and wait for its effects."""
        with self._lock:
            cib = self.document().root
            write_xml(items, cib)
            xml = to_line(cib.find("configuration")).encode()
            assert self._admin.cibadmin(Request("replace", section="configuration", xml=xml)), self._site.trace
            self.settle()
            self.actions.clear()

    def crash(self, name: str) -> None:
        """End a resource's service, and wait for its recovery."""
        self._site.services.end(*self._site.services.of(name))
        assert self._site.run_until(lambda: name in self.running(), 30_000)
        self.settle()
        self.actions.clear()

    def settle(self) -> None:
        with self._lock:
            self._site.settle()
            self._publish()

    def serve(self, connected: socket.socket) -> None:
        """Answer one client until it disconnects."""
        client = FramedSocket(connected)
        with suppress(OSError):
            while True:
                request = decode_request(client.receive())
                with self._lock:
                    client.send(encode(self._answer(client, request)))
        with self._lock:
            self._subscribers.pop(client, None)

    def _answer(self, client: FramedSocket, request: messages.ClientRequest) -> messages.ClientReply:
        match request:
            case messages.ActFor():
                return messages.Done(request.id)
            case messages.AskOutline():
                return messages.Outline(request.id, "")
            case messages.ListDivergences():
                return messages.Divergences(request.id, tuple(self._pending_edits()))
            case messages.Subscribe():
                self._subscribers[client] = request.id
                client.send(encode(self._site.console().state))
                return messages.CibContent(request.id, self.document().to_bytes())
        reply = self._admin.answer(request)
        if isinstance(request, messages.WaitIdle) or not only_reads(request):
            self._publish()
        return replace(reply, id=request.id)

    def _publish(self) -> None:
        for client, number in self._subscribers.items():
            with suppress(OSError):
                client.send(encode(self._site.console().state))
                client.send(encode(messages.CibContent(number, self.document().to_bytes())))

    def _pending_edits(self) -> Iterator[messages.Divergence]:
        copies = ConflictingCopies(Files(self.directories.cib))
        for each in filter(copies.is_pending, copies.newest_first()):
            path = str(self.directories.cib / each.name)
            yield messages.Divergence(path, (0, 0, 0), "", each.reason, each.kept_at, edit="pending")

    def _begin(self, node: str, operation: Operation) -> None:
        if operation.action in ("start", "stop"):
            self.actions.append((operation.action, base_name(operation.resource), node))
        if operation.action == "start" and operation.parameters.get("fake") == BROKEN:
            failing = Instance(service_of(operation), node, "", operation.resource, failing={"start"})
            self._site.services.instances.append(failing)


@contextmanager
def served_cluster(directories: NodeDirectories) -> Iterator[SimulatedCluster]:
    """Run a new cluster, whose controller listens in the given run directory."""
    cluster, path = SimulatedCluster(directories), directories.run / "crmd.socket"
    with socketserver.ThreadingUnixStreamServer(str(path), lambda connected, *_: cluster.serve(connected)) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield cluster
        finally:
            server.shutdown()
